/// Declares a value that a feature keeps with a request. It is stored with the request, follows its
/// redirects, and comes back with its response.
package struct RequestNote<Value: LosslessStringConvertible>: Sendable {
    package let key: RequestNoteKey

    package init(_ key: RequestNoteKey) { self.key = key }
}

/// The notes of one request. The engine's core carries them without reading them.
package struct RequestNotes: Sendable, Equatable {
    package struct Entry: Sendable, Equatable {
        package let key: RequestNoteKey
        package let text: String
    }

    /// Sorted by key. A request has few, if any.
    package private(set) var entries: [Entry] = []

    package init() {}

    package var isEmpty: Bool { entries.isEmpty }

    /// Nil also if the stored text is no `Value`.
    package subscript<Value>(note: RequestNote<Value>) -> Value? {
        get { self[text: note.key].flatMap { Value($0) } }
        set { self[text: note.key] = newValue?.description }
    }

    package subscript(text key: RequestNoteKey) -> String? {
        get { entries.first { $0.key == key }?.text }
        set {
            entries.removeAll { $0.key == key }
            guard let newValue else { return }
            let index: Int = entries.firstIndex { $0.key.rawValue > key.rawValue } ?? entries.endIndex
            entries.insert(Entry(key: key, text: newValue), at: index)
        }
    }

    /// Adds the notes of `other` that it lacks.
    package mutating func inherit(_ other: RequestNotes) {
        for entry in other.entries where self[text: entry.key] == nil { self[text: entry.key] = entry.text }
    }
}

/// Declares a value that a feature keeps with an attempt, a step's output or a module. Each instance is a key
/// of its own, so two features cannot collide:
///
/// ```swift
/// extension Note<Bool> { static let isDraft: Note = Note() }
/// ```
/// For a value that is stored with a request, see `RequestNote`.
@usableFromInline
package final class Note<Value: Sendable>: Sendable {
    /// Whether it concerns an output's dispatches, and so stays when the output's items are dropped.
    let staysWithDispatches: Bool

    package init(staysWithDispatches: Bool = false) { self.staysWithDispatches = staysWithDispatches }
}

/// The values of some notes. The core carries them without reading them, and a page without any pays nothing.
@usableFromInline
package struct Notes: Sendable {
    private struct Entry: Sendable {
        let note: ObjectIdentifier
        let staysWithDispatches: Bool
        let box: any AnyObject & Sendable
    }

    private final class Box<Value: Sendable>: Sendable {
        let value: Value

        init(_ value: Value) { self.value = value }
    }

    private var entries: [Entry] = []

    init() {}

    /// Only a note that is set reaches generic code, which is not specialized for the features' module.
    package subscript<Value>(note: Note<Value>) -> Value? {
        @inlinable get { index(of: ObjectIdentifier(note)).map { value(at: $0) } }
        set {
            let id: ObjectIdentifier = ObjectIdentifier(note)
            if let index = index(of: id) { entries.remove(at: index) }
            guard let newValue else { return }
            entries.append(Entry(note: id, staysWithDispatches: note.staysWithDispatches, box: Box(newValue)))
        }
    }

    /// A flag is false until it is set.
    package subscript(flag note: Note<Bool>) -> Bool {
        get { self[note] ?? false }
        set { self[note] = newValue ? true : nil }
    }

    @usableFromInline
    func index(of note: ObjectIdentifier) -> Int? { entries.firstIndex { $0.note == note } }

    @usableFromInline
    func value<Value: Sendable>(at index: Int) -> Value {
        guard let box = entries[index].box as? Box<Value> else { preconditionFailure("a note has one type") }
        return box.value
    }

    var ofDispatches: Notes {
        var notes: Notes = self
        notes.entries.removeAll { !$0.staysWithDispatches }
        return notes
    }
}

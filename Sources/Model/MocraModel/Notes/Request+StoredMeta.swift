import MocraFastPath

/// A request's `meta` and notes are stored in one map.
extension Request {
    /// Goes before a key of the user's that would be read as a note's.
    private static let escape: String = "mocra_meta:"

    /// `meta` and `notes`: all that a step or a feature has attached.
    package var metaAndNotes: [String: String] {
        get {
            var stored: [String: String] = meta
            let reserved: [String: String] = stored.filter {
                RequestNoteKey(storedName: $0.key) != nil || $0.key.hasPrefix(Self.escape)
            }
            for name in reserved.keys { stored[name] = nil }
            for (name, value) in reserved { stored[Self.escape + name] = value }
            for entry in notes.entries { stored[entry.key.storedName] = entry.text }
            return stored
        }
        set {
            var own: [String: String] = [:]
            var read: RequestNotes = RequestNotes()
            for (name, value) in newValue {
                if let key = RequestNoteKey(storedName: name) {
                    read[text: key] = value
                } else {
                    own[name.hasPrefix(Self.escape) ? String(name.dropFirst(Self.escape.count)) : name] =
                        value
                }
            }
            // Up to 0.8.0, the request for an item's file had its page under the name of the page number.
            if read[text: .fileItem] != nil, let page = exchange(&read[text: .pageNumber], with: nil) {
                read[text: .filePage] = page
            }
            meta = own
            notes = read
        }
    }

    /// Whether a step or a feature has attached anything.
    package var hasMetaOrNotes: Bool { !meta.isEmpty || !notes.isEmpty }

    /// `metaAndNotes`, `work`, `render`, `spelling` and `writtenURL`, as rows and dead letters store them.
    package var storedMeta: [String: String] {
        get {
            var stored: [String: String] = metaAndNotes
            func put(_ key: RequestNoteKey, _ text: String?) { if let text { stored[key.storedName] = text } }
            put(.work, work?.text)
            if let source = work?.source, !source.isEmpty { put(.source, Base64.encode(source)) }
            put(.render, render?.text)
            put(.spelling, spelling)
            put(.writtenURL, writtenURL?.href)
            return stored
        }
        set {
            var rest: [String: String] = newValue
            func take(_ key: RequestNoteKey) -> String? { rest.removeValue(forKey: key.storedName) }
            work = take(.work).flatMap(RequestWork.init(text:))
            if let text = take(.source) { work?.source = Base64.decode(text) ?? [] }
            render = take(.render).flatMap(RenderOptions.init(text:))
            spelling = take(.spelling)
            writtenURL = take(.writtenURL).flatMap { try? WebURL($0) }
            metaAndNotes = rest
        }
    }
}

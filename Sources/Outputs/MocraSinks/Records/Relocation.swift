/// Where the files of a crawl are if they were moved or copied together with its state directory.
package struct Relocation: Sendable {
    private let old: [Substring]
    private let new: [Substring]

    /// Takes the absolute paths of the state directory. Nil if they are the same.
    package init?(from old: String, to new: String) {
        self.old = Self.components(old)
        self.new = Self.components(new)
        guard self.old != self.new else { return nil }
    }

    /// The path that has the same place relative to the new directory. Nil if there is none.
    package func path(for path: String) -> String? {
        let parts = Self.components(path)
        let shared = zip(old, parts).prefix { $0.0 == $0.1 }.count
        guard path.hasPrefix("/"), shared > 0, old.count - shared <= new.count else { return nil }
        return "/" + (Array(new.dropLast(old.count - shared)) + parts[shared...]).joined(separator: "/")
    }

    private static func components(_ path: String) -> [Substring] {
        var parts: [Substring] = []
        for part in path.split(separator: "/") where part != "." {
            if part == ".." { _ = parts.popLast() } else { parts.append(part) }
        }
        return parts
    }
}

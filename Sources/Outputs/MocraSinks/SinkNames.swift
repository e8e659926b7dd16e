/// The names under which the store tracks a run's sinks. Paths beside the store or under the node's directory
/// are made relative, so that a moved or restored directory resumes with the same files.
package struct SinkNames: Sendable {
    /// Path prefixes and their replacements.
    private let folders: [(path: String, sign: String)]

    /// - Parameter root: A directory that is moved as a whole, in addition to the store's own.
    package init(beside store: any Store, below root: String?) {
        folders = [(FilePaths.folder(of: store.path), "."), (root ?? "", "~")].flatMap { path, sign in
            // Try the resolved path first, because the given one may be a suffix of it.
            [FilePaths.resolved(path), path].compactMap { path in
                path.flatMap {
                    $0.isEmpty || $0 == "." || $0 == "/" ? nil : (":" + $0 + "/", ":" + sign + "/")
                }
            }
        }
    }

    /// Normalizes a sink's own name, or one that an earlier process stored.
    package func name(_ name: String) -> String {
        let bytes = name.utf8
        for (path, sign) in folders {
            for start in bytes.indices where bytes[start] == UInt8(ascii: ":") {
                guard bytes[start...].starts(with: path.utf8) else { continue }
                let rest = bytes[start...].dropFirst(path.utf8.count)
                return String(decoding: bytes[..<start], as: UTF8.self) + sign
                    + String(decoding: rest, as: UTF8.self)
            }
        }
        return name
    }

    /// A stored name as a warning shows it.
    package static func subject(of name: String) -> String {
        guard !name.contains("://"), let colon = name.firstIndex(of: ":") else { return Redaction.text(name) }
        let place = name[colon...].dropFirst()
        return place == "-" ? "standard output" : place.contains("/") ? String(place) : name
    }

    package func names(of sinks: [any Sink]) -> [String] {
        var seen: [String: Int] = [:]
        return sinks.map { sink in
            // An archive's own name has its path as given.
            let name = name((sink as? WARCSink).map { "warc:" + $0.files.place } ?? sink.name)
            let count = seen[name, default: 0] + 1
            seen[name] = count
            return count == 1 ? name : "\(name) \(count)"
        }
    }
}

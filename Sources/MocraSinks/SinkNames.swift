// What the store calls a run's sinks. Must not know what they do.

/// The names of sinks, each once. Files beside the store, and those below the node's directory, are named as
/// from there, so that a directory can be moved, or brought back from a backup elsewhere, and goes on with
/// them.
package struct SinkNames: Sendable {
    /// Beginnings of paths, and what stands for them.
    private let folders: [(path: String, sign: String)]

    /// - Parameter root: What is moved as a whole, beside the store's own folder.
    package init(beside store: any Store, below root: String?) {
        folders = [(FilePaths.folder(of: store.path), "."), (root ?? "", "~")].flatMap { path, sign in
            // Without links first: the other one may be its end.
            [FilePaths.resolved(path), path].compactMap { path in
                path.flatMap {
                    $0.isEmpty || $0 == "." || $0 == "/" ? nil : (":" + $0 + "/", ":" + sign + "/")
                }
            }
        }
    }

    /// A sink's own name, or one that an earlier process wrote down.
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

    package func names(of sinks: [any Sink]) -> [String] {
        var seen: [String: Int] = [:]
        return sinks.map { sink in
            let name = name(sink.name)
            let count = seen[name, default: 0] + 1
            seen[name] = count
            return count == 1 ? name : "\(name) \(count)"
        }
    }
}

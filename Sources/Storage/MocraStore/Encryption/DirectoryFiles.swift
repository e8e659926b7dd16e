import Glibc

/// Lists the files of a data or state directory by how they are encrypted.
struct DirectoryFiles {
    enum Group {
        /// RocksDB's files, with `CURRENT` first.
        case store(directory: String, files: [String])
        /// A file that `DataKeys.covers`.
        case covered(String)
        case other(String)
    }

    private let root: String
    /// Whether subdirectories with their own keyring are listed too.
    var includesNested = false

    init(_ root: String) { self.root = root }

    /// Visits each group until `visit` returns false. Paths have no links.
    func forEach(_ visit: (Group) throws(StoreError) -> Bool) throws(StoreError) {
        var visited: Set<String> = []
        _ = try walk([], isLinked: false, &visited, visit)
    }

    /// A file of mocra's that has content.
    func firstNonEmpty() -> String? {
        var found: String?
        // An unreadable directory is reported by whoever uses it.
        try? forEach { group in
            switch group {
            case .store(_, let files): found = files.first { Self.size(of: $0) > 0 }
            case .covered(let path): found = Self.size(of: path) > 0 ? path : nil
            case .other: break
            }
            return found == nil
        }
        return found
    }

    static func size(of path: String) -> Int {
        var status = stat()
        return unsafe stat(path, &status) == 0 ? status.st_size : 0
    }

    private func walk(
        _ relative: [Substring], isLinked: Bool, _ visited: inout Set<String>,
        _ visit: (Group) throws(StoreError) -> Bool
    ) throws(StoreError) -> Bool {
        guard let directory = FilePaths.resolved(([root[...]] + relative).joined(separator: "/")),
            visited.insert(directory).inserted
        else { return true }
        let all = try StoreDirectory(directory).names().sorted()
        guard includesNested || relative.isEmpty || !all.contains(Keyring.fileName) else { return true }
        let names = all.filter { $0 != "lost+found" && !$0.hasPrefix(Keyring.fileName) }
        // A link may lead to another program's database.
        let isOwn = ["store", "store.dropped", "response-cache"].contains(relative.last ?? "")
        if isOwn && names.contains(where: { $0.hasPrefix("MANIFEST-") })
            || !isLinked && names.contains("CURRENT")
        {
            let files = names.filter { $0 != "CURRENT" && $0 != "LOCK" && !$0.hasPrefix("LOG") }
            let paths = (names.filter { $0 == "CURRENT" } + files).map { directory + "/" + $0 }
            return try visit(.store(directory: directory, files: paths))
        }
        for name in names {
            var status = stat()
            guard let path = FilePaths.resolved(directory + "/" + name), unsafe stat(path, &status) == 0
            else {
                continue
            }
            let below = relative + [name[...]]
            switch status.st_mode & S_IFMT {
            case S_IFDIR:
                let isLink = isLinked || path != directory + "/" + name
                guard try walk(below, isLinked: isLink, &visited, visit) else { return false }
            case S_IFREG:
                guard try visit(DataKeys.covers(below) ? .covered(path) : .other(path)) else { return false }
            default: continue
            }
        }
        return true
    }
}

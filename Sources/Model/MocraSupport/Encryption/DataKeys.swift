import Glibc
import Synchronization

/// The keys that this process has unlocked, and the directories that they protect.
///
/// A file's location decides whether it is written encrypted, so that code which writes files needs no key.
///
/// Isolation: any thread. Lookups cost one atomic load while no key is unlocked.
package enum DataKeys {
    private struct Root {
        let key: DataKey
        /// Whether it covers all files, and not only those that mocra keeps in a data directory.
        let isTemporary: Bool
    }

    private static let roots = Mutex<[String: Root]>([:])
    private static let keysByID = Mutex<[[UInt8]: DataKey]>([:])
    private static let isUsed = Atomic(false)

    /// Protects temporary files, which no later process needs.
    package static let ephemeralKey: DataKey = {
        let key = DataKey()
        add(key)
        return key
    }()

    /// Whether this process encrypts anything.
    package static var isActive: Bool { isUsed.load(ordering: .acquiring) }

    /// Makes the files that this key encrypted readable.
    package static func add(_ key: DataKey) {
        let id = key.id
        keysByID.withLock { $0[id] = key }
        isUsed.store(true, ordering: .releasing)
    }

    /// Sets the key of a data or state directory. Nil removes it.
    package static func protect(_ directory: String, with key: DataKey?) {
        if let key { add(key) }
        set(key.map { Root(key: $0, isTemporary: false) }, for: directory)
    }

    /// Encrypts all files in a temporary directory, if this process encrypts anything.
    package static func protectTemporary(_ directory: String) {
        if isActive { set(Root(key: ephemeralKey, isTemporary: true), for: directory) }
    }

    package static func key(withID id: [UInt8]) -> DataKey? { keysByID.withLock { $0[id] } }

    /// The key with which a file at this path is written; nil if it is not encrypted.
    package static func key(for path: String) -> DataKey? {
        find(path) { root, relative in root.isTemporary || covers(relative) }
    }

    /// The key of the protected directory that is or contains this one.
    package static func key(forDirectory path: String) -> DataKey? { find(path) { _, _ in true } }

    /// Whether mocra encrypts a file outside its stores, given the path below the data or state directory.
    ///
    /// Other files there are the user's: configuration, and outputs with a path of their own.
    package static func covers(_ relative: [Substring]) -> Bool {
        guard var top = relative.first, let name = relative.last else { return false }
        // These hold only hashes and counters.
        if name == "leases" || name == "lock" || name.hasPrefix("batches-") { return false }
        if top.hasSuffix(".new") { top = top.dropLast(".new".count) }
        return ownNames.contains(top) || top.hasSuffix(".seed-copy")
            || top.hasPrefix("refused-") && top.hasSuffix(".jsonl")
            || top.hasPrefix("s3-") && top.count == 19 && top.dropFirst(3).allSatisfy(\.isHexDigit)
    }

    /// A new kind of file or directory at the top of a data directory must be added here.
    private static let ownNames: Set<Substring> = [
        "runs", "schedules", "schedules.json", "crawl.json", "run.json", "node.json", "hosts.json",
        "gates.json", "settings.json", "audit.jsonl", "seed-copy", "pinned-suffixes.dat", "added-seeds",
        "job-lists",
    ]

    /// The absolute paths of a file or directory: without links, and as written if that differs.
    package static func spellings(of path: String) -> [String] {
        var found: [String] = []
        var (existing, rest) = (path, "")
        while true {
            if let resolved = FilePaths.resolved(existing) {
                found.append(resolved + rest)
                break
            }
            let parent = FilePaths.folder(of: existing)
            guard parent != existing else { break }
            rest = "/" + (existing.split(separator: "/", omittingEmptySubsequences: false).last ?? "") + rest
            existing = parent
        }
        // A directory inside a data directory may be a link to another disk.
        let written = path.hasPrefix("/") ? path : (FilePaths.resolved(".") ?? "") + "/" + path
        found.append(written)
        let names = found.map { $0.split(separator: "/").filter { $0 != "." } }.filter { !$0.contains("..") }
        let texts = names.map { "/" + $0.joined(separator: "/") }
        return texts.count == 2 && texts[0] == texts[1] ? [texts[0]] : texts
    }

    private static func set(_ root: Root?, for directory: String) {
        for path in spellings(of: directory) { roots.withLock { $0[path] = root } }
    }

    /// The key of the innermost protected directory around `path` that `applies` accepts.
    private static func find(_ path: String, where applies: (Root, [Substring]) -> Bool) -> DataKey? {
        guard isActive else { return nil }
        for spelling in spellings(of: path) {
            let names = spelling.split(separator: "/")
            for count in (0...names.count).reversed() {
                let directory = "/" + names[..<count].joined(separator: "/")
                guard let root = roots.withLock({ $0[directory] }) else { continue }
                if applies(root, Array(names[count...])) { return root.key }
            }
        }
        return nil
    }
}

extension DataKeys {
    /// The error code for an output whose format cannot be encrypted.
    package static let unsupportedCode: Int32 = EKEYREJECTED
    package static let unsupportedReason =
        "this kind of output cannot be encrypted: give it a path outside the runs of the data directory"

    /// The message for an error code, including those to which encrypted files give a meaning.
    package static func reason(_ code: Int32) -> String {
        switch code {
        case EBADMSG: "it is damaged or was altered: restore it from a backup"
        case ENOKEY: "it is encrypted with a key that is not available"
        case EMEDIUMTYPE: "it is not encrypted, but its directory is: run `mocra encryption enable` again"
        case unsupportedCode: unsupportedReason
        default: unsafe String(cString: strerror(code))
        }
    }
}

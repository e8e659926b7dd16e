import MocraEngine
import MocraFastPath

/// The directory that a backup was made of, as the checksums of its files show it.
struct BackupOrigin {
    /// The checksum of the directory's identity. Nil for a backup by an earlier version, or of a directory
    /// that was read-only.
    let id: String?
    /// The checksums of the random ids that RocksDB gives its stores. A restore does not change these.
    private let stores: Set<String>

    init(_ files: [(name: String, sum: String)]) {
        id = files.first { $0.name == Incarnation.identityFileName }?.sum
        // The Raft directory may be on another disk, and outlive the data directory.
        stores = Set(
            files.filter { $0.name.hasSuffix("store/IDENTITY") && !$0.name.hasPrefix("raft/") }.map(\.sum))
    }

    /// Reads the origin of a backup in a folder. If its checksums are unreadable, it matches no directory.
    init(folder: String) {
        self.init(((try? BackupSums(in: folder))?.files ?? []).map { ($0.name, $0.sum.description) })
    }

    /// What `backup ls` shows.
    var label: String? { id.map { String($0.prefix(8)) } }

    func includes(_ earlier: BackupOrigin, isRestored: Bool) -> Bool {
        if let id, let other = earlier.id { return id == other }
        return !isRestored && !stores.isDisjoint(with: earlier.stores)
    }
}

/// Decides which backups remain after a new one. A directory expires only its own, since those of another
/// may be all that is left of it.
struct BackupRetention {
    private let policy: Backup.Policy
    private let origin: BackupOrigin
    private let isRestored: Bool
    private var own = 1
    /// How many backups of other directories were retained. They are counted only if `keep` is set.
    private(set) var others = 0

    /// - Parameter origin: The origin of the new backup.
    init(_ policy: Backup.Policy, _ origin: BackupOrigin, isRestored: Bool) {
        self.policy = policy
        self.origin = origin
        self.isRestored = isRestored
    }

    /// Whether to keep an earlier backup. Call it for each one, newest first, with nil for a damaged one.
    mutating func retains(_ earlier: BackupOrigin?) -> Bool {
        if let earlier, !origin.includes(earlier, isRestored: isRestored) {
            if policy.keep != nil, !policy.deletesOthers { others += 1 }
            return !policy.deletesOthers
        }
        own += 1
        return own <= policy.keep ?? .max
    }
}

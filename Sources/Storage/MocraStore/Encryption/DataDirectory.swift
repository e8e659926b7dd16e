import Glibc
import Synchronization

/// Creates data and state directories, and unlocks those that are encrypted.
///
/// Nodes and crawls `prepare` their directory. Other commands need no call: the first encrypted file that
/// they read leads them to the `Keyring` above it.
///
/// Isolation: any thread. Calls block, also on a key service.
package enum DataDirectory {
    /// Supplies the settings for directories that are unlocked on demand.
    package static let defaultSettings = CallbackSlot<@Sendable () -> EncryptionConfiguration>()
    /// The settings of the last call that enabled encryption. A response cache takes them over.
    private static let current = Mutex<EncryptionConfiguration?>(nil)

    /// The settings for directories that are unlocked on demand.
    package static var settings: EncryptionConfiguration {
        defaultSettings.callback?() ?? EncryptionConfiguration()
    }

    /// Creates a directory that only its owner can enter, unless it exists.
    package static func make(_ path: String) throws(StoreError) {
        try StoreDirectory(path).make(isPrivate: true)
    }

    /// Unlocks an encrypted directory, or makes a new one encrypted if the settings ask for that.
    ///
    /// Errors: `io` if the key is not available, or if the directory already holds plain data.
    package static func prepare(_ path: String, _ settings: EncryptionConfiguration) throws(StoreError) {
        // Nothing to do if the path is already covered by a key, such as that of its node or schedule.
        guard DataKeys.key(for: path + "/crawl.json") == nil else { return }
        if try unlock(path, settings) == nil, settings.isEnabled { try create(path, settings) }
    }

    /// As `prepare`, for a node. Its configuration must agree with its directories, which share one key.
    package static func prepareNode(_ path: String, raft: String?, _ settings: EncryptionConfiguration)
        throws(StoreError)
    {
        if let raft { try make(raft) }
        let apart = raft.flatMap { isInside($0, path) ? nil : $0 }
        let raftKeyring = try apart.flatMap { path throws(StoreError) in try Keyring.read(in: path) }
        guard settings.isEnabled else {
            guard try Keyring.read(in: path) != nil || raftKeyring != nil else { return }
            throw .io(
                path: raftKeyring == nil ? path : apart ?? path,
                reason: "it is encrypted: set enabled = true and its key in [encryption], or convert it with"
                    + " `mocra encryption disable`")
        }
        if let apart, raftKeyring == nil, hasPlainData(apart) { throw notEncrypted(apart) }
        if let raftKeyring, try Keyring.read(in: path) == nil, !hasPlainData(path) {
            try raftKeyring.write(in: path)
        }
        if try unlock(path, settings) == nil { try create(path, settings) }
        guard let apart, let keyring = try Keyring.read(in: path) else { return }
        guard raftKeyring?.id ?? keyring.id == keyring.id else {
            throw .io(path: apart, reason: "it has another data key than \(path): check raft.data_dir")
        }
        if raftKeyring != keyring { try keyring.write(in: apart) }
        DataKeys.protect(apart, with: DataKeys.key(withID: keyring.id))
    }

    /// For a crawl without a state directory: encrypts its temporary files and its response cache.
    package static func prepareStateless(_ settings: EncryptionConfiguration) {
        guard settings.isEnabled else { return }
        current.withLock { $0 = settings }
        DataKeys.add(DataKeys.ephemeralKey)
    }

    /// Encrypts a response cache if the crawl is encrypted. It has its own data key, as crawls share it.
    package static func prepareCache(_ path: String) throws(StoreError) {
        guard let settings = current.withLock({ $0 }), DataKeys.key(forDirectory: path) == nil else { return }
        if try unlock(path, settings) == nil { try create(path, settings) }
    }

    /// Unlocks a directory that has a keyring. Returns nil if it has none.
    @discardableResult
    package static func unlock(_ path: String, _ settings: EncryptionConfiguration? = nil) throws(StoreError)
        -> (keyring: Keyring, key: DataKey)?
    {
        guard let keyring = try Keyring.read(in: path) else { return nil }
        if let conversion = keyring.conversion {
            throw .io(
                path: path,
                reason: "it is only partly converted: finish with `mocra encryption \(conversion.rawValue)`")
        }
        if settings == nil, let key = DataKeys.key(withID: keyring.id) {
            DataKeys.protect(path, with: key)
            return (keyring, key)
        }
        let given = settings ?? Self.settings
        let key = try keyring.key(given, for: path)
        DataKeys.protect(path, with: key)
        current.withLock { $0 = keyring.settings(given) }
        return (keyring, key)
    }

    /// The key with this id, from memory or from the keyring of a directory at or above `path`.
    package static func key(withID id: [UInt8], near path: String) throws(StoreError) -> DataKey {
        if let key = DataKeys.key(withID: id) { return key }
        if let root = try root(ofKey: id, near: path), let found = try unlock(root) { return found.key }
        throw .io(
            path: path,
            reason:
                "it is encrypted, and no directory above it has its \(Keyring.fileName): restore that file")
    }

    /// Unlocks the directory of a file if the file is encrypted, and returns its reader.
    package static func attach(to descriptor: Int32, path: String) throws(StoreError) -> SealedFile? {
        // A pipe cannot be read at an offset, and is never encrypted.
        if let head = try? SealedFile.head(of: descriptor), let id = SealedFormat.keyID(in: head) {
            _ = try key(withID: id, near: path)
        }
        do throws(FileDescriptor.Failure) {
            return try SealedFile.attach(to: descriptor, path: path)
        } catch {
            throw .io(path: path, reason: error.reason)
        }
    }

    /// The directory at or above `path` whose keyring has this key.
    package static func root(ofKey id: [UInt8], near path: String) throws(StoreError) -> String? {
        for var directory in DataKeys.spellings(of: path) {
            while true {
                if try Keyring.read(in: directory)?.id == id { return directory }
                if directory == "/" { break }
                directory = FilePaths.folder(of: directory)
            }
        }
        return nil
    }

    static func notEncrypted(_ path: String) -> StoreError {
        .io(
            path: path,
            reason: "it holds data that is not encrypted: convert it with `mocra encryption enable`, or use a"
                + " new directory")
    }

    static func isInside(_ path: String, _ directory: String) -> Bool {
        guard let root = FilePaths.resolved(directory) else { return false }
        return FilePaths.resolved(path).map { $0 == root || $0.hasPrefix(root + "/") } ?? false
    }

    private static func create(_ path: String, _ settings: EncryptionConfiguration) throws(StoreError) {
        try make(path)
        guard DirectoryFiles(path).firstNonEmpty() == nil else {
            if hasPlainData(path) { throw notEncrypted(path) }
            throw .io(
                path: path, reason: "it is encrypted, but \(Keyring.fileName) is missing: restore that file")
        }
        let key = DataKey()
        let keyring = try Keyring(wrapping: key, settings, for: path)
        // This lock keeps two processes from each writing a key. The locks of nodes and crawls do not cover
        // that.
        let lockPath = path + "/" + Keyring.fileName + ".lock.new"
        let lock = unsafe open(lockPath, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard lock >= 0 else { throw StoreError(errno: errno, path: path, what: "cannot be written") }
        defer { close(lock) }
        while flock(lock, LOCK_EX) != 0, errno == EINTR {}
        if try unlock(path, settings) == nil {
            try keyring.write(in: path)
            DataKeys.protect(path, with: key)
            current.withLock { $0 = settings }
        }
        unsafe unlink(lockPath)
    }

    private static func hasPlainData(_ path: String) -> Bool {
        guard let file = DirectoryFiles(path).firstNonEmpty() else { return false }
        let head = (try? FileDescriptor.raw(file).read(bytesMax: SealedFormat.headerBytes)) ?? []
        return SealedFormat.keyID(in: head) ?? StoreCipher.keyID(in: head) == nil
    }
}

import Glibc

/// Encrypts or decrypts the directories of a stopped node or crawl in place, and rotates their wrapping key.
///
/// The keyring is written first and marks the conversion, so nothing else opens the directory meanwhile. Each
/// file is replaced atomically and shows its own format, so either conversion can follow an interrupted one.
package struct DirectoryConversion {
    package struct Summary {
        package var files = 0
        /// The user's files, which stay readable.
        package var readable: [String] = []
    }

    /// The data directory, and the Raft directory if it is elsewhere.
    private let directories: [String]
    private let settings: EncryptionConfiguration

    private var path: String { directories[0] }

    package init(_ path: String, raft: String?, _ settings: EncryptionConfiguration) {
        directories = [path] + [raft].compactMap(\.self).filter { !DataDirectory.isInside($0, path) }
        self.settings = settings
    }

    package func enable() throws(StoreError) -> Summary {
        try whileLocked { () throws(StoreError) in
            if let existing = try readKeyring() {
                return try convert(.enable, existing, try existing.key(settings, for: path))
            }
            guard try holdsPlainData() else { throw .foreign(path: path, reason: "no crawl state found") }
            guard !isPart else {
                throw .io(path: path, reason: "it is part of a data or state directory: convert all of that")
            }
            let key = DataKey()
            return try convert(.enable, try Keyring(wrapping: key, settings, for: path), key)
        }
    }

    package func disable() throws(StoreError) -> Summary {
        try whileLocked { () throws(StoreError) in
            guard let keyring = try readKeyring() else {
                _ = try holdsPlainData()
                return Summary()
            }
            return try convert(.disable, keyring, try keyring.key(settings, for: path))
        }
    }

    /// Wraps the data key again, with the settings that `change` returns. The node may be running.
    package func rotate(_ change: (EncryptionConfiguration) throws -> EncryptionConfiguration) throws
        -> Keyring
    {
        guard try readKeyring() != nil, let (old, key) = try DataDirectory.unlock(path, settings) else {
            throw StoreError.io(path: path, reason: "it is not encrypted: run `mocra encryption enable`")
        }
        let keyring = try Keyring(wrapping: key, try change(old.settings(settings)), for: path)
        for directory in directories.reversed() { try keyring.write(in: directory) }
        return keyring
    }

    /// Whether a directory without a keyring has data. Errors: `io` if that data is encrypted.
    private func holdsPlainData() throws(StoreError) -> Bool {
        guard let first = DirectoryFiles(path).firstNonEmpty() else { return false }
        guard try Self.keyID(of: first) == nil else {
            throw .io(path: path, reason: "it is encrypted, and has no \(Keyring.fileName) of its own")
        }
        return true
    }

    /// Whether it is a store, a node's run or a node's shared directory, whose key belongs further up.
    private var isPart: Bool {
        let (run, resolved) = (RunDirectory(path), FilePaths.resolved(path) ?? path)
        let isRun =
            FilePaths.folder(of: resolved).hasSuffix("/runs") && DirectoryFiles.size(of: run.recordPath) > 0
        return isRun || run.isShared || run.holdsSharedStore
            || resolved.hasSuffix("/store")
                && DirectoryFiles.size(of: path + "/CURRENT") > 0
    }

    private func readKeyring() throws(StoreError) -> Keyring? {
        var found: Keyring?
        for directory in directories {
            guard let keyring = try Keyring.read(in: directory) else { continue }
            guard found?.id ?? keyring.id == keyring.id else {
                throw .io(path: directory, reason: "it has another data key than \(path): check --raft-dir")
            }
            found = found ?? keyring
        }
        return found
    }

    /// Takes the locks of a node and of a crawl.
    private func whileLocked(_ body: () throws(StoreError) -> Summary) throws(StoreError) -> Summary {
        var locks: [Int32] = []
        defer { locks.forEach(StoreDirectory.unlock) }
        for directory in directories { locks.append(try StoreDirectory(directory).lock()) }
        let crawl = unsafe open(path + "/lock", O_RDONLY | O_CLOEXEC)
        if crawl >= 0 {
            locks.append(crawl)
            guard flock(crawl, LOCK_EX | LOCK_NB) == 0 else { throw .locked(path: path) }
        }
        return try body()
    }

    private func convert(_ direction: Keyring.Conversion, _ keyring: Keyring, _ key: DataKey)
        throws(StoreError)
        -> Summary
    {
        var (keyring, summary) = (keyring, Summary())
        keyring.conversion = direction
        for directory in directories { try keyring.write(in: directory) }
        DataKeys.add(key)
        for directory in directories {
            var files = DirectoryFiles(directory)
            files.includesNested = direction == .disable
            try files.forEach { group throws(StoreError) in
                try convert(group, direction, key, &summary)
                return true
            }
        }
        keyring.conversion = nil
        for directory in directories.reversed() {
            guard direction == .disable else {
                try keyring.write(in: directory)
                continue
            }
            let file = directory + "/" + Keyring.fileName
            guard unsafe unlink(file) == 0, (try? DurableFile.syncDirectory(directory)) != nil else {
                throw StoreError(errno: errno, path: file, what: "cannot be removed")
            }
        }
        return summary
    }

    private func convert(
        _ group: DirectoryFiles.Group, _ direction: Keyring.Conversion, _ key: DataKey,
        _ summary: inout Summary
    ) throws(StoreError) {
        switch group {
        case .store(let directory, let files):
            let isLocked = directories.contains { FilePaths.resolved($0) == directory }
            let lock = isLocked ? nil : try StoreDirectory(directory).lock()
            defer { lock.map(StoreDirectory.unlock) }
            // While any file of a store is encrypted, so is CURRENT, which leads readers to the keyring.
            let first = try files.first.flatMap { path throws(StoreError) in try Self.keyID(of: path) }
            let isOurs = first == nil || first == key.id
            for file in direction == .enable ? files : files.reversed() where isOurs && !Self.isLeftover(file)
            {
                if try convertStoreFile(file, direction, key) { summary.files += 1 }
            }
        case .covered(let file), .other(let file):
            guard !Self.isLeftover(file) else { return }
            let id = try Self.keyID(of: file)
            if direction == .disable, id == key.id {
                try DurableFile.unseal(file)
                summary.files += 1
            } else if direction == .enable, id == nil, DirectoryFiles.size(of: file) > 0 {
                guard case .covered = group else {
                    if !Self.holdsNoData(file) { summary.readable.append(file) }
                    return
                }
                try seal(file, key)
                summary.files += 1
            }
        }
    }

    /// Returns whether the file had to be converted.
    private func convertStoreFile(_ path: String, _ direction: Keyring.Conversion, _ key: DataKey)
        throws(StoreError) -> Bool
    {
        let name = path.split(separator: "/").last ?? ""
        let isLog = name.hasPrefix("MANIFEST-") || name.hasSuffix(".log")
        let isEncrypted = try Self.keyID(of: path) != nil
        guard isEncrypted == (direction == .disable) else { return false }
        var status = stat()
        _ = unsafe stat(path, &status)
        let cipher = StoreCipher(key)
        try DurableFile.convert(path, like: status) { target throws(FileDescriptor.Failure) in
            let source = try FileDescriptor.raw(path)
            guard isEncrypted else { return try cipher.encrypt(source, to: target) }
            try cipher.forEachPiece(of: source, isLog: isLog, pieceBytes: 1 << 20) {
                piece throws(FileDescriptor.Failure) in
                try target.write(piece)
                return true
            }
        }
        return true
    }

    private func seal(_ path: String, _ key: DataKey) throws(StoreError) {
        var status = stat()
        _ = unsafe stat(path, &status)
        try DurableFile.convert(path, like: status) { target throws(FileDescriptor.Failure) in
            let (source, sealed) = (try FileDescriptor.raw(path), try SealedFile(target.number, key: key))
            let count = 16 * SealedFormat.frameBytesMax
            while case let piece = try source.read(from: sealed.size, bytesMax: count), !piece.isEmpty {
                try sealed.append(piece)
            }
        }
    }

    /// Whether the file is the temporary one of an interrupted conversion. If so it is removed, since it may
    /// be unencrypted.
    private static func isLeftover(_ path: String) -> Bool {
        guard path.hasSuffix(DurableFile.conversionSuffix) else { return false }
        unsafe unlink(path)
        return true
    }

    private static func holdsNoData(_ path: String) -> Bool {
        path.contains("/leases") || path.contains("/batches-") || path.hasSuffix("/" + RaftFiles.recordName)
    }

    /// The id of the file's key, or nil if it is not encrypted. An unreadable file is an error, because it
    /// may need the key that a conversion removes.
    private static func keyID(of path: String) throws(StoreError) -> [UInt8]? {
        do throws(FileDescriptor.Failure) {
            let head = try FileDescriptor.raw(path).read(bytesMax: SealedFormat.headerBytes)
            return SealedFormat.keyID(in: head) ?? StoreCipher.keyID(in: head)
        } catch {
            throw StoreError(errno: error.code, path: path, what: "cannot be read")
        }
    }
}

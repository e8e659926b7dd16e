import Glibc

/// Creates, locks, inspects and measures a store's directory, without opening the database.
package struct StoreDirectory {
    /// What a directory contains.
    package enum Content: Equatable {
        /// Empty, or left by a process that died while creating a store, before accepting any write.
        case fresh
        /// An existing store.
        case store
    }

    package let path: String

    package init(_ path: String) throws(StoreError) {
        guard !path.isEmpty, !path.utf8.contains(0) else {
            throw .io(path: path, reason: "invalid directory path")
        }
        self.path = path
    }

    /// Creates the directory and any missing parents.
    ///
    /// - Parameter isPrivate: Whether only the owner may enter a new directory. Those above it stay open.
    package func make(isPrivate: Bool = false) throws(StoreError) {
        if let reason = FilePaths.refusal(of: path) { throw .io(path: Redaction.text(path), reason: reason) }
        do throws(FileDescriptor.Failure) {
            try DurableFile.makeDirectories(path, mode: isPrivate ? 0o700 : 0o755, parentMode: 0o755)
        } catch {
            guard error.code == ENOTDIR, unsafe access(path, F_OK) == 0 else {
                throw failure(error.code, "cannot be created")
            }
            throw .io(path: path, reason: "is a file, not a directory: choose another path")
        }
    }

    /// Locks the directory while the returned descriptor is open.
    ///
    /// A `flock` on the directory leaves no file, ends with the process, and also blocks a second open in
    /// this process. RocksDB's own lock comes too late, because the directory is read before RocksDB opens
    /// it. It remains the fallback on file systems without `flock`.
    package func lock() throws(StoreError) -> Int32 {
        let descriptor = unsafe open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure(errno, "cannot be opened") }
        var result: Int32
        repeat { result = flock(descriptor, LOCK_EX | LOCK_NB) } while result != 0 && errno == EINTR
        if result != 0, errno == EWOULDBLOCK {
            close(descriptor)
            throw .locked(path: path)
        }
        return descriptor
    }

    /// Unlocks explicitly. A child process that is being spawned shares the descriptor, so closing alone
    /// would keep the lock until it calls exec.
    package static func unlock(_ descriptor: Int32) {
        _ = flock(descriptor, LOCK_UN)
        Glibc.close(descriptor)
    }

    /// Whether some process has the directory open for writing.
    func isLocked() throws(StoreError) -> Bool {
        let descriptor = unsafe open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure(errno, "cannot be opened") }
        defer { close(descriptor) }
        return flock(descriptor, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK
    }

    /// Checks permissions first, to give a clearer error than RocksDB's.
    func checkWritable() throws(StoreError) {
        guard unsafe access(path, R_OK | W_OK | X_OK) == 0 else { throw failure(errno, "cannot be written") }
    }

    /// Classifies the directory.
    ///
    /// Errors: `foreign` if it holds other files; `corrupt` if it is a store without its CURRENT file.
    package func content() throws(StoreError) -> Content {
        let names = try names().filter { $0 != "lost+found" && !$0.hasPrefix(Keyring.fileName) }
        if names.contains("CURRENT") { return .store }
        if names.allSatisfy(Self.isOfCreation) { return .fresh }
        let others = names.filter { !Self.isOfStore($0) }.sorted()
        guard others.isEmpty || names.contains(where: { Self.isNumbered($0, ".sst") }) else {
            let shown = others.prefix(3).joined(separator: ", ") + (others.count > 3 ? ", …" : "")
            throw .foreign(path: path, reason: "it contains other files: \(shown)")
        }
        throw .corrupt(path: path, reason: "the file CURRENT is missing")
    }

    /// The names of the MANIFEST files and write-ahead logs, which are replayed on open.
    func logs() throws(StoreError) -> [String] {
        try names().filter { $0.hasPrefix("MANIFEST-") || Self.isNumbered($0, ".log") }.sorted()
    }

    /// The disk space that the files use, in bytes. Files deleted meanwhile count as 0.
    func bytesOnDisk() throws(StoreError) -> Int {
        try sum(over: names()) { Int($0.st_blocks) * 512 }
    }

    /// The length of the files, without the space that is preallocated for the write-ahead log.
    func fileBytes() throws(StoreError) -> Int { try sum(over: names()) { Int($0.st_size) } }

    func hasTableFiles() throws(StoreError) -> Bool { try names().contains { Self.isNumbered($0, ".sst") } }

    /// The length of the write-ahead logs in bytes, excluding preallocated space.
    func logBytes() throws(StoreError) -> Int {
        try sum(over: names().filter { Self.isNumbered($0, ".log") }) { Int($0.st_size) }
    }

    private func sum(over names: [String], _ size: (stat) -> Int) -> Int {
        names.reduce(0) { sum, name in
            var status = stat()
            return unsafe stat(path + "/" + name, &status) == 0 ? sum + size(status) : sum
        }
    }

    package func names() throws(StoreError) -> [String] {
        guard let directory = unsafe opendir(path) else { throw failure(errno, "cannot be read") }
        defer { unsafe closedir(directory) }
        var names: [String] = []
        errno = 0
        while let entry = unsafe readdir(directory) {
            let name = unsafe withUnsafePointer(to: &entry.pointee.d_name) { name in
                unsafe name.withMemoryRebound(to: CChar.self, capacity: 256) {
                    unsafe String(cString: $0)
                }
            }
            if name != ".", name != ".." { names.append(name) }
            errno = 0
        }
        guard errno == 0 else { throw failure(errno, "cannot be read") }
        return names
    }

    private func failure(_ number: Int32, _ what: String) -> StoreError {
        StoreError(errno: number, path: path, what: what)
    }

    /// Whether RocksDB creates this file before it writes a new database's CURRENT file.
    private static func isOfCreation(_ name: String) -> Bool {
        ["LOCK", "LOG", "IDENTITY", "MANIFEST-000001"].contains(name) || name.hasPrefix("LOG.old.")
            || name.hasSuffix(".dbtmp")
    }

    private static func isOfStore(_ name: String) -> Bool {
        isOfCreation(name) || ["MANIFEST-", "OPTIONS-"].contains { name.hasPrefix($0) }
            || isNumbered(name, ".log") || isNumbered(name, ".sst")
    }

    private static func isNumbered(_ name: String, _ suffix: String) -> Bool {
        name.hasSuffix(suffix) && name.dropLast(suffix.count).allSatisfy { "0"..."9" ~= $0 }
    }
}

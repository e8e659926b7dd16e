internal import CMocraOS
internal import Glibc
import MocraFastPath
internal import Synchronization

/// Writes one file below a directory, off the calling thread. The file gets its name only when it is complete
/// and synced, and disappears if the writer is dropped before that.
///
/// A file records its URL's fingerprint in an extended attribute. A URL therefore replaces its own file, also
/// after a crash, and never another one. Without that attribute, a file is the URL's own if its content says
/// so, or the `SavedFileLog` has it. Any other is reused only if its content is equal.
///
/// If the directory is an object store's URL, the file is written to `TMPDIR` and then uploaded.
///
/// Guard of `@unchecked Sendable`: its owner awaits each call before the next.
package final class FileWriter: @unchecked Sendable {
    private typealias Failure = FileDescriptor.Failure

    /// A body up to this size stays in memory until it is published.
    package static let heldBytesMax: Int = BodySpool.heldBytesMax
    /// Makes choosing a name and taking it one step, and likewise making a folder and noting that.
    private static let naming = Mutex(())
    /// Its threads mostly wait, and a file system serves concurrent syncs with one commit of its journal.
    private static let syncing: BlockingPool = BlockingPool(name: "mocra-sync", threadsMax: 32)
    private static let directories: DirectorySyncs = DirectorySyncs(on: syncing)

    package let spool: BodySpool = BodySpool()
    let name: FileName
    private let directory: String
    private let defersPublishing: Bool
    private var published: SavedFile?
    private let store: (any RemoteFileStore)?
    private let isOwnContent: (@Sendable ([UInt8]) -> Bool)?
    /// Nil while the file has no name at all.
    private var temporaryPath: String?
    private var hasher = ContentHasher()

    /// - Parameters:
    ///   - defersPublishing: Whether `finish` leaves a local file `unpublished`.
    ///   - isOwnContent: Whether a file with these first bytes was written for the same URL.
    package init(
        in directory: String, name: FileName, defersPublishing: Bool = false,
        isOwnContent: (@Sendable ([UInt8]) -> Bool)? = nil
    ) {
        self.defersPublishing = defersPublishing
        self.isOwnContent = isOwnContent
        (self.directory, self.name, store) = (directory, name, RemoteFiles.store(for: directory))
    }

    private var size: Int { spool.size }

    deinit {
        if let temporaryPath { unsafe unlink(temporaryPath) }
    }

    package func append(_ bytes: [UInt8]) async throws(SinkError) {
        try await run { [self] () throws(Failure) in _ = try write(bytes) }
    }

    /// Appends the last bytes and publishes the file.
    package func finish(with bytes: [UInt8], patience: UploadPatience? = nil) async throws(SinkError)
        -> SavedFile
    {
        guard let store else {
            if spool.hold(bytes) {
                hasher.update(bytes.span)
            } else {
                try await append(bytes)
            }
            let complete = SavedFile(
                directory: directory, path: name.last, size: size, hash: hasher.finish(), isRenamed: false,
                unpublished: self)
            return defersPublishing ? complete : try await Self.publish(complete)
        }
        let file = try await run { [self] () throws(Failure) in try write(bytes) }
        return try await store.save(
            file, size: size, hash: hasher.finish(), as: name, in: directory, patience: patience)
    }

    /// Gives an `unpublished` file its name, durably. Returns any other as it is.
    package static func publish(_ file: SavedFile) async throws(SinkError) -> SavedFile {
        guard let writer = file.unpublished as? FileWriter else { return file }
        if let published = writer.published { return published }
        let hash = file.hash
        do throws(Failure) {
            let (placed, folders) = try await syncing.run { () throws(Failure) in try writer.place(hash) }
            try await directories.sync(folders)
            DirectoryWatch.noteFile(in: writer.directory)
            writer.published = placed
            return placed
        } catch {
            throw writer.sinkError(error)
        }
    }

    /// Reads the body of an `unpublished` file. Blocks.
    func forEachPiece(_ take: ([UInt8]) throws(FileDescriptor.Failure) -> Void) throws(FileDescriptor.Failure)
    {
        try spool.forEachPiece(take)
    }

    /// The file that `finish` would replace with these bytes, and whether it has them already.
    package func existingFile(for bytes: [UInt8]) async throws(SinkError) -> (file: SavedFile, isSame: Bool)?
    {
        guard store == nil else { return nil }
        return try await run { [self] () throws(Failure) in try findExisting(for: bytes) }
    }

    private func run<Value: Sendable>(
        _ work: @escaping @Sendable () throws(Failure) -> Value
    ) async throws(SinkError) -> Value {
        do throws(Failure) {
            return try await BlockingPool.disk.run(work)
        } catch {
            throw sinkError(error)
        }
    }

    private func sinkError(_ error: Failure) -> SinkError {
        let parts = store == nil ? [directory] + name.directories + [name.last] : [TemporaryFiles.parent]
        return SinkError(error, writing: parts.joined(separator: "/"))
    }

    // MARK: On a disk thread

    private func write(_ bytes: [UInt8]) throws(Failure) -> FileDescriptor {
        hasher.update(bytes.span)
        return try spool.write(bytes, creating: create)
    }

    private func create() throws(Failure) -> FileDescriptor {
        if store != nil { return try BodySpool.temporaryFile(in: []) }
        if DataKeys.key(for: directory + "/" + name.last) != nil { throw Failure(DataKeys.unsupportedCode) }
        DirectoryWatch.check(directory)
        try DurableFile.makeDirectories(directory)
        let unnamed = unsafe mocra_file_create_unnamed(directory)
        guard unnamed == -EOPNOTSUPP || unnamed == -EISDIR else { return try FileDescriptor(owning: unnamed) }
        // Without unnamed files, a part file is named after the URL, so that a retry after a crash reuses it.
        // The lock keeps concurrent writers apart.
        for attempt in 0..<FileName.attemptsMax {
            let path = "\(directory)/.\(name.source)-\(attempt).part"
            let file = try FileDescriptor(path, flags: O_RDWR | O_CREAT | O_NOFOLLOW)
            if flock(file.number, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK { continue }
            temporaryPath = path
            guard ftruncate(file.number, 0) == 0 else { throw Failure(errno) }
            return file
        }
        throw Failure(EBUSY)
    }

    private func findExisting(for bytes: [UInt8]) throws(Failure) -> (file: SavedFile, isSame: Bool)? {
        DirectoryWatch.check(directory)
        try DurableFile.makeDirectories(directory)
        let parents = try makeParents()
        for attempt in 0..<FileName.attemptsMax {
            let relative = (parents + [name.alternative(attempt)]).joined(separator: "/")
            let path = "\(directory)/\(relative)"
            guard let status = Self.status(of: path) else { return nil }
            guard isOwn(path) else { continue }
            DirectoryWatch.noteFile(in: directory)
            var hasher = ContentHasher()
            hasher.update(bytes.span)
            let file = SavedFile(
                directory: directory, path: relative, size: bytes.count, hash: hasher.finish(),
                isRenamed: attempt > 0 || parents != name.directories)
            guard status.st_size == bytes.count else { return (file, false) }
            let old = try? FileDescriptor(path, flags: O_RDONLY).read(from: 0, bytesMax: bytes.count)
            return (file, old == bytes)
        }
        return nil
    }

    /// Syncs the content and names it. Also returns the directories that lead to it, still unsynced.
    private func place(_ hash: ContentHash) throws(Failure) -> (SavedFile, [String]) {
        let file = if let file = spool.file { file } else { try create() }
        if spool.file == nil { try file.write(try spool.read(bytesMax: size)) }
        unsafe mocra_file_set_source(file.number, name.source)
        try file.sync()
        try SavedFileLog.of(directory)?.add(name.source, hash)
        let parents = try makeParents()
        let folders = (0...parents.count).map { ([directory] + parents.prefix($0)).joined(separator: "/") }
        let parent = folders[parents.count]
        for attempt in 0..<FileName.attemptsMax {
            let last = name.alternative(attempt)
            let path = "\(parent)/\(last)"
            // This may read a large file, and so precedes the lock.
            let wasOwn = isOwn(path)
            let isPlaced = try Self.naming.withLock { _ throws(Failure) in
                try place(file, at: path, wasOwn: wasOwn)
            }
            guard isPlaced || isUnmarkedCopy(path, hash: hash) else { continue }
            let placed = SavedFile(
                directory: directory, path: (parents + [last]).joined(separator: "/"), size: size, hash: hash,
                isRenamed: attempt > 0 || parents != name.directories)
            return (placed, folders)
        }
        throw Failure(EEXIST)
    }

    /// Gives the file the name `path`, replacing a file from the same URL. False if anything else has that
    /// name.
    private func place(_ file: FileDescriptor, at path: String, wasOwn: Bool) throws(Failure) -> Bool {
        let exists = Self.status(of: path) != nil
        let mark = exists ? unsafe mocra_file_compare_source(path, name.source) : MOCRA_FILE_SOURCE_SAME
        guard mark == MOCRA_FILE_SOURCE_SAME || mark == MOCRA_FILE_SOURCE_UNKNOWN && wasOwn else {
            return false
        }
        let source = temporaryPath ?? (exists ? "\(directory)/.\(name.source).part" : path)
        if temporaryPath == nil {
            if exists { unsafe unlink(source) }
            let result = unsafe mocra_file_link(file.number, source)
            // Another process was faster.
            if result == -EEXIST { return false }
            guard result == 0 else { throw Failure(-result) }
            guard exists else { return true }
            temporaryPath = source
        }
        guard unsafe rename(source, path) == 0 else { throw Failure(errno) }
        temporaryPath = nil
        return true
    }

    /// Whether `path` is a file that was written for this URL.
    private func isOwn(_ path: String) -> Bool {
        guard let status = Self.status(of: path), status.st_mode & S_IFMT == S_IFREG else { return false }
        let mark = unsafe mocra_file_compare_source(path, name.source)
        guard mark == MOCRA_FILE_SOURCE_UNKNOWN else { return mark == MOCRA_FILE_SOURCE_SAME }
        if let isOwnContent {
            return (try? FileDescriptor(path, flags: O_RDONLY).read(bytesMax: 1 << 20)).map(isOwnContent)
                == true
        }
        guard let log = SavedFileLog.of(directory), let hash = Self.hash(of: path, size: status.st_size)
        else {
            return false
        }
        return log.contains(name.source, hash)
    }

    /// Whether `path` is a file without a recorded source that has this content.
    private func isUnmarkedCopy(_ path: String, hash: ContentHash) -> Bool {
        guard let status = Self.status(of: path), status.st_mode & S_IFMT == S_IFREG, status.st_size == size,
            unsafe mocra_file_compare_source(path, name.source) == MOCRA_FILE_SOURCE_UNKNOWN
        else { return false }
        return Self.hash(of: path, size: size) == hash
    }

    private static func hash(of path: String, size: Int) -> ContentHash? {
        guard let file = try? FileDescriptor(path, flags: O_RDONLY) else { return nil }
        var hasher = ContentHasher()
        for offset in stride(from: 0, to: size, by: 1 << 20) {
            guard let bytes = try? file.read(from: offset, bytesMax: 1 << 20) else { return nil }
            hasher.update(bytes.span)
        }
        return hasher.finish()
    }

    /// Creates the file's directories. One whose name belongs to a file or a symbolic link gets a number.
    private func makeParents() throws(Failure) -> [String] {
        var (path, parents) = (directory, [String]())
        for wanted in name.directories {
            var (part, attempt) = (wanted, 1)
            while try !Self.makeDirectory(part, in: path) {
                attempt += 1
                part = "\(wanted)-\(attempt)"
            }
            path += "/" + part
            parents.append(part)
        }
        return parents
    }

    /// False if the path exists and is no directory.
    private static func makeDirectory(_ name: String, in parent: String) throws(Failure) -> Bool {
        let path = "\(parent)/\(name)"
        if let found = status(of: path) { return found.st_mode & S_IFMT == S_IFDIR }
        // Whoever finds the folder takes this lock to name a file in it, and so comes after the note.
        let code = naming.withLock { _ -> Int32 in
            guard unsafe mkdir(path, 0o777) == 0 else { return errno }
            directories.noteChange(in: parent)
            return 0
        }
        guard code == 0 || code == EEXIST else { throw Failure(code) }
        return status(of: path).map { $0.st_mode & S_IFMT == S_IFDIR } ?? false
    }

    private static func status(of path: String) -> stat? {
        var status = stat()
        return unsafe lstat(path, &status) == 0 ? status : nil
    }
}

extension SinkError {
    init(_ error: FileDescriptor.Failure, writing path: String) {
        let isFull = [ENOSPC, EDQUOT, EFBIG].contains(error.code)
        self = isFull ? .diskFull(path: path) : .cannotWrite(path: path, reason: error.reason)
    }
}

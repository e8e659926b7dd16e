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

    /// Makes choosing a name and taking it one step.
    private static let naming = Mutex(())

    private let directory: String
    private let name: FileName
    private let store: (any RemoteFileStore)?
    private let isOwnContent: (@Sendable ([UInt8]) -> Bool)?
    private var file: FileDescriptor?
    /// Nil while the file has no name at all.
    private var temporaryPath: String?
    private var hasher = ContentHasher()
    private var size = 0

    /// - Parameter isOwnContent: Whether a file with these first bytes was written for the same URL.
    package init(in directory: String, name: FileName, isOwnContent: (@Sendable ([UInt8]) -> Bool)? = nil) {
        self.isOwnContent = isOwnContent
        (self.directory, self.name, store) = (directory, name, RemoteFiles.store(for: directory))
    }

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
            return try await run { [self] () throws(Failure) in try publish(try write(bytes)) }
        }
        let file = try await run { [self] () throws(Failure) in try write(bytes) }
        return try await store.save(
            file, size: size, hash: hasher.finish(), as: name, in: directory, patience: patience)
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
            let parts = store == nil ? [directory] + name.directories + [name.last] : [TemporaryFiles.parent]
            let path = parts.joined(separator: "/")
            let isFull = [ENOSPC, EDQUOT, EFBIG].contains(error.code)
            throw isFull ? .diskFull(path: path) : .cannotWrite(path: path, reason: error.reason)
        }
    }

    // MARK: On a disk thread

    private func write(_ bytes: [UInt8]) throws(Failure) -> FileDescriptor {
        if file == nil { file = try create() }
        guard let file else { preconditionFailure("the file was just created") }
        try file.write(bytes)
        hasher.update(bytes.span)
        size += bytes.count
        return file
    }

    private func create() throws(Failure) -> FileDescriptor {
        if store != nil {
            return try TemporaryFiles.unnamed(key: DataKeys.isActive ? DataKeys.ephemeralKey : nil)
        }
        if DataKeys.key(for: directory + "/" + name.last) != nil { throw Failure(DataKeys.unsupportedCode) }
        DirectoryWatch.check(directory)
        try DurableFile.makeDirectories(directory)
        let unnamed = unsafe mocra_file_create_unnamed(directory)
        guard unnamed == -EOPNOTSUPP || unnamed == -EISDIR else { return try FileDescriptor(owning: unnamed) }
        // Without unnamed files, a part file is named after the URL, so that a retry after a crash reuses it.
        // The lock keeps concurrent writers apart.
        for attempt in 0..<FileName.attemptsMax {
            let path = "\(directory)/.\(name.source)-\(attempt).part"
            let file = try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_NOFOLLOW)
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

    private func publish(_ file: FileDescriptor) throws(Failure) -> SavedFile {
        unsafe mocra_file_set_source(file.number, name.source)
        try file.sync()
        let hash = hasher.finish()
        try SavedFileLog.of(directory)?.add(name.source, hash)
        let parents = try makeParents()
        let parent = ([directory] + parents).joined(separator: "/")
        for attempt in 0..<FileName.attemptsMax {
            let last = name.alternative(attempt)
            let path = "\(parent)/\(last)"
            // This may read a large file, and so precedes the lock.
            let wasOwn = isOwn(path)
            let isPlaced = try Self.naming.withLock { _ throws(Failure) in
                try place(file, at: path, wasOwn: wasOwn)
            }
            guard isPlaced || isUnmarkedCopy(path, hash: hash) else { continue }
            try DurableFile.syncDirectory(parent)
            DirectoryWatch.noteFile(in: directory)
            return SavedFile(
                directory: directory, path: (parents + [last]).joined(separator: "/"), size: size, hash: hash,
                isRenamed: attempt > 0 || parents != name.directories)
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
            while try !Self.makeDirectory("\(path)/\(part)") {
                attempt += 1
                part = "\(wanted)-\(attempt)"
            }
            path += "/" + part
            parents.append(part)
        }
        return parents
    }

    /// False if the path exists and is no directory.
    private static func makeDirectory(_ path: String) throws(Failure) -> Bool {
        if unsafe mkdir(path, 0o777) == 0 {
            try DurableFile.syncDirectory(FilePaths.folder(of: path))
            return true
        }
        guard errno == EEXIST else { throw Failure(errno) }
        return status(of: path).map { $0.st_mode & S_IFMT == S_IFDIR } ?? false
    }

    private static func status(of path: String) -> stat? {
        var status = stat()
        return unsafe lstat(path, &status) == 0 ? status : nil
    }
}

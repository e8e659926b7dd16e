import Glibc
import Synchronization

/// Writes a file so that it survives a power cut. All calls block.
///
/// The order is always the same: write the content, sync it, give the file its name, and sync the directory.
/// A file that is dropped before `publish` or `keep` is deleted.
package final class DurableFile {
    package typealias Failure = FileDescriptor.Failure

    /// Serializes appends to encrypted files, each of which allows only one writer at a time.
    private static let sealedAppends = Mutex(())

    package let file: FileDescriptor
    package let path: String
    private var isKept: Bool = false

    /// Creates a file that stores its bytes as they are. Errors: also `EEXIST`.
    package init(creating path: String, mode: UInt32 = 0o600) throws(Failure) {
        let number = unsafe open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode)
        file = try FileDescriptor(owning: number < 0 ? -errno : number)
        self.path = path
    }

    /// Creates or empties a temporary file, which is encrypted if its directory asks for that.
    package init(temporary path: String, mode: UInt32 = 0o600) throws(Failure) {
        file = try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_TRUNC, mode: mode)
        self.path = path
    }

    deinit {
        if !isKept { unsafe unlink(path) }
    }

    /// Syncs the content. The name is durable only after `syncTree`, which serves many files at once.
    package func keep() throws(Failure) {
        try file.sync()
        isKept = true
    }

    /// Makes the file durable under this name, in place of any other.
    ///
    /// - Parameter durably: If false, the change is only atomic.
    package func publish(as name: String, durably: Bool = true) throws(Failure) {
        if durably { try file.sync() }
        guard unsafe name == path || rename(path, name) == 0 else { throw Failure(errno) }
        isKept = true
        if durably { try Self.syncDirectory(FilePaths.folder(of: name)) }
    }

    // MARK: Small files

    /// Replaces a file atomically with one that only its owner can read.
    package static func replace(_ path: String, _ bytes: [UInt8], durably: Bool = true) throws(Failure) {
        let new = try DurableFile(temporary: path + ".new")
        try new.file.write(bytes)
        try new.publish(as: path, durably: durably)
    }

    /// Overwrites a file of the same length in place. A disk writes one sector atomically, so this is as safe
    /// as `replace`, at half the syncs.
    package static func overwrite(_ path: String, _ bytes: [UInt8]) throws(Failure) {
        precondition(bytes.count <= 512, "a write of several sectors can be torn")
        guard !DataKeys.isActive, let file = try? FileDescriptor(path, flags: O_WRONLY) else {
            return try replace(path, bytes)
        }
        defer { withExtendedLifetime(file) {} }
        try file.write(bytes)
        guard fdatasync(file.number) == 0 else { throw Failure(errno) }
    }

    /// Creates the file if needed.
    package static func append(_ bytes: [UInt8], to path: String) throws(Failure) {
        func write() throws(Failure) -> FileDescriptor {
            let file = try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_APPEND, mode: 0o600)
            try file.write(bytes)
            return file
        }
        let isNew = unsafe access(path, F_OK) != 0
        if DataKeys.isActive {
            try sealedAppends.withLock { _ throws(Failure) in try write() }.sync()
        } else {
            try write().sync()
        }
        if isNew { try syncDirectory(FilePaths.folder(of: path)) }
    }

    // MARK: Directories

    /// Renames a file or a directory whose content is synced.
    package static func move(_ source: String, to target: String) throws(Failure) {
        guard unsafe rename(source, target) == 0 else { throw Failure(errno) }
        try syncDirectory(FilePaths.folder(of: target))
    }

    /// Makes the names in a directory durable, where that is possible: a drop box cannot be opened, and some
    /// network file systems cannot sync a directory.
    package static func syncDirectory(_ path: String) throws(Failure) {
        do throws(Failure) {
            try FileDescriptor(path, flags: O_RDONLY | O_DIRECTORY).sync()
        } catch {
            guard [EACCES, EINVAL, ENOTSUP].contains(error.code) else { throw error }
        }
    }

    /// Syncs a directory and all those in it, without following symbolic links.
    package static func syncTree(_ path: String, withFiles: Bool) throws(Failure) {
        guard let listing = unsafe opendir(path) else { throw Failure(errno) }
        defer { unsafe closedir(listing) }
        let nameOffset = MemoryLayout<dirent>.offset(of: \.d_name) ?? 0
        while let entry = unsafe readdir(listing) {
            let name = unsafe String(
                cString: (UnsafeRawPointer(entry) + nameOffset).assumingMemoryBound(to: CChar.self))
            guard ![".", "..", "lost+found"].contains(name) else { continue }
            let child = path + "/" + name
            var status = stat()
            guard unsafe lstat(child, &status) == 0 else { throw Failure(errno) }
            if status.st_mode & S_IFMT == S_IFDIR { try syncTree(child, withFiles: withFiles) }
            if status.st_mode & S_IFMT == S_IFREG, withFiles { try FileDescriptor.raw(child).sync() }
        }
        try syncDirectory(path)
    }

    /// Creates a directory and any missing parents. Errors: also `ENOTDIR` if a file is in the way.
    package static func makeDirectories(_ path: String, mode: UInt32 = 0o777, parentMode: UInt32 = 0o777)
        throws(Failure)
    {
        var status = stat()
        if unsafe stat(path, &status) == 0 {
            guard status.st_mode & S_IFMT == S_IFDIR else { throw Failure(ENOTDIR) }
            return
        }
        let code = errno
        var name = path
        while name.hasSuffix("/") { name.removeLast() }
        let parent = FilePaths.folder(of: name)
        guard code == ENOENT, parent != path else { throw Failure(code) }
        try makeDirectories(parent, mode: parentMode, parentMode: parentMode)
        guard unsafe mkdir(name, mode) == 0 || errno == EEXIST else { throw Failure(errno) }
        try syncDirectory(parent)
    }
}

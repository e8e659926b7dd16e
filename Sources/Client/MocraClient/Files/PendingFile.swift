#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// A file that is written under a temporary name, and takes its own only when it is complete.
///
/// Guard of `@unchecked Sendable`: touched only on `queue`.
final class PendingFile: @unchecked Sendable {
    private let queue: FileQueue = FileQueue()
    private let path: String
    /// In the same directory, since a file cannot be renamed across file systems.
    private let temporaryPath: String
    private var descriptor: Int32?
    private var isTemporary: Bool = false

    private init(_ path: String) {
        self.path = path
        let name: String = ".mocra-\(String(UInt64.random(in: 0 ... .max), radix: 36)).part"
        let slash: String.Index? = path.utf8.lastIndex(of: UInt8(ascii: "/"))
        temporaryPath = (slash.map { String(decoding: path.utf8[...$0], as: UTF8.self) } ?? "") + name
    }

    /// Throws if no file can be written at `path`. It leaves no trace.
    static func probe(_ path: String) async throws(FetchError) {
        let file: PendingFile = PendingFile(path)
        try await file.queue.run { () throws(FetchError) in
            try file.create()
            file.discard()
        }
    }

    /// Runs `body`, and then replaces any file at `path`. After an error, no trace is left.
    static func write<Value>(to path: String, _ body: (PendingFile) async throws -> Value) async throws
        -> Value
    {
        let file = PendingFile(path)
        do {
            try await file.queue.run { () throws(FetchError) in try file.create() }
            let value: Value = try await body(file)
            try await file.queue.run { () throws(FetchError) in try file.publish() }
            return value
        } catch {
            try await file.queue.run { file.discard() }
            throw error
        }
    }

    func append(_ bytes: [UInt8]) async throws(FetchError) {
        try await queue.run { [self] () throws(FetchError) in
            var rest: ArraySlice<UInt8> = bytes[...]
            while !rest.isEmpty {
                let count: Int = unsafe rest.withUnsafeBytes { unsafe writeBytes(descriptor ?? -1, $0) }
                guard count >= 0 || errno == EINTR else { throw fault(errnoText) }
                rest = rest.dropFirst(max(count, 0))
            }
        }
    }

    private func create() throws(FetchError) {
        guard !path.isEmpty, !path.utf8.contains(0) else {
            throw fault("its name is empty or contains a NUL")
        }
        var old = stat()
        let replaces: Bool = unsafe stat(path, &old) == 0
        guard replaces || errno == ENOENT else { throw fault(errnoText) }
        guard !replaces || old.st_mode & S_IFMT == S_IFREG else { throw fault("it is not a regular file") }
        // Replacing a private file must not let others read it.
        let mode: mode_t = replaces ? old.st_mode & 0o777 : 0o666
        let opened: Int32 = unsafe open(temporaryPath, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
        guard opened >= 0 else { throw fault(errnoText) }
        descriptor = opened
        isTemporary = true
    }

    private func publish() throws(FetchError) {
        // Without the sync, a power failure could leave the name on a partial file.
        guard fsync(descriptor ?? -1) == 0, close(descriptor.take() ?? -1) == 0,
            unsafe rename(temporaryPath, path) == 0
        else { throw fault(errnoText) }
        isTemporary = false
    }

    private func discard() {
        if let descriptor = descriptor.take() { close(descriptor) }
        if isTemporary { unsafe unlink(temporaryPath) }
    }

    private func fault(_ reason: String) -> FetchError {
        .final(.config, "FILE", "the file \(path.debugDescription) cannot be written: \(reason)")
    }
}

private func writeBytes(_ descriptor: Int32, _ bytes: UnsafeRawBufferPointer) -> Int {
    unsafe write(descriptor, bytes.baseAddress, bytes.count)
}

/// The reason why the last system call of this thread failed.
var errnoText: String { unsafe String(cString: strerror(errno)) }

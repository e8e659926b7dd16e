import Glibc
import MocraFastPath

/// Writes a `SeedFile`. An unfinished file is removed.
package final class SeedFileWriter {
    private static let bufferBytes = 1 << 18

    /// Nil for a file in memory.
    private let file: (directory: String, temporaryPath: String, descriptor: Int32)?
    private var buffer: [UInt8] = []
    private var hasher = ContentHasher()
    private var count = 0
    private var byteCount = 0

    /// - Parameter directory: Nil keeps the file in memory.
    package init(directory: String?) throws(StoreError) {
        guard let directory else {
            file = nil
            return
        }
        let path = directory + "/" + SeedFile.temporaryName
        let descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Self.unwritable(path, code: errno) }
        file = (directory, path, descriptor)
    }

    deinit {
        guard let file else { return }
        close(file.descriptor)
        unsafe unlink(file.temporaryPath)
    }

    package func append(_ seed: Seed) throws(StoreError) {
        try append(line: seed.isBareDomain ? seed.url.href + "\t" : seed.url.href)
    }

    package func append(_ input: ListInput) throws(StoreError) { try append(line: input.encoded) }

    private func append(line: String) throws(StoreError) {
        buffer.append(contentsOf: line.utf8)
        buffer.append(0x0A)
        count += 1
        byteCount += line.utf8.count + 1
        if file != nil, buffer.count >= Self.bufferBytes { try flush() }
    }

    /// Makes the file durable under its final name. Call it once.
    package func finish() throws(StoreError) -> SeedFile {
        try flush()
        let record = SeedFile.Record(digest: hasher.finish().description, count: count, byteCount: byteCount)
        guard let file else { return SeedFile(record, path: record.fileName, storage: .memory(buffer)) }
        let path = file.directory + "/" + record.fileName
        guard fsync(file.descriptor) == 0, unsafe rename(file.temporaryPath, path) == 0 else {
            throw Self.unwritable(path, code: errno)
        }
        let parent = unsafe open(file.directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard parent >= 0 else { throw Self.unwritable(path, code: errno) }
        defer { close(parent) }
        guard fsync(parent) == 0 else { throw Self.unwritable(path, code: errno) }
        return try SeedFile(record, directory: file.directory)
    }

    private func flush() throws(StoreError) {
        unsafe buffer.withUnsafeBufferPointer { hasher.update(unsafe $0.span) }
        guard let file else { return }
        var written = 0
        do throws(FileDescriptor.Failure) {
            if let sealed = try SealedFile.attach(to: file.descriptor, path: file.temporaryPath) {
                try sealed.append(buffer)
                written = buffer.count
            }
        } catch {
            throw Self.unwritable(file.temporaryPath, code: error.code)
        }
        while written < buffer.count {
            let count = unsafe buffer[written...].withUnsafeBytes {
                unsafe write(file.descriptor, $0.baseAddress, $0.count)
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw Self.unwritable(file.temporaryPath, code: count < 0 ? errno : EIO) }
            written += count
        }
        buffer.removeAll(keepingCapacity: true)
    }

    private static func unwritable(_ path: String, code: Int32) -> StoreError {
        .io(
            path: path,
            reason: "the seed list cannot be copied here (\(SmallFile.Failure(code: code).reason)): check the"
                + " disk's free space and its permissions")
    }
}

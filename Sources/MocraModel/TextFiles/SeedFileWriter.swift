import MocraFastPath

/// Writes a `SeedFile`. An unfinished file is removed.
package final class SeedFileWriter {
    private static let bufferBytes = 1 << 18

    /// Nil for a file in memory.
    private let file: (directory: String, copy: DurableFile)?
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
        do throws(FileDescriptor.Failure) {
            file = (directory, try DurableFile(temporary: path))
        } catch {
            throw Self.unwritable(path, error)
        }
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
        do throws(FileDescriptor.Failure) {
            try file.copy.publish(as: path)
        } catch {
            throw Self.unwritable(path, error)
        }
        return try SeedFile(record, directory: file.directory)
    }

    private func flush() throws(StoreError) {
        unsafe buffer.withUnsafeBufferPointer { hasher.update(unsafe $0.span) }
        guard let file else { return }
        do throws(FileDescriptor.Failure) {
            try file.copy.file.write(buffer)
        } catch {
            throw Self.unwritable(file.copy.path, error)
        }
        buffer.removeAll(keepingCapacity: true)
    }

    private static func unwritable(_ path: String, _ failure: FileDescriptor.Failure) -> StoreError {
        .io(
            path: path,
            reason: "the seed list cannot be copied here (\(failure.reason)): check the"
                + " disk's free space and its permissions")
    }
}

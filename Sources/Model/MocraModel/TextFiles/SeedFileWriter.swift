import Glibc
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
    private var best: BestSeeds = BestSeeds()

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

    /// The file begins with the best ranked seeds, wherever the list has them.
    package func append(_ seed: Seed) throws(StoreError) {
        guard seed.rank != nil else { return try write(seed) }
        for other in best.add(seed) { try write(other) }
    }

    package func append(contentsOf file: SeedFile) throws(StoreError) {
        // This checks the file against its digest.
        try file.forEachLine { _ in }
        var offset = 0
        while case (let seeds, let end) = try file.read(at: offset, countMax: 1_000), !seeds.isEmpty {
            for seed in seeds { try write(seed) }
            offset = end
        }
    }

    private func write(_ seed: Seed) throws(StoreError) {
        try appendLine { line in
            line.append(text: seed.url.href)
            if seed.isBareDomain { line.append(0x09) }
        }
    }

    package func append(_ input: ListInput) throws(StoreError) { try appendLine { input.encode(to: &$0) } }

    private func appendLine(_ write: (inout [UInt8]) -> Void) throws(StoreError) {
        let start: Int = buffer.count
        write(&buffer)
        buffer.append(0x0A)
        count += 1
        byteCount += buffer.count - start
        if file != nil, buffer.count >= Self.bufferBytes { try flush() }
    }

    /// Makes the file durable under its final name. Call it once.
    package func finish() throws(StoreError) -> SeedFile {
        let first = best.take()
        guard count > 0, !first.isEmpty else {
            for seed in first { try write(seed) }
            return try publish()
        }
        let rest = try publish(as: SeedFile.restName)
        defer { if let file { unsafe unlink(file.directory + "/" + SeedFile.restName) } }
        let whole = try SeedFileWriter(directory: file?.directory)
        for seed in first { try whole.write(seed) }
        try whole.append(contentsOf: rest)
        return try whole.publish()
    }

    /// - Parameter name: Nil for the one that the content gives it.
    private func publish(as name: String? = nil) throws(StoreError) -> SeedFile {
        try flush()
        let record = SeedFile.Record(digest: hasher.finish().description, count: count, byteCount: byteCount)
        guard let file else { return SeedFile(record, path: record.fileName, storage: .memory(buffer)) }
        let path = file.directory + "/" + (name ?? record.fileName)
        do throws(FileDescriptor.Failure) {
            try file.copy.publish(as: path)
        } catch {
            throw Self.unwritable(path, error)
        }
        return try SeedFile(record, path: path)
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

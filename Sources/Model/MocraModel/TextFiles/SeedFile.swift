import Glibc
package import MocraFastPath

/// A crawl's own copy of a large seed list: one serialized URL per line, or one encoded `ListInput`.
/// A tab follows the URL of a bare domain.
///
/// The copy never changes, so a byte offset in it stays valid when the user's list is edited or was a pipe.
///
/// Isolation: any thread. Reads may block.
package final class SeedFile: Sendable {
    /// What a crawl records to find its copy again and detect damage.
    package struct Record: Codable, Equatable, Sendable {
        /// The content's SHA-256, in hexadecimal.
        package let digest: String
        package let count: Int
        let byteCount: Int

        package var fileName: String { digest.prefix(16) + SeedFile.nameSuffix }
    }

    enum Storage {
        case file(FileDescriptor)
        case memory([UInt8])
    }

    package static let temporaryName = "seed-copy.new"
    /// Holds the seeds that follow the best ranked ones, while a copy is written.
    static let restName: String = "rest.seed-copy"
    private static let nameSuffix = ".seed-copy"
    /// More than the longest line.
    private static let blockBytes = 2 * WebURL.lengthBytesMax

    package let record: Record
    private let path: String
    private let storage: Storage

    init(_ record: Record, path: String, storage: Storage) {
        self.record = record
        self.path = path
        self.storage = storage
    }

    /// Opens a copy that `SeedFileWriter` made.
    package convenience init(_ record: Record, directory: String) throws(StoreError) {
        try self.init(record, path: directory + "/" + record.fileName)
    }

    convenience init(_ record: Record, path: String) throws(StoreError) {
        let file: FileDescriptor
        do throws(FileDescriptor.Failure) {
            file = try FileDescriptor(path, flags: O_RDONLY)
        } catch {
            throw Self.unreadable(path, code: error.code)
        }
        self.init(record, path: path, storage: .file(file))
    }

    /// Whether a file in a state directory is such a copy, complete or not.
    package static func isOwnName(_ name: String) -> Bool {
        name == temporaryName || name == restName
            || name.utf8.count == 16 + nameSuffix.utf8.count && name.hasSuffix(nameSuffix)
    }

    /// Visits every URL, and then checks the file against its record.
    package func forEach(_ body: (WebURL) -> Void) throws(StoreError) {
        try forEachLine { line throws(StoreError) in body(try url(line)) }
    }

    /// As `forEach`, for at most `record.count` unparsed URLs.
    package func forEachLine(_ body: (Span<UInt8>) throws(StoreError) -> Void) throws(StoreError) {
        var hasher = ContentHasher()
        var (offset, count) = (0, 0)
        while true {
            let block = try block(at: offset)
            let (lines, length) = try Self.split(block.span, countMax: record.count - count) {
                line throws(StoreError) in
                try body(line.extracting(first: line.position(of: 0x09)))
            }
            hasher.update(block.span.extracting(first: length))
            (offset, count) = (offset + length, count + lines)
            guard lines == 0 else { continue }
            guard block.isEmpty, hasher.finish().description == record.digest else { throw damaged }
            return
        }
    }

    /// The seeds from a byte offset on, and the offset after them. Empty at the end of the file.
    package func read(at offset: Int, countMax: Int) throws(StoreError) -> (seeds: [Seed], end: Int) {
        try read(at: offset, countMax: countMax) { line throws(StoreError) in
            let isBare = !line.isEmpty && line[line.count - 1] == 0x09
            return Seed(try url(line.extracting(droppingLast: isBare ? 1 : 0)), isBareDomain: isBare)
        }
    }

    /// As `read`, for a file of inputs.
    package func readInputs(at offset: Int, countMax: Int) throws(StoreError) -> ([ListInput], end: Int) {
        try read(at: offset, countMax: countMax) { line throws(StoreError) in
            guard let input = ListInput(encoded: String(copying: line)) else { throw damaged }
            return input
        }
    }

    private func read<Row>(at offset: Int, countMax: Int, _ parse: (Span<UInt8>) throws(StoreError) -> Row)
        throws(StoreError) -> ([Row], Int)
    {
        let block = try block(at: offset)
        var rows: [Row] = []
        let (_, length) = try Self.split(block.span, countMax: countMax) { line throws(StoreError) in
            rows.append(try parse(line))
        }
        guard length > 0 || offset == record.byteCount else { throw damaged }
        return (rows, offset + length)
    }

    package func url(_ line: Span<UInt8>) throws(StoreError) -> WebURL {
        guard let url = try? WebURL(utf8: line) else { throw damaged }
        return url
    }

    private static func split(
        _ block: Span<UInt8>, countMax: Int, _ body: (Span<UInt8>) throws(StoreError) -> Void
    ) throws(StoreError) -> (count: Int, length: Int) {
        var count = 0
        var start = 0
        while count < countMax, case let end = block.position(of: 0x0A, from: start), end < block.count {
            try body(block.extracting(start..<end))
            (count, start) = (count + 1, end + 1)
        }
        return (count, start)
    }

    private func block(at offset: Int) throws(StoreError) -> [UInt8] {
        switch storage {
        case .memory(let bytes):
            return Array(bytes.dropFirst(offset).prefix(Self.blockBytes))
        case .file(let file):
            do throws(FileDescriptor.Failure) {
                return try file.read(from: offset, bytesMax: Self.blockBytes)
            } catch {
                throw Self.unreadable(path, code: error.code)
            }
        }
    }

    private static let remedy =
        "restore it, pass the same list again with --from, or start again with --fresh"

    private var damaged: StoreError {
        .io(path: path, reason: "the crawl's copy of its seed list is damaged: \(Self.remedy)")
    }

    private static func unreadable(_ path: String, code: Int32) -> StoreError {
        .io(
            path: path,
            reason: "the crawl's copy of its seed list cannot be read"
                + " (\(FileDescriptor.Failure(code).reason)): \(remedy)")
    }
}

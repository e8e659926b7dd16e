import Glibc
import MocraEngine
import MocraFastPath

/// The file that one shard is exported to.
///
/// ```
/// "mocra-shard" | version (1 byte, 1) | run (16 bytes) | shard (1 byte) | rows | SHA-256 of all before it
///   row: table (1 byte) | key length (4 bytes) | value length (4 bytes) | key | value
/// ```
/// Numbers are big-endian. A table's byte is its index in `tables`.
final class ShardFile {
    typealias Visit = (StoreTable, RawSpan, RawSpan) throws(StoreError) -> Void

    private static let tables: [StoreTable] = [.seen, .frontier, .hosts, .meta]
    private static let magic = Array("mocra-shard".utf8)
    private static let version: UInt8 = 1
    private static let headerBytes = magic.count + 18
    private static let rowHeaderBytes = 9
    private static let checksumBytes = 32

    let path: String
    let run: RunIdentifier
    let shard: UInt8
    let checksum: [UInt8]
    private let file: SnapshotFile

    // MARK: Writing

    /// Produces the file's bytes in pieces.
    final class Encoder {
        private var hasher = ContentHasher()
        private var buffer = RowWriter()

        init(run: RunIdentifier, shard: UInt8) {
            for byte in magic + [version] { buffer.byte(byte) }
            buffer.sortable(run.high)
            buffer.sortable(run.low)
            buffer.byte(shard)
        }

        /// Returns the next piece once enough rows have gathered.
        func add(_ table: StoreTable, _ key: RawSpan, _ value: RawSpan) -> [UInt8]? {
            guard let code = tables.firstIndex(of: table) else { preconditionFailure("no table of a shard") }
            buffer.byte(UInt8(code))
            buffer.sortable(UInt32(key.byteCount))
            buffer.sortable(UInt32(value.byteCount))
            buffer.append(key)
            buffer.append(value)
            return buffer.bytes.count >= 1 << 20 ? takePiece() : nil
        }

        /// Returns the last piece, which ends with the checksum.
        func finish() -> (piece: [UInt8], checksum: [UInt8]) {
            let piece = takePiece()
            let checksum = hasher.finish().bytes
            return (piece + checksum, checksum)
        }

        private func takePiece() -> [UInt8] {
            let piece = buffer.bytes
            buffer = RowWriter()
            hasher.update(piece.span)
            return piece
        }
    }

    // MARK: Reading

    /// Opens the file and verifies its checksum.
    ///
    /// Errors: `io` if the file is not a complete export.
    init(_ path: String) throws(StoreError) {
        var status = stat()
        // Opening a FIFO would wait for a writer.
        guard unsafe stat(path, &status) != 0 || status.st_mode & S_IFMT == S_IFREG else {
            throw .io(path: path, reason: "it is not a regular file")
        }
        let name = String(path.split(separator: "/").last ?? "")
        guard let file = try SnapshotFile(FilePaths.folder(of: path), name) else {
            throw .io(path: path, reason: "no such file")
        }
        let header: [UInt8]
        do throws(StoreError) {
            (header, checksum) = try Self.verify(file, path) { _ in }
        } catch {
            file.close()
            throw error
        }
        let word = { (start: Int) in
            header.dropFirst(Self.magic.count + start).prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        }
        (self.path, self.file) = (path, file)
        run = RunIdentifier(high: word(1), low: word(9))
        shard = header[Self.headerBytes - 1]
    }

    deinit { file.close() }

    /// Visits the rows. Errors: `io` if the file has changed since it was opened.
    func forEachRow(_ visit: Visit) throws(StoreError) {
        var pending: [UInt8] = []
        var offset = Self.headerBytes
        let found = try Self.verify(file, path) { piece throws(StoreError) in
            unsafe piece.withUnsafeBufferPointer { unsafe pending.append(contentsOf: $0) }
            while let row = try row(in: pending, at: offset) {
                let bytes = unsafe pending.span.bytes
                try visit(row.table, bytes.extracting(row.key), bytes.extracting(row.value))
                offset = row.value.upperBound
            }
            pending.removeFirst(offset)
            offset = 0
        }
        guard pending.isEmpty, found.checksum == checksum else { throw Self.damaged(path) }
    }

    /// Nil if the row is not complete yet.
    private func row(in bytes: [UInt8], at start: Int) throws(StoreError)
        -> (table: StoreTable, key: Range<Int>, value: Range<Int>)?
    {
        let keyStart = start + Self.rowHeaderBytes
        guard keyStart <= bytes.count else { return nil }
        guard Int(bytes[start]) < Self.tables.count else { throw Self.damaged(path) }
        let length = { (at: Int) in bytes[at..<at + 4].reduce(0) { $0 << 8 | Int($1) } }
        let valueStart = keyStart + length(start + 1)
        let end = valueStart + length(start + 5)
        guard end <= bytes.count else { return nil }
        return (Self.tables[Int(bytes[start])], keyStart..<valueStart, valueStart..<end)
    }

    /// Passes everything before the checksum to `body`. The first piece has the whole header.
    private static func verify(
        _ file: SnapshotFile, _ path: String, _ body: (Span<UInt8>) throws(StoreError) -> Void
    ) throws(StoreError) -> (header: [UInt8], checksum: [UInt8]) {
        let foreign = StoreError.io(path: path, reason: "it is not a file from `mocra shard export`")
        guard file.byteCount >= headerBytes + checksumBytes else { throw foreign }
        var hasher = ContentHasher()
        var (header, checksum) = ([UInt8](), [UInt8]())
        var left = file.byteCount - checksumBytes
        try file.forEachPiece { piece throws(StoreError) in
            if header.isEmpty {
                for index in 0..<min(headerBytes, piece.count) { header.append(piece[index]) }
                guard header.count == headerBytes, header.starts(with: magic) else { throw foreign }
                guard header[magic.count] == version else {
                    throw .io(path: path, reason: "a newer mocra exported it: upgrade mocra")
                }
            }
            let content = piece.extracting(first: left)
            left -= content.count
            hasher.update(content)
            try body(content)
            for index in content.count..<piece.count { checksum.append(piece[index]) }
        }
        guard hasher.finish().bytes == checksum else { throw damaged(path) }
        return (header, checksum)
    }

    private static func damaged(_ path: String) -> StoreError {
        .io(path: path, reason: "the checksum does not match, so the file is truncated or damaged")
    }
}

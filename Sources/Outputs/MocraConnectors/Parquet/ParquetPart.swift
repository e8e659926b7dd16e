internal import FoundationEssentials
internal import Glibc
internal import MocraConfiguration

/// One Parquet file that survives crashes, and has its final name only while it is complete.
///
/// Row groups go to `NAME.partial`. The rows that wait for the next row group are durable in `NAME.spool`:
///
/// ```
/// checkpoint length | owner (4 bytes each, little-endian) | the writer's checkpoint | later items
/// ```
///
/// The owner is a hash of the run's id, or 0 if that is unknown.
/// A spool counts only beside its partial file, so one rename finishes or reopens a part.
struct ParquetPart: Sendable {
    static let partialSuffix: String = ".partial"
    private static let spoolSuffix: String = ".spool"
    /// Bounds recovery when items are much larger than their rows.
    private static let spooledBytesMax: Int = 64 << 20

    let writer: ParquetWriter
    private let path: String
    private let owner: UInt32
    private var isSealed: Bool = false
    /// Whether the file has its final name, and has not changed since it was loaded.
    private var isFinished: Bool = false
    /// Whether a crash must not lose the rows.
    private var isDurable: Bool = true
    private var watch: FileWatch?
    private var spool: JSONLinesFile?
    private var spooledBytes: Int = 0
    private var checkpointedBytes: UInt64 = 0

    /// Starts an empty part in place of any earlier one.
    init(creating path: String, schema: [UInt8], types: [DeclaredFieldType], owner: UInt32) throws(SinkError)
    {
        self.path = path
        self.owner = owner
        isDurable = false
        writer = try ParquetWriter(
            locking: path + Self.partialSuffix, name: path, creating: true, types: types)
        try Self.remove([path + Self.spoolSuffix, path])
        try writer.start(schema: schema)
        watch = writer.watch(at: path + Self.partialSuffix)
    }

    /// Loads every row that an earlier process left. Returns nil if there is no part.
    init?(loading path: String, types: [DeclaredFieldType], owner: UInt32) throws(SinkError) {
        self.path = path
        self.owner = owner
        if Self.isUnfinished(path) {
            writer = try ParquetWriter(
                locking: path + Self.partialSuffix, name: path, creating: false, types: types)
            try replaySpool()
        } else if Self.hasContent(path) {
            writer = try ParquetWriter(locking: path, name: path, creating: false, types: types)
            try writer.reopen()
            isFinished = true
        } else {
            return nil
        }
        watch = writer.watch(at: isFinished ? path : path + Self.partialSuffix)
    }

    static func isUnfinished(_ path: String) -> Bool {
        hasContent(path + partialSuffix) && hasContent(path + spoolSuffix)
    }

    /// Throws if an unfinished part is another run's, or if finishing it would replace a file.
    static func requireOwn(unfinished path: String, owner: UInt32) throws(SinkError) {
        let found = number(try ExistingFile(path + spoolSuffix).read(4..<8))
        guard found == 0 || found == owner else { throw .foreign(path + partialSuffix) }
        guard !hasContent(path) else { throw .foreign(path) }
    }

    private static func number(_ bytes: some BidirectionalCollection<UInt8>) -> Int {
        bytes.reversed().reduce(0) { $0 << 8 | Int($1) }
    }

    static func removeFiles(of path: String) throws(SinkError) {
        try remove([path + partialSuffix, path + spoolSuffix, path])
    }

    /// Cleans up after a part that cannot be loaded because the user has moved its finished file.
    static func forget(_ path: String) throws(SinkError) {
        // A partial file was never finished, and its rows are lost without the spool.
        if hasContent(path + partialSuffix) {
            throw .cannotOpen(path: path + spoolSuffix, reason: "it is missing")
        }
        try remove([path + spoolSuffix])
    }

    /// Drops all but the first rows.
    mutating func keep(rows: UInt64) throws(SinkError) {
        if rows < writer.rowCount { try resume(keeping: rows) }
    }

    mutating func write(_ lines: [UInt8]) throws(SinkError) {
        try watch?.check()
        if isDurable, spool == nil { try resume(keeping: writer.rowCount) }
        do throws(SinkError) {
            try writer.write(lines)
        } catch {
            // The rows before an oversized item may have been written, and the file can still be finished.
            try watch?.noteWrite()
            throw error
        }
        try watch?.noteWrite()
        guard let spool else { return }
        spooledBytes += lines.count
        if writer.flushedBytes == checkpointedBytes, spooledBytes < Self.spooledBytesMax {
            try spool.write(lines)
        } else {
            try checkpoint()
        }
    }

    /// Makes the rows durable, and starts to spool later ones.
    mutating func commit() throws(SinkError) {
        try watch?.check()
        if let spool {
            _ = try spool.commit()
        } else if !isFinished {
            try checkpoint()
        }
    }

    /// Gives the file its footer, and returns it. It takes no more rows.
    mutating func seal() throws(SinkError) -> ExistingFile {
        try watch?.check(comparing: true)
        guard !isFinished else { return try ExistingFile(path) }
        do throws(SinkError) {
            if !isSealed { try writer.seal() }
        } catch {
            // Nothing can read or resume such a file. The first error is the one to report.
            if !isDurable { try? Self.remove([path + Self.partialSuffix]) }
            throw error
        }
        isSealed = true
        try watch?.noteWrite(mayShrink: true)
        try watch?.check()
        return try ExistingFile(path + Self.partialSuffix)
    }

    /// Gives the file its footer and its final name. Do not use the part afterwards.
    mutating func finish() throws(SinkError) {
        if !isFinished {
            _ = try seal()
            guard !Self.hasContent(path) else {
                throw .refused(
                    place: path.debugDescription,
                    reason: "another file has taken its name, so the items stay in its .partial file:"
                        + " move the other one away")
            }
            try move(from: path + Self.partialSuffix, to: path)
        }
        // A crash in `DurableFile.replace` may have left the `.new` file.
        try Self.remove([path + Self.spoolSuffix, path + Self.spoolSuffix + ".new"])
    }

    /// Makes the part writable again, with only its first `rows` rows. The checkpoint must be durable before
    /// the file loses its final name or its last row group.
    private mutating func resume(keeping rows: UInt64) throws(SinkError) {
        try writer.keep(rows: rows)
        if isFinished { try Self.remove([path + Self.partialSuffix]) }
        try checkpoint()
        guard isFinished else { return }
        try watch?.check()
        try move(from: path, to: path + Self.partialSuffix)
        isFinished = false
        watch = writer.watch(at: path + Self.partialSuffix)
    }

    private mutating func checkpoint() throws(SinkError) {
        let state = try writer.checkpoint()
        try watch?.noteWrite()
        let word = UInt64(owner) << 32 | UInt64(state.count)
        let head = (0..<8).map { UInt8(truncatingIfNeeded: word >> (8 * $0)) }
        do throws(FileDescriptor.Failure) {
            try DurableFile.replace(path + Self.spoolSuffix, head + state)
        } catch {
            throw SinkError(errno: error.code, writing: path + Self.spoolSuffix)
        }
        spool = try JSONLinesFile(path: path + Self.spoolSuffix, appending: true)
        isDurable = true
        spooledBytes = 0
        checkpointedBytes = writer.flushedBytes
    }

    private func replaySpool() throws(SinkError) {
        guard let content = FileManager.default.contents(atPath: path + Self.spoolSuffix) else {
            throw .cannotOpen(path: path + Self.spoolSuffix, reason: "it cannot be read")
        }
        let length = Self.number(content.prefix(4))
        guard length <= content.count - 8 else { throw .damagedParquet(path) }
        try writer.restore(checkpoint: Array(content.dropFirst(8).prefix(length)))
        // A crash may have cut the last line.
        let lines = content.dropFirst(8 + length)
        if let end = lines.lastIndex(of: UInt8(ascii: "\n")) { try writer.write(Array(lines[...end])) }
    }

    private func move(from source: String, to target: String) throws(SinkError) {
        do throws(FileDescriptor.Failure) {
            try DurableFile.move(source, to: target)
        } catch {
            throw SinkError(errno: error.code, writing: path)
        }
    }

    private static func remove(_ paths: [String]) throws(SinkError) {
        for path in paths {
            guard unsafe unlink(path) == 0 || errno == ENOENT else {
                throw SinkError(errno: errno, writing: path)
            }
        }
    }

    private static func hasContent(_ path: String) -> Bool {
        var status = stat()
        return unsafe stat(path, &status) == 0 && status.st_size > 0
    }
}

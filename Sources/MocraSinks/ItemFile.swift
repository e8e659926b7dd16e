import MocraFastPath
import Synchronization

/// A sink's file output: plain or compressed, single or rotated, as JSON or CSV. `JSONLinesFile` does the
/// I/O.
///
/// A position from `commit` combines the current file's number and length:
///
/// ```
/// number (24 bits, 0 without rotation) | length (40 bits)
/// ```
///
/// A file is rotated once it reaches its size. If commits are used, rotation happens only at a commit, so a
/// finished file never changes.
///
/// Isolation: as `JSONLinesFile`.
final class ItemFile: Sendable {
    struct Options: Sendable {
        var compression = OutputCompression.none
        /// The size at which to rotate; nil for a single, unnumbered file.
        var rotateBytes: Int?
        /// The CSV columns; nil for JSON.
        var columns: CSVColumns?
        /// Each file is one JSON array. Its closing bracket follows the last commit, so a resume cuts it off.
        var isArray = false
    }

    private struct State {
        var file: JSONLinesFile
        /// The current file's number; 0 without rotation.
        var number: Int
        /// Nil without compression.
        var frames: FrameQueue?
        /// Uncompressed content for the next frame.
        var content: [UInt8] = []
        var table: CSVTable?
        /// The current file has its header row.
        var hasHeader = false
        /// An earlier crawl's numbered files remain, and the first write will delete them.
        var hasOldFiles: Bool
        /// The caller uses commits, so rotation must wait for one.
        var commits = false
        /// All that was written is committed.
        var isCommitted = false
    }

    /// The maximum uncompressed size of a frame, unless a single write is larger.
    private static let frameBytes = 1 << 20
    /// gzip looks back only 32 KiB, so smaller frames cost little, and more cores share one commit.
    private static let gzipFrameBytes: Int = 256 << 10
    private static let lengthBits: UInt64 = 40

    let path: String
    /// As `JSONLinesFile.place`.
    let place: String
    private let options: Options
    private let files: NumberedFiles?
    private let state: Mutex<State>
    /// Has its own lock, so that a progress report never waits for a write.
    let headerWarning = Mutex<CrawlWarning?>(nil)

    /// Opens the output, as `JSONLinesFile`.
    ///
    /// Errors: `SinkError.cannotOpen`.
    init(path: String, appending: Bool, _ options: Options = Options()) throws(SinkError) {
        self.path = path
        self.options = options
        let files = options.rotateBytes.map { _ in NumberedFiles(path) }
        self.files = files
        try files?.requireNoOtherWriter()
        let number = files.map { appending ? $0.numbers().last ?? 1 : 1 } ?? 0
        let file = try Self.open(files?.path(number) ?? path, appending: appending, options)
        place = files?.place ?? file.place
        let frames = FramePackers.forItems(options.compression).map { FrameQueue($0, path: path) }
        state = Mutex(
            State(
                file: file, number: number, frames: frames, table: options.columns.map(CSVTable.init),
                hasOldFiles: files != nil && !appending))
    }

    private static func open(
        _ path: String, appending: Bool, _ options: Options
    ) throws(SinkError) -> JSONLinesFile {
        let isPacked = options.compression != .none
        guard isPacked || options.columns != nil || options.isArray else {
            return try JSONLinesFile(path: path, appending: appending)
        }
        // Frames are unbuffered: each is large enough for its own write, and survives a later one's failure.
        return try JSONLinesFile(
            path: path, appending: appending, bufferBytes: isPacked ? 1 : 256 << 10, takesFrames: true)
    }

    /// Small commits compress poorly and give too few items to infer columns. Files rotate at commits, so a
    /// commit must also be small relative to a file.
    var commitBytes: ClosedRange<Int> {
        let most = min(4 << 20, (options.rotateBytes ?? .max) / 16)
        let gathers = options.compression != .none || options.columns == .ofFirstItems
        return (gathers ? min(256 << 10, most) : 0)...most
    }

    var escapesFormulas: Bool {
        get { state.withLock { $0.table?.escapesFormulas ?? false } }
        set { state.withLock { $0.table?.escapesFormulas = newValue } }
    }

    // MARK: Writing

    /// Appends complete JSON lines.
    func write(_ lines: [UInt8]) throws(SinkError) {
        guard !lines.isEmpty else { return }
        try state.withLock { state throws(SinkError) in
            try dropOldFiles(&state)
            if try isFull(&state) { try beginNext(&state) }
            state.isCommitted = false
            if options.isArray { return try put(Self.elements(lines, opening: isEmpty(state)), &state) }
            guard options.columns != nil else { return try put(lines, &state) }
            try beginTable(&state)
            try putRows(&state) { table throws(CSVTable.Fault) in try table.rows(lines) }
        }
    }

    /// Writes buffered output. An unfinished frame stays buffered, because it would compress poorly.
    func flush() throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            try writeFrames(&state)
            try state.file.flush()
        }
    }

    /// Like `JSONLinesFile.commit`. Returns a position for `rewind`.
    func commit() throws(SinkError) -> UInt64? {
        try state.withLock { state throws(SinkError) in
            try dropOldFiles(&state)
            try putRows(&state) { table throws(CSVTable.Fault) in try table.decide() }
            if !state.content.isEmpty { try pack(&state) }
            try writeFrames(&state)
            let length = try state.file.commit()
            state.commits = true
            state.isCommitted = true
            return length.map { UInt64(state.number) << Self.lengthBits | $0 }
        }
    }

    /// Discards everything after a position from `commit`. Call it before the first write.
    func rewind(to position: UInt64) throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            state.commits = true
            state.isCommitted = true
            if let files {
                let number = Int(position >> Self.lengthBits)
                let length = position & (1 << Self.lengthBits - 1)
                guard files.numbers().contains(number) || number > 0 && length == 0 else {
                    throw .changed(path: files.path(number), committed: length)
                }
                if number != state.number {
                    // The file that was open can be dropped, since nothing was written to it.
                    state.file = try Self.open(files.path(number), appending: true, options)
                    state.number = number
                }
                try state.file.rewind(to: length)
                state.hasOldFiles = false
                try remove(files, after: number)
            } else {
                try state.file.rewind(to: position)
            }
            if state.file.length > 0 { try beginTable(&state) }
        }
    }

    /// As `JSONLinesFile.close`.
    func close() throws(SinkError) {
        try state.withLock { state throws(SinkError) in try finish(&state) }
    }

    // MARK: Files

    private func isFull(_ state: inout State) throws(SinkError) -> Bool {
        guard let limit = options.rotateBytes, !state.commits || state.isCommitted else { return false }
        if state.file.length + (state.frames?.pendingBytes ?? 0) >= limit { try writeFrames(&state) }
        return state.file.length >= limit
    }

    private func beginNext(_ state: inout State) throws(SinkError) {
        guard let files else { preconditionFailure("a file without a number has no next one") }
        try finish(&state)
        state.file = try Self.open(files.path(state.number + 1), appending: false, options)
        state.number += 1
        state.hasHeader = false
    }

    private func finish(_ state: inout State) throws(SinkError) {
        do throws(SinkError) {
            try putRows(&state) { table throws(CSVTable.Fault) in try table.decide() }
            try writeFrames(&state)
            if state.file.length == 0 { try beginTable(&state) }
            if options.isArray { try put(Array((isEmpty(state) ? "[]\n" : "\n]\n").utf8), &state) }
            // An empty file is not valid gzip, so an output without items gets one empty frame.
            if options.compression != .none, !state.content.isEmpty || isEmpty(state) {
                try pack(&state)
            }
            try writeFrames(&state)
        } catch {
            // Close the descriptor anyway, but report the first error.
            try? state.file.close()
            throw error
        }
        try state.file.close()
    }

    private func dropOldFiles(_ state: inout State) throws(SinkError) {
        guard state.hasOldFiles, let files else { return }
        state.hasOldFiles = false
        try remove(files, after: state.number)
    }

    private func remove(_ files: NumberedFiles, after number: Int) throws(SinkError) {
        guard let failure = files.remove(after: number) else { return }
        throw .cannotWrite(
            path: path, reason: "cannot delete parts after \(number): \(JSONLinesFile.reason(failure))")
    }

    // MARK: Content

    private func isEmpty(_ state: State) -> Bool {
        state.file.length == 0 && state.content.isEmpty && state.frames?.isEmpty != false
    }

    /// JSON Lines as elements of an array, one per line.
    private static func elements(_ lines: [UInt8], opening: Bool) -> [UInt8] {
        var bytes: [UInt8] = []
        for line in lines.split(separator: UInt8(ascii: "\n")) {
            bytes += (opening && bytes.isEmpty ? "[\n" : ",\n").utf8
            bytes += line
        }
        return bytes
    }

    private func put(_ bytes: [UInt8], _ state: inout State) throws(SinkError) {
        guard options.compression != .none else { return try state.file.write(bytes) }
        state.content += bytes
        let frameBytes = options.compression == .gzip ? Self.gzipFrameBytes : Self.frameBytes
        if state.content.count >= frameBytes { try pack(&state) }
    }

    private func pack(_ state: inout State) throws(SinkError) {
        let (content, file) = (exchange(&state.content, with: []), state.file)
        state.content.reserveCapacity(min(content.capacity, 2 * Self.frameBytes))
        try state.frames?.add(content, write: file.write)
    }

    private func writeFrames(_ state: inout State) throws(SinkError) {
        let file = state.file
        try state.frames?.drain(write: file.write)
    }

    /// Writes the rows that `make` returns, after the header if the file has none yet.
    private func putRows(
        _ state: inout State, _ make: (inout CSVTable) throws(CSVTable.Fault) -> [UInt8]
    ) throws(SinkError) {
        guard var table = state.table else { return }
        let rows: [UInt8]
        do throws(CSVTable.Fault) {
            rows = try make(&table)
        } catch {
            throw .unfit(path: path, reason: error.reason)
        }
        state.table = table
        guard !rows.isEmpty else { return }
        try beginTable(&state)
        try put(rows, &state)
    }

    /// Writes the header row, or adopts the file's existing one. Writing waits until the columns are known.
    private func beginTable(_ state: inout State) throws(SinkError) {
        guard !state.hasHeader, let table = state.table else { return }
        if isEmpty(state) {
            guard let header = table.header else { return }
            try put(header, &state)
            // The header gets its own frame, so that it can be read by itself.
            if options.compression != .none { try pack(&state) }
        } else {
            guard let header = header(of: state.file.path) else {
                throw .unfit(path: path, reason: "its header row cannot be read")
            }
            do throws(CSVTable.Fault) {
                try state.table?.adopt(header)
            } catch {
                throw .unfit(path: path, reason: error.reason)
            }
        }
        state.hasHeader = true
        let warning = CrawlWarning.similarColumns(state.table?.names ?? [], in: path)
        headerWarning.withLock { $0 = warning }
    }

    private func header(of path: String) -> [String]? {
        let head = JSONLinesFile.head(of: path, bytesMax: Self.frameBytes)
        switch options.compression {
        case .none: return CSVTable.fields(ofFirstRow: head)
        case .zstd:
            return Zstandard.firstFrame(of: head.span, byteCountMax: Self.frameBytes).flatMap {
                CSVTable.fields(ofFirstRow: $0)
            }
        case .gzip:
            var text: [UInt8] = []
            // Ignore errors: the data after the header may be truncated, or written by another program.
            if var inflater = try? GzipInflater(decodedBytesMax: Self.frameBytes, ratioMax: 2_000) {
                try? inflater.feed(head.span, into: &text)
            }
            return CSVTable.fields(ofFirstRow: text)
        }
    }
}

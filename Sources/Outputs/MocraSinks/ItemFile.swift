import MocraFastPath
import Synchronization

/// A sink's file output: plain or compressed, single or rotated, as JSON or CSV. `JSONLinesFile` does the
/// I/O.
///
/// A position from `commit` is that of a `FileEnd`. If commits are used, a part ends only at a commit.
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
        /// Nil between two parts.
        var file: JSONLinesFile?
        /// The current file's number; 0 without rotation.
        var number: Int = 0
        /// The items in the current file; nil if they are unknown.
        var items: Int? = 0
        /// Nil without compression.
        var frames: FrameQueue?
        /// Uncompressed content for the next frame.
        var content: [UInt8] = []
        var table: CSVTable?
        /// The current file has its header row.
        var hasHeader = false
        /// Whether `number` and `file` reflect the disk. Until then, no file has changed.
        var hasBegun: Bool = false
        /// The caller uses commits, so rotation must wait for one.
        var commits = false
        var hasFailed: Bool = false

        var length: Int { file?.length ?? 0 }
    }

    /// The maximum uncompressed size of a frame, unless a single write is larger.
    private static let frameBytes = 1 << 20
    /// gzip looks back only 32 KiB, so smaller frames cost little, and more cores share one commit.
    private static let gzipFrameBytes: Int = 256 << 10

    let files: OutputFiles
    private let options: Options
    private let state: Mutex<State>
    /// Has its own lock, so that a progress report never waits for a write.
    let headerWarning = Mutex<CrawlWarning?>(nil)

    /// Opens the output, as `JSONLinesFile`.
    ///
    /// Errors: `SinkError.cannotOpen`.
    init(path: String, appending: Bool, _ options: Options = Options()) throws(SinkError) {
        self.options = options
        let separator = CSVTable.Separator(path: path)
        let table = options.columns.map { CSVTable($0, separator: separator) }
        let format = table == nil ? (options.isArray ? "json" : "jsonl") : (separator == .tab ? "tsv" : "csv")
        let files = OutputFiles(
            path: path, format: format, rotateBytes: options.rotateBytes, appending: appending)
        self.files = files
        try files.requireNoOtherWriter()
        let file = files.canOpenLater ? nil : try Self.open(files.path(1), appending: appending, options)
        let frames = FramePackers.forItems(options.compression).map { FrameQueue($0, path: path) }
        state = Mutex(State(file: file, frames: frames, table: table))
    }

    var path: String { files.path }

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

    var escaping: FormulaEscaping {
        get { state.withLock { $0.table?.escaping ?? .none } }
        set { state.withLock { $0.table?.escaping = newValue } }
    }

    // MARK: Writing

    /// Appends complete JSON lines.
    func write(_ lines: [UInt8], count: Int? = nil) throws(SinkError) {
        guard !lines.isEmpty else { return }
        try change { state throws(SinkError) in
            try begin(&state)
            try rotateWithoutCommit(&state)
            try openPart(&state)
            files.noteContent()
            state.items = state.items.flatMap { items in count.map { items + $0 } }
            if options.isArray { return try put(Self.elements(lines, opening: isEmpty(state)), &state) }
            guard options.columns != nil else { return try put(lines, &state) }
            try beginTable(&state)
            try putRows(&state) { table throws(CSVTable.Fault) in try table.rows(lines) }
        }
    }

    /// Writes buffered output. An unfinished frame stays buffered, because it would compress poorly.
    func flush() throws(SinkError) {
        try change { state throws(SinkError) in
            try writeFrames(&state)
            try state.file?.flush()
            try rotateWithoutCommit(&state)
        }
    }

    /// Like `JSONLinesFile.commit`. Returns a position for `rewind`.
    func commit() throws(SinkError) -> UInt64? {
        try change { state throws(SinkError) in
            state.commits = true
            try begin(&state)
            try putRows(&state) { table throws(CSVTable.Fault) in try table.decide() }
            if !state.content.isEmpty { try pack(&state) }
            try writeFrames(&state)
            if files.isFull(bytes: state.length) { try finishPart(&state) }
            if let file = state.file, try file.commit() == nil { return nil }
            var end = FileEnd(number: state.number, length: state.length)
            end.digest = try state.file?.endDigest() ?? 0
            end.items = state.items
            if files.numbered != nil { end.columns = state.table?.header ?? [] }
            files.committed(end)
            return end.position
        }
    }

    /// As `JSONLinesFile.close`.
    func close() throws(SinkError) {
        try change { state throws(SinkError) in
            guard !state.hasFailed else { return try finishFile(&state, isDurable: false) }
            try begin(&state)
            if !state.commits, files.endPart() { try rotateWithoutCommit(&state) }
            // An array's closing bracket follows the last commit.
            try finishFile(&state, isDurable: state.commits && options.isArray)
            try files.close()
        }
    }

    private func change<Value: Sendable>(_ body: (inout State) throws(SinkError) -> Value) throws(SinkError)
        -> Value
    {
        try state.withLock { state throws(SinkError) in
            do throws(SinkError) {
                return try body(&state)
            } catch {
                state.hasFailed = true
                throw error
            }
        }
    }

    // MARK: Resuming

    /// As `FileSink.check`.
    func check(_ claim: OutputClaim) throws(SinkError) {
        let end = claim.end
        try ExistingFile(files.path(end.number)).require(end)
        if end.length > 0, options.columns == nil { try requireOwnLayout(files.path(end.number)) }
        guard !claim.mayBeAhead else { return }
        for number in [end.number] + (files.numbered?.numbers().filter { $0 > end.number } ?? []) {
            let file = try ExistingFile(files.path(number))
            let start = number == end.number ? end.length : 0
            guard file.size > start else { continue }
            var table = state.withLock { $0.table }
            if start > 0, table != nil { try adopt(head(of: file.path), &table) }
            let tail = UncommittedTail(options: options, table: table, pending: claim.pending())
            guard try tail.isOwn(file, from: start) else {
                // Without a digest, even the file's start may be another crawl's.
                throw .foreign(file.path, after: end.digest == 0 ? 0 : start)
            }
        }
    }

    /// A file that was renamed may have a name for the other layout of JSON.
    private func requireOwnLayout(_ path: String) throws(SinkError) {
        guard head(of: path).starts(with: (options.isArray ? "{" : "[\n").utf8) else { return }
        let (layout, suffix) = options.isArray ? ("JSON Lines", ".jsonl") : ("a JSON array", ".json")
        throw .refused(
            place: path.debugDescription,
            reason:
                "the crawl began it as \(layout): rename it to end in \(suffix), and resume with that name")
    }

    /// Discards everything after a position from `commit`. Call it before the first write.
    func rewind(to position: UInt64) throws(SinkError) {
        var end = FileEnd(position: position, isRotated: files.numbered != nil)
        if let stored = files.end, stored.position == position { end = stored }
        let needsNoFile = end.length == 0 && (end.number > 0 || files.numbered == nil)
        guard needsNoFile || OutputFiles.exists(files.path(end.number)) else {
            throw .changed(path: files.path(end.number), committed: UInt64(end.length))
        }
        try state.withLock { state throws(SinkError) in
            state.commits = true
            if end.length > 0 || end.number <= 1 {
                let file = try Self.open(files.path(end.number), appending: true, options)
                try file.rewind(to: UInt64(end.length))
                state.file = file
            } else {
                state.file = nil
            }
            state.number = end.number
            state.items = end.items
            state.hasBegun = true
            try removeParts(after: state.file == nil ? end.number - 1 : end.number)
            try files.begin(at: end.number)
            if end.length > 0 {
                files.noteContent()
                try beginTable(&state)
            } else if end.number > 1, !end.columns.isEmpty {
                try adopt(end.columns, &state.table)
            }
        }
    }

    // MARK: Files

    /// Takes over the files, unless `rewind` has. A new crawl deletes the earlier one's parts.
    private func begin(_ state: inout State) throws(SinkError) {
        guard !state.hasBegun else { return }
        state.number = files.firstNumber()
        if state.number > 1 { state.file = nil }
        if state.number <= 1 || OutputFiles.exists(files.path(state.number)) { try openPart(&state) }
        if state.length > 0 {
            state.items = nil
            files.noteContent()
        }
        try files.begin(at: state.number)
        try removeParts(after: state.number)
        state.hasBegun = true
    }

    private func openPart(_ state: inout State) throws(SinkError) {
        guard state.file == nil else { return }
        let file = try Self.open(files.path(state.number), appending: true, options)
        if state.hasBegun, file.length > 0 { throw .foreign(file.path) }
        state.file = file
    }

    private func rotateWithoutCommit(_ state: inout State) throws(SinkError) {
        guard !state.commits, files.isFull(bytes: state.length + (state.frames?.pendingBytes ?? 0)) else {
            return
        }
        try writeFrames(&state)
        guard files.isFull(bytes: state.length) else { return }
        try finishPart(&state)
        try files.announce()
    }

    private func finishPart(_ state: inout State) throws(SinkError) {
        try finishFile(&state, isDurable: true)
        files.finished(FinishedPart(number: state.number, items: state.items, bytes: state.length))
        state.file = nil
        state.number += 1
        state.items = 0
        state.hasHeader = false
    }

    private func finishFile(_ state: inout State, isDurable: Bool) throws(SinkError) {
        guard let file = state.file else { return }
        do throws(SinkError) {
            try putRows(&state) { table throws(CSVTable.Fault) in try table.decide() }
            try writeFrames(&state)
            if file.length == 0 { try beginTable(&state) }
            if options.isArray { try put(Self.arrayEnd(isEmpty: isEmpty(state)), &state) }
            // An empty file is not valid gzip, so an output without items gets one empty frame.
            if options.compression != .none, !state.content.isEmpty || isEmpty(state) {
                try pack(&state)
            }
            try writeFrames(&state)
            if isDurable { _ = try file.commit() }
        } catch {
            // Close the descriptor anyway, but report the first error.
            try? file.close()
            throw error
        }
        try file.close()
    }

    private func removeParts(after number: Int) throws(SinkError) {
        guard let failure = files.numbered?.remove(after: number) else { return }
        throw .cannotWrite(
            path: path, reason: "cannot delete parts after \(number): \(JSONLinesFile.reason(failure))")
    }

    // MARK: Content

    private func isEmpty(_ state: State) -> Bool {
        state.length == 0 && state.content.isEmpty && state.frames?.isEmpty != false
    }

    static func arrayEnd(isEmpty: Bool) -> [UInt8] { Array((isEmpty ? "[]\n" : "\n]\n").utf8) }

    /// JSON Lines as elements of an array, one per line.
    static func elements(_ lines: [UInt8], opening: Bool) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(lines.count + 16)
        for line in lines.split(separator: UInt8(ascii: "\n")) {
            bytes += (opening && bytes.isEmpty ? "[\n" : ",\n").utf8
            bytes += line
        }
        return bytes
    }

    private func put(_ bytes: [UInt8], _ state: inout State) throws(SinkError) {
        guard let file = state.file else { preconditionFailure("content needs an open part") }
        guard options.compression != .none else { return try file.write(bytes) }
        state.content += bytes
        let frameBytes = options.compression == .gzip ? Self.gzipFrameBytes : Self.frameBytes
        if state.content.count >= frameBytes { try pack(&state) }
    }

    private func pack(_ state: inout State) throws(SinkError) {
        guard let file = state.file else { preconditionFailure("content needs an open part") }
        let content = exchange(&state.content, with: [])
        state.content.reserveCapacity(min(content.capacity, 2 * Self.frameBytes))
        try state.frames?.add(content, write: file.write)
    }

    private func writeFrames(_ state: inout State) throws(SinkError) {
        guard let file = state.file else { return }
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
            try adopt(head(of: files.path(state.number)), &state.table)
        }
        state.hasHeader = true
        let warning = CrawlWarning.similarColumns(state.table?.names ?? [], in: path)
        headerWarning.withLock { $0 = warning }
    }

    private func adopt(_ head: [UInt8], _ table: inout CSVTable?) throws(SinkError) {
        do throws(CSVTable.Fault) {
            try table?.adopt(firstRowOf: head)
        } catch {
            throw .unfit(path: path, reason: error.reason)
        }
    }

    /// The uncompressed start of a file.
    private func head(of path: String) -> [UInt8] {
        let head = JSONLinesFile.head(of: path, bytesMax: Self.frameBytes)
        switch options.compression {
        case .none: return head
        case .zstd: return Zstandard.firstFrame(of: head.span, byteCountMax: Self.frameBytes) ?? []
        case .gzip:
            var text: [UInt8] = []
            // Ignore errors: the data after the header may be truncated, or written by another program.
            if var inflater = try? GzipInflater(decodedBytesMax: Self.frameBytes, ratioMax: 2_000) {
                try? inflater.feed(head.span, into: &text)
            }
            return text
        }
    }
}

internal import MocraConfiguration
internal import Synchronization

/// The file of a Parquet sink, or its numbered files, which all have the same columns.
///
/// A commit position is the file's number (24 bits, 0 without rotation) and its rows (40 bits). The commit
/// that fills a file returns the start of the next one. The full file is finished only at the next write,
/// once the caller has stored that position, so no rewind changes it again.
final class ParquetOutput: ItemOutput {
    private struct State {
        var number: Int
        var schema: [UInt8]
        /// Whether `number` and `part` reflect the disk. Until then, no file has changed.
        var isOpen: Bool = false
        /// Whether an attempt to open was made, even one that failed.
        var isUsed: Bool = false
        /// Nil between two numbered files.
        var part: ParquetPart?
        var isFull: Bool = false
        /// Whether the caller commits, and may therefore rewind.
        var commits: Bool = false
        /// The number of misfits in the finished parts.
        var earlierMisfits: Int = 0
    }

    private static let rowBits: UInt64 = 40

    let path: String
    private let rotateBytes: Int?
    private let files: NumberedFiles?
    private let appending: Bool
    private let state: Mutex<State>
    /// Has its own lock, so that a progress report never waits for a row group.
    private let misfitTotals: Mutex<(count: Int, column: String)> = Mutex((0, ""))
    private let nameWarning = Mutex<CrawlWarning?>(nil)

    init(path: String, rotateBytes: Int?, appending: Bool, schema: [UInt8]) {
        self.path = path
        self.rotateBytes = rotateBytes
        self.appending = appending
        files = rotateBytes.map { _ in NumberedFiles(path) }
        state = Mutex(State(number: rotateBytes == nil ? 0 : 1, schema: schema))
    }

    var place: String { files?.place ?? path }

    /// Commits are limited to a quarter of the rotation size, because a file can only end at a commit.
    var commitBytes: ClosedRange<Int> { 0...min(4 << 20, (rotateBytes ?? .max) / 4) }

    var warnings: [CrawlWarning] {
        let (count, column) = misfitTotals.withLock { $0 }
        let mismatch: CrawlWarning? =
            count > 0 ? .columnMismatch(in: path, count: count, column: column) : nil
        return [mismatch, nameWarning.withLock { $0 }].compactMap(\.self)
    }

    func write(_ lines: [UInt8]) throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            try open(&state)
            if state.isFull || !state.commits && isFull(state.part) { try finishPart(&state) }
            if state.part == nil { try createPart(&state) }
            try state.part?.write(lines)
            countMisfits(state)
        }
    }

    /// Does nothing, because a Parquet file cannot be read until it is finished.
    func flush() {}

    func commit() throws(SinkError) -> UInt64? {
        try state.withLock { state throws(SinkError) in
            state.commits = true
            try open(&state)
            try state.part?.commit()
            state.isFull = state.isFull || isFull(state.part)
            if state.isFull { return UInt64(state.number + 1) << Self.rowBits }
            return UInt64(state.number) << Self.rowBits | (state.part?.writer.rowCount ?? 0)
        }
    }

    /// Drops the rows after `position`. If the file lacks committed rows, it throws `changed` and leaves the
    /// output as it was, so that later writes continue from what is on disk.
    func rewind(to position: UInt64) throws(SinkError) {
        let (number, rows) = (Int(position >> Self.rowBits), position & (1 << Self.rowBits - 1))
        try state.withLock { state throws(SinkError) in
            (state.commits, state.isUsed) = (true, true)
            if rows > 0 {
                guard var part = try ParquetPart(loading: path(of: number)), part.writer.rowCount >= rows
                else {
                    throw .changed(path: path(of: number), committed: rows)
                }
                try part.keep(rows: rows)
                (state.part, state.number) = (part, number)
            } else if number > 1 {
                try rewind(&state, toStartOf: number)
            } else {
                try createPart(&state)
            }
            try removeParts(after: state.part == nil ? number - 1 : number)
            state.isOpen = true
        }
    }

    func close() throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            // A run without items still gets a file. One that failed to open changes nothing.
            if !state.isUsed { try open(&state) }
            try finishPart(&state)
        }
    }

    // MARK: Parts

    private func path(of number: Int) -> String { files?.path(number) ?? path }

    private var numbers: [Int] {
        files.map { $0.numbers() + $0.numbers(ending: ParquetPart.partialSuffix) } ?? []
    }

    private func isFull(_ part: ParquetPart?) -> Bool {
        guard let rotateBytes, let writer = part?.writer else { return false }
        return writer.rowCount > 0 && writer.byteCount >= rotateBytes
    }

    private func open(_ state: inout State) throws(SinkError) {
        guard !state.isOpen else { return }
        state.isUsed = true
        if appending {
            state.number = numbers.max() ?? state.number
            state.part = try ParquetPart(loading: path(of: state.number))
            // The types of an empty file were guesses.
            if state.part?.writer.rowCount == 0 { state.part = nil }
        }
        if state.part == nil { try createPart(&state) }
        try removeParts(after: state.number)
        state.isOpen = true
    }

    /// Rewinds to the start of file `number`. It first finishes the previous file, unless that is finished
    /// already or the user has moved it.
    private func rewind(_ state: inout State, toStartOf number: Int) throws(SinkError) {
        state.number = number - 1
        state.part = try ParquetPart(loading: path(of: number - 1))
        if state.part == nil {
            try ParquetPart.forget(path(of: number - 1))
            if let schema = try ParquetPart(loading: path(of: number))?.writer.schema {
                state.schema = schema
            }
        }
        try finishPart(&state)
        state.number = number
    }

    private func createPart(_ state: inout State) throws(SinkError) {
        state.part = try ParquetPart(creating: path(of: state.number), schema: state.schema)
        if state.commits { try state.part?.commit() }
    }

    private func finishPart(_ state: inout State) throws(SinkError) {
        guard let part = state.part else { return }
        defer { (state.part, state.isFull) = (nil, false) }
        try part.finish()
        countMisfits(state)
        state.earlierMisfits += part.writer.misfits.count
        state.schema = part.writer.schema ?? state.schema
        let warning = CrawlWarning.similarColumns(ParquetSchema.names(in: state.schema), in: path)
        nameWarning.withLock { $0 = warning }
        state.number += 1
    }

    private func removeParts(after last: Int) throws(SinkError) {
        for number in numbers where number > last { try ParquetPart.removeFiles(of: path(of: number)) }
    }

    private func countMisfits(_ state: State) {
        guard let (count, column) = state.part?.writer.misfits, count > 0 else { return }
        let total = state.earlierMisfits + count
        misfitTotals.withLock { $0 = (total, $0.count == 0 ? column : $0.column) }
    }
}

internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// The file of a Parquet sink, or its numbered files, which all have the same columns.
///
/// A commit position is that of a `FileEnd`, in rows. A full part gets its final name only once the caller
/// has stored the position after it, so no rewind changes it again.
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
        /// Whether `part` is sealed, and waits for its final name.
        var isFull: Bool = false
        /// Whether the caller commits, and may therefore rewind.
        var commits: Bool = false
        /// The number of misfits in the finished parts.
        var earlierMisfits: Int = 0
    }

    let files: OutputFiles
    private let types: [DeclaredFieldType]
    private let onWarning: @Sendable (String) -> Void
    private let state: Mutex<State>
    /// Has its own lock, so that a progress report never waits for a row group.
    private let misfitTotals: Mutex<(count: Int, column: String)> = Mutex((0, ""))
    private let nameWarning = Mutex<CrawlWarning?>(nil)

    init(path: String, rotateBytes: Int?, context: SinkContext) {
        files = OutputFiles(
            path: path, format: "parquet", rotateBytes: rotateBytes, appending: context.isResuming)
        types = context.fieldTypes
        onWarning = context.onWarning
        let schema = ParquetSchema.declaring(context.columns, types: types)
        state = Mutex(State(number: rotateBytes == nil ? 0 : 1, schema: schema))
    }

    private var path: String { files.path }

    private var owner: UInt32 {
        files.run.map { UInt32(truncatingIfNeeded: URLFingerprint(Array($0.utf8).span).low) | 1 } ?? 0
    }

    /// Commits are limited to a quarter of the rotation size, because a file can only end at a commit.
    var commitBytes: ClosedRange<Int> { 0...min(4 << 20, (files.rotateBytes ?? .max) / 4) }

    var warnings: [CrawlWarning] {
        let (count, column) = misfitTotals.withLock { $0 }
        let mismatch: CrawlWarning? =
            count > 0 ? .columnMismatch(in: path, count: count, column: column) : nil
        return [mismatch, nameWarning.withLock { $0 }].compactMap(\.self)
    }

    func write(_ lines: [UInt8], count: Int?) throws(SinkError) {
        guard !lines.isEmpty else { return }
        try state.withLock { state throws(SinkError) in
            try open(&state)
            if !state.commits { try sealIfFull(&state) }
            try handOver(&state)
            if state.part == nil {
                let next = files.path(state.number)
                guard try ExistingFile(next).size == 0 else { throw .foreign(next) }
                try createPart(&state)
            }
            try state.part?.write(lines)
            files.noteContent()
            countMisfits(state)
        }
    }

    /// Only ends a part that is due, because a Parquet file cannot be read until it is finished.
    func flush() throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            guard !state.commits else { return }
            try sealIfFull(&state)
            try handOver(&state)
        }
    }

    func commit() throws(SinkError) -> UInt64? {
        try state.withLock { state throws(SinkError) in
            state.commits = true
            try open(&state)
            if !state.isFull { try state.part?.commit() }
            try sealIfFull(&state)
            var end =
                state.isFull
                ? FileEnd(number: state.number + 1, length: 0)
                : FileEnd(number: state.number, length: Int(state.part?.writer.rowCount ?? 0))
            if end.number > 1 { end.columns = state.part?.writer.schema ?? state.schema }
            files.committed(end)
            return end.position
        }
    }

    func handOver() throws(SinkError) {
        try state.withLock { state throws(SinkError) in try handOver(&state) }
    }

    func close() throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            // A run without items still gets a file. One that failed to open changes nothing.
            if !state.isUsed { try open(&state) }
            guard state.isOpen else { return }
            if !state.commits, files.endPart() {
                try sealIfFull(&state)
                try handOver(&state)
            }
            // A resume reopens this file, and must be able to tell it from another crawl's.
            if let file = try state.part?.seal() { try files.store(.whole(digest: try file.digest())) }
            try finishPart(&state)
            try files.close()
        }
    }

    // MARK: Resuming

    /// As `FileSink.check`.
    func check(_ claim: OutputClaim) throws(SinkError) {
        let end = claim.end
        if end.number > 1, ParquetPart.isUnfinished(files.path(end.number - 1)) {
            try ParquetPart.requireOwn(unfinished: files.path(end.number - 1), owner: owner)
        }
        if let last = numbers.max(), last > end.number, !claim.mayBeAhead { throw .foreign(files.path(last)) }
        let path = files.path(end.number)
        if ParquetPart.isUnfinished(path) {
            try ParquetPart.requireOwn(unfinished: path, owner: owner)
        } else if let known = claim.wholeDigest, !claim.mayBeAhead {
            guard [0, known].contains(try ExistingFile(path).digest()) else { throw .foreign(path) }
        }
        let rows = Int(try ParquetPart(loading: path, types: types, owner: owner)?.writer.rowCount ?? 0)
        guard rows >= end.length else { throw .changed(path: path, committed: UInt64(end.length)) }
        guard rows == end.length || claim.mayBeAhead || rows - end.length <= claim.pending().count else {
            throw .foreign(path)
        }
    }

    /// Drops the rows after `position`. If the file lacks committed rows, it throws `changed` and leaves the
    /// output as it was, so that later writes continue from what is on disk.
    func rewind(to position: UInt64) throws(SinkError) {
        let end = FileEnd(position: position, isRotated: files.numbered != nil)
        let (number, rows) = (end.number, UInt64(end.length))
        try state.withLock { state throws(SinkError) in
            (state.commits, state.isUsed) = (true, true)
            if rows > 0 {
                guard var part = try load(number), part.writer.rowCount >= rows else {
                    throw .changed(path: files.path(number), committed: rows)
                }
                try part.keep(rows: rows)
                (state.part, state.number) = (part, number)
                files.noteContent()
            } else if number > 1 {
                try rewind(&state, toStartOf: number)
            } else {
                try createPart(&state)
            }
            try removeParts(after: state.part == nil ? number - 1 : number)
            try files.begin(at: number)
            state.isOpen = true
        }
    }

    /// Rewinds to the start of file `number`. A crash may have left the previous one without its final name.
    private func rewind(_ state: inout State, toStartOf number: Int) throws(SinkError) {
        let columns = files.end?.columns ?? []
        state.number = number - 1
        if ParquetPart.isUnfinished(files.path(number - 1)) || columns.isEmpty {
            state.part = try load(number - 1)
        }
        if state.part == nil {
            try ParquetPart.forget(files.path(number - 1))
            state.schema = columns.isEmpty ? try load(number)?.writer.schema ?? state.schema : columns
        }
        try finishPart(&state)
        state.number = number
    }

    // MARK: Parts

    private var numbers: [Int] {
        files.numbered.map { $0.numbers() + $0.numbers(ending: ParquetPart.partialSuffix) } ?? []
    }

    private func load(_ number: Int) throws(SinkError) -> ParquetPart? {
        try ParquetPart(loading: files.path(number), types: types, owner: owner)
    }

    private func open(_ state: inout State) throws(SinkError) {
        guard !state.isOpen else { return }
        state.isUsed = true
        if files.isAppending {
            state.number = files.firstNumber(others: numbers)
            state.part = try load(state.number)
            // The types of an empty file were guesses.
            if state.part?.writer.rowCount == 0 { state.part = nil }
            if state.part != nil { files.noteContent() }
            // The parts of a schedule's runs share their columns, while the user leaves one in place.
            if state.number > 1, let schema = try? load(state.number - 1)?.writer.schema {
                state.schema = schema
            }
        }
        if state.part == nil, state.number <= 1 { try createPart(&state) }
        try files.begin(at: state.number)
        try removeParts(after: state.part == nil ? state.number - 1 : state.number)
        state.isOpen = true
    }

    private func createPart(_ state: inout State) throws(SinkError) {
        state.part = try ParquetPart(
            creating: files.path(state.number), schema: state.schema, types: types, owner: owner)
        if state.commits { try state.part?.commit() }
    }

    private func sealIfFull(_ state: inout State) throws(SinkError) {
        guard files.numbered != nil, !state.isFull, let writer = state.part?.writer,
            files.isFull(bytes: writer.byteCount), let file = try state.part?.seal()
        else { return }
        state.isFull = true
        files.finished(FinishedPart(number: state.number, items: Int(writer.rowCount), bytes: file.size))
    }

    private func handOver(_ state: inout State) throws(SinkError) {
        guard state.isFull else { return }
        try finishPart(&state)
        try files.announce()
    }

    private func finishPart(_ state: inout State) throws(SinkError) {
        guard var part = state.part else { return }
        defer { (state.part, state.isFull) = (nil, false) }
        try part.finish()
        countMisfits(state)
        if state.number > 1, let warning = part.writer.wideningWarning(in: path) { onWarning(warning) }
        state.earlierMisfits += part.writer.misfits.count
        state.schema = part.writer.schema ?? state.schema
        let warning = CrawlWarning.similarColumns(ParquetSchema.names(in: state.schema), in: path)
        nameWarning.withLock { $0 = warning }
        state.number += 1
    }

    private func removeParts(after last: Int) throws(SinkError) {
        for number in numbers where number > last { try ParquetPart.removeFiles(of: files.path(number)) }
    }

    private func countMisfits(_ state: State) {
        guard let (count, column) = state.part?.writer.misfits, count > 0 else { return }
        let total = state.earlierMisfits + count
        misfitTotals.withLock { $0 = (total, $0.count == 0 ? column : $0.column) }
    }
}

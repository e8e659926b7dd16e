/// Writes saved files to a local tar file, or to numbered ones, as WebDataset shards.
///
/// A page is done only once its file is in a shard, so a crash can repeat a file but never lose one.
package final class TarSink: SampleSink, FileSink {
    package let files: OutputFiles
    private let series: TarSeries
    private let writer: TarWriter

    package var name: String { "tar:\(files.place)" }

    /// Changes no existing file before the first sample, `resume` or `close`.
    package init(path: String, appending: Bool, rotateBytes: Int?) throws(SinkError) {
        let files = OutputFiles(path: path, format: "tar", rotateBytes: rotateBytes, appending: appending)
        try TarFile.checkPlace(files.path(1))
        try WriterMark.requireNoOther(at: files.path(1))
        try files.requireNoOtherWriter()
        self.files = files
        series = TarSeries(files)
        writer = TarWriter(series, name: path)
        files.onDue.callback = { [weak writer] in writer?.checkAge() }
    }

    package func begin(isDurable: Bool, _ facts: [(name: String, value: String)]) {
        writer.setDurable(isDurable)
    }

    package func add(_ sample: TarSample) async throws(SinkError) -> SavedFile {
        try await writer.add(sample)
    }

    /// Does nothing, since a shard stores files and not items.
    package func write(_ items: ItemBatch) async throws(SinkError) {}

    package func close() async throws(SinkError) { try await writer.close() }

    /// Whole samples after the recorded end stay, so only a torn one is cut.
    package func check(_ claim: OutputClaim) throws(SinkError) {
        let file = try ExistingFile(files.path(claim.end.number))
        try file.require(claim.end)
        _ = try TarScan(file, from: claim.end.length, synced: claim.end.length)
        if !claim.mayBeAhead, let last = files.numbered?.numbers().last, last > claim.end.number {
            throw .foreign(files.path(last))
        }
    }

    package func resume(at end: FileEnd) async throws(SinkError) {
        try await BlockingPool.disk.run { [series] () throws(SinkError) in try series.resume(at: end) }
    }
}

/// Local shards, of which it keeps the run's record and the manifest current.
///
/// Guard of `@unchecked Sendable`: `resume` returns before the writer's thread gets any work.
private final class TarSeries: TarShards, @unchecked Sendable {
    private(set) var current: TarFile?
    private let files: OutputFiles
    /// Nil until the output has begun.
    private var number: Int?

    init(_ files: OutputFiles) { self.files = files }

    func resume(at end: FileEnd) throws(SinkError) {
        let last = max(end.number, files.numbered?.numbers().last ?? 0)
        try begin(at: last, .continuing(synced: last == end.number ? end.length : 0))
    }

    func open() throws(SinkError) -> TarFile {
        let path = files.path(try begin())
        files.noteContent()
        if let current { return current }
        guard try ExistingFile(path).size == 0 else { throw .foreign(path) }
        let shard = try TarFile(path: path, .replacing)
        current = shard
        return shard
    }

    func isFull(_ shard: TarFile) -> Bool { files.isFull(bytes: shard.byteCount) }

    func committed(_ shard: TarFile) throws(SinkError) { try record(.progress) }

    func finish(_ shard: TarFile) throws(SinkError) {
        let finished = try begin()
        files.finished(FinishedPart(number: finished, items: shard.sampleCount, bytes: shard.fileBytes))
        current = nil
        number = finished + 1
        try record(.boundary)
        try files.announce()
    }

    func close() throws(SinkError) {
        _ = try begin()
        try current?.commit(isDurable: true)
        if let current, files.endPart() { try finish(current) } else { try record(.boundary) }
        current = nil
        try files.close()
    }

    /// Returns the number of the open shard, or of the next one.
    private func begin() throws(SinkError) -> Int {
        if let number { return number }
        let first = files.firstNumber()
        try begin(at: first, files.isAppending ? .continuing(synced: nil) : .replacing)
        return first
    }

    private func begin(at first: Int, _ opening: TarFile.Opening) throws(SinkError) {
        if first <= 1 || OutputFiles.exists(files.path(first)) {
            current = try TarFile(path: files.path(first), opening)
            try current?.commit(isDurable: true)
        }
        if current?.sampleCount ?? 0 > 0 { files.noteContent() }
        try files.begin(at: first)
        guard files.numbered?.remove(after: first) == nil else {
            throw .cannotWrite(path: files.path, reason: "a file from an earlier crawl could not be removed")
        }
        number = first
        try record(.boundary)
    }

    private func record(_ update: OutputFiles.Update) throws(SinkError) {
        guard files.onUpdate.callback != nil, let number else { return }
        var end = FileEnd(number: number, length: current?.byteCount ?? 0)
        end.digest = try current?.endDigest() ?? 0
        end.items = current?.sampleCount ?? 0
        files.committed(end)
        try files.store(update)
    }
}

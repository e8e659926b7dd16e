internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Delivers items to a bucket, as parts in JSON Lines, CSV or Parquet. `ItemSpool` has the guarantees.
final class S3ItemSink: ItemUploadingSink, WarningSource {
    private let uploader: PartUploader
    private let spool: ItemSpool
    /// Bytes that collect in memory before they go to the spool's thread.
    private let bufferBytes: Int
    /// A node that takes the run over repeats items, so they need ids.
    private let addsIDs: Bool
    private let isClosed = Atomic(false)

    init(_ uploader: PartUploader, _ context: SinkContext) {
        (self.uploader, addsIDs) = (uploader, context.isInCluster || context.addsIDs)
        spool = ItemSpool(uploader, context)
        bufferBytes = min(256 << 10, uploader.destination.rotateBytes / 16)
    }

    var name: String { uploader.name }

    var warnings: [CrawlWarning] {
        let (count, column) = uploader.misfits
        return uploader.warnings
            + (count > 0 ? [.columnMismatch(in: name, count: count, column: column)] : [])
    }

    /// A part can only end at a commit, so commits must be much smaller than a part. Without a state
    /// directory, each commit uploads a part.
    var commitBytes: ClosedRange<Int> {
        let partBytes = uploader.destination.rotateBytes
        return uploader.spool.isPersistent ? 0...min(4 << 20, partBytes / 16) : partBytes...partBytes
    }

    func write(_ items: ItemBatch) async throws(SinkError) {
        try checkOpen()
        var lines = items.lines
        if addsIDs, items.origin == nil {
            let identified = items.source.map { items.identified(from: $0) }
            lines = (identified ?? items.identified(by: PartUploader.randomToken())).lines
        }
        let (wasEmpty, isFull) = spool.buffer.withLock { buffer in
            let wasEmpty = buffer.isEmpty
            buffer += lines
            return (wasEmpty, buffer.count >= bufferBytes)
        }
        if isFull { try await spool.drain() } else if wasEmpty { try await spool.expectItems() }
    }

    func commit() async throws(SinkError) -> UInt64? {
        try checkOpen()
        return try await spool.commit()
    }

    func rewind(to position: UInt64) async throws(SinkError) { try await spool.rewind(to: position) }

    func close() async throws(SinkError) {
        guard !isClosed.exchange(true, ordering: .acquiringAndReleasing) else { return }
        await spool.close()
        try await uploader.close(isOptional: uploader.isShared)
    }

    func setPatience(_ patience: UploadPatience) { uploader.patience.callback = patience }
    func isStalled(since start: LoopInstant) -> Bool { uploader.isStalled(since: start) }
    func share() { uploader.share() }
    func runHasCompleted() { uploader.runHasCompleted() }
    func setEscapesFormulas(_ escapes: Bool) { spool.escapesFormulas.store(escapes, ordering: .relaxed) }
    func commitIsRecorded() async { await spool.commitIsRecorded() }
    func lastPart() async -> Int { await spool.lastPart }
    func holdOpenPart() async throws(SinkError) -> (number: Int, id: String) { try await spool.hold() }
    func releaseOpenPart() async { await spool.release() }
    func isUploaded(_ id: String) async throws(SinkError) -> Bool { try await uploader.isUploaded(id) }
    func discardParts() {
        uploader.fail(.refused(place: name, reason: "a shard has left, so its parts are written again"))
    }
    func flush() async { await spool.flush() }
    func waitForUpload(of part: Int) async throws(SinkError) { try await uploader.waitForUpload(of: part) }

    private func checkOpen() throws(SinkError) {
        if isClosed.load(ordering: .acquiring) { throw .closed(path: name) }
    }
}

package import MocraFastPath
import Synchronization

/// A sink that collects its output in parts on the local disk, and uploads each finished part.
package protocol UploadingSink: Sink {
    /// Call it before any other method if the shards of a run share the sink. Other nodes then write to the
    /// same destination, and the disk may be lost.
    func share()

    /// Makes the sink outlast a failure of its store, for a persistent run that owns it.
    func setPatience(_ patience: UploadPatience)

    /// Whether no upload has advanced for so long that a shard which began to stop at `start` must not wait.
    func isStalled(since start: LoopInstant) -> Bool

    /// Makes `close` write the manifest of the run.
    func runHasCompleted()
}

/// An uploading sink for responses or files, which only the node that fetched them has until their upload.
///
/// A part's id is unique in the run, and has no slash.
package protocol PageUploadingSink: UploadingSink {
    /// Makes the manifest name the nodes whose last parts may be missing.
    func setMissingNodes(_ names: [String])

    /// Whether a part of any node is in the bucket, or waits on this disk.
    func has(part: String) async throws(SinkError) -> Bool

    /// Finishes a part if it is the open one, whatever its size and age.
    func flush(part: String)

    /// Returns at once for a part that this sink has neither written nor found on its disk.
    func waitForUpload(of part: String) async throws(SinkError)
}

/// An uploading sink for responses.
package protocol ArchiveUploadingSink: PageUploadingSink, ResponseSink {
    /// As `ArchiveReceipt.wait`. If the task is cancelled, the page is written even though the spool is full.
    func wait(for receipt: ArchiveReceipt) async -> SinkError?

    /// The id of the part that has the last written page. It has no comma.
    var lastPart: String { get }
}

/// An uploading sink for items. Its parts are numbered from 1, and are uploaded in that order.
package protocol ItemUploadingSink: UploadingSink {
    /// As `CSVSink.escapesFormulas`.
    func setEscapesFormulas(_ escapes: Bool)

    /// The engine has stored the position of the last `commit`, so it will not rewind past it.
    func commitIsRecorded() async

    /// The part that has the last committed item, or 0.
    func lastPart() async -> Int

    /// Keeps the open part open until `releaseOpenPart`, so that a delivery is in that part alone. Its id is
    /// unique in the run, and has no slash.
    func holdOpenPart() async throws(SinkError) -> (number: Int, id: String)

    func releaseOpenPart() async

    /// Whether the bucket has a part of any node.
    func isUploaded(_ id: String) async throws(SinkError) -> Bool

    /// Fails the sink, so that none of its waiting parts is uploaded.
    func discardParts()

    /// Finishes the open part now, whatever its size and age.
    func flush() async

    func waitForUpload(of part: Int) async throws(SinkError)
}

/// Tells one shard when the items that it gave to a shared sink are uploaded. Until then they stay in its
/// journal, while the shard continues to deliver more.
package final class UploadReceipts: Sendable {
    /// The parts that have items of the shard, in order. It ends after `finish`.
    package let parts: AsyncStream<Int>
    private let continuation: AsyncStream<Int>.Continuation
    package let sink: any ItemUploadingSink
    /// By part, the shard's last outbox row in it.
    private let sequences = Mutex<[Int: UInt64]>([:])
    /// The parts that may have items of the shard, and are not known to be uploaded.
    private let pending: Mutex<Set<Int>> = Mutex([])

    init(_ sink: any ItemUploadingSink) {
        self.sink = sink
        (parts, continuation) = AsyncStream.makeStream()
    }

    /// As `ItemUploadingSink.holdOpenPart`.
    package func holdOpenPart() async throws(SinkError) -> (number: Int, id: String) {
        let part = try await sink.holdOpenPart()
        pending.withLock { _ = $0.insert(part.number) }
        return part
    }

    /// Call it when the shard's engine has ended. If parts with its items still wait, it discards the sink's
    /// parts and returns true, because the next engine delivers those items again.
    package func discardPendingParts() -> Bool {
        guard pending.withLock({ !$0.isEmpty }) else { return false }
        sink.discardParts()
        return true
    }

    /// Notes that the sink has committed the rows up to `sequence`. `held` is nil if they had no items.
    package func add(_ sequence: UInt64, in held: Int?) async {
        let part = if let held { held } else { await sink.lastPart() }
        if sequences.withLock({ $0.updateValue(sequence, forKey: part) }) == nil { continuation.yield(part) }
    }

    /// Call it when no more rows follow. It finishes the open part if that has rows of this shard.
    package func finish() async {
        let open = await sink.lastPart()
        if sequences.withLock({ $0[open] }) != nil { await sink.flush() }
        continuation.finish()
    }

    /// Waits for the upload of one of `parts`, and returns the last row that is delivered with it.
    package func sequence(deliveredWith part: Int) async throws(SinkError) -> UInt64 {
        try await sink.waitForUpload(of: part)
        pending.withLock { _ = $0.remove(part) }
        guard let sequence = sequences.withLock({ $0.removeValue(forKey: part) }) else {
            preconditionFailure("a part is awaited once for each time that it is announced")
        }
        return sequence
    }
}

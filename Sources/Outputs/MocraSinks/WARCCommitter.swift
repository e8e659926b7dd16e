internal import Dispatch
import Synchronization

/// Syncs and indexes the records of one WARC file on another thread, while its writer appends the next ones.
///
/// Batches end in their order. A failure is permanent, and is also that of all later batches.
///
/// Isolation: the file's writer calls it.
final class WARCCommitter: Sendable {
    /// Records that have been written to the file.
    struct Batch: Sendable {
        let indexLines: [UInt8]
        /// The file's length with them.
        let length: Int
        let isDurable: Bool
        /// Stores their end before `onEnd` is called. Nil if no run keeps a record of the file.
        var record: (@Sendable (IndexCheckpoint?) -> SinkError?)?
        var onEnd: (@Sendable (SinkError?) -> Void)?
    }

    private struct State {
        var waiting: [Batch] = []
        var isRunning: Bool = false
        var failure: SinkError?
        var checkpoint: IndexCheckpoint?
        var evictedBytes: Int = 0
    }

    private static let evictionBytes: Int = 4 << 20

    private let file: JSONLinesFile
    private let index: JSONLinesFile
    private let keepsPageCache: Bool
    private let state: Mutex<State> = Mutex(State())
    private let running: DispatchGroup = DispatchGroup()

    init(_ file: JSONLinesFile, index: JSONLinesFile, keepsPageCache: Bool) {
        self.file = file
        self.index = index
        self.keepsPageCache = keepsPageCache
    }

    var checkpoint: IndexCheckpoint? { state.withLock { $0.checkpoint } }

    func submit(_ batch: Batch) {
        let wasRunning = state.withLock { state in
            state.waiting.append(batch)
            return exchange(&state.isRunning, with: true)
        }
        guard !wasRunning else { return }
        running.enter()
        WriterThreads.shared.run { [self] in commitWaiting() }
    }

    /// Blocks until all batches have ended. The caller may then use both files until its next `submit`.
    func wait() throws(SinkError) {
        running.wait()
        if let failure = state.withLock({ $0.failure }) { throw failure }
    }

    /// Syncs the index and renews `checkpoint`, if enough lines follow it.
    ///
    /// - Parameter length: How much of the archive the index covers.
    func advanceCheckpoint(length: Int) throws(SinkError) {
        guard index.length - (checkpoint?.length ?? 0) > WARCFiles.quickIndexBytes else { return }
        _ = try index.commit()
        try setCheckpoint(length: length)
    }

    func setCheckpoint(length: Int) throws(SinkError) {
        let synced = try ExistingFile(index.path)
        let new = IndexCheckpoint(length: synced.size, digest: try synced.digest(), archiveLength: length)
        state.withLock { $0.checkpoint = new }
    }

    /// Commits the waiting batches with one sync. Returns whether more have arrived.
    private func commitWaiting() -> Bool {
        let batches = state.withLock { exchange(&$0.waiting, with: []) }
        var failure = state.withLock { $0.failure }
        do throws(SinkError) {
            if let failure { throw failure }
            if batches.contains(where: \.isDurable) { try file.sync() }
            for batch in batches { try finish(batch) }
        } catch {
            failure = error
            state.withLock { $0.failure = error }
        }
        for batch in batches { batch.onEnd?(failure) }
        if !keepsPageCache, failure == nil { evict(before: batches.last?.length ?? 0) }
        let continues = state.withLock { state in
            state.isRunning = !state.waiting.isEmpty
            return state.isRunning
        }
        if !continues { running.leave() }
        return continues
    }

    /// The index follows the sync, so that it never refers to a missing record.
    private func finish(_ batch: Batch) throws(SinkError) {
        // An index that a new archive replaces must not outlive the old archive.
        if batch.length == 0, batch.isDurable { _ = try index.commit() }
        try index.write(batch.indexLines)
        try index.flush()
        guard let record = batch.record else { return }
        try advanceCheckpoint(length: batch.length)
        if let failure = record(checkpoint) { throw failure }
    }

    /// Lets the next writes reuse the page cache's memory. Fresh memory can cost the writer three times as
    /// much, since a virtual machine's host must first map it.
    private func evict(before length: Int) {
        let end = length - length % Self.evictionBytes
        if state.withLock({ exchange(&$0.evictedBytes, with: end) }) < end { file.evict(before: end) }
    }
}

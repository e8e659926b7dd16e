import Synchronization

/// Submits changes to a store's group commit. In a `SharedStore`, the writers of all runs with the same
/// thread number use one thread and share its batches; any other writer has a thread of its own.
///
/// Isolation: any thread submits. `apply`, `then` and `perform` run on the writer's thread, one at a time, in
/// order of submission; what they alone touch needs no lock. They must not wait for another submission.
/// Ownership: the store stays the caller's, and open until `stop` has returned.
/// Shape: submissions wait in memory; the caller bounds how many are in flight.
package final class StoreWriter: Sendable {
    /// Adds changes to the pending batch.
    package typealias Apply = @Sendable (inout StoreBatch) throws(StoreError) -> Void
    /// Receives nil, or the error that kept the changes from the disk.
    package typealias Then = @Sendable (StoreError?) -> Void

    /// When a submission is written at the latest. It always shares the write of a later one that is due.
    package enum Timing: Sendable {
        /// At once, since a caller waits to hear that its run or task is accepted.
        case acceptance
        /// At once, or within two milliseconds while acceptances follow each other closely.
        case now
        /// Within a fifth of a second, or once enough submissions wait.
        case soon
        /// With this writer's waiting `soon` submissions, or `now` if it has none.
        case withOthers
        /// With the thread's next write.
        case withNext
    }

    /// Submissions that all change the same rows, such as counters. Of those that follow each other in a
    /// batch, only the last is followed by `finish`, which adds these rows. If one throws, the ones directly
    /// before it fail with it, since their rows can no longer be told from its own.
    package final class Series: Sendable {
        /// Bounds what the submissions keep in memory until `finish`.
        static let lengthMax: Int = 2_048

        let finish: @Sendable (inout StoreBatch) -> Void

        package init(finish: @escaping @Sendable (inout StoreBatch) -> Void) { self.finish = finish }
    }

    private let committer: GroupCommitter
    private let client: CommitClient
    private let ownsCommitter: Bool
    private let isStopped = Atomic<Bool>(false)

    /// - Parameters:
    ///   - batchBytesMax: the size at which a batch is written before more is added to it. Units: bytes.
    ///   - diskGuard: checks the disk after a write, if its interval has passed.
    ///   - thread: which of a shared store's threads it uses.
    package init(
        _ store: any Store, syncMode: StoreSyncMode, batchBytesMax: Int = 4 << 20,
        diskGuard: DiskGuard? = nil, thread: Int = 0
    ) {
        let run = store as? RunStore
        let shared = run?.committer(thread)
        committer = shared ?? GroupCommitter(store, batchBytesMax: batchBytesMax)
        ownsCommitter = shared == nil
        client = CommitClient(
            isDurable: syncMode == .fsync, run: ownsCommitter ? nil : run, diskGuard: diskGuard)
    }

    /// The owner of one of a shared store's threads. Stopping it stops all writers that use the thread.
    package init(owning committer: GroupCommitter) {
        self.committer = committer
        ownsCommitter = true
        client = CommitClient(isDurable: true, run: nil, diskGuard: nil)
    }

    /// Submits changes from any thread, without waiting.
    ///
    /// `apply` adds to the pending batch. If it throws, its changes are rolled back and `then` gets the
    /// error. Otherwise `then` runs once the batch is synced (fsync), written (async) or has failed.
    ///
    /// After a failed write, all submissions fail with the same error without being applied. Only a restart
    /// shows whether the failed batch reached the disk. After `stop` the error is `.closed`, and `then` may
    /// run on the caller's thread.
    package func submit(
        in series: Series? = nil, timing: Timing = .now, _ apply: @escaping Apply, then: @escaping Then
    ) {
        if !push(.submission(apply, then, series), timing) { then(.closed(path: committer.path)) }
    }

    /// As `submit`, for changes that may wait for the next submission and share its write. If they fail, so
    /// does that submission.
    package func submitWithNext(_ changes: StoreBatch) {
        let work = GroupCommitter.Work.submission({ $0.append(contentsOf: changes) }, { _ in }, nil)
        _ = committer.push(GroupCommitter.Job(client: client, work: work, timing: .withNext))
    }

    /// Lets the thread pause briefly after its next write, so that the batch after that serves more
    /// submissions with its one sync.
    package func allowGathering() { committer.mayGather.store(true, ordering: .relaxed) }

    /// Makes the submissions that wait for a fuller batch due.
    package func hurry() { committer.hurry() }

    /// As `submit`, and waits for the outcome.
    package func commit(timing: Timing = .now, _ apply: @escaping Apply) async throws(StoreError) {
        let error = await unsafe withUnsafeContinuation { continuation in
            submit(timing: timing, apply) { unsafe continuation.resume(returning: $0) }
        }
        if let error { throw error }
    }

    /// Runs a closure once this writer's earlier submissions are written, and before its later ones are
    /// applied. Returns false, without running it, after `stop`.
    ///
    /// Reads that do not depend on pending submissions can use the store directly, from any thread.
    @discardableResult
    package func perform(_ body: @escaping @Sendable () -> Void) -> Bool {
        push(.body(body))
    }

    /// Writes what was submitted before and refuses what comes later.
    ///
    /// In async mode, a writer with its own thread then syncs. A run in a shared store leaves that to the
    /// commit of its final record.
    package func stop() async {
        await unsafe withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            let resume: @Sendable () -> Void = { unsafe continuation.resume() }
            let job = GroupCommitter.Job(client: client, work: ownsCommitter ? .end(resume) : .leave(resume))
            if !committer.push(job) { resume() }
        }
        isStopped.store(true, ordering: .relaxed)
    }

    /// This writer's totals so far. Isolation: any thread.
    package var statistics: StoreWriterStatistics { client.statistics.withLock { $0 } }

    private func push(_ work: GroupCommitter.Work, _ timing: Timing = .now) -> Bool {
        !isStopped.load(ordering: .relaxed)
            && committer.push(GroupCommitter.Job(client: client, work: work, timing: timing))
    }
}

/// What a writer did since its start. A batch that several writers share counts for the first of them.
package struct StoreWriterStatistics: Sendable, Equatable {
    /// Submissions processed, including failed ones.
    package var submissions = 0
    /// Submissions that ended with an error.
    package var failures = 0
    /// Batches written.
    package var writes = 0
    /// Batches that were synced.
    package var syncs = 0
    /// Bytes of all batches.
    package var bytes = 0
    /// Rows that those batches wrote or deleted.
    package var records = 0
    /// The largest batch. Units: bytes.
    package var largestBatchBytes = 0
    /// The most submissions in one batch.
    package var largestBatchSubmissions = 0
    /// Time spent in writes, syncs included.
    package var writeNanoseconds: UInt64 = 0
    package var writeTimes = DurationHistogram()

    package init() {}
}

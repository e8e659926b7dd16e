internal import Synchronization

/// The shards of one output: where the next one goes, when it ends, and what then becomes of it.
///
/// Isolation: the thread of its `TarWriter`. Its calls block.
package protocol TarShards: AnyObject, Sendable {
    /// The shard that takes samples. Nil between two of them.
    var current: TarFile? { get }

    /// Returns `current`, after opening it if needed. A sample follows.
    func open() throws(SinkError) -> TarFile

    /// Whether the shard has reached its size or its age.
    func isFull(_ shard: TarFile) -> Bool

    /// A batch of samples is in the shard.
    func committed(_ shard: TarFile) throws(SinkError)

    /// The shard is synced, and gets no more samples.
    func finish(_ shard: TarFile) throws(SinkError)

    /// Called after the last batch, unless a write has failed.
    func close() throws(SinkError)
}

/// Appends samples on a thread of its own. Those that arrive during one sync share the next.
///
/// Isolation: any thread.
package final class TarWriter: Sendable {
    private typealias Waiter = (sample: TarSample, awaiter: Awaiter<Result<SavedFile, SinkError>>)

    private struct State {
        var waiting: [Waiter] = []
        var isDurable: Bool = false
        var isClosed: Bool = false
        var failure: SinkError?
    }

    private let name: String
    private let shards: any TarShards
    private let onFailure: @Sendable (SinkError) -> Void
    private let state: Mutex<State> = Mutex(State())
    private let thread: NamedThread = NamedThread(name: "mocra-tar")

    /// - Parameter onFailure: Gets the first failure, also one that no caller waits for.
    package init(
        _ shards: any TarShards, name: String, onFailure: @escaping @Sendable (SinkError) -> Void = { _ in }
    ) {
        self.shards = shards
        self.name = name
        self.onFailure = onFailure
    }

    package func setDurable(_ isDurable: Bool) { state.withLock { $0.isDurable = isDurable } }

    /// As `SampleSink.add`. Callers wait for it, which bounds the queue.
    package func add(_ sample: TarSample) async throws(SinkError) -> SavedFile {
        let result = await Awaiter<Result<SavedFile, SinkError>>.wait { awaiter in
            let isClosed = state.withLock { state in
                guard !state.isClosed else { return true }
                state.waiting.append((sample, awaiter))
                if state.waiting.count == 1 { thread.post { [self] in writeWaiting() } }
                return false
            }
            if isClosed { awaiter.resume(.failure(.closed(path: name))) }
        }
        return try result.get()
    }

    /// Finishes the open shard if it has reached its age.
    package func checkAge() {
        state.withLock { state in
            if !state.isClosed { thread.post { [self] in writeWaiting() } }
        }
    }

    /// Runs `work` on the writer's thread, between two batches.
    package func perform(_ work: @escaping @Sendable () throws(SinkError) -> Void) async throws(SinkError) {
        let failure = await Awaiter<SinkError?>.wait { awaiter in
            let isClosed = state.withLock { state in
                if !state.isClosed { thread.post { [self] in awaiter.resume(attempt(work)) } }
                return state.isClosed
            }
            if isClosed { awaiter.resume(.closed(path: name)) }
        }
        if let failure { throw failure }
    }

    /// Writes the waiting samples and closes the shards. Later calls do nothing.
    package func close() async throws(SinkError) {
        guard !state.withLock({ exchange(&$0.isClosed, with: true) }) else { return }
        let failure = await Awaiter<SinkError?>.wait { awaiter in
            thread.post { [self] in
                awaiter.resume(attempt { () throws(SinkError) in try shards.close() })
            }
        }
        thread.stop()
        if let failure { throw failure }
    }

    private func writeWaiting() {
        let (batch, isDurable) = state.withLock { (exchange(&$0.waiting, with: []), $0.isDurable) }
        var files: [SavedFile] = []
        let failure = attempt { () throws(SinkError) in
            for (sample, _) in batch {
                try finishIfFull()
                files.append(try shards.open().append(sample))
            }
            guard !batch.isEmpty, let shard = shards.current else { return }
            try shard.commit(isDurable: isDurable)
            try shards.committed(shard)
        }
        for (index, waiter) in batch.enumerated() {
            waiter.awaiter.resume(failure.map { .failure($0) } ?? .success(files[index]))
        }
        // The next sample or the close reports a failure.
        _ = attempt { () throws(SinkError) in try finishIfFull() }
    }

    private func finishIfFull() throws(SinkError) {
        guard let shard = shards.current, shard.sampleCount > 0, shards.isFull(shard) else { return }
        try shard.commit(isDurable: true)
        try shards.finish(shard)
    }

    /// A failure is permanent, because the open shard may end in a part of a sample.
    private func attempt(_ work: () throws(SinkError) -> Void) -> SinkError? {
        if let failure = state.withLock({ $0.failure }) { return failure }
        do throws(SinkError) {
            try work()
            return nil
        } catch {
            state.withLock { $0.failure = error }
            onFailure(error)
            return error
        }
    }
}

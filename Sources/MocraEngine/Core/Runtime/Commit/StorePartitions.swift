import MocraFastPath
import Synchronization

/// The rows of one lane's hosts, with the store thread that changes them. Partition 0 also owns the rows that
/// have no host.
struct StorePartition: Sendable {
    let writer: StoreWriter
    let frontier: FrontierStore
    /// The commits of pages, which leave the partition's `flush` to the last of them.
    let pages: StoreWriter.Series

    init(writer: StoreWriter, frontier: FrontierStore) {
        self.writer = writer
        self.frontier = frontier
        pages = StoreWriter.Series { frontier.flush(&$0) }
    }
}

/// Runs changes on a run's partitions, and carries transfers between them.
///
/// Isolation: any thread. The changes of one partition run on its thread, in the order of the calls.
final class StorePartitions: Sendable {
    typealias Admission = FrontierStore.Admission
    typealias Change<Value> = @Sendable (FrontierStore, inout StoreBatch) throws(StoreError) -> Value

    /// One change's admission and the transfers that follow from it.
    private final class Chain: Sendable {
        private let state: Mutex<(pending: Int, result: Result<Admission, StoreError>)>
        let completion: @Sendable (Result<Admission, StoreError>) -> Void

        init(_ completion: @escaping @Sendable (Result<Admission, StoreError>) -> Void) {
            state = Mutex((1, .success(Admission())))
            self.completion = completion
        }

        /// Adds one commit's result, and calls `completion` after the last. Call it before the admission's
        /// transfers are submitted.
        func add(_ result: Result<Admission, StoreError>) {
            let final = state.withLock { state -> Result<Admission, StoreError>? in
                state.pending -= 1
                switch (state.result, result) {
                case (.success(let earlier), .success(var sum)):
                    state.pending += sum.transfers.count
                    sum.newCount += earlier.newCount
                    sum.refusedStarts += earlier.refusedStarts
                    sum.started += earlier.started
                    state.result = .success(sum)
                case (.failure, .success(let admission)): state.pending += admission.transfers.count
                case (_, .failure): state.result = result
                }
                return state.pending == 0 ? state.result : nil
            }
            if let final { completion(final) }
        }
    }

    let all: [StorePartition]
    /// The lanes' mailboxes, by partition.
    let lanes: Mutex<[@Sendable (StoreDelivery) -> Void]> = Mutex([])
    /// Follows the ledger's queued URLs, without those of held hosts.
    let queuedURLs: WorkGauge
    private let coordinator: RunCoordinator
    /// The error of a change that failed partway. Its counts are not rolled back, so no later write is
    /// allowed.
    private let fault = Mutex<StoreError?>(nil)
    /// Calls that came before `open`; nil afterwards.
    private let waiting = Mutex<[@Sendable () -> Void]?>([])
    private let isOpen = Atomic(false)

    init(_ all: [StorePartition], coordinator: RunCoordinator) {
        (self.all, self.coordinator) = (all, coordinator)
        queuedURLs = WorkGauge(coordinator)
    }

    func owner(ofHost name: Substring) -> Int { KeyLayout.lane(ofHost: name, count: all.count) }

    func send(_ delivery: StoreDelivery, to lane: Int) {
        lanes.withLock { $0.dropFirst(lane).first }?(delivery)
    }

    /// Lets changes and queries begin. Until then the store stays as it was opened, for the resume to read.
    func open() {
        while true {
            let calls = waiting.withLock { waiting in
                let calls = waiting ?? []
                waiting = calls.isEmpty ? nil : []
                return calls
            }
            guard !calls.isEmpty else { return isOpen.store(true, ordering: .releasing) }
            for call in calls { call() }
        }
    }

    /// Runs a query once the partition's earlier changes are written.
    func read(_ index: Int, _ query: @escaping @Sendable (FrontierStore) -> Void) {
        let partition = all[index]
        whenOpen { partition.writer.perform { query(partition.frontier) } }
    }

    /// Commits a change. `then` gets its result, or the error that kept it from the disk.
    ///
    /// The URLs that it queues are outstanding before `then`, and those that it ends until after `then`.
    ///
    /// - Parameter isPage: Whether the change leaves `FrontierStore.flush` to its series.
    func submit<Value: Sendable>(
        to index: Int, isPage: Bool = false, timing: StoreWriter.Timing = .now,
        _ change: @escaping Change<Value>, then: @escaping @Sendable (Result<Value, StoreError>) -> Void
    ) {
        let frontier = all[index].frontier
        let applied = Box<(value: Value, growth: Int, stored: StoredURLs)>()
        whenOpen { [self] in
            all[index].writer.submit(in: isPage ? all[index].pages : nil, timing: timing) {
                batch throws(StoreError) in
                let before = frontier.fetchableCount
                let value = try self.apply(change, frontier, &batch)
                let stored = exchange(&frontier.unannounced, with: StoredURLs())
                applied.value = (value, frontier.fetchableCount - before, stored)
            } then: { [self] error in
                if let error { return then(.failure(error)) }
                guard let (value, growth, stored) = applied.value.take() else {
                    preconditionFailure("a change was written without being applied")
                }
                queuedURLs.change(by: max(0, growth))
                if !stored.isEmpty { send(.stored(stored), to: index) }
                frontier.outbox.batchWasWritten()
                guard growth < 0 else { return then(.success(value)) }
                // `then` may end a stopped run's last job. With nothing left, that run must still complete.
                coordinator.began()
                then(.success(value))
                queuedURLs.change(by: growth)
                coordinator.ended()
            }
        }
    }

    /// As `submit`, where an error ends the run.
    func write<Value: Sendable>(
        to index: Int, isPage: Bool = false, timing: StoreWriter.Timing = .now,
        _ change: @escaping Change<Value>, then: @escaping @Sendable (Value) -> Void = { _ in }
    ) {
        submit(to: index, isPage: isPage, timing: timing, change) { [coordinator] result in
            switch result {
            case .success(let value): then(value)
            case .failure(let error): coordinator.end(.failed(.store(error)))
            }
        }
    }

    /// As `submit`, and waits for the result.
    func commit<Value: Sendable>(to index: Int, _ change: @escaping Change<Value>) async throws(StoreError)
        -> Value
    {
        let end = CommitEnd<Value>()
        submit(to: index, change, then: end.tell)
        return try await end.wait(on: nil)
    }

    /// Commits the transfers of a written admission on their receivers, and then theirs.
    ///
    /// - Parameters:
    ///   - written: Called on each receiver's thread with what that partition has written.
    ///   - completion: Called once, with the sum of what was new, refused and started.
    func carry(
        after admission: Admission, written: @escaping @Sendable (Admission) -> Void,
        completion: @escaping @Sendable (Result<Admission, StoreError>) -> Void
    ) {
        carry(after: admission, written, Chain(completion))
    }

    /// The run's counters as last committed.
    func counts() async -> StoredCounts {
        var total = StoredCounts()
        for partition in all {
            let counts = await withCheckedContinuation { continuation in
                let read: @Sendable () -> Void = {
                    continuation.resume(returning: partition.frontier.reportedCounts)
                }
                // Once the writer has ended, the counts no longer change and any thread may read them.
                if !partition.writer.perform(read) { read() }
            }
            total.add(counts)
        }
        return total
    }

    private func carry(
        after admission: Admission, _ written: @escaping @Sendable (Admission) -> Void, _ chain: Chain
    ) {
        chain.add(.success(admission))
        for transfer in admission.transfers {
            submit(to: transfer.receiver) { frontier, batch throws(StoreError) -> Admission in
                let received = try frontier.receive(transfer, &batch)
                frontier.count(RunCounters(), &batch)
                return received
            } then: { [self] result in
                guard case .success(let received) = result else { return chain.add(result) }
                written(received)
                carry(after: received, written, chain)
            }
        }
    }

    private func whenOpen(_ call: @escaping @Sendable () -> Void) {
        guard !isOpen.load(ordering: .acquiring), waiting.withLock({ $0?.append(call) != nil }) else {
            return call()
        }
    }

    private func apply<Value>(_ change: Change<Value>, _ frontier: FrontierStore, _ batch: inout StoreBatch)
        throws(StoreError) -> Value
    {
        if let fault = fault.withLock({ $0 }) { throw fault }
        do throws(StoreError) {
            let value = try change(frontier, &batch)
            let ledger = frontier.counts.ledger
            guard ledger.isBalanced else {
                // None of the change is written, so the state on disk stays consistent.
                coordinator.end(.failed(.ledger(ledger)))
                throw .closed(path: frontier.store.path)
            }
            return value
        } catch {
            fault.withLock { $0 = $0 ?? error }
            throw error
        }
    }
}

extension FrontierStore {
    fileprivate var fetchableCount: Int { counts.ledger.queued - (index?.totals.held ?? 0) }
}

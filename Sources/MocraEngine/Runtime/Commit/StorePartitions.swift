import MocraFastPath
import Synchronization

/// The rows of one lane's hosts, with the store thread that changes them. Partition 0 also owns the rows that
/// have no host.
struct StorePartition: Sendable {
    let writer: StoreWriter
    let frontier: FrontierStore
}

/// Runs changes on a run's partitions, and carries transfers between them.
///
/// Isolation: any thread. The changes of one partition run on its thread, in the order of the calls.
final class StorePartitions: Sendable {
    typealias Admission = FrontierStore.Admission
    typealias Change<Value> = @Sendable (FrontierStore, inout StoreBatch) throws(StoreError) -> Value

    /// One change and the transfers that follow from it.
    private final class Chain: Sendable {
        private let state: Mutex<(pending: Int, result: Result<Admission, StoreError>)>
        let completion: @Sendable (Result<Admission, StoreError>) -> Void

        init(pending: Int, _ completion: @escaping @Sendable (Result<Admission, StoreError>) -> Void) {
            state = Mutex((pending, .success(Admission())))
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
    private let coordinator: RunCoordinator
    /// The error of a change that failed partway. Its counts are not rolled back, so no later write is
    /// allowed.
    private let fault = Mutex<StoreError?>(nil)
    /// Calls that came before `open`; nil afterwards.
    private let waiting = Mutex<[@Sendable () -> Void]?>([])
    private let isOpen = Atomic(false)

    init(_ all: [StorePartition], coordinator: RunCoordinator) {
        (self.all, self.coordinator) = (all, coordinator)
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

    /// Commits a change. `then` gets the error that kept it from the disk, or nil.
    func submit(to index: Int, _ change: @escaping Change<Void>, then: @escaping StoreWriter.Then) {
        let frontier = all[index].frontier
        // The URLs of held hosts are not outstanding. The count must not pass zero on its way.
        let effects = Box<(newlyHeld: Int, stored: StoredURLs)>()
        whenOpen { [self] in
            all[index].writer.submit { batch throws(StoreError) in
                let before = frontier.index?.totals.held ?? 0
                try self.apply(change, frontier, &batch)
                let stored = exchange(&frontier.unannounced, with: StoredURLs())
                effects.value = ((frontier.index?.totals.held ?? 0) - before, stored)
            } then: { [self] error in
                guard error == nil, let (held, stored) = effects.value else { return then(error) }
                if !stored.isEmpty { send(.stored(stored), to: index) }
                frontier.outbox.batchWasWritten()
                if held < 0 { coordinator.addOutstanding(-held) }
                then(nil)
                coordinator.removeOutstanding(held)
            }
        }
    }

    /// Commits a change, and then its transfers on their receivers.
    ///
    /// - Parameters:
    ///   - written: Called on each partition's thread with what that partition has written.
    ///   - completion: Called once, with the sum of what was new, refused and started.
    func admit(
        to index: Int, _ change: @escaping Change<Admission>,
        written: @escaping @Sendable (Admission) -> Void,
        completion: @escaping @Sendable (Result<Admission, StoreError>) -> Void
    ) {
        admit(to: index, change, written, Chain(pending: 1, completion))
    }

    /// Commits transfers on their receivers. The callbacks are those of `admit`.
    func carry(
        _ transfers: [Transfer], written: @escaping @Sendable (Admission) -> Void,
        completion: @escaping @Sendable (Result<Admission, StoreError>) -> Void
    ) {
        carry(transfers, written, Chain(pending: transfers.count, completion))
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

    private func admit(
        to index: Int, _ change: @escaping Change<Admission>,
        _ written: @escaping @Sendable (Admission) -> Void, _ chain: Chain
    ) {
        let result = Box<Admission>()
        submit(to: index) { frontier, batch throws(StoreError) in
            result.value = try change(frontier, &batch)
        } then: { [self] error in
            if let error { return chain.add(.failure(error)) }
            let admission = result.value ?? Admission()
            written(admission)
            chain.add(.success(admission))
            carry(admission.transfers, written, chain)
        }
    }

    private func carry(
        _ transfers: [Transfer], _ written: @escaping @Sendable (Admission) -> Void, _ chain: Chain
    ) {
        for transfer in transfers {
            let receive: Change<Admission> = { frontier, batch throws(StoreError) in
                let admission = try frontier.receive(transfer, &batch)
                frontier.count(RunCounters(), &batch)
                return admission
            }
            admit(to: transfer.receiver, receive, written, chain)
        }
    }

    private func whenOpen(_ call: @escaping @Sendable () -> Void) {
        guard !isOpen.load(ordering: .acquiring), waiting.withLock({ $0?.append(call) != nil }) else {
            return call()
        }
    }

    private func apply(_ change: Change<Void>, _ frontier: FrontierStore, _ batch: inout StoreBatch)
        throws(StoreError)
    {
        if let fault = fault.withLock({ $0 }) { throw fault }
        do throws(StoreError) {
            try change(frontier, &batch)
            let ledger = frontier.counts.ledger
            guard ledger.isBalanced else {
                // None of the change is written, so the state on disk stays consistent.
                coordinator.end(.failed(.ledger(ledger)))
                throw .closed(path: frontier.store.path)
            }
        } catch {
            fault.withLock { $0 = $0 ?? error }
            throw error
        }
    }
}

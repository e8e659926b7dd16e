import MocraFastPath
import Synchronization

/// Gathers a run's committed `WaitingLinks`, and has its partitions admit them when `SieveMachine` says so.
/// The run neither completes nor finishes a stop while links wait.
///
/// Isolation: any thread.
final class LinkSieve: Sendable {
    private struct State {
        var machine: SieveMachine
        var rows: [WaitingLinks.Stored] = []
        /// Nil without a depth limit.
        var depths: WaitingDepths?
        /// The partitions that have not finished the current batch.
        var admitting: Int = 0
        var heldPages: [CheckedContinuation<Void, Never>] = []
        /// Set while links wait.
        var hold: RunHold?
        /// The budget that a node's runs share for their seen sets, and its size in bytes.
        var shared: (share: MemoryBudget.Share, bytes: Int)?
    }

    /// A batch may take one such part of the seen set's memory.
    private static let memoryParts: Int = 5

    private let partitions: StorePartitions
    private let coordinator: RunCoordinator
    private let state: Mutex<State>
    private let bytesMax: Int
    /// Copies that every page reads, without the lock.
    private let isHolding: Atomic<Bool> = Atomic(false)
    private let lastIntake: Atomic<UInt8> = Atomic(SieveMachine.Intake.nothing.rawValue)

    init(_ partitions: StorePartitions, _ coordinator: RunCoordinator) {
        self.partitions = partitions
        self.coordinator = coordinator
        bytesMax = partitions.all.reduce(0) { $0 + $1.frontier.seen.bytesMax } / Self.memoryParts
        let machine = SieveMachine(
            laneCount: partitions.all.count, bytesMax: bytesMax,
            earlierPages: partitions.all[0].frontier.pagesAtOpening)
        let frontier = partitions.all[0].frontier
        state = Mutex(
            State(
                machine: machine, depths: frontier.maxDepth == nil ? nil : WaitingDepths(),
                shared: frontier.seen.sharedBudget))
    }

    deinit { state.withLock { $0.shared?.share.report(0) } }

    var intake: SieveMachine.Intake { .init(rawValue: lastIntake.load(ordering: .relaxed)) ?? .nothing }
    var isFull: Bool { state.withLock { $0.machine.isFull } }

    var holdsPages: Bool { isHolding.load(ordering: .relaxed) }

    /// Resumes a page once `holdsPages` is false.
    func hold(_ page: CheckedContinuation<Void, Never>) { update { $0.heldPages.append(page) } }

    /// Takes rows that were just written. The caller has work outstanding.
    func add(_ rows: [WaitingLinks.Stored]) {
        update { state in
            state.rows += rows
            for (_, row) in rows {
                state.depths?.add(row)
                let depthBytes = state.depths == nil ? 0 : row.links.count * WaitingDepths.linkBytes
                state.machine.add(
                    links: row.links.count, bytes: row.memoryBytes + depthBytes,
                    areAllRefused: row.links.allSatisfy { $0.refusal != nil }, at: .now())
            }
        }
    }

    /// As `WaitingDepths.row`.
    func row(for identity: URLFingerprint, below depth: Int) -> WaitingLinks? {
        state.withLock { $0.depths?.row(for: identity, below: depth) }
    }

    func supplyChanged(from old: SieveMachine.Supply, to new: SieveMachine.Supply) {
        update { $0.machine.supplyChanged(from: old, to: new) }
    }

    /// Call it once a second.
    func tick() { update { _ in } }

    private func update(_ change: @Sendable (inout State) -> Void) {
        let queued = coordinator.load.outstanding
        var released: [CheckedContinuation<Void, Never>] = []
        let (batch, ended) = state.withLock { state -> ([WaitingLinks.Stored]?, RunHold?) in
            let wasEmpty = state.machine.isEmpty
            change(&state)
            if let total = state.shared?.bytes,
                let kibibytes = state.shared?.share.limit(holding: state.machine.bytes >> 10, of: total >> 10)
            {
                state.machine.bytesMax = min(bytesMax, (kibibytes << 10) / Self.memoryParts)
            }
            defer {
                lastIntake.store(state.machine.intake.rawValue, ordering: .relaxed)
                isHolding.store(state.machine.holdsPages, ordering: .relaxed)
                if !state.machine.holdsPages { swap(&released, &state.heldPages) }
            }
            if wasEmpty, !state.machine.isEmpty {
                state.hold = RunHold(coordinator)
                coordinator.began()
            }
            guard state.machine.beginsBatch(queued: queued, at: .now()) else {
                return (nil, state.machine.isEmpty ? state.hold.take() : nil)
            }
            state.admitting = partitions.all.count
            state.depths?.beginBatch()
            return (exchange(&state.rows, with: []), nil)
        }
        for page in released { page.resume() }
        if let ended {
            ended.release()
            coordinator.ended()
        }
        guard let batch else { return }
        for index in partitions.all.indices { admitSlice(of: batch, on: index, Box(), admitted: 0) }
    }

    /// - Parameter admitted: The links of the partition's earlier slices.
    private func admitSlice(
        of rows: [WaitingLinks.Stored], on index: Int, _ progress: Box<LinkAdmission>, admitted: Int
    ) {
        // Admission keeps ahead of new links, so a batch ends before the next is half as large.
        let due = 2 * state.withLock { $0.machine.links } / partitions.all.count
        let count = min(max(LinkAdmission.sliceLinks, due - admitted), 32 * LinkAdmission.sliceLinks)
        let slices = (count + LinkAdmission.sliceLinks - 1) / LinkAdmission.sliceLinks
        for slice in 1...slices {
            submit(to: index) { frontier, batch throws(StoreError) in
                let admission = progress.value ?? LinkAdmission(rows, frontier)
                progress.value = admission
                if !admission.isDone { try admission.admit(LinkAdmission.sliceLinks, &batch) }
            } then: { [self] in
                guard slice == slices else { return }
                if progress.value?.isDone == true {
                    guard partitions.all[index].frontier.maxDepth != nil else {
                        return finish(rows, on: index)
                    }
                    // A busy lane may lease a page before it hears that the batch has shortened its path.
                    return partitions.send(.receipt { [self] in finish(rows, on: index) }, to: index)
                }
                admitSlice(
                    of: rows, on: index, progress, admitted: admitted + slices * LinkAdmission.sliceLinks)
            }
        }
    }

    /// The last partition deletes the batch's rows.
    private func finish(_ rows: [WaitingLinks.Stored], on index: Int) {
        let isLast = state.withLock { state in
            state.admitting -= 1
            return state.admitting == 0
        }
        guard isLast else { return }
        submit(to: index) { _, batch in
            for (sequence, _) in rows { batch.delete(.queue, TransferRow.key(sequence)) }
        } then: { [self] in
            update {
                $0.depths?.endBatch()
                $0.machine.batchEnded()
            }
        }
    }

    /// A run that was cancelled or has failed leaves the rest to its next start.
    private func submit(
        to index: Int, _ change: @escaping StorePartitions.Change<Void>, then: @escaping @Sendable () -> Void
    ) {
        guard !coordinator.hasEnded else { return }
        partitions.write(to: index, change) { _ in then() }
    }
}

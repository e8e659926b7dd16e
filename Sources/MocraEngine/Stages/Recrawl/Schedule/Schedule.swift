import MocraFastPath
import Synchronization

/// What the lanes, the store threads and the feeder of one module's pass share about its schedule.
///
/// Isolation: any thread.
final class Schedule: Sendable {
    /// How a page has ended.
    enum End: Sendable {
        case fetched(bytes: Int)
        /// The history has recorded that it was not fetched.
        case refused
        /// The history has recorded nothing, about a request of its own or about a link.
        case passed
        case skipped
    }

    struct State: Sendable {
        var row: ScheduleRow
        var budget: BudgetMachine
        var queue: RevisitQueueMachine
        /// Whether a page has been committed, so that the seeds and their redirects have set the scope.
        var hasBegun: Bool = false
        /// Whether the feeder has found no further known page.
        var isExhausted: Bool = false
        /// When a chosen page last ended, and when a page last became due at once.
        var progressAt: LoopInstant = .now()
        var expeditedAt: LoopInstant = LoopInstant(nanoseconds: 0)
        var fetchedCount: Int = 0
        /// Chosen pages that ended without a visit, and must not be chosen again for now.
        var passed: Set<HistoryKeys.ID> = []
        /// Entries whose page is missing or beyond the run's scope.
        var unusable: [ScheduleEntry] = []

        /// Whether new pages have had their share, and must leave the rest to known ones. They stop waiting
        /// for a host that makes no progress.
        var holdsNewPages: Bool {
            budget.isNewShareUsed && (queue.count > 0 || budget.allowance > 0 && !isExhausted)
                && progressAt.milliseconds(to: .now()) < 30_000
        }

        /// A page will not be fetched after all.
        mutating func drop(_ id: HistoryKeys.ID, isFinal: Bool) {
            guard queue.contains(id) else { return }
            queue.remove(id, wasFetched: false)
            budget.chosen -= 1
            if isFinal, passed.count < RevisitQueueMachine.countMax { passed.insert(id) }
        }
    }

    /// Nil without a time limit.
    let maxTimeMs: Int?
    let startedAt: LoopInstant = .now()
    /// The seeds that the pass has skipped. They are still seeds if the schedule gets to them.
    let skippedSeeds: SharedRecentTable<Bool> = SharedRecentTable(generationMax: 1 << 17)
    private let state: Mutex<State>

    init(_ row: ScheduleRow, _ budget: BudgetMachine, _ machine: RevisitMachine, maxTimeMs: Int?) {
        self.maxTimeMs = maxTimeMs
        var budget = budget
        budget.chosen = row.refreshed
        budget.newPages = row.new
        let queue = RevisitQueueMachine(machine, share: budget.share)
        state = Mutex(State(row: row, budget: budget, queue: queue))
    }

    func update<Value: Sendable>(_ change: (inout State) -> Value) -> Value { state.withLock { change(&$0) } }

    /// Takes what a change has done to the schedule.
    ///
    /// - Returns: The row, if it is to be stored with the change.
    @discardableResult
    func apply(_ rows: HistoryWriter, _ result: HistoryResult = HistoryResult(), stores: Bool = true)
        -> ScheduleRow?
    {
        update { state in
            for (share, sign) in rows.shares { state.row.totals.add(share, sign: sign) }
            state.row.refreshed += result.refreshedPages
            state.row.new += result.newPages
            if rows.hasNewDuePages { state.expeditedAt = .now() }
            return stores ? state.row : nil
        }
    }

    /// - Parameter queued: As in `RevisitQueueMachine.ended`.
    func ended(_ id: HistoryKeys.ID, _ end: End, queued: Int, at now: Int64) {
        update { state in
            let isChosen = state.queue.contains(id)
            var isOther = false
            switch end {
            case .fetched(let bytes):
                state.queue.remove(id, wasFetched: true)
                state.budget.received(bytes: bytes, isKnown: isChosen)
                state.fetchedCount += 1
                isOther = !isChosen
            case .refused: state.drop(id, isFinal: false)
            case .passed: state.drop(id, isFinal: true)
            case .skipped: break
            }
            if isChosen { state.progressAt = .now() }
            state.queue.ended(host: id.host, isOther: isOther, queued: queued, at: now)
        }
    }

    func figures(at now: Int64) -> ChangeCounts.Freshness {
        let row = update { $0.row }
        var figures = ChangeCounts.Freshness()
        figures.refreshed = row.refreshed
        figures.new = row.new
        figures.carried = row.totals.carried
        figures.dropped = row.dropped
        figures.pages = row.totals.indexed
        figures.stale = row.totals.stale(at: now)
        return figures
    }
}

extension HistoryPass {
    /// Whether a feeder queues the known pages. A module's pages may depend on those that led to them.
    var isFed: Bool {
        revisits != nil || plan.isScheduled && module.listsPages && !module.has(.answersInputs)
    }

    /// The priority of a module's page in a limited pass: 0 for a new one, and else lower the less urgent.
    func priority(of page: PendingRequest) -> Int {
        // The page's visit reports a row that cannot be read.
        guard let slot = (try? reader.page(id(of: page.request, step: page.nodeIndex)))?.slot else {
            return 0
        }
        // The bits of positive floats have their order, and fit a frontier key.
        let urgency = Float(slot.urgency(at: stamp, machine))
        return Int(urgency.bitPattern) - Int(Float.greatestFiniteMagnitude.bitPattern)
    }
}

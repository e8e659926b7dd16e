import MocraFastPath
import Synchronization

/// One broker's side of a group membership. Only the member's thread calls it, and it may block briefly.
protocol GroupDriver: AnyObject {
    var saturatedPartitions: Int { get }
    /// Whether `poll` should run again at once, without waiting for a wake-up.
    var isBusy: Bool { get }

    func acknowledge(_ positions: [BrokerPosition])

    func postpone(_ position: BrokerPosition, byMs delayMs: Int)

    /// Gives up the partitions of a revocation in progress.
    func handOver()

    /// Keeps the membership alive, and takes at most `limit` messages.
    func poll(limit: Int) -> [GroupEvent]

    /// Commits, and leaves the group.
    func leave()
}

/// A group member that runs its driver on a thread, and hands events to the task that waits for them.
final class GroupMember: GroupConsumer {
    private struct State {
        var events: [GroupEvent] = []
        var waiter: (limit: Int, continuation: CheckedContinuation<GroupEvent?, Never>)?
        var acknowledged: [BrokerPosition] = []
        var postponed: [(position: BrokerPosition, delayMs: Int)] = []
        var saturatedPartitions = 0
        var isPaused = false
        var isClosed = false
        var handsOver: Bool = false
        /// When a failure was last reported, keyed by `isTransient`. The two kinds are rate-limited
        /// separately, so that a noisy outage cannot hide a refusal.
        var lastFailureAt: [Bool: LoopInstant] = [:]

        /// Gives the waiting task its next event, if there is one.
        mutating func serve() {
            guard let (limit, continuation) = waiter,
                let index = events.firstIndex(where: { !isPaused || $0.messages == nil })
            else { return }
            waiter = nil
            if let messages = events[index].messages, messages.count > limit {
                events[index] = .messages(Array(messages[limit...]))
                continuation.resume(returning: .messages(Array(messages[..<limit])))
            } else {
                continuation.resume(returning: events.remove(at: index))
            }
        }

        mutating func add(_ event: GroupEvent) {
            switch event {
            case .messages, .assigned: break
            case .revoking(let partitions), .revoked(let partitions):
                events = events.compactMap { queued in
                    guard let messages = queued.messages else { return queued }
                    let kept = messages.filter { !partitions.contains($0.position.partition) }
                    return kept.isEmpty ? nil : .messages(kept)
                }
            case .failure(.offsetOutOfRange): break
            case .failure(let error):
                // A broker that is down fails many times a second.
                let now = LoopInstant.now()
                if let last = lastFailureAt[error.isTransient],
                    now < last.advanced(byMs: GroupMember.failureIntervalMs)
                {
                    return
                }
                lastFailureAt[error.isTransient] = now
                events.removeAll { $0 == event }
            }
            events.append(event)
        }
    }

    private static let tickMs: Int32 = 100
    private static let failureIntervalMs = 10_000
    private static let closeLimitMs = 12_000

    let canPostpone: Bool
    private let state = Mutex(State())
    private let wakeup: Wakeup
    private let ended = Outcome<Void>()
    private let measureLag: @Sendable () async throws(BrokerError) -> [Int32: Int64]

    /// Starts the thread, which owns the driver and runs until ``close()``.
    init(
        wakeup: Wakeup, canPostpone: Bool, driver: @escaping @Sendable () -> any GroupDriver,
        lag: @escaping @Sendable () async throws(BrokerError) -> [Int32: Int64]
    ) {
        (self.wakeup, self.canPostpone) = (wakeup, canPostpone)
        measureLag = lag
        BlockingCall.detach {
            self.run(driver())
            self.ended.set(())
        }
    }

    var saturatedPartitions: Int { state.withLock { $0.saturatedPartitions } }

    func receive(limit: Int) async -> GroupEvent? {
        precondition(limit > 0)
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                state.withLock { state in
                    precondition(state.waiter == nil, "only one task may wait for a group's events")
                    if state.isClosed || Task.isCancelled { return continuation.resume(returning: nil) }
                    state.waiter = (limit, continuation)
                    state.serve()
                }
                wakeup.signal()
            }
        } onCancel: {
            state.withLock { $0.waiter.take() }?.continuation.resume(returning: nil)
        }
    }

    func acknowledge(_ position: BrokerPosition) {
        let isAwaited = state.withLock { state in
            if !state.isClosed { state.acknowledged.append(position) }
            return state.waiter != nil
        }
        // It may free the capacity that a receiver waits for. Otherwise the next tick is soon enough.
        if isAwaited { wakeup.signal() }
    }

    func postpone(_ position: BrokerPosition, byMs delayMs: Int) {
        state.withLock { $0.postponed.append((position, delayMs)) }
        wakeup.signal()
    }

    func handOver() {
        state.withLock { $0.handsOver = true }
        wakeup.signal()
    }

    func setPaused(_ isPaused: Bool) {
        state.withLock { state in
            state.isPaused = isPaused
            state.serve()
        }
        wakeup.signal()
    }

    func lag() async throws(BrokerError) -> [Int32: Int64] { try await measureLag() }

    func close() async {
        let wasClosed = state.withLock { state in
            defer { state.isClosed = true }
            state.waiter.take()?.continuation.resume(returning: nil)
            return state.isClosed
        }
        guard !wasClosed else { return }
        wakeup.signal()
        await ended.wait(limitMs: Self.closeLimitMs)
    }

    private func run(_ driver: any GroupDriver) {
        while true {
            let (acknowledged, limit, handsOver, isClosed) = state.withLock { state in
                defer { (state.acknowledged, state.handsOver) = ([], false) }
                let limit = state.isPaused ? 0 : state.waiter?.limit ?? 0
                return (state.acknowledged, limit, state.handsOver, state.isClosed)
            }
            driver.acknowledge(acknowledged)
            if isClosed { return driver.leave() }
            for (position, delayMs) in state.withLock({ exchange(&$0.postponed, with: []) }) {
                driver.postpone(position, byMs: delayMs)
            }
            if handsOver { driver.handOver() }
            let events = driver.poll(limit: limit)
            let saturatedPartitions = driver.saturatedPartitions
            state.withLock { state in
                state.saturatedPartitions = saturatedPartitions
                for event in events { state.add(event) }
                state.serve()
            }
            if !driver.isBusy { wakeup.wait(limitMs: Self.tickMs) }
        }
    }
}

extension GroupEvent {
    fileprivate var messages: [BrokerMessage]? {
        if case .messages(let messages) = self { messages } else { nil }
    }
}

import MocraFastPath
import Synchronization

/// Counts a run's work across its lanes, and decides when the run ends.
///
/// A run completes when nothing is *outstanding*, and only two types change that count. A `WorkGauge` follows
/// a ledger's queued URLs. All other work has a `RunHold`, such as a step input or a message with links.
///
/// A stopped run ends when all lanes have stopped and nothing is *active*: no job is running, and no message
/// between lanes is in flight.
package final class RunCoordinator: Sendable {
    /// How the run ended.
    package enum End: Sendable {
        case completed
        case drained
        case cancelled
        case failed(EngineError)

        var isCancelled: Bool {
            if case .cancelled = self { true } else { false }
        }

        var failure: EngineError? {
            if case .failed(let error) = self { error } else { nil }
        }
    }

    /// Why lanes were told to stop.
    package enum StopCause: Sendable, Equatable {
        case asked
        case maxTime
        /// Only for a persistent run, whose remaining URLs stay queued.
        case maxPages
        case maxBytes
        case errors(ErrorThresholdMachine.Stop)
        /// An outage has lasted longer than the run waits.
        case outage(Outage)
    }

    private struct Gate {
        var end: End?
        var waiter: CheckedContinuation<End, Never>?
        var stopCause: StopCause?
        /// How often work has come from outside.
        var arrivals: Int = 0
        var lastLook: (@Sendable () -> Bool)?
        /// Producers of requests that wait for the outstanding work to shrink.
        var waitsForRoom: [(outstandingMax: Int, continuation: CheckedContinuation<Void, Never>)] = []
        /// Once set, `waitForRoom` no longer waits.
        var isClosing = false

        /// Records the first end, and ignores later ones. Returns the waiter for the caller to resume.
        mutating func end(_ end: End) -> CheckedContinuation<End, Never>? {
            guard self.end == nil else { return nil }
            self.end = end
            return waiter.take()
        }
    }

    private let laneCount: Int
    private let outstanding = Atomic<Int>(0)
    private let active = Atomic<Int>(0)
    private let lanesStopped = Atomic<Int>(0)
    private let gate: Mutex<Gate> = Mutex(Gate())
    /// One more than the highest threshold in `waitsForRoom`, or 0 without waiters. Written under the lock.
    private let roomMark = Atomic<Int>(0)
    /// The outstanding inputs of streaming steps. `waitForRoom` excludes them, or they would wait for
    /// themselves.
    private let streams = Atomic<Int>(0)

    init(laneCount: Int) { self.laneCount = laneCount }

    // MARK: Outstanding work

    fileprivate func addOutstanding(_ count: Int) {
        outstanding.wrappingAdd(count, ordering: .relaxed)
    }

    /// At zero the run completes, unless the `beforeCompletion` hook adds more.
    fileprivate func removeOutstanding(_ count: Int) {
        guard count > 0 else { return }
        let left = outstanding.wrappingSubtract(count, ordering: .acquiringAndReleasing).newValue
        precondition(left >= 0, "more URLs were dealt with than found")
        let mark = roomMark.load(ordering: .relaxed)
        if mark > 0, left - streams.load(ordering: .relaxed) < mark { resumeForRoom() }
        guard left == 0 else { return }
        if let lastLook = gate.withLock({ $0.lastLook }), lastLook() { return }
        endIfNothingIsLeft()
    }

    /// Adjusts the number of outstanding inputs of streaming steps.
    func addStreams(_ count: Int) {
        streams.wrappingAdd(count, ordering: .relaxed)
        if count > 0, roomMark.load(ordering: .relaxed) > 0 { resumeForRoom() }
    }

    private var waitedFor: Int { outstanding.load(ordering: .relaxed) - streams.load(ordering: .relaxed) }

    /// Waits until at most `outstandingMax` units are outstanding, not counting streams, or the run stops.
    func waitForRoom(outstandingMax: Int) async {
        await withCheckedContinuation { continuation in
            let goesOn = gate.withLock { gate in
                if gate.isClosing || waitedFor <= outstandingMax { return true }
                gate.waitsForRoom.append((outstandingMax, continuation))
                markRoom(gate)
                return false
            }
            // Work that was settled before `roomMark` was set woke no waiter, so check again.
            if goesOn { continuation.resume() } else { resumeForRoom() }
        }
    }

    /// Releases all current and future callers of `waitForRoom`, because the run wants no new work.
    func endCapacityWaits() {
        gate.withLock { $0.isClosing = true }
        resumeForRoom()
    }

    var isRoomClosed: Bool { gate.withLock { $0.isClosing } }

    private func resumeForRoom() {
        let waiting = gate.withLock { gate in
            let count = gate.isClosing ? 0 : waitedFor
            let ready = gate.waitsForRoom.filter { $0.outstandingMax >= count }
            gate.waitsForRoom.removeAll { $0.outstandingMax >= count }
            markRoom(gate)
            return ready
        }
        for (_, continuation) in waiting { continuation.resume() }
    }

    private func markRoom(_ gate: Gate) {
        roomMark.store(gate.waitsForRoom.map { $0.outstandingMax + 1 }.max() ?? 0, ordering: .relaxed)
    }

    /// Adds one unit of outstanding work for a caller that holds none, such as an operator. Returns false if
    /// the run has already ended.
    fileprivate func addOutstandingFromOutside() -> Bool {
        gate.withLock { gate in
            guard gate.end == nil else { return false }
            outstanding.wrappingAdd(1, ordering: .relaxed)
            gate.arrivals += 1
            return true
        }
    }

    /// Counts work as coming from outside, while the caller has other work outstanding.
    func countArrival() { gate.withLock { $0.arrivals += 1 } }

    /// The outstanding work and the number of arrivals from outside, read together under the lock.
    var load: (outstanding: Int, arrivals: Int) {
        gate.withLock { (outstanding.load(ordering: .acquiring), $0.arrivals) }
    }

    private func endIfNothingIsLeft() {
        // Checked again under the lock, because `addOutstandingFromOutside` may just have added work.
        let waiter = gate.withLock { gate in
            outstanding.load(ordering: .relaxed) == 0 ? gate.end(.completed) : nil
        }
        waiter?.resume(returning: .completed)
    }

    /// Sets a hook that runs when nothing is outstanding. It returns true if it has added outstanding work.
    /// Set it to nil at the end, since it may retain the lanes.
    func beforeCompletion(_ look: (@Sendable () -> Bool)?) {
        // The earlier hook may have the last reference to a hold, so it is dropped outside the lock.
        _ = gate.withLock { exchange(&$0.lastLook, with: look) }
    }

    /// Counts a job or a message as active, until `ended`.
    func began() {
        active.wrappingAdd(1, ordering: .relaxed)
    }

    func ended() {
        let left = active.wrappingSubtract(1, ordering: .acquiringAndReleasing).newValue
        if left == 0 { endIfDrained() }
    }

    /// Whether a worker has work, or a message is on its way.
    var isActive: Bool { active.load(ordering: .acquiring) > 0 }

    /// Records that a lane starts no more jobs. Call it once per lane.
    func laneStopped() {
        lanesStopped.wrappingAdd(1, ordering: .acquiringAndReleasing)
        endIfDrained()
    }

    private func endIfDrained() {
        // The order matters: once all lanes have stopped, only active work can create more active work.
        guard lanesStopped.load(ordering: .acquiring) == laneCount, active.load(ordering: .acquiring) == 0
        else {
            return
        }
        end(.drained)
    }

    // MARK: The end

    /// Records why the run is stopping. Returns false, and keeps the first cause, if it already has one.
    func noteStop(_ cause: StopCause) -> Bool {
        gate.withLock { gate in
            guard gate.stopCause == nil else { return false }
            gate.stopCause = cause
            return true
        }
    }

    package var stopCause: StopCause? { gate.withLock { $0.stopCause } }
    package var hasEnded: Bool { gate.withLock { $0.end != nil } }

    /// Ends the run. Only the first end counts.
    func end(_ end: End) {
        endCapacityWaits()
        gate.withLock { $0.end(end) }?.resume(returning: end)
    }

    /// Waits for the run to end. Only one task may wait at a time.
    func waitForEnd() async -> End {
        await withCheckedContinuation { continuation in
            let known = gate.withLock { gate -> End? in
                if gate.end == nil { gate.waiter = continuation }
                return gate.end
            }
            if let known { continuation.resume(returning: known) }
        }
    }
}

/// Keeps a run from completing until it is released. Only the first release counts. Dropping the hold
/// releases it too, so its owner cannot forget to.
///
/// Isolation: any thread. A release may complete the run and call `Feature.continueRun`, so it must not
/// happen under a feature's lock.
package final class RunHold: Sendable {
    private let coordinator: RunCoordinator
    private let count: Atomic<Int>

    /// For a caller that has work outstanding, or whose run has not begun.
    ///
    /// - Parameter count: The URLs that it stands for.
    init(_ coordinator: RunCoordinator, count: Int = 1) {
        self.coordinator = coordinator
        self.count = Atomic(count)
        coordinator.addOutstanding(count)
    }

    /// For a caller without such work, such as an operator. Nil if the run has ended.
    package init?(fromOutside coordinator: RunCoordinator) {
        guard coordinator.addOutstandingFromOutside() else { return nil }
        self.coordinator = coordinator
        count = Atomic(1)
    }

    deinit {
        // Work that a run has left unfinished stays counted, or its shard would seem idle.
        if count.load(ordering: .relaxed) > 0, !coordinator.hasEnded { release() }
    }

    package func release() {
        coordinator.removeOutstanding(count.exchange(0, ordering: .acquiringAndReleasing))
    }
}

/// Keeps a run's outstanding work in step with a count that something else maintains.
///
/// Isolation: any thread. A decrease may complete the run, as the release of a `RunHold` does.
final class WorkGauge: Sendable {
    private let coordinator: RunCoordinator
    private let value: Atomic<Int> = Atomic(0)

    init(_ coordinator: RunCoordinator) { self.coordinator = coordinator }

    var count: Int { value.load(ordering: .relaxed) }

    /// For a count that only one thread changes.
    func set(_ count: Int) { change(by: count - value.load(ordering: .relaxed)) }

    /// Report an increase before another thread can settle the new work.
    func change(by difference: Int) {
        guard difference != 0 else { return }
        value.wrappingAdd(difference, ordering: .relaxed)
        if difference > 0 {
            coordinator.addOutstanding(difference)
        } else {
            coordinator.removeOutstanding(-difference)
        }
    }
}

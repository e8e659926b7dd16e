// What the lanes of a run share: how much is outstanding, and how the run ends.
// Must not know of hosts or pages; a lane tells it numbers.

import MocraFastPath
import Synchronization

/// The few numbers that all lanes of a run touch, and the gate that its end opens.
///
/// A run ends by itself when nothing is outstanding: every URL, and every generation of requests, counts as
/// one from before it is put anywhere until it is dealt with. A stopped run ends when every lane has stopped
/// starting things and nothing is active: running work, or messages between lanes.
final class RunCoordinator: Sendable {
    /// What opened the gate.
    enum End: Sendable {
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
    enum StopCause: Sendable, Equatable {
        case asked
        case maxTime
        /// Of a durable run: what is left waits for another one.
        case maxPages
        case maxBytes
        case errors(ErrorThresholdMachine.Stop)
        /// It has lasted for longer than the run waits.
        case outage(Outage)
    }

    private struct Gate {
        var end: End?
        var waiter: CheckedContinuation<End, Never>?
        var stopCause: StopCause?
        var startOrigins: [Set<String>]
        /// The hosts of all start origins, as hashed by `KeyLayout.hash`.
        var seedHosts: Set<UInt64> = []
        /// Modules whose seeds are being streamed.
        var seedFeeds: Set<Int> = []
        /// How often work has come from outside.
        var arrivals: Int = 0
        var lastLook: (@Sendable () -> Bool)?
        /// Nodes that wait until less is outstanding.
        var waitsForRoom: [(outstandingMax: Int, continuation: CheckedContinuation<Void, Never>)] = []
        /// Nobody waits any more.
        var isClosing = false

        /// The first end counts; whoever is returned is to be told of it.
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
    /// Pages that may still be begun.
    private let pagesLeft: Atomic<Int>
    /// Bytes that may still be received.
    private let bytesLeft: Atomic<Int>
    private let gate: Mutex<Gate>
    /// The least of what `waitsForRoom` waits for; 0: nothing does. Written under the lock.
    private let roomMark = Atomic<Int>(0)
    /// Inputs whose nodes send their requests one by one: what waits for room must not wait for them.
    private let streams = Atomic<Int>(0)
    /// The streamed seeds, by module. Their origins are not in `Gate.startOrigins`.
    private let seedIndexes: [SeedIndex?]
    let seedProgress = SeedProgress()

    init(
        laneCount: Int, moduleCount: Int, pagesMax: Int?, bytesMax: Int? = nil,
        seedIndexes: [SeedIndex?]? = nil
    ) {
        self.laneCount = laneCount
        self.seedIndexes = seedIndexes ?? Array(repeating: nil, count: moduleCount)
        pagesLeft = Atomic(pagesMax ?? .max)
        bytesLeft = Atomic(bytesMax ?? .max)
        gate = Mutex(Gate(startOrigins: Array(repeating: [], count: moduleCount)))
    }

    // MARK: Outstanding work

    /// So many URLs or generations more. Before anyone else can deal with them.
    func addOutstanding(_ count: Int) {
        outstanding.wrappingAdd(count, ordering: .relaxed)
    }

    /// So many were dealt with.
    func removeOutstanding(_ count: Int) {
        guard count > 0 else { return }
        let left = outstanding.wrappingSubtract(count, ordering: .acquiringAndReleasing).newValue
        precondition(left >= 0, "more URLs were dealt with than found")
        let mark = roomMark.load(ordering: .relaxed)
        if mark > 0, left - streams.load(ordering: .relaxed) < mark { resumeForRoom() }
        guard left == 0 else { return }
        if let lastLook = gate.withLock({ $0.lastLook }), lastLook() { return }
        endIfNothingIsLeft()
    }

    /// So many inputs more, or fewer, are outstanding that wait for room themselves.
    func addStreams(_ count: Int) {
        streams.wrappingAdd(count, ordering: .relaxed)
        if count > 0, roomMark.load(ordering: .relaxed) > 0 { resumeForRoom() }
    }

    private var waitedFor: Int { outstanding.load(ordering: .relaxed) - streams.load(ordering: .relaxed) }

    /// Returns once no more than so much is outstanding, or when the run ends.
    func waitForRoom(outstandingMax: Int) async {
        await withCheckedContinuation { continuation in
            let goesOn = gate.withLock { gate in
                if gate.isClosing || waitedFor <= outstandingMax { return true }
                gate.waitsForRoom.append((outstandingMax, continuation))
                markRoom(gate)
                return false
            }
            // What was dealt with in between has looked for nobody.
            if goesOn { continuation.resume() } else { resumeForRoom() }
        }
    }

    /// Nobody is to wait for room any more: nothing new is wanted.
    func closeRoom() {
        gate.withLock { $0.isClosing = true }
        resumeForRoom()
    }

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

    /// One more, from outside of the run: of someone whom it does not wait for. False: it has ended, and what
    /// was begun now would be nobody's.
    func addOutstandingFromOutside() -> Bool {
        gate.withLock { gate in
            guard gate.end == nil else { return false }
            outstanding.wrappingAdd(1, ordering: .relaxed)
            gate.arrivals += 1
            return true
        }
    }

    /// Counts work as coming from outside, while the caller has other work outstanding.
    func countArrival() { gate.withLock { $0.arrivals += 1 } }

    /// Both numbers at one moment.
    var load: (outstanding: Int, arrivals: Int) {
        gate.withLock { (outstanding.load(ordering: .acquiring), $0.arrivals) }
    }

    private func endIfNothingIsLeft() {
        // Under the lock, since someone outside may just have begun something.
        let waiter = gate.withLock { gate in
            outstanding.load(ordering: .relaxed) == 0 ? gate.end(.completed) : nil
        }
        waiter?.resume(returning: .completed)
    }

    /// Before the run completes, `look` may find more to do: it then says so, having counted that as
    /// outstanding. Nil at the end, since it may know the lanes.
    func beforeCompletion(_ look: (@Sendable () -> Bool)?) {
        gate.withLock { $0.lastLook = look }
    }

    /// A worker begins something, or a message leaves for another lane.
    func began() {
        active.wrappingAdd(1, ordering: .relaxed)
    }

    func ended() {
        let left = active.wrappingSubtract(1, ordering: .acquiringAndReleasing).newValue
        if left == 0 { endIfDrained() }
    }

    /// Whether a worker has work, or a message is on its way.
    var isActive: Bool { active.load(ordering: .acquiring) > 0 }

    /// A lane will begin nothing more. Once a lane.
    func laneStopped() {
        lanesStopped.wrappingAdd(1, ordering: .acquiringAndReleasing)
        endIfDrained()
    }

    private func endIfDrained() {
        // In this order: once all lanes have stopped, only what is active can make more of it.
        guard lanesStopped.load(ordering: .acquiring) == laneCount, active.load(ordering: .acquiring) == 0
        else {
            return
        }
        end(.drained)
    }

    // MARK: The budgets

    /// What became of the wish to begin a page.
    enum PageGrant: Sendable, Equatable {
        case granted
        /// The last one.
        case grantedLast
        case refused
    }

    func takePage() -> PageGrant {
        let left = pagesLeft.wrappingSubtract(1, ordering: .relaxed).newValue
        if left > 0 { return .granted }
        if left == 0 { return .grantedLast }
        // Back to nought, so that it never wraps; a moment below nought refuses others rightly.
        pagesLeft.wrappingAdd(1, ordering: .relaxed)
        return .refused
    }

    var isPageBudgetUsed: Bool { pagesLeft.load(ordering: .relaxed) <= 0 }

    /// So much was received with a page. False: nothing more is to be begun.
    func takeBytes(_ count: Int) -> Bool {
        bytesLeft.wrappingSubtract(count, ordering: .relaxed).newValue > 0
    }

    /// What is left of the byte budget.
    var remainingBytes: Int { bytesLeft.load(ordering: .relaxed) }

    var isByteBudgetUsed: Bool { bytesLeft.load(ordering: .relaxed) <= 0 }

    // MARK: The end

    /// The first cause of a stop counts. False when there was one already.
    func noteStop(_ cause: StopCause) -> Bool {
        gate.withLock { gate in
            guard gate.stopCause == nil else { return false }
            gate.stopCause = cause
            return true
        }
    }

    var stopCause: StopCause? { gate.withLock { $0.stopCause } }
    var hasEnded: Bool { gate.withLock { $0.end != nil } }

    /// Opens the gate; the first end counts.
    func end(_ end: End) {
        closeRoom()
        gate.withLock { $0.end(end) }?.resume(returning: end)
    }

    /// Waits for the end. Once.
    func waitForEnd() async -> End {
        await withCheckedContinuation { continuation in
            let known = gate.withLock { gate -> End? in
                if gate.end == nil { gate.waiter = continuation }
                return gate.end
            }
            if let known { continuation.resume(returning: known) }
        }
    }

    // MARK: Origins that a module's credentials are for

    func addStartOrigins(_ origins: Set<String>, module: Int) {
        let hosts = origins.compactMap { origin in (try? WebURL(origin)).map { KeyLayout.hash($0.host) } }
        gate.withLock { gate in
            gate.startOrigins[module].formUnion(origins)
            gate.seedHosts.formUnion(hosts)
        }
    }

    func isSeedHost(_ host: Substring) -> Bool {
        if seedIndexes.contains(where: { $0?.contains(host: host) == true }) { return true }
        let key = KeyLayout.hash(host)
        return gate.withLock { $0.seedHosts.contains(key) }
    }

    func isStartOrigin(_ origin: String, module: Int) -> Bool {
        seedIndexes[module]?.contains(origin: origin) == true
            || gate.withLock { $0.startOrigins[module].contains(origin) }
    }

    /// True for the first caller only. A run that resumes with a list can have two start inputs.
    func claimSeedFeed(module: Int) -> Bool {
        gate.withLock { $0.seedFeeds.insert(module).inserted }
    }
}

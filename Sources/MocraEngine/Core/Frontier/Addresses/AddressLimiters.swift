import DequeModule
import MocraFastPath
import Synchronization

/// A run's concurrency limiters, one per IP address, shared by all its lanes.
///
/// Isolation: any thread.
package final class AddressLimiters: Sendable {
    /// The maximum number of concurrent fetches per address.
    private let fetchesMax: Int
    private let delayMs: Int
    private let restartedAt: LoopInstant?
    private let state = Mutex(State())

    private struct State {
        var addresses: [InternetAddress: AddressSlots] = [:]
        var sweepAt = 1_024

        /// Drops the addresses that no host refers to and whose delay has passed.
        mutating func sweep(at now: LoopInstant) {
            var unused: [InternetAddress] = []
            var index = addresses.startIndex
            while index != addresses.endIndex {
                if isKnownUniquelyReferenced(&addresses.values[index]),
                    addresses.values[index].isRested(at: now)
                {
                    unused.append(addresses.keys[index])
                }
                addresses.formIndex(after: &index)
            }
            for address in unused { addresses[address] = nil }
            sweepAt = max(1_024, addresses.count * 2)
        }
    }

    /// - Parameters:
    ///   - delayMs: The minimum time between the starts of two fetches at an address.
    ///   - restartedAt: When this process started, if it resumed the run.
    init(fetchesMax: Int, delayMs: Int = 0, restartedAt: LoopInstant? = nil) {
        precondition(fetchesMax > 0, "nothing could ever be fetched")
        self.fetchesMax = fetchesMax
        self.delayMs = delayMs
        self.restartedAt = restartedAt
    }

    /// The same object for the same address, for as long as any host refers to it.
    func place(at address: InternetAddress, now: LoopInstant) -> AddressSlots {
        state.withLock { state in
            if let known = state.addresses[address] { return known }
            if state.addresses.count >= state.sweepAt { state.sweep(at: now) }
            let place = AddressSlots(
                address, fetchesMax: fetchesMax,
                turns: AddressTurnMachine(delayMs: delayMs, restartedAt: restartedAt))
            state.addresses[address] = place
            return place
        }
    }
}

/// Limits the concurrent fetches at one IP address. A *place* is one slot, and waiting hosts get freed slots
/// in FIFO order. Those that have fetched before get most of them. Otherwise, at an address with thousands of
/// hosts, all would fetch robots.txt before any page, and their connections would close meanwhile.
///
/// Isolation: any thread.
final class AddressSlots: Sendable {
    /// Identifies a host by its lane and its index in that lane.
    struct Host: Sendable, Equatable {
        var lane: Int
        var host: Int
    }

    private struct State {
        var running = 0
        var newcomers: Deque<Host> = Deque()
        var returning: Deque<Host> = Deque()
        /// The slots that returning hosts have got since a newcomer's.
        var returningStreak: Int = 0
        var turns: AddressTurnMachine
        /// Circuit breakers by port. Only ports that have failed since their last response have one.
        var breakers: [UInt16: AddressBreakerMachine] = [:]
    }

    private static let returningStreakMax: Int = 7

    let address: InternetAddress
    private let fetchesMax: Int
    private let isPaced: Bool
    private let state: Mutex<State>
    private let hasBreakers: Atomic<Bool> = Atomic(false)

    init(_ address: InternetAddress, fetchesMax: Int, turns: AddressTurnMachine) {
        self.address = address
        self.fetchesMax = fetchesMax
        isPaced = turns.delayMs > 0
        state = Mutex(State(turns: turns))
    }

    /// As `AddressTurnMachine.take`, for a fetch that holds a slot.
    func takeTurn(_ turn: LoopInstant?, at now: LoopInstant) -> LoopInstant? {
        guard isPaced else { return nil }
        return state.withLock { $0.turns.take(turn, at: now) }
    }

    /// Whether the delay after its last fetch has passed.
    func isRested(at now: LoopInstant) -> Bool { !isPaced || state.withLock { $0.turns.mayBeginAt <= now } }

    /// Returns the turn of a fetch that was to begin at `instant`, but did not.
    func giveTurnBack(_ instant: LoopInstant) {
        guard isPaced else { return }
        state.withLock { $0.turns.giveBack(instant) }
    }

    /// Records that a connection to the URL's port has failed, for a reason outside this machine.
    func connectFailed(_ url: WebURL, startedAt: LoopInstant, at now: LoopInstant) {
        state.withLock { state in
            state.breakers[url.effectivePort, default: AddressBreakerMachine()]
                .failed(host: url.host.hashValue, startedAt: startedAt, at: now)
            hasBreakers.store(true, ordering: .relaxed)
        }
    }

    func responded(_ url: WebURL) {
        guard hasBreakers.load(ordering: .relaxed) else { return }
        state.withLock { state in
            state.breakers[url.effectivePort] = nil
            hasBreakers.store(!state.breakers.isEmpty, ordering: .relaxed)
        }
    }

    /// Whether the breaker of the URL's port is open.
    func refuses(_ url: WebURL) -> Bool {
        hasBreakers.load(ordering: .relaxed)
            && state.withLock { $0.breakers[url.effectivePort]?.refuses(at: .now()) ?? false }
    }

    /// Takes a slot for `host`. If none is free, queues the host and returns false; `end` serves it later.
    func begin(for host: Host, isReturning: Bool) -> Bool {
        state.withLock { state in
            guard state.running < fetchesMax else {
                if isReturning { state.returning.append(host) } else { state.newcomers.append(host) }
                return false
            }
            state.running += 1
            return true
        }
    }

    /// Whether a host waits for a slot.
    var isSaturated: Bool { state.withLock { !$0.returning.isEmpty || !$0.newcomers.isEmpty } }

    /// Releases a slot. Returns the waiting host that now holds it, or nil if none waits.
    func end() -> Host? {
        state.withLock { state in
            precondition(state.running > 0, "more fetches ended at an address than began")
            if state.returningStreak < Self.returningStreakMax || state.newcomers.isEmpty,
                let next = state.returning.popFirst()
            {
                state.returningStreak += 1
                return next
            }
            state.returningStreak = 0
            let next = state.newcomers.popFirst()
            if next == nil { state.running -= 1 }
            return next
        }
    }
}

// Maps fetch tags to waiting tasks. Each slot has a generation, so that a late cancellation cannot affect the
// slot's next fetch.
internal import Synchronization

typealias FetchContinuation = UnsafeContinuation<Void, Never>

/// What a fetch's task and the loop share, from the call to its return.
///
/// Guard of `@unchecked Sendable`: `state` is atomic; `outcome` is written by the loop before it stores
/// `finished` (releasing), and read by the task after it loaded that (acquiring).
final class FetchTicket: @unchecked Sendable {
    /// How the fetch ended.
    enum Outcome {
        /// The slot to lease, its status, and the address of the response, which the slot keeps in place.
        case response(token: UInt64, status: Int, address: UInt)
        case failed(FetchError)
    }

    // These sentinels cannot collide with a tag, whose top bit is never set.
    private static let notBegun = UInt64.max
    private static let cancelledEarly = UInt64.max - 1
    private static let finished = UInt64.max - 2

    /// The fetch's tag while it runs, otherwise one of the sentinels.
    private let state = Atomic<UInt64>(notBegun)
    private var outcome: Outcome?
    private let queue: LoopQueue
    /// Called on the loop's thread when the request has been sent.
    let requested: (@Sendable () -> Void)?
    /// See `FetchRequest.maySend`.
    let maySend: (@Sendable () -> Bool)?

    init(queue: LoopQueue, requested: (@Sendable () -> Void)?, maySend: (@Sendable () -> Bool)?) {
        self.queue = queue
        self.requested = requested
        self.maySend = maySend
    }

    /// Marks the fetch as running. Returns false if it was already cancelled.
    func begin(tag: UInt64) -> Bool {
        state.compareExchange(expected: Self.notBegun, desired: tag, ordering: .acquiringAndReleasing)
            .exchanged
    }

    /// Cancels the fetch. Safe on any thread, at any time.
    func cancel() {
        let (exchanged, current) = state.compareExchange(
            expected: Self.notBegun, desired: Self.cancelledEarly, ordering: .acquiringAndReleasing)
        if !exchanged && current < Self.finished { queue.mail(.cancel(current)) }
    }

    /// Stores the outcome. The loop must call this before it resumes the task.
    func finish(_ outcome: Outcome) {
        self.outcome = outcome
        state.store(Self.finished, ordering: .releasing)
    }

    /// Returns the outcome. Call it only after the task has been resumed.
    func takeOutcome() -> Outcome {
        precondition(state.load(ordering: .acquiring) == Self.finished, "a fetch was resumed before it ended")
        guard let outcome else { preconditionFailure("a fetch ended without an outcome") }
        return outcome
    }
}

/// The awaited fetches of one loop, by tag. Used on the loop's thread only.
struct FetchTable {
    @safe private struct Slot {
        var generation: UInt32 = 0
        var token: UInt64?
        var continuation: FetchContinuation?
        var ticket: FetchTicket?
    }

    private var slots: [Slot] = []
    private var free: [UInt32] = []

    /// Allocates a slot and returns its tag, which comes back in the completion. The top bit is never set.
    mutating func insert(_ continuation: FetchContinuation, _ ticket: FetchTicket) -> UInt64 {
        if free.isEmpty {
            free.append(UInt32(slots.count))
            slots.append(Slot())
        }
        let index = Int(free.removeLast())
        unsafe slots[index].continuation = continuation
        slots[index].ticket = ticket
        return UInt64(slots[index].generation) << 32 | UInt64(index)
    }

    mutating func started(_ tag: UInt64, token: UInt64) {
        slots[Int(UInt32(truncatingIfNeeded: tag))].token = token
    }

    /// The token of the fetch with this tag, or nil if it is not running.
    func token(_ tag: UInt64) -> UInt64? {
        let index = Int(UInt32(truncatingIfNeeded: tag))
        guard index < slots.count, slots[index].generation == UInt32(tag >> 32) else { return nil }
        return slots[index].token
    }

    /// The ticket of the running fetch with this tag.
    func ticket(_ tag: UInt64) -> FetchTicket? {
        let index = Int(UInt32(truncatingIfNeeded: tag))
        guard index < slots.count, slots[index].generation == UInt32(tag >> 32) else { return nil }
        return slots[index].ticket
    }

    /// Frees the tag's slot and returns its waiter.
    mutating func remove(_ tag: UInt64) -> (FetchContinuation, FetchTicket)? {
        let index = Int(UInt32(truncatingIfNeeded: tag))
        guard slots[index].generation == UInt32(tag >> 32) else { return nil }
        guard let continuation = unsafe slots[index].continuation.take(),
            let ticket = slots[index].ticket.take()
        else { return nil }
        slots[index].token = nil
        slots[index].generation = (slots[index].generation &+ 1) & 0x3fff_ffff
        free.append(UInt32(index))
        return unsafe (continuation, ticket)
    }
}

internal import Synchronization

/// A place within an origin's concurrency limit, which is given back once, at the latest when it is dropped.
final class OriginPermit: Sendable {
    private let gates: Gates
    private let pass: Gates.Pass
    private let outcome: ConcurrencyLimitMachine.Outcome
    private let clock: any GateClock
    private let isReleased: Atomic<Bool> = Atomic(false)

    init(_ pass: Gates.Pass, of gates: Gates, outcome: ConcurrencyLimitMachine.Outcome, clock: any GateClock)
    {
        self.gates = gates
        self.pass = pass
        self.outcome = outcome
        self.clock = clock
    }

    deinit { release() }

    func release() {
        if !isReleased.exchange(true, ordering: .relaxed) { gates.leave(pass, outcome, at: clock.now) }
    }
}

/// A body that holds a permit until it ends, fails, or is cancelled or dropped.
struct PermittedBody: BodySource {
    let base: any BodySource
    let permit: OriginPermit

    var ending: TransferEnding { base.ending }

    func next() async throws(FetchError) -> [UInt8]? {
        var hasEnded: Bool = true
        defer { if hasEnded { permit.release() } }
        let chunk: [UInt8]? = try await base.next()
        hasEnded = chunk == nil
        return chunk
    }

    func cancel() {
        base.cancel()
        permit.release()
    }
}

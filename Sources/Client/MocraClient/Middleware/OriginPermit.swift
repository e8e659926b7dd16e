internal import Synchronization

/// A place within an origin's concurrency limit, which is given back once, at the latest when it is dropped.
final class OriginPermit: Sendable {
    private let gates: Gates
    private let pass: Gates.Pass
    private let outcome: ConcurrencyLimitMachine.Outcome
    private let wait: OriginLimiter.Wait
    private let clock: any GateClock
    private let isReleased: Atomic<Bool> = Atomic(false)

    /// `outcome` is that of the response's head.
    init(
        _ pass: Gates.Pass, of gates: Gates, outcome: ConcurrencyLimitMachine.Outcome,
        wait: OriginLimiter.Wait, clock: any GateClock
    ) {
        self.gates = gates
        self.pass = pass
        self.outcome = outcome
        self.wait = wait
        self.clock = clock
    }

    deinit { release() }

    func release(after error: FetchError? = nil) {
        guard !isReleased.exchange(true, ordering: .relaxed) else { return }
        let now: LoopInstant = clock.now
        gates.leave(pass, error.map { wait.outcome(of: $0, at: now) } ?? outcome, at: now)
    }
}

/// A body that holds a permit until it ends, fails, or is cancelled or dropped.
struct PermittedBody: BodySource {
    let base: any BodySource
    let permit: OriginPermit

    var ending: TransferEnding { base.ending }

    func next() async throws(FetchError) -> [UInt8]? {
        do {
            let chunk: [UInt8]? = try await base.next()
            if chunk == nil { permit.release() }
            return chunk
        } catch {
            permit.release(after: error)
            throw error
        }
    }

    func cancel() {
        base.cancel()
        permit.release()
    }
}

// A queue's lock, its waits with their cancellation, and its alarm.
// Must not know where messages are kept.

import MocraFastPath
import MocraStore
import Synchronization

/// A `QueueCore` behind a lock, driven by a clock.
final class QueueWaits: Sendable {
    let name: String
    let limits: MessageQueueLimits
    let clock: any QueueClock
    private let core: Mutex<QueueCore>
    /// Called without the lock when the journal is to be written.
    private let writes: @Sendable () -> Void

    init(
        name: String, _ core: consuming sending QueueCore, clock: any QueueClock,
        writes: @escaping @Sendable () -> Void = {}
    ) {
        self.name = name
        self.clock = clock
        self.writes = writes
        limits = core.machine.limits
        self.core = Mutex(core)
    }

    /// Changes the queue under the lock; then calls who is to be called, and sets the alarm.
    func update<Result: Sendable>(
        _ change: (inout QueueCore, LoopInstant, inout QueueWakes) -> Result
    ) -> Result {
        let now = clock.now()
        let (result, wakes, alarm, isDue) = core.withLock { core in
            var wakes = QueueWakes()
            let result = change(&core, now, &wakes)
            core.journal?.schedule(at: now, delayMs: limits.acknowledgeDelayMs)
            return (result, wakes, core.newAlarm(at: now), core.journal?.isDue(at: now) ?? false)
        }
        wakes.call()
        if isDue { writes() }
        if let alarm {
            clock.call(at: alarm) { [weak self] in
                self?.update { core, now, wakes in
                    core.rang(alarm)
                    core.serve(at: now, &wakes)
                }
            }
        }
        return result
    }

    /// Returns when there is room for so much and it is kept.
    func room(messages: Int, bytes: Int) async throws(QueueError) {
        let (error, number) = update { core, _, _ in
            let error = core.reserve(messages: messages, bytes: bytes, queue: name)
            return (error, error == nil ? 0 : core.number())
        }
        guard let error else { return }
        guard case .full = error, limits.overflow == .queue else { throw error }
        let result = await withTaskCancellationHandler {
            await Awaiter.wait { continuation in
                update { core, _, wakes in
                    core.awaitRoom(
                        number, messages: messages, bytes: bytes, queue: name, continuation, &wakes)
                }
            }
        } onCancel: {
            cancel(number)
        }
        update { core, _, _ in core.forget(number) }
        if let result { throw result }
    }

    /// Hands out what is ready, or waits for it.
    func lease(max: Int, forMs: Int, waitMs: Int) async throws(QueueError) -> [LeaseMachine.Handed] {
        precondition(max > 0 && forMs > 0, "a lease's count and duration must be positive")
        let (ready, number) = update { core, now, _ in
            let ready = core.lease(max: max, forMs: forMs, at: now)
            return (ready, ready == nil && waitMs > 0 ? core.number() : 0)
        }
        if let ready { return try ready.get() }
        guard waitMs > 0 else { return [] }
        let result = await withTaskCancellationHandler {
            await Awaiter.wait { continuation in
                update { core, now, wakes in
                    core.awaitLease(
                        number, max: max, forMs: forMs, until: now.advanced(byMs: waitMs), at: now,
                        continuation, &wakes)
                }
            }
        } onCancel: {
            cancel(number)
        }
        update { core, _, _ in core.forget(number) }
        return try result.get()
    }

    func acknowledge(_ leases: [QueueLease]) -> Int {
        update { core, _, wakes in core.acknowledge(leases, &wakes) }
    }

    var depth: QueueDepth {
        update { core, now, _ in
            core.machine.advance(to: now)
            return core.machine.depth
        }
    }

    /// How many publishers wait for room.
    var publishersWaiting: Int { update { core, _, _ in core.publishersWaiting } }

    /// Why nothing goes on here; nil while it does.
    var ended: QueueError? { update { core, _, _ in core.ended } }

    func end(_ error: QueueError) {
        update { core, _, wakes in core.end(error, &wakes) }
    }

    private func cancel(_ number: UInt64) {
        update { core, _, wakes in core.cancel(number, &wakes) }
    }
}

package import MocraFastPath
import Synchronization

/// Enforces the per-IP limits across the runs of a process; the driver of `AddressLimitMachine`.
///
/// A slot belongs to one fetch, never to a queue, so a paused or finished run holds none.
///
/// Isolation: any thread.
package final class AddressLimiter: Sendable {
    /// The slot of one fetch, which must release it once.
    struct Permit: Sendable {
        fileprivate let limiter: AddressLimiter
        fileprivate let address: InternetAddress

        func release() { limiter.update(address) { $0.machine.end() } }
    }

    private struct Entry {
        var machine = AddressLimitMachine()
        var waiters: [Int: TaskWaiter<Bool>] = [:]
        /// Who may dismiss a waiter, by ticket.
        var owners: [Int: ObjectIdentifier] = [:]
        /// When the earliest timer fires.
        var timer: LoopInstant?

        mutating func cancel(_ ticket: Int) -> TaskWaiter<Bool>? {
            machine.cancel(ticket: ticket)
            owners[ticket] = nil
            return waiters.removeValue(forKey: ticket)
        }
    }

    private struct State {
        var entries: [InternetAddress: Entry] = [:]
        /// When the table reaches this size, it drops the idle entries whose delay has passed.
        var sweepAt = 1_024
        /// Nil unless the limits are divided among nodes.
        var recent: RecentAddresses?
    }

    private let state = Mutex(State())

    /// Waits for a slot at the address. Returns nil if the task is cancelled first, or `owner` dismisses it.
    func acquire(
        _ address: InternetAddress, _ limits: AddressLimitMachine.Limits, owner: ObjectIdentifier?
    ) async -> Permit? {
        let permit = Permit(limiter: self, address: address)
        let hasStarted = state.withLock { state in
            let now = LoopInstant.now()
            if state.entries.count >= state.sweepAt {
                state.entries = state.entries.filter { !$0.value.machine.isIdle(at: now) }
                state.sweepAt = max(1_024, state.entries.count * 2)
            }
            if let share = state.recent?.use(address, at: now) {
                state.entries[address, default: Entry()].machine.share = share
            }
            return state.entries[address, default: Entry()].machine.start(limits, at: now)
        }
        if hasStarted { return permit }
        let isGranted: Bool = await TaskWaiter<Bool>.suspend { waiter in
            update(address) { entry -> Bool? in
                if Task.isCancelled { return false }
                entry.machine.enqueue(ticket: waiter.ticket, limits)
                entry.waiters[waiter.ticket] = waiter
                entry.owners[waiter.ticket] = owner
                return nil
            }
        } onCancel: { ticket in
            update(address) { $0.cancel(ticket) }?.resume(returning: false)
        }
        return isGranted ? permit : nil
    }

    /// Ends the waits of an owner at the address.
    func dismissWaiters(of owner: ObjectIdentifier, at address: InternetAddress) {
        let waiters = update(address) { entry in
            entry.owners.filter { $0.value == owner }.keys.compactMap { entry.cancel($0) }
        }
        for waiter in waiters { waiter.resume(returning: false) }
    }

    /// The addresses of which this node wants a share. They are recorded from the first call on.
    package func recentAddresses() -> [InternetAddress] {
        state.withLock { state in
            let now = LoopInstant.now()
            var recent = state.recent.take() ?? RecentAddresses()
            defer { state.recent = recent }
            return recent.expire(at: now) { state.entries[$0]?.machine.isIdle(at: now) == false }
        }
    }

    package func setShares(_ shares: [NodeShare], of addresses: [InternetAddress]) {
        let changed = state.withLock { state in
            zip(addresses, shares).filter { state.recent?.setShare($1, of: $0) == true }
        }
        for (address, share) in changed { update(address) { $0.machine.share = share } }
    }

    /// Applies an event, then starts the requests that can start.
    private func update<Result: Sendable>(_ address: InternetAddress, _ event: (inout Entry) -> Result)
        -> Result
    {
        var started: [TaskWaiter<Bool>] = []
        var timer: LoopInstant?
        let result = state.withLock { state in
            let now = LoopInstant.now()
            var entry = state.entries.removeValue(forKey: address) ?? Entry()
            let result = event(&entry)
            var action = entry.machine.next(at: now)
            while case .start(let ticket) = action {
                entry.owners[ticket] = nil
                if let waiter = entry.waiters.removeValue(forKey: ticket) { started.append(waiter) }
                action = entry.machine.next(at: now)
            }
            // A larger share shortens a delay whose timer is already set.
            if case .wait(let until) = action, entry.timer.map({ until < $0 }) ?? true {
                (entry.timer, timer) = (until, until)
            }
            if !entry.machine.isIdle(at: now) { state.entries[address] = entry }
            return result
        }
        for waiter in started { waiter.resume(returning: true) }
        if let timer { setTimer(for: address, at: timer) }
        return result
    }

    private func setTimer(for address: InternetAddress, at instant: LoopInstant) {
        Task {
            let now = LoopInstant.now()
            // Sleeping fails only on cancellation, and nothing cancels this task.
            if instant > now {
                try? await Task.sleep(for: .nanoseconds(instant.nanoseconds - now.nanoseconds))
            }
            update(address) { if $0.timer == instant { $0.timer = nil } }
        }
    }
}

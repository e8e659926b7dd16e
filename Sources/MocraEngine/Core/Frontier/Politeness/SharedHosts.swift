package import MocraFastPath
import Synchronization

/// Applies the politeness limits of each host across several concurrent runs of a process.
///
/// ```swift
/// let hosts = SharedHosts()
/// var options = RunOptions()
/// options.sharedHosts = hosts       // the same for all runs
/// ```
/// Runs that need the same host take turns, with the host's delay between them.
///
/// Isolation: any thread.
public final class SharedHosts: Sendable {
    /// The result of `begin`.
    enum Answer: Sendable, Equatable {
        case begins
        /// The task was cancelled.
        case cancelled
        /// The host is blocked for longer than a worker should wait.
        case blocked(until: LoopInstant)
    }

    private struct Waiter {
        let run: Int
        let task: TaskWaiter<Answer>
    }

    private struct Host {
        var machine: SharedHostMachine
        var waiters: [Waiter] = []
        /// Whether a task is sleeping until the next handover.
        var isWatched = false
    }

    private struct State {
        var hosts: [String: Host] = [:]
        var runs = 0
        var sweepAt = 1_024
        /// The latest time at which a host without an entry may have been requested: by an earlier process,
        /// or before its entry was dropped. A later run may have a longer delay than the entry knew of.
        var unknownAskedAt: LoopInstant?

        var newHost: Host { Host(machine: SharedHostMachine(askedAt: unknownAskedAt)) }

        /// Changes a host's entry, which is created if there is none.
        mutating func update<Result>(_ host: String, _ change: (inout Host) -> Result) -> Result {
            let new = newHost
            return change(&hosts[host, default: new])
        }

        mutating func dropIdleHosts(at now: LoopInstant, graceMs: Int) {
            var latest = unknownAskedAt
            hosts = hosts.filter { _, host in
                guard host.machine.isIdle(at: now, graceMs: graceMs) else { return true }
                if let endedAt = host.machine.endedAt { latest = max(latest ?? endedAt, endedAt) }
                return false
            }
            unknownAskedAt = latest
            sweepAt = max(1_024, hosts.count * 2)
        }
    }

    /// The longest block that a worker waits out in `begin`. Units: milliseconds.
    static let blockMsMax = 5_000
    /// The longest block that a login waits out, since it cannot be postponed. Units: milliseconds.
    static let loginMsMax = 60_000

    private let state: Mutex<State>
    private let graceMs: Int
    private let onBlock: (@Sendable (String, LoopInstant) -> Void)?

    /// - Parameter isRestart: Whether an earlier process may just have sent requests. If so, each host waits
    ///   its delay before the first fetch.
    public convenience init(isRestart: Bool = false) {
        self.init(restartedAt: isRestart ? .now() : nil, graceMs: SharedHostMachine.graceMs)
    }

    /// - Parameters:
    ///   - graceMs: How long a host's entry outlasts its delay.
    ///   - blocks: Hosts that an earlier process was told not to request before some time.
    ///   - onBlock: Called when a host's block begins or grows.
    init(
        restartedAt: LoopInstant?, graceMs: Int, blocks: [String: LoopInstant] = [:],
        onBlock: (@Sendable (String, LoopInstant) -> Void)? = nil
    ) {
        var initial = State(unknownAskedAt: restartedAt)
        for (host, instant) in blocks { initial.update(host) { $0.machine.block(until: instant) } }
        state = Mutex(initial)
        (self.graceMs, self.onBlock) = (graceMs, onBlock)
    }

    /// When the last fetch ended, here or in an earlier process. Nil if there was none, or one is in flight.
    /// Complexity: O(hosts).
    package var lastRequestAt: LoopInstant? {
        state.withLock { state in
            guard !state.hosts.values.contains(where: \.machine.isFetching) else { return nil }
            return (state.hosts.values.map(\.machine.endedAt) + [state.unknownAskedAt]).compactMap(\.self)
                .max()
        }
    }

    /// Returns a new run identifier.
    func join() -> Int {
        state.withLock { state in
            state.runs += 1
            return state.runs
        }
    }

    /// Waits until a fetch of `run` may begin. `delayMs` is the run's delay for the host. Returns `.blocked`
    /// at once if the host is blocked for more than `waitMsMax`.
    func begin(
        _ host: String, for run: Int, delayMs: Int, waitMsMax: Int = SharedHosts.blockMsMax
    ) async -> Answer {
        let now = LoopInstant.now()
        let answer = state.withLock { state -> Answer? in
            if state.hosts.count >= state.sweepAt { state.dropIdleHosts(at: now, graceMs: graceMs) }
            let begins = state.update(host) { $0.machine.begin(run, at: now, delayMs: delayMs) }
            if begins { return .begins }
            let until = state.hosts[host]?.machine.refusesUntil(delayMs) ?? now
            return now.milliseconds(to: until) > waitMsMax ? .blocked(until: until) : nil
        }
        if let answer { return answer }
        return await TaskWaiter<Answer>.suspend { waiter in
            let answer = state.withLock { state -> Answer? in
                if Task.isCancelled { return .cancelled }
                // A `block` call since the check above found no waiter to resume.
                let until = state.hosts[host]?.machine.blockedUntil ?? now
                if now.milliseconds(to: until) > waitMsMax { return .blocked(until: until) }
                state.update(host) { host in
                    host.machine.wait(run, delayMs: delayMs)
                    host.waiters.append(Waiter(run: run, task: waiter))
                }
                return nil
            }
            if answer == nil { watch(host) }
            return answer
        } onCancel: { ticket in
            dismissWaiters(at: host, with: .cancelled) { $0.task.ticket == ticket }
        }
    }

    /// Ends a fetch that `begin` allowed. Other runs must wait at least `delayMs`.
    func ended(_ host: String, delayMs: Int) {
        let isWaitedFor = state.withLock { state in
            state.hosts[host]?.machine.ended(at: .now(), delayMs: delayMs)
            return state.hosts[host]?.waiters.isEmpty == false
        }
        if isWaitedFor { watch(host) }
    }

    /// When the host's block ends; nil if it is not blocked.
    func blockedUntil(_ host: String) -> LoopInstant? {
        state.withLock { $0.hosts[host]?.machine.blockedUntil }.flatMap { $0 > .now() ? $0 : nil }
    }

    /// Blocks the host for all runs. If the block is long, current waiters return with `.blocked`.
    func block(_ host: String, until instant: LoopInstant) {
        if let onBlock, instant > blockedUntil(host) ?? .now() { onBlock(host, instant) }
        let sentAway = state.withLock { state -> [Waiter] in
            state.update(host) { $0.machine.block(until: instant) }
            guard LoopInstant.now().milliseconds(to: instant) > Self.blockMsMax,
                let waiters = state.hosts[host]?.waiters
            else { return [] }
            state.hosts[host]?.waiters = []
            for waiter in waiters { state.hosts[host]?.machine.gaveUp(waiter.run) }
            return waiters
        }
        for waiter in sentAway { waiter.task.resume(returning: .blocked(until: instant)) }
    }

    /// Ends a run's waits at the hosts that these overrides cover, so that their new delay applies.
    /// Complexity: O(hosts).
    func reconsider(_ run: Int, under names: some Collection<String>) {
        let awaited = state.withLock { $0.hosts.filter { $1.waiters.contains { $0.run == run } }.keys }
        for host in awaited where HostRules.names(covering: host).contains(where: names.contains) {
            dismissWaiters(at: host, with: .blocked(until: .now())) { $0.run == run }
        }
    }

    private func dismissWaiters(at host: String, with answer: Answer, where isDismissed: (Waiter) -> Bool) {
        let dismissed = state.withLock { state -> [Waiter] in
            guard var known = state.hosts[host], case let found = known.waiters.filter(isDismissed),
                let run = found.first?.run
            else { return [] }
            known.waiters.removeAll(where: isDismissed)
            if !known.waiters.contains(where: { $0.run == run }) {
                known.machine.gaveUp(run)
                // The next handover may be due sooner than this run's was.
                known.isWatched = false
            }
            state.hosts[host] = known
            return found
        }
        for waiter in dismissed { waiter.task.resume(returning: answer) }
        watch(host)
    }

    /// Schedules the host's next handover, if one is pending and none is scheduled.
    private func watch(_ host: String) {
        let instant = state.withLock { state -> LoopInstant? in
            guard let known = state.hosts[host], !known.isWatched else { return nil }
            guard let instant = known.machine.handsOverAt else { return nil }
            state.hosts[host]?.isWatched = true
            return instant
        }
        guard let instant else { return }
        Task {
            let now = LoopInstant.now()
            if instant > now {
                // This task is never cancelled.
                try? await Task.sleep(for: .nanoseconds(instant.nanoseconds - now.nanoseconds))
            }
            handOver(host)
        }
    }

    private func handOver(_ host: String) {
        let served = state.withLock { state -> [Waiter] in
            guard var known = state.hosts[host] else { return [] }
            known.isWatched = false
            defer { state.hosts[host] = known }
            // A fetch or a block may have postponed the handover meanwhile.
            guard let instant = known.machine.handsOverAt, instant <= .now() else { return [] }
            let waiters = known.waiters
            let run = known.machine.handOver { run in waiters.count { $0.run == run } }
            known.waiters.removeAll { $0.run == run }
            return waiters.filter { $0.run == run }
        }
        for waiter in served { waiter.task.resume(returning: .begins) }
        watch(host)
    }
}

/// A run's handle on `SharedHosts`.
struct SharedHostsHandle: Sendable {
    let hosts: SharedHosts
    let run: Int

    init(_ hosts: SharedHosts) {
        self.hosts = hosts
        run = hosts.join()
    }
}

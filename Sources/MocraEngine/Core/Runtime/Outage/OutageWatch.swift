import MocraFastPath
import Synchronization

/// What a process knows about its resolvers, networks and proxies; the driver of `OutageMachine`.
///
/// Isolation: any thread.
package final class OutageWatch: Sendable {
    /// One way to the web, which can fail while others work.
    struct Path: Hashable, Sendable {
        let part: Outage.Part
        /// A hash of what selects it: the DNS servers, the source address, or the proxies.
        let identity: Int
        /// An intranet may work while the internet does not.
        var isPrivate: Bool = false
    }

    /// A failed fetch, with all that it takes to check its path.
    struct Failure: Sendable {
        let path: Path
        let url: WebURL
        let address: InternetAddress?
        /// Whether a packet came back, as when a connection is refused or reset.
        let isRefusal: Bool
        let proxyPool: ProxyPool?
        /// The paths whose witnesses can check this one.
        let witnessPaths: [Path]
        /// The settings of the loops that its run has borrowed, if any.
        let loops: LoopPool.Settings?
    }

    private struct Entry {
        var machine: OutageMachine = OutageMachine()
        /// The failure that was checked last, and when.
        var checked: (failure: Failure, at: LoopInstant)?
    }

    /// With this many paths, idle ones are removed before another is added. Each run can bring new proxy
    /// pools.
    private static let sweepAt: Int = 64

    private let entries: Mutex<[Path: Entry]> = Mutex([:])

    /// The outage that has lasted longest.
    package var current: Outage? {
        let now = LoopInstant.now()
        return entries.withLock { $0.compactMap { Self.outage($0, $1, at: now) } }
            .max { $0.durationMs < $1.durationMs }
    }

    func outage(of path: Path) -> Outage? {
        entries.withLock { $0[path].flatMap { Self.outage(path, $0, at: .now()) } }
    }

    /// The failures behind the outages that no run has checked for `ms`.
    func unattended(forMs ms: Int) -> [Failure] {
        let now = LoopInstant.now()
        return entries.withLock { entries in
            entries.values.compactMap { entry in
                guard entry.machine.downSince != nil, let (failure, at) = entry.checked else { return nil }
                return at.milliseconds(to: now) >= ms ? failure : nil
            }
        }
    }

    func worked(_ path: Path, startedAt: LoopInstant, witness: OutageMachine.Witness? = nil) {
        update(path) { entry in
            entry.machine.worked(startedAt: startedAt, at: .now())
            if let witness { entry.machine.add(witness) }
        }
    }

    /// Returns whether an outage caused the failure, or nil while that is undecided. Checks the path if due.
    func isOurs(_ failure: Failure, startedAt: LoopInstant, failedAt: LoopInstant, on loop: RingLoop) async
        -> Bool?
    {
        let isLookup = failure.path.part == .resolver
        let aftermathMs = isLookup ? OutageMachine.resolverAftermathMs : OutageMachine.aftermathMs
        while true {
            let verdict = update(failure.path) {
                $0.machine.verdict(
                    startedAt: startedAt, failedAt: failedAt, at: .now(), aftermathMs: aftermathMs)
            }
            switch verdict {
            case .ours: return true
            case .theirs: return false
            case .undecided: return nil
            case .check: await check(failure, on: loop)
            }
            if Task.isCancelled { return nil }
        }
    }

    /// Checks whether an outage is over, if that is due.
    func recheck(_ failure: Failure, on loop: RingLoop) async {
        if update(failure.path, { $0.machine.beginRecheck(at: .now()) }) { await check(failure, on: loop) }
    }

    private func check(_ failure: Failure, on loop: RingLoop) async {
        let witnesses = failure.witnessPaths.flatMap { path in
            update(path) { $0.machine.chooseWitnesses(for: failure.url, at: failure.address) }
        }
        let works = await PathCheck(failure: failure, witnesses: witnesses, loop: loop).works()
        update(failure.path) { entry in
            entry.machine.checked(works: Task.isCancelled ? nil : works, at: .now())
            entry.checked = entry.machine.downSince == nil ? nil : (failure, .now())
        }
    }

    private func update<Value: Sendable>(_ path: Path, _ change: (inout Entry) -> Value) -> Value {
        entries.withLock { entries in
            if entries.count >= Self.sweepAt, entries[path] == nil {
                let now = LoopInstant.now()
                entries = entries.filter { !$0.value.machine.isIdle(at: now) }
            }
            return change(&entries[path, default: Entry()])
        }
    }

    private static func outage(_ path: Path, _ entry: Entry, at now: LoopInstant) -> Outage? {
        entry.machine.downSince.map { Outage(part: path.part, durationMs: $0.milliseconds(to: now)) }
    }
}

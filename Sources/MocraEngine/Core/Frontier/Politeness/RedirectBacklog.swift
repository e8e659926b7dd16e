package import MocraFastPath
import Synchronization

/// Counts the targets of temporary redirects that wait at each host, because their URLs may expire there. A
/// host that adds to such a backlog is held back, for as long as the target's lane confirms that it serves.
///
/// Isolation: any thread.
package final class RedirectBacklog: Sendable {
    /// What a lane sees of one of its hosts.
    enum Condition: Sendable {
        /// It works, and has targets in its queue.
        case serving
        /// It works, and has none.
        case empty
        /// It is failing or paused.
        case stalled
    }

    private struct Redirect {
        let url: URLFingerprint
        let source: String
        let at: LoopInstant
    }

    private struct Target {
        let lane: Int
        /// Oldest first.
        var waiting: [Redirect] = []
        var addedAt: LoopInstant
        var servesUntil: LoopInstant = LoopInstant(nanoseconds: 0)
        /// Whether a new backlog needs the lane's confirmation before it holds anybody back.
        var isDoubted: Bool = false
        /// The targets that have started since `secondBegan`, and in the second before.
        var starts: (current: Int, previous: Int) = (0, 0)
        var secondBegan: LoopInstant = LoopInstant(nanoseconds: 0)

        func startsPerSecond(at now: LoopInstant) -> Int {
            secondBegan.milliseconds(to: now) < 2_000 ? max(starts.current, starts.previous) : 0
        }

        mutating func countStart(at now: LoopInstant) {
            let elapsedMs = secondBegan.milliseconds(to: now)
            if elapsedMs >= 1_000 {
                starts = (0, elapsedMs < 2_000 ? starts.current : 0)
                secondBegan = now
            }
            starts.current += 1
        }
    }

    /// A lane confirms its hosts once a second.
    private static let confirmedMs: Int = 2_500
    /// A target that takes longer to reach its queue was a duplicate, or was refused.
    private static let arrivalMs: Int = 500
    private static let forgottenMs: Int = 60_000
    private static let waitingMax: Int = 256

    /// The lowest priority of such a target.
    let priority: Int
    private let backlogMin: Int
    private let targets: Mutex<[String: Target]> = Mutex([:])

    /// - Parameter concurrency: That of a host. A backlog of twice as many keeps it busy.
    init(concurrency: Int, priority: Int) {
        backlogMin = min(2 * concurrency, Self.waitingMax)
        self.priority = priority
    }

    /// - Parameter lane: The one that owns the URL's host.
    package func add(_ url: WebURL, of lane: Int, from source: String, at now: LoopInstant) {
        let name = String(url.host)
        targets.withLock { targets in
            var target = targets.removeValue(forKey: name) ?? Target(lane: lane, addedAt: now)
            if target.waiting.isEmpty, !target.isDoubted {
                target.servesUntil = now.advanced(byMs: Self.confirmedMs)
            }
            if target.waiting.count == Self.waitingMax { target.waiting.removeFirst() }
            target.waiting.append(Redirect(url: url.fingerprint, source: source, at: now))
            target.addedAt = now
            targets[name] = target
        }
    }

    /// A target's fetch begins.
    ///
    /// - Parameter isInOrder: Whether it has overtaken no other, so that the earlier ones will never come.
    package func started(_ url: WebURL, isInOrder: Bool, at now: LoopInstant) {
        let (name, key) = (String(url.host), url.fingerprint)
        targets.withLock { targets in
            guard let index = targets[name]?.waiting.firstIndex(where: { $0.url == key }) else { return }
            targets[name]?.waiting.removeSubrange((isInOrder ? 0 : index)...index)
            targets[name]?.isDoubted = false
            targets[name]?.countStart(at: now)
        }
    }

    /// When a source should ask again. Nil if it may continue.
    func holdEnd(of source: String, redirectingTo name: String, at now: LoopInstant) -> LoopInstant? {
        targets.withLock { targets in
            // What a fast host serves within half a second is no backlog.
            guard let target = targets[name], now < target.servesUntil,
                target.waiting.count
                    >= max(backlogMin, min(target.startsPerSecond(at: now) / 2, Self.waitingMax)),
                target.waiting.contains(where: { $0.source == source })
            else { return nil }
            // The slower the target's host is, the less often the source needs to look.
            return now.advanced(byMs: min(max(2, target.waiting[0].at.milliseconds(to: now) / 4), 250))
        }
    }

    /// Call it once a second. Complexity: O(hosts that were redirected to in the last minute).
    func confirm(lane: Int, at now: LoopInstant, _ condition: (String) -> Condition) {
        let names = targets.withLock { targets in
            targets = targets.filter {
                now < max($1.addedAt.advanced(byMs: Self.forgottenMs), $1.servesUntil)
            }
            return targets.filter { $1.lane == lane && !$1.waiting.isEmpty }.keys
        }
        for name in names {
            let condition = condition(name)
            targets.withLock { targets in
                guard var target = targets.removeValue(forKey: name) else { return }
                let count = target.waiting.count
                switch condition {
                case .serving: target.servesUntil = now.advanced(byMs: Self.confirmedMs)
                case .empty: target.waiting.removeAll { $0.at.milliseconds(to: now) > Self.arrivalMs }
                case .stalled: break
                }
                target.isDoubted = condition == .stalled || target.waiting.count < count
                if target.isDoubted { target.servesUntil = now }
                targets[name] = target
            }
        }
    }
}

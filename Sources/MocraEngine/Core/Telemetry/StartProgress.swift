import MocraFastPath
import Synchronization

/// Reports long work that precedes a run's first fetch, at most every two seconds.
final class StartProgress: Sendable {
    private let show: (@Sendable (String) -> Void)?
    private let shownAt: Mutex<LoopInstant> = Mutex(.now())

    init(_ show: (@Sendable (String) -> Void)?) { self.show = show }

    func report(_ text: String) {
        let now = LoopInstant.now()
        guard shownAt.withLock({ $0.milliseconds(to: now) >= 2_000 }) else { return }
        shownAt.withLock { $0 = now }
        show?(text)
    }

    /// For a pass over the hosts in the order of their keys, which are hashes.
    func report(_ text: String, at host: UInt64) { report("\(text): \(host / (.max / 100))%") }
}

// Which robots.txt files of a lane are fetched now, and which have to wait: their own fetch budget.
// Pure: must not know a clock, a socket or what a host is beyond its number.

import MocraFastPath

/// The errands for robots.txt of one lane.
///
/// They have a queue and places of their own beside those for pages. So hosts that take their time over a
/// robots.txt fill these places and no others: the lane's workers go on with the pages of hosts whose rules
/// are known, and a host goes on with the origins whose rules are known.
struct RobotsErrandMachine: Sendable {
    /// How long one fetch may take in all. Units: milliseconds.
    ///
    /// Shorter than a page's: a file of at most 500 KiB that takes longer has a server that fails.
    static let timeoutMs = 15_000

    /// Errands that may run at a time.
    let runningMax: Int
    /// Those of them that may begin only while no page is ready.
    private let borrowedMax: Int
    private(set) var running = 0
    private var waiting = ReadyHosts()

    init(runningMax: Int, borrowedMax: Int = 0) {
        precondition(runningMax > 0, "no robots.txt could ever be fetched")
        (self.runningMax, self.borrowedMax) = (runningMax + borrowedMax, borrowedMax)
    }

    // MARK: Events

    /// The host wants to fetch a robots.txt at `instant` or later; nil: it wants none. Complexity: O(log n).
    mutating func want(_ host: Int, at instant: LoopInstant?) {
        waiting.set(host, at: instant)
    }

    /// One of the host's errands has begun. Others of the same time come before its next one.
    mutating func began(_ host: Int) {
        precondition(running < runningMax, "more robots.txt files are fetched than may be")
        running += 1
        waiting.yield(host)
    }

    /// An errand is over, however it ended.
    mutating func ended() {
        precondition(running > 0, "more robots.txt fetches ended than began")
        running -= 1
    }

    // MARK: Queries

    /// Whether another errand may begin.
    var hasRoom: Bool { running < runningMax }

    /// Whether the next errand would take a worker that pages have first call on.
    var isBorrowing: Bool { running >= runningMax - borrowedMax }

    /// The host whose errand goes first at `now`; nil when none may. Complexity: O(1).
    func next(at now: LoopInstant) -> Int? {
        guard hasRoom, let first = waiting.first, first.at <= now else { return nil }
        return first.host
    }

    /// When an errand may begin; nil when only an event can make that so. Complexity: O(1).
    var readyAt: LoopInstant? { hasRoom ? waiting.first?.at : nil }
}

import MocraFastPath

/// Schedules the robots.txt fetches of one lane.
///
/// They have their own queue and concurrency limit. Slow robots.txt responses therefore cannot take all
/// workers from the hosts and origins whose rules are already known.
package struct RobotsQueueMachine: Sendable {
    /// The total timeout of one fetch. Units: milliseconds.
    ///
    /// It is shorter than a page's, because a working server delivers 500 KiB, the size limit, in less.
    static let timeoutMs = 15_000

    /// The maximum number of concurrent fetches, including `borrowedMax`.
    let runningMax: Int
    /// How many of those fetches may begin only while no page is ready.
    private let borrowedMax: Int
    /// Lowers the number of fetches that go before ready pages. On a slow link, robots.txt would otherwise
    /// run so far ahead that its connections have closed by the time of the pages.
    var priorityMax: Int = .max
    private(set) var running = 0
    private var waiting = ReadyHosts()

    init(runningMax: Int, borrowedMax: Int = 0) {
        precondition(runningMax > 0, "no robots.txt could ever be fetched")
        (self.runningMax, self.borrowedMax) = (runningMax + borrowedMax, borrowedMax)
    }

    // MARK: Events

    /// Sets when the host can next fetch a robots.txt; nil if it needs none. Complexity: O(log n).
    mutating func want(_ host: Int, at instant: LoopInstant?) {
        waiting.set(host, at: instant)
    }

    /// Counts a started fetch, and moves its host behind the others that are due at the same time.
    mutating func began(_ host: Int) {
        precondition(running < runningMax, "more robots.txt files are fetched than may be")
        running += 1
        waiting.yield(host)
    }

    /// Counts a finished fetch, whatever its outcome.
    mutating func ended() {
        precondition(running > 0, "more robots.txt fetches ended than began")
        running -= 1
    }

    // MARK: Queries

    /// Whether another fetch may begin.
    var hasRoom: Bool { running < runningMax }

    /// Whether the next fetch would borrow a worker from pages.
    var isBorrowing: Bool { running >= min(priorityMax, runningMax - borrowedMax) }

    /// The host whose fetch is next at `now`; nil if none may begin. Complexity: O(1).
    func next(at now: LoopInstant) -> Int? {
        guard hasRoom, let first = waiting.first, first.at <= now else { return nil }
        return first.host
    }

    /// The host that is due first. Complexity: O(1).
    var first: (host: Int, at: LoopInstant)? { waiting.first }

    /// When the next fetch may begin; nil if that depends on an event. Complexity: O(1).
    var readyAt: LoopInstant? { hasRoom ? waiting.first?.at : nil }
}

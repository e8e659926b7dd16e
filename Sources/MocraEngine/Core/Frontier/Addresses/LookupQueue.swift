import DequeModule

/// Limits a lane's DNS lookups to what the resolver can take, so that new hosts wait without a worker.
struct LookupQueue: Sendable {
    var runningMax: Int = .max
    private var running: Int = 0
    private var waiting: Deque<Int> = Deque()

    /// Whether hosts wait, so that admitting more is pointless.
    var isBackedUp: Bool { !waiting.isEmpty }
    /// Whether `next` has a host.
    var isReady: Bool { isBackedUp && running < runningMax }

    /// Returns whether the host's lookup starts now. If not, `next` returns the host later.
    mutating func begin(_ host: Int) -> Bool {
        guard !isBackedUp, running < runningMax else {
            waiting.append(host)
            return false
        }
        running += 1
        return true
    }

    /// A host whose lookup starts now.
    mutating func next() -> Int? {
        guard isReady else { return nil }
        running += 1
        return waiting.popFirst()
    }

    mutating func ended() {
        precondition(running > 0, "more lookups ended than began")
        running -= 1
    }
}

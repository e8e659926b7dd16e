import DequeModule

/// Bounds the URLs in a lane's commits that the store has not written yet.
///
/// A link takes about 700 bytes in a commit, and far less in its page's output. Pages with thousands of links
/// would otherwise take gigabytes whenever they arrive faster than the store can queue them.
struct CommitBacklog<Waiter> {
    /// About half a second of the store's work.
    static var urlsMax: Int { 32_768 }

    private var urls: Int = 0
    private var waiters: Deque<Waiter> = Deque()

    /// Whether the bound is reached. A page must then `wait` before it builds its commit.
    var isFull: Bool { urls >= Self.urlsMax }
    var isHalfFull: Bool { urls >= Self.urlsMax / 2 }

    mutating func wait(_ waiter: Waiter) { waiters.append(waiter) }

    /// Counts the URLs of a commit that begins, or with a negative count ends. Returns the waiter to resume.
    /// That one must begin a commit, whose call then resumes the next.
    mutating func add(_ count: Int) -> Waiter? {
        urls += count
        return isFull ? nil : waiters.popFirst()
    }
}

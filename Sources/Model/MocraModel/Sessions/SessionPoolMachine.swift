/// Spreads a module's pages over several sessions, each with its own cookies.
public struct SessionPool: Sendable, Hashable {
    /// The number of concurrent sessions.
    public var size: Int
    /// A session is replaced after this many pages.
    public var pagesMax: Int
    /// Statuses with which a site blocks a session rather than a page. The session and its cookies are
    /// dropped, and another one fetches the page again. 429 is not among them, since it applies to all
    /// sessions.
    public var refusals: Set<Int>

    public init(size: Int = 10, pagesMax: Int = 50, refusals: Set<Int> = [401, 403]) {
        self.size = size
        self.pagesMax = pagesMax
        self.refusals = refusals
    }
}

/// Assigns pages to a pool's sessions and retires used ones, as a pure state machine.
package struct SessionPoolMachine: Sendable {
    private struct Member: Sendable {
        var pages = 0
        var active = 0
        var lastTurn = 0
        /// Retired: it gets no more pages, and is removed when its last fetch ends.
        var isOver = false
    }

    let options: SessionPool
    private var members: [Int: Member] = [:]
    private var made = 0
    private var turns = 0

    /// - Parameter numbers: Sessions that have cookies already.
    package init(_ options: SessionPool, known numbers: [Int] = []) {
        self.options = options
        for number in numbers { members[number] = Member() }
        made = numbers.max() ?? 0
    }

    /// Picks the session for a page: `wants`, its parent's session, if that is not retired. Otherwise a new
    /// one while the pool has space, or the least busy one.
    package mutating func take(wants: Int? = nil) -> Int {
        let number = choose(wants)
        turns += 1
        members[number, default: Member()].active += 1
        members[number, default: Member()].lastTurn = turns
        return number
    }

    private mutating func choose(_ wanted: Int?) -> Int {
        // A number that this process has not issued comes from before a restart.
        if let wanted, members[wanted].map({ !$0.isOver }) ?? (wanted > made) { return wanted }
        let open = members.filter { !$0.value.isOver }
        if open.count >= options.size,
            let next = open.min(by: {
                ($0.value.active, $0.value.lastTurn) < ($1.value.active, $1.value.lastTurn)
            })
        {
            return next.key
        }
        repeat { made += 1 } while members[made] != nil
        return made
    }

    /// Records a finished fetch; `isPage` means that it got a response. Returns true if the session has
    /// ended, so that its cookies can be deleted.
    package mutating func ended(_ number: Int, isPage: Bool, isRefused: Bool) -> Bool {
        guard var member = members[number] else { preconditionFailure("a session that was not taken") }
        member.active -= 1
        if isPage { member.pages += 1 }
        if isRefused || member.pages >= options.pagesMax { member.isOver = true }
        let isGone = member.isOver && member.active == 0
        members[number] = isGone ? nil : member
        return isGone
    }
}

/// One request of a task, and what became of it.
struct TaskPage: Sendable, Equatable {
    struct Flags: OptionSet, Sendable {
        let rawValue: UInt8

        /// It is queued or being fetched.
        static let open: Flags = Flags(rawValue: 1)
        /// It is the task's URL, or a redirect has led from there to it.
        static let own: Flags = Flags(rawValue: 2)
        /// It is a redirect's target or an item's file, and so does not count towards the page budget.
        static let free: Flags = Flags(rawValue: 4)
        /// Another request has taken its place.
        static let replaced: Flags = Flags(rawValue: 8)
        /// Items or links may be missing because of it.
        static let incomplete: Flags = Flags(rawValue: 16)
    }

    /// The `error` of a page that was not fetched, because its task was cancelled.
    static let cancelled: String = "cancelled"

    var flags: Flags = []
    var items: Int = 0
    /// The name of its error, or of the reason why it was skipped. Empty if it succeeded.
    var error: String = ""
    /// The codes of its gaps.
    var warnings: [String] = []
    /// `url`, `status` and `message` are kept only for a page with the flag `own`.
    var url: String = ""
    var status: Int = 0
    var message: String = ""
}

/// The requests of one task. It deduplicates them, applies the page budget, and says when the task has ended.
struct TaskPagesMachine: Sendable {
    enum Admission: Sendable, Equatable {
        /// Carries the page's row.
        case admitted(TaskPage)
        case duplicate
        case overBudget
    }

    private(set) var pages: [UInt64: TaskPage] = [:]
    private var openCount: Int = 0
    private var chargedCount: Int = 0

    /// Whether no request is left.
    var hasEnded: Bool { openCount == 0 }

    /// Takes a page's stored row.
    mutating func restore(_ number: UInt64, _ page: TaskPage) { replace(number, with: page) }

    mutating func admit(_ number: UInt64, isFree: Bool, pagesMax: Int) -> Admission {
        guard pages[number] == nil else { return .duplicate }
        guard isFree || chargedCount < pagesMax else { return .overBudget }
        let page = TaskPage(flags: isFree ? [.open, .free] : .open)
        replace(number, with: page)
        return .admitted(page)
    }

    /// Records a page's end, in place of an earlier one if its dead letter was requeued. Returns its row.
    @discardableResult
    mutating func end(_ number: UInt64, _ outcome: TaskPage) -> TaskPage {
        var page = outcome
        if pages[number]?.flags.contains(.free) == true { page.flags.insert(.free) }
        replace(number, with: page)
        return page
    }

    private mutating func replace(_ number: UInt64, with page: TaskPage) {
        if let old = pages.updateValue(page, forKey: number) { count(old, by: -1) }
        count(page, by: 1)
    }

    private mutating func count(_ page: TaskPage, by change: Int) {
        if page.flags.contains(.open) { openCount += change }
        if !page.flags.contains(.free) { chargedCount += change }
    }
}

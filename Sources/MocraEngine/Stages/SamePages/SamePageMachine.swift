import MocraFastPath

/// The pages that several URLs of one host have given, and what the tests have made of each.
struct SamePageMachine: Sendable {
    enum Finding: UInt8, Sendable {
        case untested
        case real
        /// Any URL gives it, and no page is known that differs. Its relative links would never end.
        case everywhere
        case missing
        /// The site refuses us, or is down.
        case standIn
        case gate
        /// Any URL of its folder gives it, but none elsewhere. A recrawl removes nothing for that.
        case throughoutFolder
    }

    /// What is known of every page, without a pass over its body.
    struct Outline: Sendable {
        /// Pages whose sizes differ by more are not compared.
        private static let slackBytes: Int = 1_024

        /// `PageLikeness.titleKey`.
        var title: UInt64
        var bytes: Int

        func resembles(_ other: Outline) -> Bool {
            title == other.title && abs(bytes - other.bytes) <= Self.slackBytes
        }
    }

    /// A page that has got its row before its group had a finding.
    struct Member: Sendable {
        var ended: EndedPage
        var shortcuts: Shortcut
        /// False if only its outline is known to match.
        var isCompared: Bool = true
        /// It is not stored.
        var id: RequestID?
    }

    struct Group: Sendable {
        var outline: Outline
        var likeness: PageLikeness
        var finding: Finding = .untested
        /// Whether its numbers change with each request, and so do not count.
        var ignoresNumbers: Bool = false
        var count: Int = 0
        /// The rounds of tests that the site has not answered. It is not stored.
        var unansweredRounds: Int = 0
        /// The first few.
        var members: [Member] = []
        /// The URLs at which the page may be real although it is `missing` elsewhere.
        var owners: [String] = []

        var id: UInt64 { likeness.plain.words ^ outline.title }

        func has(_ other: PageLikeness) -> Bool {
            switch likeness.relation(to: other) {
            case .same: true
            case .apartFromNumbers: ignoresNumbers || finding == .untested || finding == .real
            case .different: false
            }
        }
    }

    /// What the responses to the tests were.
    struct Evidence: Sendable {
        enum Answer: Sendable {
            /// The group's page.
            case same
            case content
            case missing
            /// No response, a 429 or a server error.
            case unanswered
            /// A refusal, a redirect or a known stand-in.
            case other
        }

        /// Nil if no response has arrived.
        var impossibleURL: Answer?
        /// Nil if no page is known to have had other content.
        var knownPage: Answer?

        var finding: Finding {
            switch (impossibleURL, knownPage) {
            case (_, .same): .standIn
            case (nil, _), (.unanswered, _), (.same, .unanswered): .untested
            case (.same, .content): .missing
            case (.same, nil): .everywhere
            default: .real
            }
        }
    }

    static let groupsMax: Int = 8
    private static let membersMax: Int = 3
    private static let freeRequests: Int = 2
    /// The groups that have only one page, which is stored in case a shortcut has spoiled it.
    private static let singlesMax: Int = 2

    /// The latest is last.
    private(set) var groups: [Group] = []
    /// The requests of the tests that have found nothing: for notices, and for other pages.
    private var vainRequests: (notices: Int, others: Int) = (0, 0)
    /// The latest kinds of impossible URL that have got an error status, and need not be asked for again.
    var reporting: [UInt64] = []
    /// Whether its row is out of date.
    var isChanged: Bool = false

    init() {}

    // MARK: Events

    /// Adds a group, or replaces the one with its id.
    mutating func put(_ group: Group) {
        var group: Group = group
        group.members = Array(group.members.prefix(Self.membersMax))
        groups.removeAll { $0.id == group.id }
        let singles: [Int] = groups.indices.filter {
            groups[$0].finding == .untested && groups[$0].count <= 1
        }
        if singles.count >= Self.singlesMax || groups.count >= Self.groupsMax {
            // What stands for errors is forgotten last.
            groups.remove(at: singles.first ?? groups.firstIndex { !$0.finding.isDecisive } ?? 0)
        }
        groups.append(group)
        isChanged = true
    }

    mutating func testedInVain(_ group: Group, requests: Int) {
        let count: Int = max(1, requests)
        if group.likeness.isNotice { vainRequests.notices += count } else { vainRequests.others += count }
        isChanged = true
    }

    // MARK: Queries

    /// Whether a page with this outline has to be compared, because a match would change what becomes of it.
    func watches(_ outline: Outline) -> Bool {
        groups.contains { $0.outline.resembles(outline) && ($0.finding != .real || $0.likeness.isNotice) }
    }

    func group(of likeness: PageLikeness, _ outline: Outline) -> Group? {
        groups.last { $0.outline.resembles(outline) && $0.has(likeness) }
    }

    /// After the first few requests in vain, each one makes the next test wait for four times as many pages.
    func isDue(_ group: Group) -> Bool {
        let excess: Int = vainRequests(before: group) - Self.freeRequests
        return group.count >= (excess < 0 ? 2 : 8 << min(2 * excess, 40))
    }

    func vainRequests(before group: Group) -> Int {
        group.likeness.isNotice ? vainRequests.notices : vainRequests.others
    }
}

extension SamePageMachine.Finding {
    /// Whether its pages are not what their URLs stand for.
    var isDecisive: Bool { self != .untested && self != .real }
}

extension SamePageMachine {
    init(_ bytes: RawSpan, _ modules: [CompiledModule]) throws(RowError) {
        var reader = RowReader(bytes)
        vainRequests = (try reader.count(), try reader.count())
        for _ in 0..<(try reader.count()) { reporting.append(try reader.sortable64()) }
        for _ in 0..<(try reader.count()) {
            let outline = Outline(title: try reader.sortable64(), bytes: try reader.count())
            var group = Group(outline: outline, likeness: try PageLikeness(&reader))
            group.finding = Finding(rawValue: try reader.byte()) ?? .untested
            group.ignoresNumbers = try reader.byte() != 0
            group.count = try reader.count()
            for _ in 0..<(try reader.count()) {
                let (shortcuts, isCompared) = (Shortcut(rawValue: try reader.byte()), try reader.byte() != 0)
                guard let ended = try EndedPage(&reader, modules) else { continue }
                group.members.append(Member(ended: ended, shortcuts: shortcuts, isCompared: isCompared))
            }
            for _ in 0..<(try reader.count()) { group.owners.append(try reader.text()) }
            groups.append(group)
        }
    }

    func encoded(_ modules: [CompiledModule]) -> [UInt8] {
        var writer = RowWriter()
        writer.number(vainRequests.notices)
        writer.number(vainRequests.others)
        writer.number(reporting.count)
        for kind in reporting { writer.sortable(kind) }
        writer.number(groups.count)
        for group in groups {
            writer.sortable(group.outline.title)
            writer.number(group.outline.bytes)
            group.likeness.write(to: &writer)
            writer.byte(group.finding.rawValue)
            writer.byte(group.ignoresNumbers ? 1 : 0)
            writer.number(group.count)
            writer.number(group.members.count)
            for member in group.members {
                writer.byte(member.shortcuts.rawValue)
                writer.byte(member.isCompared ? 1 : 0)
                member.ended.write(to: &writer, modules)
            }
            writer.number(group.owners.count)
            for owner in group.owners { writer.text(owner) }
        }
        return writer.bytes
    }
}

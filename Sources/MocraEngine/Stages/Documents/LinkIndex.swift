import MocraFastPath

/// Knows which URL was the first with each link text and with each part, and how each URL was linked to.
///
/// A fact names that first URL, so that a page which is read again gives the same answers.
struct LinkIndex: Sendable {
    struct State: OptionSet, Sendable {
        /// Only views link to it, and it has nothing new.
        static let recombined: State = State(rawValue: 1)
        static let leftOut: State = State(rawValue: 2)
        /// It was fetched although its group may be left out.
        static let taken: State = State(rawValue: 4)

        let rawValue: UInt64
    }

    /// The low bits of a link's number are its state, and the others are the hash of the text that names it.
    private static let stateMask: UInt64 = 7
    /// Replaces the text of a label's fact once a second URL has had the label.
    private static let shared: String = "shared"

    private static let leftOutDays: Int64 = 7
    private static var today: Int64 { WallClockInstant.now().milliseconds / 86_400_000 }

    let facts: SiteFacts

    /// Notes the text of a link. Returns whether no other URL had it before.
    func claim(_ label: UInt64, for link: UInt64, host: UInt64, _ lessons: inout SiteFacts.Lessons) -> Bool {
        let old: SiteFacts.Fact? = facts.update(Self.key(label: label, host), &lessons) { fact in
            if fact == nil { fact = SiteFacts.Fact(number: link) }
            if fact?.number != link { fact?.text = Self.shared }
        }
        return old?.number ?? link == link
    }

    /// - Parameter label: The hash of a link's text.
    func isFirst(_ link: UInt64, with label: UInt64, host: UInt64) -> Bool {
        facts[Self.key(label: label, host)]?.number == link
    }

    /// Whether a text has named the URL. One that also leads to other URLs, such as "Print", names none.
    func isNamed(_ link: UInt64, host: UInt64) -> Bool {
        let label: UInt64 = number(of: link, host) & ~Self.stateMask
        return label != 0 && facts[Self.key(label: label, host)]?.text != Self.shared
    }

    /// Whether any text has led to the URL first.
    func wasNamed(_ link: UInt64, host: UInt64) -> Bool { number(of: link, host) & ~Self.stateMask != 0 }

    func isKnown(_ url: WebURL) -> Bool { facts[Self.key(link: url.fingerprint.low, url.hostHash)] != nil }

    func state(of url: WebURL) -> State {
        State(rawValue: number(of: url.fingerprint.low, url.hostHash) & Self.stateMask)
    }

    func mark(_ url: WebURL, as state: State, _ lessons: inout SiteFacts.Lessons) {
        facts.update(Self.key(link: url.fingerprint.low, url.hostHash), &lessons) { fact in
            fact = SiteFacts.Fact(number: (fact?.number ?? 0) | state.rawValue)
        }
    }

    /// Also notes the day, as the text of the link's fact.
    func leaveOut(_ url: WebURL, _ lessons: inout SiteFacts.Lessons) {
        guard !isRecentlyLeftOut(url) else { return }
        mark(url, as: .leftOut, &lessons)
        facts.update(Self.key(link: url.fingerprint.low, url.hostHash), &lessons) {
            $0?.text = String(Self.today)
        }
    }

    /// False once the URL may be a sample again.
    func isRecentlyLeftOut(_ url: WebURL) -> Bool {
        let fact: SiteFacts.Fact? = facts[Self.key(link: url.fingerprint.low, url.hostHash)]
        return fact.flatMap { Int64($0.text) }.map { Self.today - $0 < Self.leftOutDays } ?? false
    }

    /// Notes a link of `page`. Returns whether its URL is new.
    ///
    /// - Parameters:
    ///   - name: The hash of the text that names it.
    ///   - isWanted: Whether it is followed even if it has nothing new.
    func add(
        _ url: WebURL, from page: WebURL, name: UInt64?, isWanted: () -> Bool,
        _ lessons: inout SiteFacts.Lessons
    ) -> Bool {
        let (link, host): (UInt64, UInt64) = (url.fingerprint.low, url.hostHash)
        let key: SiteFacts.Key = Self.key(link: link, host)
        let old: UInt64? = facts[key]?.number
        var state = State(rawValue: (old ?? 0) & Self.stateMask)
        var label: UInt64 = (old ?? 0) & ~Self.stateMask
        if let name, label != name & ~Self.stateMask, !isNamed(link, host: host) {
            label = name & ~Self.stateMask
        }
        if old == nil, !claimParts(of: url, from: page, &lessons) { state = .recombined }
        if state.contains(.recombined), name != nil || isWanted() { state.subtract([.recombined, .leftOut]) }
        let number: UInt64 = label | state.rawValue
        if number != old { facts.update(key, &lessons) { $0 = SiteFacts.Fact(number: number) } }
        return old == nil
    }

    /// Returns whether the URL is the first with any of its parts.
    private func claimParts(of url: WebURL, from page: WebURL, _ lessons: inout SiteFacts.Lessons) -> Bool {
        let (link, host): (UInt64, UInt64) = (url.fingerprint.low, url.hostHash)
        var isFirst: Bool = false
        for part in url.parts(with: ReturnAddress.otherPairs(of: url, from: page) ?? url.queryPairs) {
            let old: SiteFacts.Fact? = facts.update(SiteFacts.Key(.part, part, host: host), &lessons) {
                $0 = $0 ?? SiteFacts.Fact(number: link)
            }
            if old?.number ?? link == link { isFirst = true }
        }
        return isFirst
    }

    private func number(of link: UInt64, _ host: UInt64) -> UInt64 {
        facts[Self.key(link: link, host)]?.number ?? 0
    }

    private static func key(label: UInt64, _ host: UInt64) -> SiteFacts.Key {
        SiteFacts.Key(.label, label & ~stateMask, host: host)
    }

    private static func key(link: UInt64, _ host: UInt64) -> SiteFacts.Key {
        SiteFacts.Key(.link, link, host: host)
    }
}

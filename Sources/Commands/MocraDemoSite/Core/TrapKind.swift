/// A way in which real sites generate endless URLs. A trap's pages differ only in numbers, dates, generated
/// names and, with filters, the items shown.
package enum TrapKind: String, CaseIterable, Sendable {
    /// Days and their neighbours, by path and by query.
    case calendar, events
    /// Each page gives its links a new session, in the path or in a parameter.
    case session, account
    /// A relative link that leads from each folder into one of the same name.
    case repeating = "repeat"
    /// Relative links that lead ever deeper, by folders of different names.
    case growing = "grow"
    /// Pagination that always has a next page.
    case pages
    /// Links that append another parameter, in any order and without limit.
    case filters
    /// A search with filters that can be combined.
    case facets
    /// One page under names made of words.
    case slugs
    /// One page under names made of letters and digits.
    case tokens
    /// Each page links to URLs that redirect to further pages.
    case moved

    /// The parts of a trap page that depend on its URL.
    struct Step {
        /// The URLs that the page leads to, without the trap's prefix.
        var next: [String]
        /// Nil uses the URL as the title.
        var title: String?
        var paragraphs: [String] = []
        var isRedirect = false
    }

    /// The prefix of all of the trap's request targets.
    package var prefix: String {
        switch self {
        case .events, .account, .pages, .filters, .facets: "/trap/\(rawValue)?"
        case .calendar, .session, .repeating, .growing, .slugs, .tokens, .moved: "/trap/\(rawValue)/"
        }
    }

    /// The trap's entry URL, without the prefix.
    var first: String {
        switch self {
        case .calendar: "2024/1/1"
        case .events: "month=1&year=2024"
        case .session: "0000000000000001/home.html"
        case .account: "show=home&sid=0000000000000001"
        case .repeating: "again/"
        case .growing: "north/"
        case .pages: "page=1"
        case .filters: "sort=price"
        case .facets: "colour=1"
        case .slugs: "harbour-lantern.html"
        case .tokens: "3w5e11264sgsf"
        case .moved: "to/1"
        }
    }

    /// The page whose URL has `rest` after the prefix, or nil if there is none.
    func step(from rest: String, seed: UInt64) -> Step? {
        switch self {
        case .calendar: Self.day(rest)
        case .events: Self.month(rest)
        case .session: Self.room(rest, seed, before: "", between: "/", after: ".html")
        case .account: Self.room(rest, seed, before: "show=", between: "&sid=", after: "")
        case .repeating: Self.folder(rest, ["again"])
        case .growing: Self.folder(rest, ["north", "east", "south"])
        case .pages: Self.number(rest, after: "page=").map { Step(next: ["page=\($0 + 1)"]) }
        case .filters:
            Step(next: ["size=2", "brand=7", "sort=name", "stock=1"].map { rest + "&" + $0 })
        case .facets: Self.choice(rest, seed)
        case .slugs: Self.names(rest, seed)
        case .tokens: Step(next: (0..<3).map { String(Self.hash(rest, seed, $0), radix: 36) })
        case .moved: Self.move(rest)
        }
    }

    // MARK: - Kinds

    private static let months = [
        "January", "February", "March", "April", "May", "June", "July", "August", "September", "October",
        "November", "December",
    ]

    /// Every month has thirty days here.
    private static func day(_ rest: String) -> Step? {
        let parts = rest.split(separator: "/", omittingEmptySubsequences: false).compactMap {
            number($0[...])
        }
        guard parts.count == 3, parts[1] <= 12, parts[2] <= 30, parts[0] < 1_000_000_000 else { return nil }
        let day = (parts[0] * 12 + parts[1] - 1) * 30 + parts[2] - 1
        return Step(
            next: [1, 7, 30].map {
                let then = day + $0
                return "\(then / 360)/\(then / 30 % 12 + 1)/\(then % 30 + 1)"
            }, title: "Events on \(parts[2]) \(months[parts[1] - 1]) \(parts[0])")
    }

    private static func month(_ rest: String) -> Step? {
        let parts = rest.split(separator: "&")
        guard parts.count == 2, let month = number(parts[0], after: "month="), month <= 12,
            let year = number(parts[1], after: "year=")
        else { return nil }
        let next = month == 12 ? "month=1&year=\(year + 1)" : "month=\(month + 1)&year=\(year)"
        return Step(
            next: ["month=\(month)&year=\(year + 1)", next], title: "Events in \(months[month - 1]) \(year)")
    }

    private static func room(
        _ rest: String, _ seed: UInt64, before: String, between: String, after: String
    ) -> Step? {
        guard rest.hasPrefix(before), rest.contains(between) else { return nil }
        return Step(
            next: ["home", "help", "list"].enumerated().map { place, room in
                let digits = String(hash(rest, seed, place), radix: 16)
                let session = String(repeating: "0", count: 16 - digits.count) + digits
                return before.isEmpty
                    ? session + between + room + after : before + room + between + session + after
            })
    }

    private static func folder(_ rest: String, _ names: [String]) -> Step? {
        guard rest.hasSuffix("/") else { return nil }
        return Step(next: names.map { rest + $0 + "/" })
    }

    /// A faceted search page, which shows some of thirty items for any choice of filters.
    private static func choice(_ rest: String, _ seed: UInt64) -> Step? {
        var chosen: [String: Int] = [:]
        for part in rest.split(separator: "&") {
            let pair = part.split(separator: "=")
            guard pair.count == 2, let value = number(pair[1]) else { return nil }
            chosen[String(pair[0])] = value
        }
        let next = ["age", "colour", "maker", "size"].map { name in
            var other = chosen
            other[name, default: 0] += 1
            return other.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }.joined(separator: "&")
        }
        let shown = hash(rest, seed, 0)
        return Step(
            next: next, title: "What we have",
            paragraphs: (0..<30).filter { shown >> $0 & 1 == 1 }.map { thing in
                "A \(words[thing % words.count]) with a \(words[(thing * 7 + 3) % words.count])"
            })
    }

    private static func names(_ rest: String, _ seed: UInt64) -> Step? {
        guard rest.hasSuffix(".html") else { return nil }
        return Step(
            next: (0..<3).map { place in
                let hash = hash(rest, seed, place)
                let name = (0..<4).map { words[Int(hash >> ($0 * 8) & 0xFF) % words.count] }
                return name.joined(separator: "-") + ".html"
            })
    }

    private static func move(_ rest: String) -> Step? {
        if let place = number(rest, after: "to/") { return Step(next: ["at/\(place)"], isRedirect: true) }
        return number(rest, after: "at/").map { Step(next: ["to/\($0 + 1)", "to/\($0 + 2)"]) }
    }

    // MARK: - Parts

    private static let words = [
        "harbour", "lantern", "copper", "meadow", "signal", "winter", "ladder", "engine", "garden", "thread",
        "marble", "window", "kettle", "compass", "feather", "anchor", "bridge", "candle", "drawer", "ember",
        "fabric", "gravel", "hollow", "island", "jacket", "kernel", "ledger", "mirror", "needle", "orchard",
    ]

    private static func hash(_ rest: String, _ seed: UInt64, _ place: Int) -> UInt64 {
        var random = SplitMix64(seed: seed, PageRenderer.stableHash(rest), UInt64(place))
        return random.next()
    }

    /// A positive number that may still grow without overflow.
    private static func number(_ digits: Substring) -> Int? {
        guard let number = Int(digits), number > 0, number < Int.max / 4 else { return nil }
        return number
    }

    private static func number(_ text: some StringProtocol, after name: String) -> Int? {
        text.hasPrefix(name) ? number(Substring(text.dropFirst(name.count))) : nil
    }
}

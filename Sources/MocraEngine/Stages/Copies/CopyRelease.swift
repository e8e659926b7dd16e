import MocraFastPath

/// Decides about held pages, one after the other. Each page that keeps its item counts for the later ones.
struct CopyRelease {
    /// A held page's place in the order of the decisions.
    struct Turn: Comparable, Sendable {
        private let numbers: [Int]
        private let href: String

        /// Canonical pages precede those that name them, and documents the lists that quote them. Among
        /// lists, the plain and long ones have the entries of the filtered ones.
        init(_ page: HeldCopy, _ rules: CopyRules) {
            let isList: Bool = page.text.isMostlyLinks || page.text.countsEntries
            let parameters: Int = page.url.queryPairs.count
            href = page.url.href
            numbers = [
                page.text.details?.isPlain == true ? 2 : page.canonical == nil ? 0 : 1, isList ? 1 : 0,
                isList ? parameters : 0, isList ? -page.text.byteCount : 0,
                rules.rank(of: page.text, at: page.url), parameters, href.utf8.count,
            ]
        }

        static func < (left: Turn, right: Turn) -> Bool {
            left.numbers == right.numbers
                ? left.href < right.href : left.numbers.lexicographicallyPrecedes(right.numbers)
        }
    }

    /// The held pages that are put in order at a time.
    static let orderedMax: Int = 1 << 16

    private let rules: CopyRules
    /// The decisions that are not committed yet: the page's text if it keeps its item.
    private var decided: [URLFingerprint: DocumentText?] = [:]
    /// By host.
    private var lessons: [String: SiteFacts.Lessons] = [:]

    init(_ rules: CopyRules) { self.rules = rules }

    /// Whether this many pages, with items of this size, are enough for one release.
    static func isFull(_ count: Int, bytes: Int) -> Bool { count >= 64 || bytes >= 4 << 20 }

    mutating func keeps(_ page: HeldCopy) throws(StoreError) -> Bool {
        var lost: Set<String> = []
        let finding = try rules.finding(for: page) { [decided, rules] url throws(StoreError) in
            var text: DocumentText?
            if let known = decided[url.fingerprint] {
                text = known
            } else {
                text = try rules.kept.text(of: url)
            }
            if text == nil { lost.insert(url.href) }
            return text
        }
        decided.updateValue(finding == nil ? page.text : nil, forKey: page.url.fingerprint)
        let host: String = String(page.url.host)
        switch finding {
        case nil: rules.index?.claim(page, hasItem: true, lost: lost, &lessons[host, default: .init()])
        case .copy(let original):
            rules.index?.add(copy: page.url, of: original, &lessons[host, default: .init()])
        case .list: break
        }
        return finding == nil
    }

    /// Stores what the decisions have taught. Call it before they are committed.
    func storeLessons() async throws(StoreError) {
        for (host, each) in lessons {
            guard let change = rules.index?.facts.change(for: each) else { continue }
            try await rules.context.store?.commit(host: host[...], change)
        }
    }
}

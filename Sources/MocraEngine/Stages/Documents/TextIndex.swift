import MocraFastPath
import Synchronization

/// Finds the pages that may have a page's text.
///
/// A page *claims* its title, its whole text and a few of its blocks, unless an earlier page has. A page with
/// an item takes claims over from those without. Claims only lead to candidates, whose texts then decide.
///
/// Isolation: any thread.
final class TextIndex: Sendable {
    typealias Source = (url: WebURL, text: DocumentText)

    /// The run's index, for the features that judge copies. It is empty without `frontier.documents`.
    final class Slot: Sendable {
        let index: Mutex<TextIndex?> = Mutex(nil)
    }

    private static let claimsMax: Int = 16
    /// These bound the work for one page.
    private static let lookupsMax: Int = 512
    private static let missesMax: Int = 48
    private static let sourcesMax: Int = 64
    /// The copies that are remembered for one page.
    private static let copiesMax: Int = 8
    /// The pages with new text that may wait on one host, in case they turn out to be copies.
    private static let waitingMax: UInt64 = 1_000

    let facts: SiteFacts
    let links: LinkIndex
    let listed: SitemapEntries
    private let recent: SharedRecentTable<DocumentText> = SharedRecentTable(generationMax: 2_048)

    init(_ facts: SiteFacts, _ listed: SitemapEntries) {
        self.facts = facts
        self.listed = listed
        links = LinkIndex(facts: facts)
    }

    static func of(_ context: FeatureContext) -> TextIndex? {
        context.shared { Slot() }.index.withLock { $0 }
    }

    // MARK: Claims

    /// The page that has claimed a hash on the host of `url`.
    func owner(_ kind: SiteFacts.Kind, _ hash: UInt64, near url: WebURL) -> WebURL? {
        facts[SiteFacts.Key(kind, hash, host: url.hostHash)].flatMap { try? WebURL($0.text) }
    }

    /// The other pages that have some of the text or its title, and for which `load` has a text.
    func sources(of page: HeldCopy, _ load: (WebURL) throws(StoreError) -> DocumentText?)
        throws(StoreError) -> [Source]
    {
        guard let details = page.text.details else { return [] }
        var sources: [Source] = []
        var tried: Set<String> = [page.url.href]
        var covered: Set<UInt32> = [0]
        func add(_ href: String?) throws(StoreError) {
            guard let href, sources.count < Self.sourcesMax, tried.insert(href).inserted,
                let url = try? WebURL(href), let text = try load(url), text.details != nil
            else { return }
            sources.append((url, text))
            covered.formUnion(text.blocks.lazy.map(\.words))
        }
        let host: UInt64 = page.url.hostHash
        try add(facts[SiteFacts.Key(.twin, page.text.digest, host: host)]?.text)
        try add(facts[SiteFacts.Key(.title, details.title.whole, host: host)]?.text)
        try add(page.canonical?.href)
        try add(details.standing.parent?.href)
        var (lookups, misses): (Int, Int) = (0, 0)
        for block in page.text.blocks where !covered.contains(block.words) {
            guard lookups < Self.lookupsMax, misses < Self.missesMax else { break }
            let fact: SiteFacts.Fact? = facts[SiteFacts.Key(.block, UInt64(block.words), host: host)]
            lookups += 1
            if fact == nil { misses += 1 }
            try add(fact?.text)
        }
        return sources
    }

    /// - Parameter lost: The URLs of pages that have no item, whatever their claims say.
    func claim(_ page: HeldCopy, hasItem: Bool, lost: Set<String> = [], _ lessons: inout SiteFacts.Lessons) {
        guard let details = page.text.details else { return }
        let own = SiteFacts.Fact(number: hasItem ? 1 : 0, text: page.url.href)
        let host: UInt64 = page.url.hostHash
        @Sendable func yields(_ fact: SiteFacts.Fact?) -> Bool {
            fact.map { hasItem && ($0.number == 0 || lost.contains($0.text)) } ?? true
        }
        /// Returns whether the page has the claim now.
        func claim(_ kind: SiteFacts.Kind, _ hash: UInt64) -> Bool {
            let old = facts.update(SiteFacts.Key(kind, hash, host: host), &lessons) {
                if yields($0) { $0 = own }
            }
            return yields(old) || old?.text == own.text
        }
        var count: Int = 0
        for block in page.text.blocks.prefix(Self.lookupsMax) where block.words != 0 && count < Self.claimsMax
        {
            if claim(.block, UInt64(block.words)) { count += 1 }
        }
        guard hasItem else { return }
        _ = claim(.title, details.title.whole)
        // Where two copies have items, this one is the better.
        facts.update(SiteFacts.Key(.twin, page.text.digest, host: host), &lessons) { $0 = own }
    }

    /// Notes that a page with new text has a title with this ending, which may therefore be the site's name.
    func claimEnding(of page: HeldCopy, _ lessons: inout SiteFacts.Lessons) {
        guard let ending = page.text.details?.title.ending, ending != 0 else { return }
        facts.update(SiteFacts.Key(.ending, ending, host: page.url.hostHash), &lessons) {
            $0 = $0 ?? SiteFacts.Fact(text: page.url.href)
        }
    }

    // MARK: Pages without an item so far

    func remember(_ page: HeldCopy, isStored: Bool, _ lessons: inout SiteFacts.Lessons) {
        if page.text.isSmall {
            recent.update(page.url.fingerprint.low, default: page.text) { $0 = page.text }
        }
        guard isStored else { return }
        var writer = RowWriter()
        page.text.write(to: &writer)
        lessons.rows.append((Self.name(page.url), writer.bytes))
    }

    func recentText(of url: WebURL) -> DocumentText? { recent[url.fingerprint.low] }

    func storedText(of url: WebURL) -> DocumentText? {
        facts.rows?.read(Self.name(url)) { reader throws(RowError) in try DocumentText(&reader) }
    }

    /// Counts a page that is to wait although its text is new. False if too many do.
    func admitWaiting(_ url: WebURL, _ lessons: inout SiteFacts.Lessons) -> Bool {
        let key = SiteFacts.Key(.waiting, facts.rows?.run ?? 0, host: url.hostHash)
        let old: SiteFacts.Fact? = facts.update(key, &lessons) {
            $0 = SiteFacts.Fact(number: min(Self.waitingMax, ($0?.number ?? 0) + 1))
        }
        return old?.number ?? 0 < Self.waitingMax
    }

    private static func name(_ url: WebURL) -> String { "text/\(url.fingerprint)" }

    // MARK: Copies

    func add(copy: WebURL, of original: WebURL, _ lessons: inout SiteFacts.Lessons) {
        add(alias: copy, of: original, &lessons)
        facts.update(Self.key(copiesOf: original), &lessons) { fact in
            let known: [Substring] = fact?.text.split(separator: " ") ?? []
            guard known.count < Self.copiesMax, !known.contains(copy.href[...]) else { return }
            fact = fact ?? SiteFacts.Fact()
            fact?.text = (known + [copy.href[...]]).joined(separator: " ")
        }
    }

    func copies(of url: WebURL) -> [WebURL] {
        facts[Self.key(copiesOf: url)]?.text.split(separator: " ").compactMap { try? WebURL(String($0)) }
            ?? []
    }

    /// Notes that an edit in this run has removed text from a page with copies, which may still have it.
    func noteLostText(of url: WebURL, _ lessons: inout SiteFacts.Lessons) {
        facts.update(Self.key(copiesOf: url), &lessons) { [run = facts.rows?.run ?? 0] in $0?.number = run }
    }

    func hasLostText(_ url: WebURL) -> Bool { facts[Self.key(copiesOf: url)]?.number == facts.rows?.run }

    private static func key(copiesOf url: WebURL) -> SiteFacts.Key {
        SiteFacts.Key(.copies, url.fingerprint.low, host: url.hostHash)
    }

    /// Notes that a URL redirects to another, or is its copy.
    func add(alias: WebURL, of target: WebURL, _ lessons: inout SiteFacts.Lessons) {
        facts.update(SiteFacts.Key(.alias, alias.fingerprint.low, host: alias.hostHash), &lessons) {
            $0 = SiteFacts.Fact(text: target.href)
        }
    }

    func target(of alias: WebURL) -> WebURL? { owner(.alias, alias.fingerprint.low, near: alias) }
}

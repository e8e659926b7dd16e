import MocraFastPath

/// What a run knows about its pages with items.
protocol KeptPages: Sendable {
    /// Whether items can wait for the end of the run, and that end comes within a site's crawl.
    var waitsForAll: Bool { get }

    /// Nil for a page without an item.
    func text(of url: WebURL) throws(StoreError) -> DocumentText?
    /// The fate of a page whose canonical page is in scope. Nil if the pages so far decide it.
    func fate(of copy: HeldCopy, naming canonical: WebURL) throws(StoreError) -> CopyFate?
}

/// Decides which pages get no item, because kept pages have their text.
struct CopyRules: CopyJudge {
    /// Why a page gets no item.
    enum Finding {
        case copy(of: WebURL)
        case list
    }

    private static let root: HTMLSelector = HTMLSelector(literal: "html")
    private static let heading: HTMLSelector = HTMLSelector(literal: "h1")

    let context: FeatureContext
    let module: Int
    let kept: any KeptPages
    /// Nil without `frontier.documents`. Only the copies of canonical pages are dropped then.
    let index: TextIndex?

    init(_ context: FeatureContext, module: Int, _ kept: any KeptPages) {
        self.context = context
        self.module = module
        self.kept = kept
        index = context.wantsDocuments(module: module) ? TextIndex.of(context) : nil
    }

    var comparesAllPages: Bool { index != nil }

    // MARK: A page's step

    func fate(of page: inout HeldCopy, _ response: borrowing Response, _ output: inout NodeOutput)
        throws(StoreError) -> CopyFate
    {
        if let index { describe(&page, response, index) }
        var lessons = SiteFacts.Lessons()
        var known: CopyFate?
        if let canonical = page.canonical, context.isInScope(canonical, module: module, isSeed: false) {
            known = try kept.fate(of: page, naming: canonical)
        }
        if known == nil, let canonical = try repeatedCanonical(of: page, kept.text) {
            known = .drop
            index?.add(copy: page.url, of: canonical, &lessons)
        }
        guard let index else { return known ?? .write }
        let novelty: Novelty = try novelty(of: page, index)
        let fate: CopyFate = if let known { known } else { try self.fate(of: page, novelty, index, &lessons) }
        let count: Int = lessons.factCount
        if fate != .drop { index.claim(page, hasItem: fate == .write, &lessons) }
        index.remember(page, isStored: fate == .hold && lessons.factCount > count, &lessons)
        if !novelty.isMostlyKnown { index.claimEnding(of: page, &lessons) }
        if !index.copies(of: page.url).isEmpty, let earlier = try kept.text(of: page.url),
            !Set(earlier.blocks.map(\.hash)).isSubset(of: page.text.blocks.lazy.map(\.hash))
        {
            index.noteLostText(of: page.url, &lessons)
        }
        output.notes[.novelty] = novelty
        output.notes[.lessons] = lessons
        return fate
    }

    private func describe(_ page: inout HeldCopy, _ response: borrowing Response, _ index: TextIndex) {
        guard var details = page.text.details else { return }
        let link: WebURL = response.redirectChain.first ?? page.url
        var names: [String] = [page.url.path.split(separator: "/").last?.formDecoded ?? ""]
        if !details.isPlain {
            let heading: String = response.document.css(Self.heading).nodes.first?.meteredText ?? ""
            details.heading = heading[...].stableHash
            details.language = (response.document.css(Self.root).nodes.first?["lang"] ?? "")[...].stableHash
            names = [response.title ?? "", heading] + PageTitle.parts(of: response.title ?? "").prefix(4)
        }
        details.standing.link = link.fingerprint.low
        details.standing.parent = response.parent
        details.standing.isListed = response.parent == nil || index.listed.contains(link.fingerprint.low)
        details.standing.isTitled = names.contains {
            index.links.isFirst(link.fingerprint.low, with: $0[...].stableHash, host: page.url.hostHash)
        }
        page.text.details = details
    }

    private func novelty(of page: HeldCopy, _ index: TextIndex) throws(StoreError) -> Novelty {
        guard let standing = page.text.details?.standing, !standing.isListed, !standing.isTitled else {
            return .all
        }
        let sources: [TextIndex.Source] = try index.sources(of: page) { url throws(StoreError) in
            if let text = index.recentText(of: url) { return text }
            return try kept.text(of: url) ?? index.storedText(of: url)
        }
        return Novelty(of: page.text, after: sources.map(\.text))
    }

    private func fate(
        of page: HeldCopy, _ novelty: Novelty, _ index: TextIndex, _ lessons: inout SiteFacts.Lessons
    ) throws(StoreError) -> CopyFate {
        guard let standing = page.text.details?.standing else { return .write }
        let hasTwin: Bool = index.owner(.twin, page.text.digest, near: page.url) ?? page.url != page.url
        if standing.isListed || standing.isTitled && !hasTwin { return .write }
        let earlier: DocumentText? = try kept.text(of: page.url)
        guard kept.waitsForAll, !context.modules[module].isOpenCrawl else {
            guard earlier == nil, let finding = try finding(for: page, kept.text) else { return .write }
            if case .copy(let original) = finding { index.add(copy: page.url, of: original, &lessons) }
            return .drop
        }
        if hasTwin { return .hold }
        if earlier?.digest == page.text.digest { return .write }
        return novelty.isMostlyKnown || index.admitWaiting(page.url, &lessons) ? .hold : .write
    }

    // MARK: The rules

    /// Among copies, the page with the lowest rank keeps its item.
    func rank(of text: DocumentText, at url: WebURL) -> Int {
        guard let index, let standing = text.details?.standing else { return 0 }
        if standing.isListed || index.listed.contains(standing.link) { return 0 }
        let isNamed: Bool = standing.isTitled || index.links.isNamed(standing.link, host: url.hostHash)
        switch standing.canonical {
        case .own: return isNamed ? 1 : 3
        case .unstated: return isNamed ? 2 : 4
        case .other: return isNamed ? 5 : 6
        }
    }

    /// Nil for a page that keeps its item.
    ///
    /// - Parameter load: The text of a page with an item.
    func finding(for page: HeldCopy, _ load: (WebURL) throws(StoreError) -> DocumentText?)
        throws(StoreError) -> Finding?
    {
        if let canonical = try repeatedCanonical(of: page, load) { return .copy(of: canonical) }
        let (text, rank): (DocumentText, Int) = (page.text, rank(of: page.text, at: page.url))
        guard rank > 0, let index, let details = text.details else { return nil }
        // A page that has its item keeps it while it is unchanged, unless a better copy appears.
        let isUnchanged: Bool = try load(page.url)?.digest == text.digest
        let sources: [TextIndex.Source] = try index.sources(of: page, load)
            .filter { $0.text.details?.fields == details.fields }
        for source in sources where isTwin(page, of: source, index) {
            let other: Int = self.rank(of: source.text, at: source.url)
            if other < rank || other == rank && !isUnchanged { return .copy(of: source.url) }
        }
        guard !isUnchanged, !details.standing.isTitled else { return nil }
        let cover = TextCover(of: text, by: sources.map(\.text))
        if details.isPlain {
            return sources.first { $0.text.isDistinctive && cover.isSource(of: $0.text) }.map {
                .copy(of: $0.url)
            }
        }
        let titled: [TextIndex.Source] = sources.filter {
            $0.text.details?.title.whole == details.title.whole
        }
        // All pages of a site may have the title of its first page, which may quote any of them.
        let subject: WebURL? = index.owner(.title, details.title.whole, near: page.url)
        if let original = titled.first(where: { $0.url == subject }), let other = original.text.details,
            other.standing.parent != nil, self.rank(of: original.text, at: original.url) <= rank,
            other.heading == details.heading && cover.isView(of: original.text)
                || isAbout(other, page, index) && cover.isView(of: original.text, mayBePart: true)
        {
            return .copy(of: original.url)
        }
        return !titled.isEmpty && cover.isList ? .list : nil
    }

    /// Whether a page's heading is the name of another page. A post that a list quotes has its own.
    private func isAbout(_ other: DocumentText.Details, _ page: HeldCopy, _ index: TextIndex) -> Bool {
        guard let own = page.text.details, own.standing.canonical != .own else { return false }
        return index.links.isFirst(other.standing.link, with: own.heading, host: page.url.hostHash)
    }

    /// The page's canonical URL, if it is a copy of that page. Only a linked page may have another title.
    private func repeatedCanonical(of page: HeldCopy, _ load: (WebURL) throws(StoreError) -> DocumentText?)
        throws(StoreError) -> WebURL?
    {
        guard let original = try page.canonical.flatMap(load), page.text.repeats(original) else { return nil }
        let isSame: Bool =
            page.text.facts == original.facts
            || page.text.hasSameExtras(as: original) && rank(of: page.text, at: page.url) > 0
        return isSame ? page.canonical : nil
    }

    /// Whether two pages differ only in their URLs, or also in the version or language of the site's name.
    private func isTwin(_ page: HeldCopy, of source: TextIndex.Source, _ index: TextIndex) -> Bool {
        guard let own = page.text.details, let other = source.text.details,
            page.text.hasSameBlocks(as: source.text), page.text.hasSameExtras(as: source.text)
        else { return false }
        if !source.text.isDistinctive {
            guard page.text.blocks.count > 1, page.url.path == source.url.path, own.links == other.links
            else {
                return false
            }
        }
        guard own.title.whole != other.title.whole else { return true }
        let isSameSite: Bool =
            own.title.unversioned == other.title.unversioned
            || own.title.start == other.title.start && own.language != other.language
        return isSameSite && index.owner(.ending, own.title.ending, near: page.url) ?? page.url != page.url
    }
}

extension DocumentText {
    /// Whether both have the same images and selected fields.
    fileprivate func hasSameExtras(as other: DocumentText) -> Bool {
        guard let own = details, let theirs = other.details else { return false }
        return own.media == theirs.media && own.fields == theirs.fields
    }
}

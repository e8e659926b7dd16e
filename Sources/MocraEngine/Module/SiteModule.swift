// The built-in module behind `mocra crawl`, which emits one item per fetched URL.

public import MocraFastPath

/// What a site crawl does with the entries of a seed that is a sitemap, a feed or OPML.
package enum SeedEntries: Sendable {
    /// They count as its links.
    case followed
    /// As `followed`, but the links of a feed's entries are not followed.
    case endingAtFeedEntries
    case unread
}

/// Crawls everything that is reachable from the seed URLs, on the hosts in scope.
public struct SiteModule: Module {
    public static let name = "site"
    /// The `TaskRules.requestsVariant` of a crawl that reads its seeds' sitemaps.
    static let sitemapsVariant: String = "sitemaps"

    private let starts: [WebURL]
    private var streamedSeeds: StreamedSeeds?
    private var scope: CrawlScope
    private let listsHosts: Bool
    private let usesSitemaps: Bool
    private let fields: [SiteField]
    public let headers: [HeaderField]
    public let cookies: [Cookie]
    private let followsCookies: Bool
    package var features: SiteFeatures?
    /// Whether pages that are marked `noindex` get their items.
    package var keepsNoindex: Bool = false
    /// The seeds in `starts` that may fall back to HTTP.
    package var bareDomains: BareDomains = BareDomains()
    /// The seeds in `starts` that the user has typed. Like an only seed, they may move to another domain.
    package var namedStarts: [WebURL] = [] {
        didSet { scope.namedHosts = Set(namedStarts.map(\.host)) }
    }
    package var seedEntries: SeedEntries = .followed
    /// The ranks of its seeds, for a run that does not store them.
    package var ranks: DomainRanks?
    package var unreadableSeeds: UnreadableSeeds?
    /// Link types to follow besides the usual ones, as `Response.links(rel:)` names them.
    package var relations: [String] = []
    /// Its `--markdown-dir`, if the links between the files are to point to them.
    package var linkedFolder: String?
    /// Set to emit only the items that changed, with a text that changes whenever the extraction does.
    package var changes: (tracking: ChangeTracking, definition: String)?

    /// Creates a site crawl.
    ///
    /// - Parameters:
    ///   - starts: The seed URLs. They define the scope, as in `CrawlScope(seeds:)`.
    ///   - allowedHosts: More hosts in scope.
    ///   - headers: Header fields for every request. Other sites get only the harmless ones.
    ///   - sitemaps: Whether to also crawl the sitemaps that the seeds' robots.txt files name. A seed may
    ///     itself be a sitemap.
    ///   - fields: Extra fields to extract from each page.
    ///   - cookies: The session's initial cookies.
    ///   - followsCookies: Whether cookies that servers set are sent back. Any `cookies` imply it.
    public init(
        starts: [WebURL], allowedHosts: [HostPattern] = [], headers: [HeaderField] = [],
        sitemaps: Bool = false, fields: [SiteField] = [], cookies: [Cookie] = [], followsCookies: Bool = false
    ) {
        self.cookies = cookies
        self.followsCookies = followsCookies || !cookies.isEmpty
        self.fields = fields
        self.starts = starts
        listsHosts = !allowedHosts.isEmpty
        usesSitemaps = sitemaps
        self.headers = headers
        scope = CrawlScope(seeds: starts, allowing: allowedHosts)
    }

    /// Adds seeds that follow `starts` and count like them.
    package mutating func stream(_ seeds: StreamedSeeds) {
        streamedSeeds = seeds
        scope.seedIndex = seeds.index
    }

    /// The standard fields of its items, in order. Selected fields follow them.
    public static let itemFields = [
        "url", "redirect_chain", "status", "depth", "parent", "content_type", "bytes", "wire_bytes",
        "truncated", "title", "links", "location", "error", "message", "fetch_ms", "fetched_at",
    ]

    public var options: ModuleOptions {
        // A nil session leaves the choice to the configuration.
        var options = ModuleOptions(scope: scope, session: followsCookies ? true : nil)
        options.media = fields.isEmpty && features?.readsText != true && changes == nil ? .unread : .text
        options.listsPages = true
        options.policies = .site
        (options.changes, options.definition) = (changes?.tracking, changes?.definition ?? "")
        options.selectedFields = fields.map(\.name)
        options.keepsNoindex = keepsNoindex
        return options
    }
    public var workflow: Workflow {
        let page = SitePage(
            starts: starts, usesSitemaps: usesSitemaps, fields: fields, features: features,
            relations: relations, bareDomains: bareDomains, seedEntries: seedEntries,
            readsLinkedFeeds: fields.isEmpty && changes == nil && features?.links == nil && !scope.isOpen,
            keepsNoindex: keepsNoindex)
        return features?.workflow(around: page)
            ?? Workflow {
                page
                SiteRobots()
                SiteSitemap(relations: relations)
            }
    }

    public func postProcess(_ context: ModuleContext, _ summary: RunSummary) async throws {
        await features?.close()
    }
}

extension SiteModule: SeededModule {
    package var taskRules: TaskRules {
        var rules = TaskRules(seeds: { starts }, keptInScope: listsHosts ? nil : [])
        rules.requests = { [pages = rules.requests] urls, step in
            try pages(urls, step)
                + (usesSitemaps && step == SitePage.key ? SiteRobots.requests(for: urls) : [])
        }
        rules.streamedSeeds = streamedSeeds
        rules.domainRanks = ranks
        rules.unreadableSeeds = unreadableSeeds
        rules.notes[.duplicates] = features?.content?.duplicates.map(DuplicateIndex.init)
        rules.notes[.linkedFolder] = linkedFolder
        if usesSitemaps { rules.requestsVariant = Self.sitemapsVariant }
        return rules
    }
}

/// The step that parses pages. The sitemap steps are in SiteSitemaps.swift.
struct SitePage: Node, BuiltInNode, SitemapReadingNode {
    static let key: NodeKey = "page"
    /// Marks a page whose links are not followed.
    private static let leafNote: RequestNote<Bool> = RequestNote(.feedEntry)

    let starts: [WebURL]
    let usesSitemaps: Bool
    let fields: [SiteField]
    var features: SiteFeatures?
    var relations: [String] = []
    var bareDomains: BareDomains = BareDomains()
    var seedEntries: SeedEntries = .unread
    var readsLinkedFeeds: Bool = false
    var keepsNoindex: Bool = false

    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
        try await features?.links?.recordSeeds(starts)
        let sitemaps = usesSitemaps ? SiteRobots.requests(for: starts) : []
        return bareDomains.marking(starts.map { Request($0) } + sitemaps)
    }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        var output = NodeOutput()
        if let links = features?.links {
            try await links.recordResult(of: response, context)
            guard context.isInScope else { return Self.checkedOnly(response) }
        }
        if usesSitemaps, let listed = readSitemap(response, &output) { return listed }
        let isIndexable = keepsNoindex || context.isIndexable(response)
        var added: SiteFeatures.Fields?
        if isIndexable, let judge = context.notes[.copyJudge], try isDroppedCopy(response, judge, &output) {
            output.skip(for: .dropped)
        } else {
            added = try await features?.fields(
                of: response, isIndexable: isIndexable, lastReading: context.notes[.lastReading], &output)
            addItem(of: response, context, isIndexable: isIndexable, added, to: &output)
        }
        // Assets come first, so that one which is also a link is not refused for its host or depth.
        try await features?.followReferences(of: response, &output)
        output.notes[flag: .isUnreadType] = response.parent == nil && !response.isHTML && added?.file == nil
        if response.parent == nil, !usesSitemaps { followEntries(of: response, &output) }
        guard seedEntries != .endingAtFeedEntries || response.request.notes[Self.leafNote] == nil else {
            return output
        }
        if response.parent != nil { followFeed(response, &output) }
        followLinks(of: response, &output)
        return output
    }

    /// Adds the page's text to the output, and asks `judge` about it.
    @inline(never)
    private func isDroppedCopy(
        _ response: borrowing Response, _ judge: any CopyJudge, _ output: inout NodeOutput
    ) throws(OutputFailure) -> Bool {
        // A saved file needs its item.
        let isSaved: Bool = features?.saving?.choice(for: response)?.isSaved == true
        let isPlain: Bool = judge.comparesAllPages && response.hasContent && response.documentFormat == nil
        guard response.isHTML || isPlain && !isSaved && !response.isBodySkipped else { return false }
        let fields: [SiteFieldValue] = found(in: response).fields
        let isWholePage: Bool = judge.comparesAllPages && features?.content?.extent == .wholePage
        guard
            var text = response.isHTML
                ? DocumentText(response, fields: fields, isWholePage: isWholePage)
                : DocumentText(plain: response, fields: fields)
        else { return false }
        let named: WebURL? = response.links(rel: "canonical").first?.url.canonicalized()
        let isOwn: Bool = named == response.url
        text.details?.standing.canonical = isOwn ? .own : named == nil ? .unstated : .other
        output.notes[.document] = text
        guard !isSaved else { return false }
        var copy = HeldCopy(url: response.url, canonical: isOwn ? nil : named, text: text)
        let fate: CopyFate
        do {
            fate = try judge.fate(of: &copy, response, &output)
        } catch {
            throw .index(error)
        }
        output.notes[.document] = copy.text
        if fate == .hold { output.notes[.heldCopy] = copy }
        return fate == .drop
    }

    /// Follows the entries of a linked feed as ordinary links, and counts the other lists that links lead to.
    @inline(never)
    private func followFeed(_ response: borrowing Response, _ output: inout NodeOutput) {
        guard let format = SiteSitemap.listFormat(of: response) else { return }
        guard format.isFeed, readsLinkedFeeds, !response.robots.nofollow else {
            return output.warn(.linkedList(response.url))
        }
        output.follow(entriesOf: SiteSitemap.read(response).output) { $0 = Request($0.url) }
    }

    /// Follows the entries of a seed that is a sitemap, a feed or OPML.
    @inline(never)
    private func followEntries(of response: borrowing Response, _ output: inout NodeOutput) {
        let format = SiteSitemap.listFormat(of: response)
        guard format != nil || !response.isHTML && SiteSitemap.isTextSitemap(response) else {
            // A large or saved file is not in memory, so only its name can tell.
            let path = response.url.path
            let isNamedSo =
                path.contains("sitemap") || path.hasSuffix(".xml")
                || path.hasSuffix(".gz") && !path.hasSuffix(".tar.gz")
            if isNamedSo, response.withBody({ $0.byteCount == 0 }) {
                output.warn(.sitemapSeed(response.url))
            }
            return
        }
        guard seedEntries != .unread, !response.robots.nofollow, !isSelected(response) else {
            return output.warn(.sitemapSeed(response.url))
        }
        // Sitemaps have a larger size limit than pages.
        let found =
            response.isTruncated
            ? NodeOutput.requests([SiteSitemap.refetch(response.url)])
            : SiteSitemap.read(response, saving: features?.saving, relations: relations).output
        let endsAtEntries = seedEntries == .endingAtFeedEntries && format?.isFeed == true
        output.follow(entriesOf: found) { request in
            request.isStep = !SiteSitemap.isFile(request)
            if endsAtEntries { request.notes[Self.leafNote] = true }
        }
    }

    /// Whether a selector matches the body, which shows that the crawl is about the seed itself.
    private func isSelected(_ response: borrowing Response) -> Bool {
        defer { _ = response.takeExtractionFault() }
        for field in fields where field.readsBody && field.value(in: response).isFound { return true }
        return false
    }

    var readsSitemaps: Bool { usesSitemaps }

    func sitemapOutput(of response: borrowing Response) -> NodeOutput {
        var output = NodeOutput()
        let listed = readSitemap(response, &output)
        return listed ?? output
    }

    /// The output of a response that is a sitemap. For a page it returns nil, and may add to `output`.
    @inline(never)
    private func readSitemap(_ response: borrowing Response, _ output: inout NodeOutput) -> NodeOutput? {
        if SiteSitemap.mayBeSitemap(response) {
            // Sitemaps have a larger size limit than pages.
            if response.isTruncated { return .requests([SiteSitemap.refetch(response.url)]) }
            let sitemap = SiteSitemap.read(response, saving: features?.saving, relations: relations)
            if sitemap.listsAnything { return sitemap.output }
            for warning in sitemap.output.warnings { output.warn(warning) }
        }
        if response.parent == nil, let seed = response.redirectChain.first, seed.host != response.url.host {
            output.follow(contentsOf: SiteRobots.requests(for: [response.url]))
        }
        return nil
    }

    @inline(never)
    private func addItem(
        of response: borrowing Response, _ context: ParseContext, isIndexable: Bool,
        _ added: SiteFeatures.Fields?, to output: inout NodeOutput
    ) {
        let scan = response.scan
        let isTruncated = scan.summary.isTruncated
        if !isIndexable, added?.file == nil {
            output.skip(for: .noindex)
        } else if added?.content?.isDuplicate == true, added?.file == nil {
            output.skip(for: .dropped)
        } else {
            let (fields, fault) = found(in: response)
            context.saw(
                zip(self.fields, fields).map { ("--select \($0.name)", $1.isFound) }, on: response.url)
            if let fault { output.warn(.selectorFailed(response.url, reason: fault.message)) }
            output.emit(
                SiteItem(
                    response, title: scan.summary.title, links: scan.links.count,
                    failure: fault ?? added?.content?.failure ?? (isTruncated ? Self.tooManyLinks : nil),
                    fields: fields, features: added))
        }
        if isTruncated { output.warn(.tooManyLinks(response.url)) }
    }

    @inline(never)
    private func followLinks(of response: borrowing Response, _ output: inout NodeOutput) {
        for relation in relations where response.allowsAllLinks {
            output.follow(contentsOf: response.links(rel: relation).map { Request($0.url) })
        }
        output.followLinks(of: response)
    }

    /// The output for a page that a link check fetches, but does not crawl.
    @inline(never)
    private static func checkedOnly(_ response: borrowing Response) -> NodeOutput {
        let file: SavedFile? = response.savedCopy ?? response.download.savedFile
        let added = file.map { SiteFeatures.Fields(file: $0) }
        var output = NodeOutput.items([SiteItem(response, title: response.title, features: added)])
        output.notes[flag: .skipsReview] = true
        output.notes[.fileHash] = file?.hash
        if let warning = file?.warning(for: response.url) { output.warn(warning) }
        guard response.parent == nil else { return output }
        output.warn(
            CrawlWarning(
                "out_of_scope", severity: .limit, example: response.url.href,
                cause: "a seed redirects to another site, whose links were not checked",
                remedy: "use that URL as the seed"))
        return output
    }

    private static var tooManyLinks: FetchFailure {
        FetchFailure(
            kind: .tooLarge, message: "the page exceeds the link limit: only the first links are used",
            isRetryable: false)
    }

    private func found(in response: borrowing Response) -> (fields: [SiteFieldValue], fault: FetchFailure?) {
        guard !fields.isEmpty else { return ([], nil) }
        var found: [SiteFieldValue] = []
        for field in fields { found.append(field.value(in: response)) }
        let fault = response.takeExtractionFault()
        return (found, fault.map { FetchFailure(kind: .parse, message: "\($0)", isRetryable: false) })
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        try await features?.links?.recordResult(of: response, context)
        try await features?.noteStatus(of: response)
        let facts: [SiteFieldValue] = fields.facts(of: response)
        if let target = response.forwardTarget?.foldingSpelling {
            let count: Int = response.scan.links.count
            var output = NodeOutput.items([
                SiteItem(response, title: response.title, links: count, location: target.href, fields: facts)
            ])
            // It may offer a choice, such as that of a language.
            guard context.isInScope, response.scan.links.contains(where: { $0.url.foldingSpelling != target })
            else {
                output.notes[flag: .skipsReview] = true
                return output
            }
            try await features?.followReferences(of: response, &output)
            followLinks(of: response, &output)
            return output
        }
        if let target = response.redirectTarget {
            // A browser never shows a redirect's body, so its title and links are ignored.
            let location = response.rendering == nil ? target : response.routed(target)
            return .items([SiteItem(response, title: nil, location: location.href, fields: facts)])
        }
        if (300..<400).contains(response.status), let location = response.header("location") {
            // The target cannot be fetched, but the item still reports it.
            return .items([SiteItem(response, title: nil, location: location, fields: facts)])
        }
        return .items([
            SiteItem(response, title: response.title, links: response.scan.links.count, fields: facts)
        ])
    }

    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        try await features?.links?.record(
            .failed(failure.kind, message: failure.message), for: request.url, context)
        return .items([SiteItem(failure, of: request, context)])
    }
}

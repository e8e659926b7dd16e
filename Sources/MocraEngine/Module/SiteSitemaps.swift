import MocraFastPath

/// Reads the robots.txt of a seed's host for the sitemaps that it names. Without any, tries /sitemap.xml.
///
/// The request is stored like any other, but is fetched only if the frontier has not read the file, as when
/// robots.txt is ignored. The step emits no item.
struct SiteRobots: Node, BuiltInNode {
    static let key: NodeKey = "robots"
    let traits: StepTraits = .readsRobots
    /// Marks the request for an origin whose seed URL looks like a sitemap, so that none has to be guessed.
    private static let seededNote: RequestNote<Bool> = RequestNote(.sitemapSeeded)

    /// Never called: other steps create this step's requests.
    func generate(_ input: Never, _ context: GenerateContext) async throws -> [Request] {}

    /// One robots.txt request for each origin among the seeds.
    static func requests(for starts: [WebURL]) -> [Request] {
        var seen: Set<String> = []
        return starts.compactMap { start in
            guard seen.insert(start.origin).inserted else { return nil }
            var request = Request(RobotsTicket(origin: start.origin).home)
            request.node = key
            request.isStep = false
            if SiteSitemap.isNamedLikeSitemap(start) { request.notes[seededNote] = true }
            return request
        }
    }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        let rules = response.withBody { body in
            unsafe body.withUnsafeBytes { bytes in
                unsafe RobotsRules.parse(bytes.bindMemory(to: UInt8.self).span, productToken: "")
            }
        }
        let named = rules.sitemapURLs(of: response.url).map { SiteSitemap.request($0, level: 0) }
        guard named.isEmpty else { return .requests(named) }
        return .requests(guess(response.request) + SiteSitemap.displacedPage(response))
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        response.redirectTarget?.path == "/robots.txt" ? NodeOutput() : .requests(guess(response.request))
    }

    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        .requests(guess(request))
    }

    private func guess(_ request: Request) -> [Request] {
        guard request.notes[Self.seededNote] == nil, let url = try? WebURL("/sitemap.xml", base: request.url)
        else { return [] }
        var guess = SiteSitemap.request(url, level: 0)
        guess.notes[SiteSitemap.guessNote] = true
        return [guess]
    }
}

/// Reads a sitemap. The pages that it lists go to the page step, and nested sitemaps to this one.
struct SiteSitemap: Node {
    static let key: NodeKey = "sitemap"
    /// The size limit of the sitemap protocol.
    static var bodyBytesMax: Int? { SitemapLimits().decodedBytesMax }

    /// The number of sitemap indexes that led to a request.
    private static let levelNote: RequestNote<Int> = RequestNote(.sitemapLevel)
    /// The step that parses the listed pages.
    private static let pagesNote: RequestNote<String> = RequestNote(.sitemapPages)
    /// Marks the request for /sitemap.xml, which nothing has named.
    fileprivate static let guessNote: RequestNote<Bool> = RequestNote(.sitemapGuess)
    /// How many of the sitemaps below an index may go before pages.
    static let shareNote: RequestNote<Int> = RequestNote(.sitemapShare)
    /// Below the priority of every page that a sitemap lists.
    static let lastPriority: Int = -11
    /// Marks the request for an enclosure or an image.
    private static let fileNote: RequestNote<Bool> = RequestNote(.sitemapFile)

    /// Set if the crawl saves files, which then include enclosures and images.
    var saving: FileSaving?
    /// As `SiteModule.relations`.
    var relations: [String] = []

    /// Never called: `request(_:level:pages:)` creates this step's requests.
    func generate(_ input: Never, _ context: GenerateContext) async throws -> [Request] {}

    static func request(_ url: WebURL, level: Int, pages: NodeKey = SitePage.key) -> Request {
        var request = Request(url)
        request.node = key
        request.isStep = false
        request.notes[levelNote] = level
        if pages != SitePage.key { request.notes[pagesNote] = pages.name }
        return request
    }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        let sitemap = Self.read(response, saving: saving, relations: relations)
        guard !sitemap.listsAnything, response.isHTML else { return sitemap.output }
        var output =
            response.request.notes[Self.guessNote] == nil ? sitemap.output : Self.missing(response.url)
        output.follow(contentsOf: Self.displacedPage(response))
        return output
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        if response.request.notes[Self.guessNote] != nil, [404, 410].contains(response.status) {
            return NodeOutput()
        }
        return .items([SiteItem(response, title: nil, location: response.redirectTarget?.href)])
    }

    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        .items([SiteItem(failure, of: request, context)])
    }

    private static func missing(_ url: WebURL) -> NodeOutput {
        var output = NodeOutput()
        output.warn(.sitemapMissing(url))
        return output
    }

    /// The warning for a request of this node that ended with an error; nil for other nodes.
    static func warning(for request: Request, _ record: FetchRecord) -> CrawlWarning? {
        guard request.notes[levelNote] != nil else { return nil }
        if request.notes[guessNote] != nil, [404, 410].contains(record.status) {
            return .sitemapMissing(request.url)
        }
        return .sitemapUnreadable(
            request.url, reason: record.message.isEmpty ? "status \(record.status)" : record.message)
    }

    /// How many sitemap indexes have led to a sitemap that the site has named. Nil for any other request.
    static func level(ofListed request: Request) -> Int? {
        request.notes[guessNote] == nil ? request.notes[levelNote] : nil
    }

    /// Fetches a URL again as a sitemap.
    static func refetch(_ url: WebURL) -> Request {
        var request = request(url, level: 0)
        request.dontFilter = true
        return request
    }

    /// A request for the HTML page that a missing robots.txt or sitemap redirected to, if any. Its URL
    /// already counts as seen, so the page step would otherwise never get it.
    fileprivate static func displacedPage(_ response: borrowing Response) -> [Request] {
        guard let first = response.redirectChain.first, first.path != response.url.path, response.isHTML
        else { return [] }
        var request = Request(response.url)
        request.node = SitePage.key
        request.isStep = false
        request.dontFilter = true
        return [request]
    }

    static func isFile(_ request: Request) -> Bool { request.notes[fileNote] != nil }

    /// The format of a sitemap, a feed or OPML, by its content and whatever its media type. Nil for anything
    /// else.
    static func listFormat(of response: borrowing Response) -> SitemapFormat? {
        // Every page of a site crawl comes here.
        let isPage = response.download.withBodyStart { body in
            unsafe body.withUnsafeBytes { beginsLikePage(unsafe Span<UInt8>(_unsafeBytes: $0)) }
        }
        return isPage ? nil : searchListFormat(of: response)
    }

    /// Whether the first tag is a page's, after any byte order mark, comments and XML declaration.
    static func beginsLikePage(_ body: Span<UInt8>) -> Bool {
        let bytes = body.extracting(first: XMLList.headBytes)
        var start = bytes.skippingWhitespace(from: bytes.hasPrefix(ignoringCase: "\u{FEFF}") ? 3 : 0)
        while bytes.hasPrefix(ignoringCase: "<!--", at: start)
            || bytes.hasPrefix(ignoringCase: "<?", at: start)
        {
            let end: StaticString = bytes[start + 1] == UInt8(ascii: "?") ? "?>" : "-->"
            while start < bytes.count, !bytes.hasPrefix(ignoringCase: end, at: start) { start += 1 }
            start = bytes.skippingWhitespace(from: start + end.utf8CodeUnitCount)
        }
        return bytes.hasPrefix(ignoringCase: "<!doctype html", at: start)
            || bytes.hasPrefix(ignoringCase: "<html", at: start)
            || bytes.hasPrefix(ignoringCase: "<head>", at: start)
    }

    private static func isJSONFeed(_ response: borrowing Response) -> Bool {
        let type = response.contentType
        return response.withBody { body in
            unsafe body.withUnsafeBytes { JSONFeed.isFeed(unsafe Span(_unsafeBytes: $0), declaredAs: type) }
        }
    }

    @inline(never)
    private static func searchListFormat(of response: borrowing Response) -> SitemapFormat? {
        if isJSONFeed(response) { return .json }
        let head = response.withBody { body in
            unsafe body.withUnsafeBytes { unsafe Array($0.prefix(XMLList.headBytes)) }
        }
        // Parsing is slow, so a search rules out other responses, unless gzip or UTF-16 hides the text.
        let roots: [StaticString] = ["rss", "feed", "rdf", "opml", "urlset", "sitemap", "<url", "<channel"]
        guard
            head.starts(with: [0x1F, 0x8B]) || head.prefix(8).contains(0)
                || roots.contains(where: { head.span.contains(ignoringCase: $0) })
        else { return nil }
        var limits = SitemapLimits()
        limits.entriesMax = 1
        var parser = SitemapParser(limits)
        // Damage beyond the root element is for `read` to report.
        try? parser.feed(head.span) { _ in }
        let format = (try? parser.finish(isWhole: false) { _ in })?.format
        // Most RDF is no feed.
        if format == .rss, head.span.contains(ignoringCase: "<rdf"),
            !head.span.contains(ignoringCase: "channel"),
            !head.span.contains(ignoringCase: "item")
        {
            return nil
        }
        // A script's notice comes with a feed's or a page's type. Other text may only quote a feed.
        let first = head.first { !ASCII.isWhitespace($0) } ?? 0
        let isProse =
            (0x21...0x7E).contains(first) && first != UInt8(ascii: "<") && first != UInt8(ascii: "{")
        if isProse, let type = response.contentType, !type.isHTML, !type.isXML { return nil }
        return format == .text || format == .unknown ? nil : format
    }

    /// The requests for an entry's files that the crawl may save. Like assets, they may be on any host.
    private static func files(of entry: SitemapEntry, in sitemap: WebURL, _ saving: FileSaving) -> [Request] {
        entry.files.compactMap { file in
            guard let url = entry.resolve(file.location, in: sitemap),
                saving.mayTake(url, declaredAs: file.type)
            else { return nil }
            var request = Request(url)
            request.node = SiteAsset.key
            request.isStep = false
            request.notes[fileNote] = true
            return request
        }
    }

    /// Whether a response begins like a sitemap in plain text, which has nothing but URLs.
    static func isTextSitemap(_ response: borrowing Response) -> Bool {
        let head = response.withBody { body in
            unsafe body.withUnsafeBytes { unsafe Array($0.prefix(XMLList.headBytes)) }
        }
        var limits = SitemapLimits()
        limits.entriesMax = 8
        var parser = SitemapParser(limits)
        var hasEntry = false
        // Later damage is for `read` to report.
        try? parser.feed(head.span) { _ in hasEntry = true }
        let report = try? parser.finish(isWhole: head.count == response.bodyBytes) { _ in hasEntry = true }
        return report.map { $0.format == .text && hasEntry && $0.skipped == 0 } ?? false
    }

    static func isNamedLikeSitemap(_ url: WebURL) -> Bool {
        let target = url.requestTarget.utf8
        let bytes: Span<UInt8> = target.span
        let endings: [5 of StaticString] = [".xml", ".gz", ".txt", ".rss", ".atom"]
        for index in endings.indices
        where bytes.extracting(last: endings[index].utf8CodeUnitCount).equals(ignoringCase: endings[index]) {
            return true
        }
        return bytes.contains(ignoringCase: "sitemap")
    }

    /// Whether a page is worth reading as a sitemap, whatever its media type. Feeds and lists of URLs count
    /// only as seed URLs.
    static func mayBeSitemap(_ response: borrowing Response) -> Bool {
        let head = response.withBody { body in unsafe body.withUnsafeBytes { unsafe Array($0.prefix(1_024)) }
        }
        let bytes = head.span
        if bytes.contains(ignoringCase: "<html") { return false }
        if bytes.contains(ignoringCase: "<urlset") || bytes.contains(ignoringCase: "<sitemapindex") {
            return true
        }
        guard response.parent == nil else { return false }
        guard response.isHTML else { return true }
        return head.starts(with: [0x1F, 0x8B]) || bytes.contains(ignoringCase: "<rss")
            || bytes.contains(ignoringCase: "<feed") || bytes.contains(ignoringCase: "<opml")
            || bytes.hasPrefix(ignoringCase: "http", at: bytes.skippingWhitespace(from: 0))
    }

    /// A sitemap from the later slices of a large index waits for the pages, and has no share of a budget.
    private static func last(_ sitemap: Request) -> Request {
        var request = sitemap
        request.priority = lastPriority
        request.notes[shareNote] = 0
        return request
    }

    private static func truncation(_ limits: SitemapLimits) -> FetchFailure {
        FetchFailure(
            kind: .tooLarge,
            message: "the sitemap is truncated, or exceeds \(limits.decodedBytesMax >> 20) MiB:"
                + " only the earlier entries are used",
            isRetryable: false)
    }

    /// Passes each entry to `take`. The report is nil if the file is damaged.
    private static func parse(
        _ response: borrowing Response, with parser: inout SitemapParser, _ limits: SitemapLimits,
        _ take: (SitemapEntry) -> Void
    ) -> (report: SitemapReport?, failure: FetchFailure?) {
        do throws(SitemapError) {
            try response.withBody { body throws(SitemapError) in
                try unsafe body.withUnsafeBytes { bytes throws(SitemapError) in
                    try unsafe parser.feed(Span(_unsafeBytes: bytes), take)
                }
            }
            let report = try parser.finish(isWhole: !response.isTruncated, take)
            return (report, report.isTruncated ? truncation(limits) : nil)
        } catch {
            let kind: ErrorKind = error == .bomb ? .bomb : error == .corrupt ? .decode : .internal
            return (nil, FetchFailure(kind: kind, message: error.description, isRetryable: false))
        }
    }

    /// Returns one item for the sitemap, and requests for its entries. If parsing fails, the item has the
    /// error, and the entries before it are still followed.
    static func read(_ response: borrowing Response, saving: FileSaving? = nil, relations: [String] = [])
        -> (output: NodeOutput, listsAnything: Bool)
    {
        var translations = SitemapTranslations(relations)
        var limits = SitemapLimits()
        limits.translationsMax = translations.countMax
        let level = response.request.notes[levelNote] ?? 0
        let pages = response.request.notes[pagesNote].map { NodeKey($0) } ?? SitePage.key
        var parser = SitemapParser(limits, isJSONFeed: isJSONFeed(response))
        var requests: [Request] = []
        var files: [Request] = []
        var page = Request(response.url)
        page.node = pages
        page.isStep = false
        var more = MoreEntries(like: page)
        var (tooDeep, unusable) = (0, 0)
        var output = NodeOutput()
        let (url, base) = (response.url, response.request.sentURL)
        let now = response.fetchedAt
        var announcements: [Announcement] = []
        func addPage(_ url: WebURL) {
            page.url = url
            if requests.count < MoreEntries.sliceCount { requests.append(page) } else { more.append(page) }
        }
        let take = { (entry: SitemapEntry) in
            if let saving { files += Self.files(of: entry, in: base, saving) }
            guard let target = entry.url(in: base) else {
                if !entry.location.isEmpty { unusable += 1 }
                return
            }
            switch entry.kind {
            // Relative entries may resolve to far more than the file has.
            case _ where more.bytes > 4 * limits.decodedBytesMax: unusable += 1
            case .page:
                page.priority = SitemapPriority.request(entry, now: now)
                if requests.count < MoreEntries.sliceCount {
                    let time = entry.lastModified ?? WallClockInstant(milliseconds: 0)
                    announcements.append((target.foldingSpelling, time))
                }
                addPage(target)
                translations.new(of: entry, at: target, in: base).forEach(addPage)
            case .sitemap where level < limits.indexDepthMax:
                let nested = Self.request(target, level: level + 1, pages: pages)
                guard requests.count < MoreEntries.sliceCount else { return more.append(last(nested)) }
                requests.append(nested)
            case .sitemap:
                tooDeep += 1
            }
        }
        let (report, failure) = parse(response, with: &parser, limits, take)
        unusable += report?.skipped ?? 0
        let isSitemap =
            !requests.isEmpty || report?.format != .unknown && (report?.format != .text || unusable == 0)
        output.emit(SiteItem(response, title: nil, links: requests.count + more.count, failure: failure))
        if more.count > 0 { output.moreEntries = more }
        output.notes[.announcements] = announcements
        output.notes[flag: .isWholeSitemap] = failure == nil && report?.format.isFeed == false
        // Files come first, so that one which is also an entry is not refused for its host.
        output.follow(contentsOf: files + requests)
        output.skip(tooDeep, for: .depth)
        if [parser.isLimited, response.isTruncated, tooDeep > 0].contains(true) {
            output.warn(.sitemapLimit(url, limits))
        } else if let reason = failure?.message ?? (isSitemap ? nil : "it is not a sitemap, feed or URL list")
        {
            output.warn(.sitemapUnreadable(url, reason: reason))
        }
        if isSitemap, unusable > 0 { output.warn(.unusableEntries(unusable, in: url)) }
        return (output, output.hasRequests || failure.map { $0.kind != .tooLarge } ?? false)
    }
}

extension CrawlWarning {
    static func sitemapSeed(_ url: WebURL, isSpider: Bool = false) -> CrawlWarning {
        CrawlWarning(
            "sitemap_seed", example: url.href,
            remedy: isSpider
                ? "to crawl them, yield requests for them" : entriesRemedy)
    }

    static func linkedList(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("linked_list_unread", example: url.href, remedy: entriesRemedy)
    }

    fileprivate static func unusableEntries(_ count: Int, in url: WebURL) -> CrawlWarning {
        CrawlWarning("entries_unusable", count: count, example: url.href)
    }

    private static let entriesRemedy: String =
        "to crawl just them, save the file with mocra fetch and crawl with --from FILE --depth 0;"
        + " --sitemap also reads the site's own sitemaps"
}

import MocraEngine
import MocraFastPath
import Synchronization

/// The module for a request of the scrape API, or for one scrape after another. Its items are documents.
struct ScrapeModule: Module {
    /// What the pages of a run share.
    final class Tally: Sendable {
        let documents = Atomic(0)
        /// Why a scrape's document has no content.
        let fault = Mutex<APIError?>(nil)
        /// The last host that has made the run wait.
        let refusingHost = Mutex<Substring?>(nil)
        /// The scrape that has taken the place of the run's first one.
        fileprivate let successor: Mutex<ScrapeRequest?> = Mutex(nil)
    }

    static let name = "scrape-api"
    /// The most pages that a map fetches, since its frontier is in memory.
    private static let mapPagesMax = 10_000

    private(set) var request: ScrapeRequest
    let tally = Tally()
    /// Set for a map.
    var map: SiteMap?
    /// Set for a job.
    var results: JobResults?
    private var fetchTimeout: Duration?
    /// Set for a scrape or a map, whose timeout error names the status that made it wait.
    private let refusals: HostRefusals?
    private var createdAt = LoopInstant.now()

    init(_ request: ScrapeRequest, refusals: HostRefusals? = nil) {
        (self.request, self.refusals) = (request, refusals)
    }

    /// Makes the next round of the run serve another scrape. Neither scrape may have headers.
    mutating func replace(with request: ScrapeRequest) {
        (self.request, createdAt) = (request, .now())
        tally.successor.withLock { $0 = request }
    }

    /// Whether a host's status has made the run wait.
    var hasWaited: Bool { tally.refusingHost.withLock { $0 != nil } }

    /// The status that has made the run wait, as a sentence.
    var refusal: String? {
        let hosts =
            request.urls.prefix(1).map(\.host) + [tally.refusingHost.withLock { $0 }].compactMap(\.self)
        return refusals?.latest(of: hosts, since: createdAt)
    }

    var isCrawling: Bool { request.kind == .crawl || request.kind == .map }
    var headers: [HeaderField] { request.document.headers }

    var options: ModuleOptions {
        var options = SiteParts.options(
            scope: isCrawling ? request.links.scope(of: request.urls[0]) : .any,
            request.kind == .crawl ? .scrapedSite : request.kind == .batch ? .scrapedBatch : .scrapedPage)
        // An action that fails on some pages must not end the job.
        (options.maxInflight, options.maxErrors) = (request.concurrencyMax, 0)
        options.timeout = fetchTimeout
        return options
    }

    var workflow: Workflow {
        let step = ScrapeStep(module: self)
        let hooks = PageHooks(accepts: request.links.accepts) { [tally, refusals] url, status, retryAfterMs in
            tally.refusingHost.withLock { $0 = url.host }
            refusals?.add(url, status: status, retryAfterMs: retryAfterMs)
        }
        return SiteParts.workflow(around: step, describeGaps: ScrapeDocument.describe, hooks: hooks) {
            step.listed($0, root: step.request.urls[0])
        }
    }

    /// Applies the request's limits where they are stricter than the node's.
    mutating func restrict(_ configuration: inout EngineConfiguration) {
        configuration.politeness.delayMs = max(configuration.politeness.delayMs, request.delayMs)
        if let depth = request.depthMax {
            configuration.frontier.maxDepth = min(depth, configuration.frontier.maxDepth ?? .max)
        }
        if request.kind == .map {
            configuration.frontier.maxPages = min(Self.mapPagesMax, configuration.frontier.maxPages ?? .max)
        }
        // The trap guard is meant for links, and would drop similar URLs that the caller has listed.
        if request.kind == .batch { configuration.frontier.trapGuard = false }
        // Each scrape has one page, and their run would use a budget up.
        if request.kind == .scrape { configuration = configuration.withoutBudgets }
        if results == nil {
            configuration.channel.backend = .memory
            // A caller is waiting. One retry covers a pooled connection that the server had closed.
            configuration.crawler.requestMaxRetries = min(configuration.crawler.requestMaxRetries, 1)
        } else if let timeoutMs = request.timeoutMs {
            fetchTimeout = .milliseconds(min(timeoutMs, configuration.download.fetch.timeoutMs))
        }
    }

    /// Only a job has anything to prepare.
    func register(with engine: Engine) throws(EngineError) {
        if results == nil { try engine.register(withoutHooks: self) } else { try engine.register(self) }
    }

    /// Restores a resumed crawl's document count from its item file. The count may lack documents that the
    /// sink has yet to write, so the crawl can exceed its limit. Status responses leave out the excess.
    func preProcess(_ context: ModuleContext) async throws {
        guard request.kind == .crawl, let results else { return }
        tally.documents.store(try await results.count(), ordering: .relaxed)
    }
}

/// Turns each page into a document or into entries of a map, and follows its links.
private struct ScrapeStep: Node, SitemapReadingNode {
    static let key = SiteParts.pageKey
    /// In `meta`: where the site begins, if the seed URL redirected out of its own directory.
    private static let rootKey = "root"

    let module: ScrapeModule

    var request: ScrapeRequest {
        module.request.kind == .scrape
            ? module.tally.successor.withLock { $0 } ?? module.request : module.request
    }

    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
        let request = request
        let seeds = zip(request.urls, request.sources).map { url, source in
            var seed = prepared(Request(url))
            seed.meta[DocumentMetadata.sourceKey] = source
            return seed
        }
        let sitemaps = request.sitemap == .skip ? [] : SiteParts.sitemapRequests(for: request.urls)
        return BareDomains(request.seeds).marking(seeds + sitemaps)
    }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        if module.isCrawling, response.parent == nil, let listing = readSitemap(response) { return listing }
        var output = NodeOutput()
        if let map = module.map {
            if response.parent == nil { map.add(seed: response.url) }
            map.setTitle(response.title, of: response.url)
        } else if response.parent == nil {
            emit(response, to: &output)
        } else if !response.redirectChain.isEmpty, !request.links.accepts(redirect: response.url) {
            // A script has redirected to a URL that the path patterns exclude.
            output.skip(for: .filter)
            return output
        } else if !context.isIndexable(response) {
            output.skip(for: .noindex)
        } else if ScrapedContent.canRead(response) {
            emit(response, to: &output)
        } else {
            output.warn(
                CrawlWarning(
                    "document_unread", subject: "unsupported_type", example: response.url.href,
                    cause: "linked files that are neither text nor PDF have no document",
                    remedy: "download them with mocra crawl --save"))
        }
        if module.isCrawling { followLinks(of: response, &output) }
        return output
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        var output = NodeOutput()
        // A successful response gets here if it forwards to another page, or stands in for one.
        if response.redirectTarget == nil, !response.isSuccess, module.map == nil {
            emit(response, to: &output)
        }
        return output
    }

    /// Follows the accepted pages of a sitemap, or adds them to the map.
    func listed(_ pages: [Request], root: WebURL) -> NodeOutput {
        var output = NodeOutput()
        let accepted = request.links.select(pages, root: root, &output)
        guard let map = module.map else {
            output.follow(contentsOf: accepted.map { prepared($0, root: root) })
            return output
        }
        // A request that bypasses the filter is for a page to which a missing sitemap redirected.
        map.add(accepted.filter { !$0.dontFilter }.map(\.url), fromSitemap: true)
        if map.isFull { output.stop() }
        return output
    }

    var readsSitemaps: Bool { module.isCrawling }

    func sitemapOutput(of response: borrowing Response) -> NodeOutput {
        guard response.parent == nil, let listing = readSitemap(response) else { return NodeOutput() }
        return listing
    }

    /// A seed that is a sitemap or a feed stands for the pages that it lists, anywhere on its site.
    private func readSitemap(_ response: borrowing Response) -> NodeOutput? {
        guard let root = try? WebURL("/", base: response.url) else { return nil }
        var first: WebURL?
        var acceptsAny = false
        var output = SiteParts.readSitemap(response) { pages in
            var ignored = NodeOutput()
            first = first ?? pages.first?.url
            acceptsAny = acceptsAny || !request.links.select(pages, root: root, &ignored).isEmpty
            return listed(pages, root: root)
        }
        if let first, !acceptsAny { output?.warn(Self.allLinksRefused(example: first)) }
        return output
    }

    private static func allLinksRefused(example: WebURL) -> CrawlWarning {
        CrawlWarning(
            "links_refused", example: example.href,
            cause: "no link of the first page was followed, because none is below its path and allowed by"
                + " the patterns",
            remedy: "start higher up, set crawlEntireDomain, or change includePaths and excludePaths")
    }

    private func emit(_ response: borrowing Response, to output: inout NodeOutput) {
        let request = request
        let count = module.tally.documents.add(1, ordering: .relaxed).newValue
        if count >= request.limit { output.stop() }
        guard count <= request.limit else { return }
        let document = ScrapeDocument(response, request.document)
        if let fault = document.fault { module.tally.fault.withLock { $0 = fault } }
        for gap in document.gaps { output.warn(gap) }
        output.emit(document)
    }

    private func followLinks(of response: borrowing Response, _ output: inout NodeOutput) {
        let seed = request.urls[0]
        let rules = request.links
        let follows = request.sitemap != .only
        guard module.map?.takesLinks ?? follows else { return }
        var root = response.meta[Self.rootKey].flatMap { try? WebURL($0) } ?? seed
        if !rules.isWithin(root, response.url) {
            guard response.parent == nil else { return }
            root = rules.root(afterRedirectTo: response.url, links: response.followableLinks.map(\.url))
        }
        let isPlain = root == seed && request.document.render == nil && module.map == nil
        if isPlain, rules.acceptsWholeScope(from: root) { return output.followLinks(of: response) }
        let links = rules.select(response.followableLinks.map { Request(link: $0.url) }, root: root, &output)
        if let map = module.map {
            map.add(links.map(\.url))
            if map.isFull { output.stop() }
        }
        guard follows else { return }
        output.follow(contentsOf: links.map { prepared($0, root: root) })
        let url = response.url
        guard response.parent == nil, request.limit > 1, request.depthMax != 0,
            links.allSatisfy({ $0.url.requestTarget == url.requestTarget }),
            let refused = response.followableLinks.first(where: {
                $0.url.host == url.host && $0.url.path != url.path
            })
        else { return }
        output.warn(Self.allLinksRefused(example: refused.url))
    }

    private func prepared(_ page: Request, root: WebURL? = nil) -> Request {
        var page = page
        if let root, root != request.urls[0] { page.meta[Self.rootKey] = root.href }
        page.render = request.document.render
        return page
    }
}

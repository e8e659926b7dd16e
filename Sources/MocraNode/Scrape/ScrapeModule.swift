import MocraEngine
import MocraFastPath
import Synchronization

/// The module for one request of the scrape API. Its items are documents.
struct ScrapeModule: Module {
    /// What the pages of a run share.
    final class Tally: Sendable {
        let documents = Atomic(0)
        /// Why a scrape's document has no content.
        let fault = Mutex<APIFault?>(nil)
    }

    static let name = "scrape-api"
    /// A map keeps its frontier in memory.
    private static let mapPagesMax = 10_000

    let request: ScrapeRequest
    let tally = Tally()
    /// Set for a map.
    var map: SiteMap?
    /// Set for a job.
    var results: JobResults?
    private var fetchTimeout: Duration?

    init(_ request: ScrapeRequest) { self.request = request }

    var isCrawling: Bool { request.kind == .crawl || request.kind == .map }
    var headers: [HeaderField] { request.document.headers }

    var options: ModuleOptions {
        var options = SiteParts.options(scope: isCrawling ? request.links.scope(of: request.urls[0]) : .any)
        // An action that fails on some pages must not end the job.
        (options.maxInflight, options.maxErrors) = (request.concurrencyMax, 0)
        options.timeout = fetchTimeout
        return options
    }

    var workflow: Workflow {
        let step = ScrapeStep(module: self)
        return SiteParts.workflow(around: step, describeGaps: ScrapeDocument.describe, listed: step.listed)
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
        // It is for links, and would leave out similar pages that the caller has listed.
        if request.kind == .batch { configuration.frontier.trapGuard = false }
        if results == nil {
            configuration.channel.backend = .memory
            // A caller is waiting. One retry covers a pooled connection that the server had closed.
            configuration.crawler.requestMaxRetries = min(configuration.crawler.requestMaxRetries, 1)
        } else if let timeoutMs = request.timeoutMs {
            fetchTimeout = .milliseconds(min(timeoutMs, configuration.download.fetch.timeoutMs))
        }
    }

    /// The count may lack documents that the sink has yet to write. `JobResults` hides any excess.
    func preProcess(_ context: ModuleContext) async throws {
        guard request.kind == .crawl, let results else { return }
        tally.documents.store(try await results.count(), ordering: .relaxed)
    }
}

/// Turns each page into a document or into entries of a map, and follows its links.
private struct ScrapeStep: Node {
    static let key = SiteParts.pageKey
    /// In `meta`: where the site begins, if the seed URL redirected out of its own directory.
    private static let rootKey = "root"

    let module: ScrapeModule

    private var request: ScrapeRequest { module.request }

    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
        request.urls.map { prepared(Request($0)) }
            + (request.sitemap == .skip ? [] : SiteParts.sitemapRequests(for: request.urls))
    }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        var output = NodeOutput()
        if let map = module.map {
            if response.parent == nil { map.add(seed: response.url) }
            map.setTitle(response.title, of: response.url)
        } else if response.parent == nil {
            emit(response, to: &output)
        } else if response.robots.forbidsIndexing(at: response.fetchedAt) {
            output.skip(for: .noindex)
        } else if ScrapeDocument.canRead(response) {
            emit(response, to: &output)
        } else {
            output.warn(
                CrawlWarning(
                    code: "unsupported_type", example: response.url.href,
                    cause: "linked files that are neither text nor PDF have no document",
                    remedy: "download them with mocra crawl --save"))
        }
        if module.isCrawling { followLinks(of: response, &output) }
        return output
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        var output = NodeOutput()
        if response.redirectTarget == nil, module.map == nil { emit(response, to: &output) }
        return output
    }

    /// Takes the pages of a sitemap.
    @Sendable func listed(_ pages: [Request]) -> NodeOutput {
        var output = NodeOutput()
        let accepted = request.links.select(pages, root: request.urls[0], &output)
        guard let map = module.map else {
            output.follow(contentsOf: accepted.map(prepared))
            return output
        }
        // A request that bypasses the filter is for a page to which a missing sitemap redirected.
        map.add(accepted.filter { !$0.dontFilter }.map(\.url), fromSitemap: true)
        if map.isFull { output.stop() }
        return output
    }

    private func emit(_ response: borrowing Response, to output: inout NodeOutput) {
        let count = module.tally.documents.add(1, ordering: .relaxed).newValue
        if count >= request.limit { output.stop() }
        guard count <= request.limit else { return }
        let document = ScrapeDocument(response, request.document)
        if let fault = document.fault { module.tally.fault.withLock { $0 = fault } }
        for gap in document.gaps { output.warn(gap) }
        output.emit(document)
    }

    private func followLinks(of response: borrowing Response, _ output: inout NodeOutput) {
        let (seed, rules, follows) = (request.urls[0], request.links, request.sitemap != .only)
        guard module.map?.takesLinks ?? follows else { return }
        var root = response.meta[Self.rootKey].flatMap { try? WebURL($0) } ?? seed
        if !rules.isWithin(root, response.url) {
            guard response.parent == nil else { return }
            root = response.url
        }
        let isPlain = root == seed && request.document.render == nil && module.map == nil
        if isPlain, rules.acceptsWholeScope(from: root) { return output.followLinks(of: response) }
        let links = rules.select(response.followableLinks.map { Request($0.url) }, root: root, &output)
        if let map = module.map {
            map.add(links.map(\.url))
            if map.isFull { output.stop() }
        }
        guard follows else { return }
        for link in links {
            var next = prepared(link)
            if root != seed { next.meta[Self.rootKey] = root.href }
            output.follow(next)
        }
    }

    private func prepared(_ page: Request) -> Request {
        var page = page
        page.render = request.document.render
        return page
    }
}

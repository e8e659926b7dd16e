import MocraFastPath
import Synchronization

/// A run's renderer, and what its lanes share about rendering.
final class RunRendering: Feature {
    /// A script or style sheet. Sessions do not share them, because they may be personalized.
    struct CodeKey: Hashable, Sendable {
        let module: Int
        let session: String?
        let url: WebURL
        /// The request's headers except `Referer` and `Cookie`, so that a response's `Vary` is respected.
        let headers: [HeaderField]

        /// Nil for a request whose response cannot be cached.
        init?(_ request: FetchRequest, module: Int, session: String?) {
            guard CacheRules.isCacheable(request) else { return nil }
            (self.module, self.session, url) = (module, session, request.url)
            headers = request.headers.filter { !["referer", "cookie"].contains($0.name.lowercased()) }
        }
    }

    private static let contactsMax: Int = 64

    let context: FeatureContext
    let renderer: (any PageRenderer)?
    /// The render mode for steps and requests that have none of their own.
    let mode: RenderMode
    /// Whether the configuration or a step asks for rendering. If not, a single request can still ask for it.
    let isExpected: Bool
    let userAgent: String
    let usage: UsageGate?
    let advisor = Mutex(RenderAdvisor())
    private let code = Mutex(
        LRUCache<CodeKey, (answer: OwnedAnswer, freshUntil: WallClockInstant)>(bytesMax: 64 << 20))
    /// By site: the other sites to which its pages have sent requests.
    private let contacts = Mutex(LRUCache<String, Set<String>>(bytesMax: 4 << 20))

    /// Nil if no page can ask for a browser. Fails a run that is known to need one and has none.
    init?(_ context: FeatureContext, _ usage: UsageGate?) throws(EngineError) {
        let (download, modules) = (context.plan.configuration.download, context.modules)
        let isExpected =
            download.render != .never
            || modules.contains { $0.nodes.contains { $0.rendering?.mode ?? .never != .never } }
        guard isExpected || !modules.allSatisfy({ $0.has(.followsPageLinks) }) else { return nil }
        let renderer = context.plan.fetchRouter.downloader(named: RenderJob.rendererName) as? any PageRenderer
        if isExpected, let reason = renderer.map(\.missingRequirement) ?? RenderJob.noRenderer {
            throw Self.failure(reason)
        }
        self.context = context
        self.renderer = renderer
        self.isExpected = isExpected
        mode = download.render
        userAgent = download.effectiveUserAgent
        self.usage = usage
    }

    func addStages(to pipeline: Pipeline) {
        let stage = RenderStage(self)
        pipeline.document.append(stage)
        pipeline.verdict.append(stage)
        let routes = RouteStage(context)
        pipeline.redirect.append(routes)
        if isExpected { pipeline.output.append(routes) }
    }

    /// Sends a request of a page's browser.
    func fetch(
        _ request: FetchRequest, _ kind: RenderJob.RequestKind, for page: PendingRequest,
        _ services: StageServices
    )
        async throws(FetchError) -> OwnedAnswer
    {
        let module = page.moduleIndex
        if kind == .navigation, request.url.canonicalized() != page.request.url.canonicalized(),
            !context.isInScope(request.url, module: module, isSeed: false)
        {
            throw Subrequest.refusal("the page tried to navigate out of the crawl's scope")
        }
        noteRequest(to: request.url, from: page.request.url)
        let key = kind == .code ? CodeKey(request, module: module, session: page.request.session) : nil
        if let key, let answer = cachedCode(key) { return answer }
        let requestedAt = WallClockInstant.now()
        let subrequest = Subrequest(
            request, for: page.request, of: module, kind == .navigation ? .navigation : .resource)
        let answer =
            if let usage {
                try await usage.fetch(subrequest, isCode: kind == .code, services)
            } else {
                try await services.fetch(subrequest)
            }
        if let key { cache(answer, for: key, requestedAt: requestedAt) }
        return answer
    }

    static func failure(_ reason: String) -> EngineError {
        .fetcher(FetchError(kind: .config, code: "NO_BROWSER", message: reason, isRetryable: false))
    }

    /// The sites whose cookies a page is likely to need.
    func sites(usedBy page: WebURL) -> Set<String> {
        let site = CookieJar.site(of: page)
        return (contacts.withLock { $0.value(for: site) } ?? []).union([site])
    }

    func noteRequest(to url: WebURL, from page: WebURL) {
        let (site, other) = (CookieJar.site(of: page), CookieJar.site(of: url))
        guard other != site else { return }
        contacts.withLock { contacts in
            var known = contacts.value(for: site) ?? []
            guard known.count < Self.contactsMax, known.insert(other).inserted else { return }
            contacts.insert(known, for: site, bytes: 200 + 100 * known.count)
        }
    }

    func cachedCode(_ key: CodeKey) -> OwnedAnswer? {
        code.withLock { $0.value(for: key) }.flatMap { $0.freshUntil > .now() ? $0.answer : nil }
    }

    func cache(_ answer: OwnedAnswer, for key: CodeKey, requestedAt: WallClockInstant) {
        let varies = CacheRules.varyNames(answer.headers).contains { $0 == "cookie" || $0 == "referer" }
        guard answer.status == 200, !answer.isTruncated, !varies,
            CacheRules.isStorable(status: answer.status, answer.headers)
        else { return }
        let end = CacheRules.freshUntil(
            status: 200, answer.headers, requestedAt: requestedAt, receivedAt: .now())
        guard end > .now() else { return }
        var answer = answer
        answer.headers.removeAll { $0.name.lowercased() == "set-cookie" }
        code.withLock { $0.insert((answer, end), for: key, bytes: 4_096 + answer.body.count) }
    }
}

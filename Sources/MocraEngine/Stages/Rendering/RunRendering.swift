import MocraFastPath
import Synchronization

/// A run's renderer, and what its lanes share about rendering.
final class RunRendering: Sendable {
    /// A script or style sheet. Sessions do not share them, because they may be personalized.
    struct CodeKey: Hashable, Sendable {
        let module: Int
        let session: String?
        let url: WebURL
        /// All but `Referer`, so that a response's `Vary` is respected.
        let headers: [HeaderField]

        /// Nil for a request whose response cannot be cached.
        init?(_ request: FetchRequest, module: Int, session: String?) {
            guard CacheRules.isCacheable(request) else { return nil }
            (self.module, self.session, url) = (module, session, request.url)
            headers = request.headers.filter { !["referer", "cookie"].contains($0.name.lowercased()) }
        }
    }

    private static let contactsMax: Int = 64

    let renderer: (any PageRenderer)?
    /// For the steps and requests that have none of their own.
    let mode: RenderMode
    /// Whether the configuration or a step asks for rendering. Requests still can.
    let isExpected: Bool
    let userAgent: String
    let advisor = Mutex(RenderAdvisor())
    private let code = Mutex(
        LRUCache<CodeKey, (answer: OwnedAnswer, freshUntil: WallClockInstant)>(bytesMax: 64 << 20))
    /// By site: the other sites to which its pages have sent requests.
    private let contacts = Mutex(LRUCache<String, Set<String>>(bytesMax: 4 << 20))

    init(_ download: DownloadConfiguration, _ modules: [CompiledModule], _ router: FetchRouter) {
        (renderer, mode, userAgent) = (router.renderer, download.render, download.effectiveUserAgent)
        isExpected =
            download.render != .never
            || modules.contains { $0.nodes.contains { $0.rendering?.mode ?? .never != .never } }
    }

    /// Fails a run that is known to need a browser and has none, before it fetches anything.
    func check() throws(EngineError) {
        guard isExpected, let reason = renderer.map(\.missingRequirement) ?? RenderJob.noRenderer else {
            return
        }
        throw Self.failure(reason)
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

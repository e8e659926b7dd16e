public import MocraFastPath

/// A page that a module wants to fetch.
///
/// A string literal makes a GET request: `let start: [Request] = ["https://example.org/"]`.
///
/// Shape: small, since a page has hundreds of them. Rarely used fields are stored separately, and shared by
/// copies.
public struct Request: Sendable {
    /// Rarely used fields.
    private struct Details: Sendable {
        var method = "GET"
        var headers: [HeaderField] = []
        var body: [UInt8] = []
        var meta: [String: String] = [:]
        var notes: RequestNotes = RequestNotes()
        var timeoutMs: Int?
        var maxRetries: Int?
        var node: NodeKey?
        var session: String?
        var downloader: String?
        var notBefore: WallClockInstant?
        var responseCache: CacheUse?
        var idempotencyKey: String?
        var work: RequestWork?
        var render: RenderOptions?
        var spelling: String?
        var writtenURL: WebURL?
    }

    private final class SharedDetails: Sendable {
        let value: Details
        /// Whether all details but `node` have their defaults.
        let hasOnlyNode: Bool

        init(_ value: Details, hasOnlyNode: Bool = false) {
            self.value = value
            self.hasOnlyNode = hasOnlyNode
        }
    }

    /// Who has chosen a request's URL. It matters until the request is queued, and is not stored.
    package enum Origin: UInt8, Sendable {
        case module
        /// A page, whose links the module follows.
        case link
        /// As `link`, but a stage has refused it.
        case refusedLink
    }

    /// What to fetch. Its fragment is dropped, since no server sees one.
    public var url: WebURL
    /// Within a host, a higher priority is fetched first. Ties go by depth, and then by discovery.
    public var priority = 0
    /// Fetch even if the URL was seen before in this run.
    public var dontFilter = false
    /// Whether it is one level deeper than its parent. False for the entries of a list that is not a page,
    /// such as a sitemap.
    public var isStep = true
    package var origin: Origin = .module
    /// Nil while all details have their defaults.
    private var shared: SharedDetails?

    private var details: Details {
        get { shared?.value ?? Details() }
        set { shared = SharedDetails(newValue) }
    }

    public var method: String {
        get { shared?.value.method ?? "GET" }
        set { details.method = newValue }
    }
    /// Header fields, which override the engine's own.
    public var headers: [HeaderField] {
        get { shared?.value.headers ?? [] }
        set { details.headers = newValue }
    }
    public var body: [UInt8] {
        get { shared?.value.body ?? [] }
        set { details.body = newValue }
    }
    /// Custom values, which are returned with the response.
    public var meta: [String: String] {
        get { shared?.value.meta ?? [:] }
        set { details.meta = newValue }
    }
    /// The total timeout of one fetch; nil for the module's or the configuration's.
    /// Units: milliseconds.
    public var timeoutMs: Int? {
        get { shared?.value.timeoutMs }
        set { details.timeoutMs = newValue }
    }
    /// The upper limit for its retries; nil uses the configuration.
    public var maxRetries: Int? {
        get { shared?.value.maxRetries }
        set { details.maxRetries = newValue }
    }
    /// The step that parses the response; nil for the step that made the request.
    public var node: NodeKey? {
        get { shared?.value.node }
        set {
            var value = details
            value.node = newValue
            shared = SharedDetails(value, hasOnlyNode: shared?.hasOnlyNode ?? true)
        }
    }

    /// The name of the session whose cookie jar it uses. Nil uses the module's jar, or any session of its
    /// pool. Pass a page's session to continue in it.
    public var session: String? {
        get { shared?.value.session }
        set { details.session = newValue }
    }
    /// The downloader that fetches it, as `Engine.use(_:named:)` names it; nil for the run's.
    public var downloader: String? {
        get { shared?.value.downloader }
        set { details.downloader = newValue }
    }

    /// The earliest time at which it is fetched, or nil. The run waits for it, also after a resume.
    public var notBefore: WallClockInstant? {
        get { shared?.value.notBefore }
        set { details.notBefore = newValue }
    }

    /// Its policy for the run's `ResponseCache`; nil uses the module's.
    public var responseCache: CacheUse? {
        get { shared?.value.responseCache }
        set { details.responseCache = newValue }
    }

    /// Its identity in this run, instead of its URL, method and body. Any other request with this key is a
    /// duplicate. Use it for URLs that contain a token or a time.
    ///
    /// With an unsafe method it is also sent as `Idempotency-Key`, so that a server can recognize a retry.
    ///
    /// Source: draft-ietf-httpapi-idempotency-key-header-06 §2.
    public var idempotencyKey: String? {
        get { shared?.value.idempotencyKey }
        set { details.idempotencyKey = newValue?.isEmpty == true ? nil : newValue }
    }

    /// How a browser renders the page. Nil: as `download_config.render` says.
    public var render: RenderOptions? {
        get { shared?.value.render }
        set { if newValue != shared?.value.render { details.render = newValue } }
    }

    /// What mocra's features keep with the request. The user's `meta` cannot reach them.
    package var notes: RequestNotes {
        get { shared?.value.notes ?? RequestNotes() }
        set { if newValue != notes { details.notes = newValue } }
    }

    package var work: RequestWork? {
        get { shared?.value.work }
        set { if newValue != shared?.value.work { details.work = newValue } }
    }

    /// The path and query as they were written, if `url` spells them differently. See `sentURL`.
    package var spelling: String? {
        get { shared?.value.spelling }
        set { if newValue != shared?.value.spelling { details.spelling = newValue } }
    }

    /// The link as its page had it, if a shortcut has changed `url`.
    package var writtenURL: WebURL? {
        get { shared?.value.writtenURL }
        set { if newValue != shared?.value.writtenURL { details.writtenURL = newValue } }
    }

    /// Whether it is a GET request without headers, `meta` or other details.
    package var isPlain: Bool { shared == nil }

    /// A GET request.
    public init(_ url: WebURL) {
        self.url = url
    }

    /// A GET request for a link of a page.
    package init(link url: WebURL) {
        self.url = url
        origin = .link
    }

    /// A GET request for the URL that `text` spells.
    ///
    /// Errors: `URLError` when it is not an http or https URL.
    public init(_ text: String, base: WebURL? = nil) throws(URLError) {
        self.init(try WebURL(text, base: base))
    }
}

extension Request: ExpressibleByStringLiteral {
    /// A GET request for a URL literal. An invalid literal traps.
    public init(stringLiteral value: String) {
        do {
            self.init(try WebURL(value))
        } catch {
            preconditionFailure("the literal \"\(value)\" is not a URL: \(error)")
        }
    }
}

extension Request {
    /// The `Idempotency-Key` header. Nil without a key, or if the method is safe.
    package var idempotencyField: HeaderField? {
        guard let idempotencyKey, !isSafe else { return nil }
        return HeaderField("Idempotency-Key", idempotencyKey)
    }

    /// The deduplication key within a run. It is the `idempotencyKey` if there is one. Otherwise it covers
    /// the URL, the method and body unless it is a plain GET, the `work` salt and the browser actions.
    ///
    /// `namespace` keeps the modules of one engine apart, and is the same in every process. Complexity:
    /// O(length of URL and body).
    package func identity(namespace: UInt64) -> URLFingerprint {
        var fingerprint = url.fingerprint
        if let idempotencyKey {
            // The prefix cannot collide with a URL.
            fingerprint = URLFingerprint(Array("key \(idempotencyKey)".utf8).span)
        } else if shared != nil, method != "GET" || !body.isEmpty {
            let other = URLFingerprint((Array(method.utf8) + [0] + body).span)
            fingerprint = URLFingerprint(
                high: fingerprint.high ^ other.high, low: fingerprint.low &+ other.low)
        }
        if let salt = work?.salt, salt != 0, idempotencyKey == nil {
            fingerprint = fingerprint.mixed(with: URLFingerprint(high: 0, low: salt))
        }
        if let actions = shared?.value.render?.actionsFingerprint, idempotencyKey == nil {
            fingerprint = fingerprint.mixed(with: actions)
        }
        return Self.identity(ofGet: fingerprint, namespace: namespace)
    }

    /// The identity of a GET request without an idempotency key, from the fingerprint of its URL.
    package static func identity(ofGet url: URLFingerprint, namespace: UInt64) -> URLFingerprint {
        URLFingerprint(high: url.high ^ namespace, low: url.low)
    }

    /// Whether it has nothing but its URL.
    var isBare: Bool { shared == nil && isBareForItsStep }

    /// As `isBare`, except that it may name its step.
    var isBareForItsStep: Bool { shared?.hasOnlyNode != false && priority == 0 && !dontFilter }
}

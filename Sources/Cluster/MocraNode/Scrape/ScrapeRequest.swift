import MocraEngine
import MocraFastPath

/// The validated body of a scrape, map, crawl or batch scrape.
struct ScrapeRequest: Sendable {
    enum Kind: String, Sendable, Codable {
        case scrape, map, crawl, batch
    }

    enum SitemapUse: String, Sendable, CaseIterable {
        case include, skip, only
    }

    static let urlsMax = 10_000
    static let crawlLimits = 1...100_000_000
    static let mapLimits = 1...100_000
    static let depths = 0...10_000
    static let delaySecondsMax = 60
    static let concurrencies = 1...10_000
    static let timeoutsMs = 1...300_000

    let kind: Kind
    private(set) var urls: [WebURL] = []
    /// Each of `urls` as the caller wrote it.
    private(set) var sources: [String] = []
    /// The invalid URLs that a batch skips.
    private(set) var invalidURLs: [String] = []
    private(set) var document = DocumentOptions()
    private(set) var links = ScrapeLinkFilter()
    var sitemap = SitemapUse.skip
    /// The most documents or links.
    private(set) var limit = Int.max
    private(set) var depthMax: Int?
    private(set) var delayMs = 0
    private(set) var concurrencyMax: Int?
    /// The timeout of a whole scrape or map, or of each fetch of a job.
    private(set) var timeoutMs: Int?
    /// The lowercase words that the URLs of a map must contain.
    private(set) var searchWords: [Substring] = []

    init(kind: Kind) { self.kind = kind }

    init(_ kind: Kind, json: String) throws(APIError) {
        self.kind = kind
        let fields = try RequestFields(json: json)
        try fields.refuse(["webhook", "zeroDataRetention", "threatProtection", "alexandria"])
        var pageFields = fields
        switch kind {
        case .scrape: break
        case .map: try readMap(fields)
        case .crawl:
            try readCrawl(fields)
            pageFields = try RequestFields(fields["scrapeOptions"], named: "scrapeOptions")
        case .batch: try readBatch(fields)
        }
        timeoutMs = try pageFields.integer("timeout", Self.timeoutsMs)
        if kind != .map { document = try DocumentOptions(pageFields) }
        guard kind != .batch else { return }
        let text = try fields.requiredText("url")
        do {
            (urls, sources) = ([try Self.url(text)], [text])
        } catch {
            throw fields.unusable("url", error.message)
        }
    }

    var seeds: [Seed] { zip(urls, sources).map { Seed($0, writtenAs: $1) } }

    private mutating func readMap(_ fields: RequestFields) throws(APIError) {
        try fields.refuse(["location"])
        sitemap = try fields.choice("sitemap") ?? .include
        limit = try fields.integer("limit", Self.mapLimits) ?? 5_000
        links = try ScrapeLinkFilter(map: fields)
        searchWords = try fields.text("search")?.lowercased().split(separator: " ", maxSplits: 20) ?? []
    }

    private mutating func readCrawl(_ fields: RequestFields) throws(APIError) {
        try fields.refuse(["prompt", "ignoreRobotsTxt", "robotsUserAgent"])
        // n8n still sends the name from version 1 of the API.
        let ignoresSitemap = try fields.flag("ignoreSitemap") == true
        sitemap = try fields.choice("sitemap") ?? (ignoresSitemap ? .skip : .include)
        limit = try fields.integer("limit", Self.crawlLimits) ?? 10_000
        depthMax = try fields.integer("maxDiscoveryDepth", Self.depths)
        concurrencyMax = try fields.integer("maxConcurrency", Self.concurrencies)
        if let delay = fields["delay"] {
            guard let seconds = delay.double, (0...Double(Self.delaySecondsMax)).contains(seconds) else {
                var fault = fields.invalid("delay", accepted: "0 to \(Self.delaySecondsMax) seconds")
                if delay.kind == .number { fault.status = 422 }
                throw fault
            }
            delayMs = Int(seconds * 1_000)
        }
        links = try ScrapeLinkFilter(crawl: fields)
    }

    private mutating func readBatch(_ fields: RequestFields) throws(APIError) {
        try fields.refuse(["appendToId"])
        concurrencyMax = try fields.integer("maxConcurrency", Self.concurrencies)
        let ignoresInvalid = try fields.flag("ignoreInvalidURLs") ?? true
        guard fields["urls"] != nil else { throw APIError(400, "field", "urls is required") }
        for (index, text) in try fields.texts("urls", max: Self.urlsMax).enumerated() {
            do {
                urls.append(try Self.url(text))
                sources.append(text)
            } catch {
                guard ignoresInvalid else { throw fields.unusable("urls[\(index)]", error.message) }
                invalidURLs.append(text)
            }
        }
        guard !urls.isEmpty else { throw fields.unusable("urls", "there is no valid URL") }
    }

    /// A URL without a scheme, such as `example.org/docs`, gets `https`.
    private static func url(_ text: String) throws(APIError) -> WebURL {
        let head = text.utf8.prefix { $0 != UInt8(ascii: "/") }
        let afterColon = head.drop { $0 != UInt8(ascii: ":") }.dropFirst()
        let hasPort = !afterColon.isEmpty && afterColon.allSatisfy { (48...57).contains($0) }
        let isBare = !head.isEmpty && (hasPort || !head.contains(UInt8(ascii: ":")))
        let url: WebURL
        do {
            url = try WebURL(isBare ? "https://" + text : text)
        } catch {
            throw APIError(422, "url", Redaction.describe(error, in: text))
        }
        guard !url.hasCredentials else {
            throw APIError(422, "url", "credentials in a URL are not sent: use an Authorization header")
        }
        return url
    }
}

/// The bodies of the scrape API, for the OpenAPI document.
enum ScrapeSchemas {
    private static func optional(_ members: KeyValuePairs<String, APISchema>) -> [APISchema.Member] {
        members.map { .init($0.key, $0.value, isRequired: false) }
    }

    private static func names<Choice: RawRepresentable<String> & CaseIterable>(_ type: Choice.Type)
        -> APISchema
    {
        .choice(Choice.allCases.map(\.rawValue))
    }

    private static func response(_ members: [APISchema.Member]) -> APISchema {
        .object([.init("success", .boolean)] + members)
    }

    // MARK: Requests

    private static func action(_ kind: PageActions.Kind, _ members: [APISchema.Member] = []) -> APISchema {
        .openObject([.init("type", .choice([kind.rawValue]))] + members)
    }

    private static let actions = APISchema.either([
        action(.wait, optional(["milliseconds": .integer(PageActions.waitsMs), "selector": .string])),
        action(.click, [.init("selector", .string)]), action(.write, [.init("text", .string)]),
        action(.press, [.init("key", .string)]),
        action(.scroll, optional(["direction": names(PageActions.Direction.self), "selector": .string])),
        action(.executeJavascript, [.init("script", .string)]), action(.scrape), action(.screenshot),
    ])
    private static let format = names(DocumentOptions.Format.self)
    private static let sitemap = names(ScrapeRequest.SitemapUse.self)
    private static let url = [APISchema.Member("url", .string)]
    private static let page = optional([
        "formats": .array(.either([format, .openObject([.init("type", format)])])),
        "onlyMainContent": .boolean,
        "includeTags": .array(.string), "excludeTags": .array(.string), "headers": .map(.string),
        "timeout": .integer(ScrapeRequest.timeoutsMs), "waitFor": .integer(PageActions.waitsMs),
        "actions": .array(actions),
    ])

    static let scrape = APISchema.openObject(url + page)
    static let map = APISchema.openObject(
        url
            + optional([
                "search": .string, "sitemap": sitemap, "includeSubdomains": .boolean,
                "ignoreQueryParameters": .boolean, "limit": .integer(ScrapeRequest.mapLimits),
                "timeout": .integer(ScrapeRequest.timeoutsMs),
            ]))
    static let crawl = APISchema.openObject(
        url
            + optional([
                "limit": .integer(ScrapeRequest.crawlLimits),
                "maxDiscoveryDepth": .integer(ScrapeRequest.depths),
                "includePaths": .array(.string), "excludePaths": .array(.string), "regexOnFullURL": .boolean,
                "sitemap": sitemap, "ignoreSitemap": .boolean, "ignoreQueryParameters": .boolean,
                "crawlEntireDomain": .boolean,
                "allowSubdomains": .boolean, "allowExternalLinks": .boolean, "delay": .number,
                "maxConcurrency": .integer(ScrapeRequest.concurrencies), "scrapeOptions": .openObject(page),
            ]))
    static let batch = APISchema.openObject(
        [.init("urls", .array(.string))] + page
            + optional([
                "ignoreInvalidURLs": .boolean, "maxConcurrency": .integer(ScrapeRequest.concurrencies),
            ]))

    // MARK: Responses

    private static let warning = optional(["warning": .string])
    private static let document = APISchema.object(
        [.init("metadata", .map(.scalar))] + warning
            + optional([
                "markdown": .string, "html": .string, "rawHtml": .string, "links": .array(.string),
                "screenshot": .string, "actions": .map(.array(.anything)),
            ]))

    static let fault = response(
        [.init("error", .string), .init("code", .string)] + optional(["details": .string]))
    static let scraped = response([.init("data", document)])
    static let mapped = response(
        [.init("links", .array(.object(url + optional(["title": .string]))))] + warning)
    static let started = response([.init("id", .string)] + url + optional(["invalidURLs": .array(.string)]))
    static let credits = response([
        .init("data", .object(["remainingCredits", "planCredits"].map { .init($0, .integer(nil)) }))
    ])
    static let cancelled = response([.init("status", .choice(["cancelled"]))])
    static let status = response(
        [
            .init("status", .choice(JobStatus.names)), .init("completed", .integer(nil)),
            .init("total", .integer(nil)), .init("creditsUsed", .integer(nil)), .init("expiresAt", .string),
            .init("data", .array(document)),
        ] + optional(["next": .string, "error": .string]) + warning)
    static let errors = response(
        [
            .init(
                "errors",
                .array(.object(["id", "timestamp", "url", "code", "error"].map { .init($0, .string) }))),
            .init("robotsBlocked", .array(.string)),
        ] + warning)
}

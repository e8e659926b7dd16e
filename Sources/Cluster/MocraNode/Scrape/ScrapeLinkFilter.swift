import MocraEngine
import MocraFastPath

/// Which links a crawl or a map accepts. The node's own filters apply as well.
struct ScrapeLinkFilter: Sendable {
    static let patternsMax = 100
    /// How long the caller's patterns may search the links of one page, on a loop that other runs share.
    private static let searchMsMax = 5_000

    private var staysBelowRoot = true
    private var allowsSubdomains = false
    private var allowsExternal = false
    private var dropsQueries = false
    private var matchesFullURL = false
    private var included = URLPatterns([])
    private var excluded = URLPatterns([])

    init() {}

    init(map fields: RequestFields) throws(APIError) {
        allowsSubdomains = try fields.flag("includeSubdomains") ?? true
        dropsQueries = try fields.flag("ignoreQueryParameters") ?? true
    }

    init(crawl fields: RequestFields) throws(APIError) {
        staysBelowRoot = try fields.flag("crawlEntireDomain") != true
        allowsSubdomains = try fields.flag("allowSubdomains") ?? false
        allowsExternal = try fields.flag("allowExternalLinks") ?? false
        dropsQueries = try fields.flag("ignoreQueryParameters") ?? false
        matchesFullURL = try fields.flag("regexOnFullURL") ?? false
        included = URLPatterns(try Self.patterns("includePaths", fields))
        excluded = URLPatterns(try Self.patterns("excludePaths", fields))
    }

    private static func patterns(_ member: String, _ fields: RequestFields) throws(APIError) -> [TextPattern]
    {
        try fields.entries(member, max: patternsMax).map { text throws(APIError) in
            do {
                return try TextPattern(text)
            } catch {
                throw fields.unusable(member, "\(error)")
            }
        }
    }

    /// The hosts to which links, redirects and scripts may lead.
    func scope(of seed: WebURL) -> CrawlScope {
        // Subdomains are named even beside `*`, because named hosts get the caller's headers.
        let patterns = [allowsSubdomains ? "*.\(Self.site(of: seed))" : nil, allowsExternal ? "*" : nil]
        return CrawlScope(seeds: [seed], allowing: patterns.compactMap { try? $0.map(HostPattern.init) })
    }

    /// Whether the rules accept every URL in `scope` unchanged, so that links need no further filtering.
    func acceptsWholeScope(from root: WebURL) -> Bool {
        included.isEmpty && excluded.isEmpty && !dropsQueries && !allowsExternal && directory(of: root) == "/"
    }

    /// Whether a URL is part of the site that begins at `root`. The links of other pages are not followed.
    func isWithin(_ root: WebURL, _ url: WebURL) -> Bool {
        isWithin(site: Self.site(of: root), directory(of: root), url)
    }

    /// Where the site begins if the seed has redirected to `target`, outside its own directory. A target such
    /// as `/v3/intro` is a first chapter, unless it has links below itself.
    func root(afterRedirectTo target: WebURL, links: [WebURL]) -> WebURL {
        let isDirectory = links.contains {
            $0.path != target.path && $0.host == target.host && isWithin(target, $0)
        }
        return isDirectory ? target : (try? WebURL(".", base: target)) ?? target
    }

    /// Whether the path patterns allow the target of a redirect.
    @Sendable func accepts(redirect target: WebURL) -> Bool {
        matchesPatterns(target, ExtractionFaults(), until: .now().advanced(byMs: Self.searchMsMax)) == true
    }

    /// The requests that the rules accept. The others are counted in `output`.
    func select(_ requests: [Request], root: WebURL, _ output: inout NodeOutput) -> [Request] {
        let (site, directory) = (Self.site(of: root), directory(of: root))
        let (faults, deadline) = (ExtractionFaults(), LoopInstant.now().advanced(byMs: Self.searchMsMax))
        var accepted: [Request] = []
        for var request in requests {
            let isExternal = allowsExternal && Self.site(of: request.url) != site
            guard isExternal || isWithin(site: site, directory, request.url) else { continue }
            if dropsQueries, request.url.query != nil,
                let bare = try? WebURL(request.url.origin + request.url.path)
            {
                request.url = bare
            }
            guard let isWanted = matchesPatterns(request.url, faults, until: deadline) else {
                output.warn(
                    CrawlWarning("pattern_limit", example: request.url.href))
                break
            }
            if isWanted { accepted.append(request) }
        }
        output.skip(requests.count - accepted.count, for: .filter)
        return accepted
    }

    /// Whether the include and exclude patterns allow the URL. Nil if the search took too long.
    private func matchesPatterns(_ url: WebURL, _ faults: ExtractionFaults, until deadline: LoopInstant)
        -> Bool?
    {
        if included.isEmpty, excluded.isEmpty { return true }
        let url = matchesFullURL ? url.canonicalized() : url
        func matches(_ patterns: URLPatterns) -> Bool {
            faults.fault == nil && patterns.match(url, pathOnly: !matchesFullURL, faults: faults)
        }
        let isWanted = (included.isEmpty || matches(included)) && !matches(excluded)
        return faults.fault == nil && LoopInstant.now() < deadline ? isWanted : nil
    }

    private func isWithin(site: Substring, _ directory: String, _ url: WebURL) -> Bool {
        guard Self.site(of: url) == site else { return allowsSubdomains && url.host.hasSuffix(".\(site)") }
        return url.path.utf8.starts(with: directory.utf8) || url.path == directory.dropLast()
    }

    /// The path below which a crawl stays, with its final slash. `a.html` is a file; `3.11` is not.
    private func directory(of root: WebURL) -> String {
        // A sitemap's own path says nothing about that of its pages.
        let isSitemap =
            root.path.hasPrefix("/sitemap") && [".xml", ".gz", ".txt"].contains(where: root.path.hasSuffix)
        guard staysBelowRoot, !isSitemap, let slash = root.path.lastIndex(of: "/") else { return "/" }
        let name = root.path[slash...].dropFirst()
        let isFile = name.contains(".") && name.split(separator: ".").last?.first?.isLetter == true
        return name.isEmpty || isFile ? String(root.path[...slash]) : root.path + "/"
    }

    static func site(of url: WebURL) -> Substring {
        url.host.hasPrefix("www.") ? url.host.dropFirst(4) : url.host
    }
}

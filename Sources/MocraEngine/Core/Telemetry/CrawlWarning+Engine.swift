// The warnings that the engine itself reports, with their codes and texts.

package import MocraFastPath

extension CrawlWarning {
    static let trapCode = "trap"
    static let hostBlockedCode = "host_blocked"

    /// A warning about the host of `url`, with `url` as its example.
    private init(
        _ code: String, at url: WebURL, severity: Severity? = nil, count: Int = 1, cause: String? = nil,
        remedy: String? = nil
    ) {
        self.init(
            code, subject: String(url.host), severity: severity, count: count, example: url.href,
            cause: cause, remedy: remedy)
    }

    // MARK: Frontier

    package static func trap(_ url: WebURL, isPersistent: Bool) -> CrawlWarning {
        CrawlWarning(
            trapCode, at: url,
            cause: "URLs were \(isPersistent ? "deferred" : "skipped") because their pattern keeps generating"
                + " links without new content",
            remedy: "to fetch them, \(isPersistent ? "resume" : "crawl again") with"
                + " --set frontier.trap_guard=false; if they contain session ids, use --cookies")
    }

    static func outOfScope(_ hosts: OutOfScopeHosts, count: Int) -> CrawlWarning? {
        let top = hosts.ranked.prefix(5)
        guard let first = top.first else { return nil }
        let host = first.key.allSatisfy(isPlain) ? first.key : "HOST"
        let list = top.map { "\($0.key) (\(HumanText.count($0.value)))" }.joined(separator: ", ")
        return CrawlWarning(
            "out_of_scope", count: count,
            cause: "URLs on other hosts were not fetched, most often \(list)",
            remedy: "to include a host, crawl again with --allow-host \(host) (in a module: options.hosts)")
    }

    /// - Parameter directory: Where the crawl is stored; nil for a crawl in memory.
    static func seedsUnread(_ count: Int, outcome: RunOutcome, directory: String?) -> CrawlWarning {
        let limit = outcome == .limited(.maxPages) ? " and a higher --max-pages" : ""
        return CrawlWarning(
            "seeds_unread", count: count,
            remedy: directory.map { resumption(of: $0, limit: limit) }
                ?? "crawl again without --no-state, so that you can resume")
    }

    /// A node keeps each run in `runs/ID`, which the command refuses to resume.
    private static func resumption(of directory: String, limit: String) -> String {
        let names = directory.split(separator: "/").suffix(2)
        guard names.first == "runs", let run = names.last.flatMap({ UUIDv7(String($0)) }) else {
            return "resume with `mocra crawl --resume \(directory)`\(limit)"
        }
        return "raise the run's limit if it has reached one, and run `mocra runs \(run) --resume`"
    }

    /// A host name may contain shell syntax, which must not end up in a suggested command.
    private static func isPlain(_ character: Character) -> Bool {
        character.isLetter || character.isNumber || character == "." || character == "-"
    }

    // MARK: Limits

    static func urlTooLong(_ url: WebURL, parent: WebURL?, limit: Int) -> CrawlWarning {
        let hasLongParent = parent.map { $0.href.utf8.count > limit / 3 && $0.path == url.path } ?? false
        if hasLongParent || url.href.utf8.count <= limit {
            return CrawlWarning("growing_url", at: url)
        }
        return CrawlWarning(
            "url_length_limit", at: url,
            severity: limit == FrontierConfiguration().maxURLLength ? .limit : .warning,
            cause: "URLs longer than \(HumanText.count(limit)) bytes were not fetched")
    }

    static func responseTooLarge(_ url: WebURL, limit: Int, isDefault: Bool) -> CrawlWarning {
        CrawlWarning(
            "response_size_limit", at: url,
            severity: isDefault ? .limit : .warning,
            cause: "responses were truncated at \(HumanText.bytes(limit))")
    }

    package static func tooManyLinks(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("link_limit", at: url)
    }

    /// Does not change the exit code, because such a chain is usually endless.
    static func tooManyRedirects(_ url: WebURL, limit: Int) -> CrawlWarning {
        CrawlWarning(
            "redirect_limit", at: url,
            cause: "redirect chains were abandoned after \(HumanText.count(limit, "redirect"))")
    }

    // MARK: Sites

    static func responseIncomplete(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("response_incomplete", at: url)
    }

    package static func pagesFailed(_ url: WebURL, _ kind: ErrorKind) -> CrawlWarning {
        CrawlWarning(
            "pages_failed", at: url,
            cause: "pages failed and gave no items, the first with \(kind.rawValue)",
            remedy: "crawl again later, or make such failures dead letters with policy.overrides")
    }

    package static func nextPageFailed(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            "pagination_failed", at: url,
            cause: "pagination ended early because the next page could not be fetched: \(reason)",
            remedy: "inspect it with mocra fetch; if the site limits requests, use a longer --delay")
    }

    package static func redirectRefused(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning("redirect_refused", at: url, cause: "the results of forms were not fetched: \(reason)")
    }

    package static func sharedRedirect(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("shared_redirect", at: url)
    }

    package static func sharedSearch(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("shared_search", at: url)
    }

    package static func staleForm(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("form_rejected", at: url)
    }

    package static func loginExpired(_ url: WebURL, isPersistent: Bool) -> CrawlWarning {
        CrawlWarning(
            "login_required", at: url,
            remedy: isPersistent
                ? "run mocra dlq requeue --all, and resume with fresh cookies or the module's `login`"
                : "crawl again with fresh cookies, or give the module a `login`")
    }

    package static func loginRejected(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("login_rejected", at: url)
    }

    package static let leftOutCode: String = "left_out"

    package static func selectorFailed(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            "selector_failed", at: url,
            cause: "a selector failed, so its field is empty: \(reason)")
    }

    package static func redirectLoop(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("redirect_cycle", at: url)
    }

    package static func needsJavaScript(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("needs_javascript", at: url)
    }

    static func robotsUnavailable(_ url: WebURL, of home: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            "robots_unavailable", subject: home.origin, example: url.href,
            cause: "pages were not fetched because the request for robots.txt failed: \(reason)",
            remedy: "crawl again later, or use --robots ignore if you have permission")
    }

    static func robotsTruncated(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "robots_truncated", example: url.href,
            cause:
                "robots.txt is longer than \(RobotsParser.bytesMax >> 10) KiB, and its later"
                + " rules were ignored")
    }

    static func hostBlocked(_ url: WebURL, count: Int, isPersistent: Bool) -> CrawlWarning {
        CrawlWarning(
            hostBlockedCode, at: url, count: count,
            remedy: (isPersistent ? "wait, run mocra dlq requeue --all, and resume" : "wait, and crawl again")
                + " with a longer --delay")
    }

    // MARK: Sitemaps

    package static func sitemapUnreadable(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning("sitemap_unreadable", at: url, cause: "a sitemap could not be read: \(reason)")
    }

    package static func sitemapMissing(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "sitemap_missing", example: url.href, remedy: "pass the sitemap as a seed URL with --sitemap")
    }

    package static func sitemapLimit(_ url: WebURL, _ limits: SitemapLimits) -> CrawlWarning {
        CrawlWarning(
            "sitemap_limit", at: url,
            cause: "a sitemap exceeds \(HumanText.bytes(limits.decodedBytesMax)) or"
                + " \(limits.indexDepthMax) levels of indexes")
    }
}

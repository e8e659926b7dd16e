// The warnings that the engine itself reports, with their codes and texts.

import MocraFastPath

extension CrawlWarning {
    static let trapCode = "trap"
    static let hostBlockedCode = "host_blocked"
    private static let cookieRemedy = "use --cookies or --cookie-file (in a module: options.session = true)"

    /// A warning about the host of `url`, with `url` as its example.
    private init(
        _ code: String, at url: WebURL, severity: Severity = .warning, count: Int = 1, cause: String,
        remedy: String
    ) {
        self.init(
            code: code, subject: String(url.host), severity: severity, count: count, example: url.href,
            cause: cause, remedy: remedy)
    }

    // MARK: Frontier

    static func trap(_ url: WebURL, isPersistent: Bool) -> CrawlWarning {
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
            code: "out_of_scope", count: count,
            cause: "URLs on other hosts were not fetched, most often \(list)",
            remedy: "to include a host, crawl again with --allow-host \(host) (in a module: options.hosts)")
    }

    /// - Parameter directory: Where the crawl is stored; nil for a crawl in memory.
    static func seedsUnread(_ count: Int, outcome: RunOutcome, directory: String?) -> CrawlWarning {
        let limit = outcome == .limited(.maxPages) ? " and a higher --max-pages" : ""
        return CrawlWarning(
            code: "seeds_unread", count: count,
            cause: "the crawl stopped before the end of its seed list, and the ledger omits the unread seeds",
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
        if let parent, parent.href.utf8.count > limit / 3, parent.path == url.path {
            return CrawlWarning(
                "growing_url", at: url, cause: "URLs grew from link to link beyond frontier.max_url_length",
                remedy: "this is usually a trap, which --exclude avoids")
        }
        return CrawlWarning(
            "url_length_limit", at: url,
            severity: limit == FrontierConfiguration().maxURLLength ? .limit : .warning,
            cause: "URLs longer than \(HumanText.count(limit)) bytes were not fetched",
            remedy: "crawl again with a higher --set frontier.max_url_length=N, or --exclude them")
    }

    static func responseTooLarge(_ url: WebURL, limit: Int) -> CrawlWarning {
        CrawlWarning(
            "response_size_limit", at: url,
            severity: limit == FetchConfiguration().maxResponseSizeBytes ? .limit : .warning,
            cause: "responses were truncated at \(HumanText.bytes(limit))",
            remedy: "crawl again with a higher --set download_config.max_response_size=SIZE")
    }

    static func tooManyLinks(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "link_limit", at: url, severity: .limit,
            cause: "pages have more links than are extracted from one page",
            remedy: "use --sitemap, or list the remaining URLs in --from FILE")
    }

    /// Does not change the exit code, because such a chain is usually endless.
    static func tooManyRedirects(_ url: WebURL, limit: Int) -> CrawlWarning {
        CrawlWarning(
            "redirect_limit", at: url,
            cause: "redirect chains were abandoned after \(HumanText.count(limit, "redirect"))",
            remedy: "if they do end, crawl again with a higher --set download_config.max_redirects=N")
    }

    // MARK: Sites

    static func responseIncomplete(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "response_incomplete", at: url, cause: "response bodies ended early and may be incomplete",
            remedy: "inspect one with mocra fetch, or try --header 'Accept-Encoding: identity'")
    }

    static func pagesFailed(_ url: WebURL, _ kind: ErrorKind) -> CrawlWarning {
        CrawlWarning(
            "pages_failed", at: url, cause: "pages failed and gave no items, the first with \(kind.rawValue)",
            remedy: "crawl again later, or make such failures dead letters with policy.overrides")
    }

    static func nextPageFailed(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            "pagination_failed", at: url,
            cause: "pagination ended early because the next page could not be fetched: \(reason)",
            remedy: "inspect it with mocra fetch; if the site limits requests, use a longer --delay")
    }

    static func redirectRefused(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            "redirect_refused", at: url, cause: "the results of forms were not fetched: \(reason)",
            remedy: "if robots.txt forbids them and you have permission, use --robots ignore")
    }

    static func sharedRedirect(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "shared_redirect", at: url,
            cause: "several links redirect to one result page, which was fetched for only one of them",
            remedy: "if each link changes that page, pass the links along an edge instead of following them")
    }

    static func sharedSearch(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "shared_search", at: url,
            cause: "the next page omits this query, so it may show another search of the same session",
            remedy: "repeat the query in that request, or give each search its own session or cookiejar")
    }

    static func staleForm(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "form_rejected", at: url,
            cause:
                "forms were sent back after a new login, perhaps because their tokens were the old session's",
            remedy: "fetch the form's page once per item, along an edge")
    }

    static func loginExpired(_ url: WebURL, isPersistent: Bool) -> CrawlWarning {
        CrawlWarning(
            "login_required", at: url,
            cause: "pages were sent to the login form: the session has expired, or may not open them",
            remedy: isPersistent
                ? "run mocra dlq requeue --all, and resume with fresh cookies or the module's `login`"
                : "crawl again with fresh cookies, or give the module a `login`")
    }

    static func loginRejected(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "login_rejected", at: url, cause: "the site showed its login form again after the login",
            remedy: "check the user name and password, and that options.session is true")
    }

    static func filterCombinations(_ url: WebURL, count: Int) -> CrawlWarning {
        CrawlWarning(
            code: "filter_combinations", subject: "\(url.host)\(url.path)", count: count, example: url.href,
            cause: "combinations of query parameters multiply the URLs of this page without new content",
            remedy: "--exclude the filter parameters")
    }

    static func selectorFailed(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            "selector_failed", at: url, cause: "a selector failed, so its field is empty: \(reason)",
            remedy: "try it with mocra shell")
    }

    static func redirectLoop(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "redirect_cycle", at: url, cause: "URLs redirect back to themselves",
            remedy: "if the site expects a cookie, \(cookieRemedy)")
    }

    static func cookieGate(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("cookie_gate", at: url, cause: "pages seem to require cookies", remedy: cookieRemedy)
    }

    /// Has no example, because a session id is a credential.
    static func sessionIDs(named name: String, count: Int, on url: WebURL) -> CrawlWarning {
        CrawlWarning(
            code: "session_ids", subject: String(url.host), count: count,
            cause: "the session id parameter \"\(name)\" was removed from links",
            remedy: "if pages are missing, use --cookies or --set frontier.strip_session_ids=false")
    }

    static func needsJavaScript(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "needs_javascript", at: url,
            cause: "pages are almost empty without JavaScript",
            remedy:
                "use --render auto (step key: render = \"auto\"), try --sitemap, or crawl the site's JSON API"
        )
    }

    static func robotsUnavailable(_ url: WebURL, of home: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            code: "robots_unavailable", subject: home.origin, example: url.href,
            cause: "pages were not fetched because the request for robots.txt failed: \(reason)",
            remedy: "crawl again later, or use --robots ignore if you have permission")
    }

    static func robotsTruncated(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            code: "robots_truncated", example: url.href,
            cause:
                "robots.txt is longer than \(RobotsParser.bytesMax >> 10) KiB, and its later"
                + " rules were ignored",
            remedy: "read the rest, and pass what it disallows to --exclude")
    }

    static func hostBlocked(_ url: WebURL, count: Int, isPersistent: Bool) -> CrawlWarning {
        CrawlWarning(
            hostBlockedCode, at: url, count: count,
            cause: "the host returned 403 for many requests in a row and may be blocking the crawler",
            remedy: (isPersistent ? "wait, run mocra dlq requeue --all, and resume" : "wait, and crawl again")
                + " with a longer --delay")
    }

    // MARK: Sitemaps

    static func sitemapUnreadable(_ url: WebURL, reason: String) -> CrawlWarning {
        CrawlWarning(
            "sitemap_unreadable", at: url, cause: "a sitemap could not be read: \(reason)",
            remedy: "inspect it with mocra fetch, or pass a working sitemap as a seed URL with --sitemap")
    }

    static func sitemapMissing(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "sitemap_missing", at: url,
            cause: "robots.txt names no sitemap, and there is none at /sitemap.xml",
            remedy: "pass the sitemap as a seed URL with --sitemap")
    }

    static func sitemapLimit(_ url: WebURL, _ limits: SitemapLimits) -> CrawlWarning {
        CrawlWarning(
            "sitemap_limit", at: url, severity: .limit,
            cause: "a sitemap exceeds \(HumanText.count(limits.entriesMax)) entries,"
                + " \(HumanText.bytes(limits.decodedBytesMax)) or \(limits.indexDepthMax) levels of indexes",
            remedy: "list the remaining URLs in --from FILE")
    }
}

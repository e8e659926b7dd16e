extension WarningCode {
    /// Failing sites, sessions and publishers' rules.
    static let sites: [WarningCode] = [
        WarningCode(
            "bad_proxy", .note,
            cause: "the proxy was paused, because its requests failed or sites refused them",
            remedy: "repair it, or remove it from the proxies",
            see: "guides/proxies.md"),
        WarningCode(
            "form_rejected", .possibleLoss, hidesPages: true,
            cause: "forms were sent back after a new login, perhaps because their tokens were the old"
                + " session's",
            remedy: "fetch the form's page once per item, along an edge",
            see: "guides/sessions.md#pages-sent-to-the-login-form"),
        WarningCode(
            "host_blocked", .possibleLoss, hidesPages: true,
            cause: "the host returned 403 for many requests in a row and may be blocking the crawler",
            remedy: "wait, requeue the dead letters, and resume with a longer --delay or after a login",
            see: "guides/crawl.md#reading-the-summary"),
        WarningCode(
            "hosts_abandoned", .possibleLoss,
            cause: "hosts were still failing when the crawl had no other work left",
            remedy: "resume the crawl with --retry-failed, and use --patience to wait longer",
            see: "guides/dead-letters.md#failing-hosts"),
        WarningCode(
            "identity_expired", .note,
            cause: "requests were not signed, because no key of the identity was valid",
            remedy: "run mocra identity rotate"),
        WarningCode(
            "identity_unreadable", .note,
            cause: "the identity file became unusable, so its earlier keys sign",
            remedy: "restore the file",
            see: "guides/identity.md#rotating-the-key"),
        WarningCode(
            "login_rejected", .possibleLoss, hidesPages: true,
            cause: "the site showed its login form again after the login",
            remedy: "check the user name and password, and that options.session is true",
            see: "guides/sessions.md#pages-sent-to-the-login-form"),
        WarningCode(
            "login_required", .possibleLoss, hidesPages: true,
            cause: "pages were sent to the login form: the session has expired, or may not open them",
            remedy: "requeue the dead letters, and resume with fresh cookies or the module's login",
            see: "guides/sessions.md#pages-sent-to-the-login-form"),
        WarningCode(
            "outage", .possibleLoss, severity: .limit,
            cause: "this machine's resolver, network or proxy stayed down",
            remedy: "repair it and resume the crawl; crawler.outage_max_secs sets how long to wait",
            see: "networking.md#outages"),
        WarningCode(
            "pages_failed", .possibleLoss, hidesPages: true,
            cause: "a module's pages failed and gave no items",
            remedy: "resume with --retry-failed, or make such failures dead letters with policy.overrides",
            see: "guides/dead-letters.md#default-retry-policy"),
        WarningCode(
            "pages_lost", .certainLoss,
            cause:
                "a next page or a listed sitemap failed; a tenth of the pages, and at least three, were lost"
                + " to server errors, stand-ins or an ended session; or the site refused most pages",
            remedy: "resume with --retry-failed once the site works again",
            see: "guides/crawl.md#exit-codes"),
        WarningCode(
            "redirect_cycle", .possibleLoss,
            cause: "URLs redirect back to themselves",
            remedy: "inspect one with mocra fetch"),
        WarningCode(
            "redirect_limit", .possibleLoss, hidesPages: true,
            cause: "redirect chains were too long, and were abandoned",
            remedy: "if they do end, crawl again with a higher --set download_config.max_redirects=N"),
        WarningCode(
            "redirect_refused", .possibleLoss, hidesPages: true,
            cause: "the results of forms were not fetched: …",
            remedy: "if robots.txt forbids them and you have permission, use --robots ignore"),
        WarningCode(
            "response_incomplete", .possibleLoss, hidesPages: true,
            cause: "response bodies ended early and may be incomplete",
            remedy: "inspect one with mocra fetch, or try --header 'Accept-Encoding: identity'"),
        WarningCode(
            "response_size_limit", .possibleLoss, hidesPages: true,
            cause: "responses were truncated",
            remedy: "crawl again with a higher --set download_config.max_response_size=SIZE",
            exit: "4 at the default limit",
            see: "limits.md#responses"),
        WarningCode(
            "robots_truncated", .note,
            cause: "robots.txt exceeds its size limit, and its later rules were ignored",
            remedy: "read the rest, and pass what it disallows to --exclude",
            see: "limits.md#crawling"),
        WarningCode(
            "robots_unavailable", .possibleLoss, hidesPages: true,
            cause: "pages were not fetched because the request for robots.txt failed: …",
            remedy: "check the reported status or error, and resume with --retry-failed",
            see: "guides/crawl.md#politeness"),
        WarningCode(
            "same_result", .possibleLoss,
            cause: "many URLs gave one page or file, which may be a placeholder",
            remedy: "if that is a placeholder, drop the rows with this URL or hash",
            see: "guides/responses.md#stand-ins"),
        WarningCode(
            "session_refused", .possibleLoss,
            cause: "pages returned 401: the session has expired, or may not open them",
            remedy: "crawl them again with a fresh session",
            see: "guides/sessions.md#pages-sent-to-the-login-form"),
        WarningCode(
            "shared_redirect", .possibleLoss, hidesPages: true,
            cause: "several links redirect to one result page, which was fetched for only one of them",
            remedy: "if each link changes that page, pass the links along an edge instead of following"
                + " them",
            see: "guides/lists-and-forms.md#searches-that-the-session-holds"),
        WarningCode(
            "shared_search", .possibleLoss, hidesPages: true,
            cause: "the next page omits this query, so it may show another search of the same session",
            remedy: "repeat the query in that request, or give each search its own session or cookiejar",
            see: "guides/lists-and-forms.md#searches-that-the-session-holds"),
        WarningCode(
            "stand_in", .possibleLoss, hidesPages: true,
            cause: "the site sent a bot check, a form or a notice in place of pages",
            remedy: "ask the site's owner for access, or pass a browser's cookies with --cookie-file",
            see: "guides/responses.md#stand-ins"),
        WarningCode(
            "unconfirmed_failures", .possibleLoss,
            cause: "requests failed while the path to the web was overloaded or unreliable, so their sites"
                + " may be working",
            remedy: "resume the crawl with --retry-failed",
            see: "networking.md#confirming-failures"),
        WarningCode(
            "usage_file_ignored", .note,
            cause: "files with usage preferences could not be read, and were taken to be absent",
            remedy: "set usage.require_files to true to withhold their sites' pages",
            see: "guides/usage-preferences.md#warnings"),
        WarningCode(
            "usage_malformed", .note,
            cause: "usage preferences are malformed, and reserve nothing",
            remedy: "check whether the publisher meant to opt out",
            see: "guides/usage-preferences.md#warnings"),
        WarningCode(
            "usage_reserved", .note,
            cause: "URLs were withheld, because their publishers reserve them against this purpose",
            remedy: "mocra why quotes the rule for each",
            see: "guides/usage-preferences.md"),
        WarningCode(
            "usage_unknown", .possibleLoss, hidesPages: true,
            cause: "URLs failed, because their publishers' usage preferences could not be read",
            remedy: "retry them later, or set usage.require_files to false",
            see: "guides/usage-preferences.md#warnings"),
    ]
}

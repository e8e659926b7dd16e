extension WarningCode {
    /// Pages that need a browser.
    static let rendering: [WarningCode] = [
        WarningCode(
            "browser_protection", .note,
            cause: "the browser runs without its sandbox or its network namespace",
            remedy: "allow user namespaces, and do not turn the protection off",
            see: "guides/browser.md#settings"),
        WarningCode(
            "needs_javascript", .possibleLoss, hidesPages: true,
            cause: "pages are almost empty without JavaScript",
            remedy: "use --render auto (step key: render = \"auto\"), try --sitemap, or crawl the site's"
                + " JSON API",
            see: "guides/browser.md"),
        WarningCode(
            "render_blank", .possibleLoss,
            cause: "pages have no text or links after rendering",
            remedy: "add a wait action"),
        WarningCode(
            "render_capture", .possibleLoss,
            cause: "a response was not captured, because it is not JSON",
            remedy: "narrow the pattern, or request the URL in a step"),
        WarningCode(
            "render_dialog", .note,
            cause: "pages opened a dialog (…), which was dismissed",
            remedy: "if content is missing, check the actions, or replace window.… with evaluate"),
        WarningCode(
            "render_discarded", .possibleLoss,
            cause: "scripts removed content, so pages were read without them, and lack what they added",
            remedy: "if content is missing, use --render always"),
        WarningCode(
            "render_failed", .possibleLoss, hidesPages: true,
            cause: "pages were read without their scripts, because rendering failed: …",
            remedy: "use --render always to make these pages dead letters"),
        WarningCode(
            "render_frame", .possibleLoss,
            cause: "pages have a frame from …, whose content was left out",
            remedy: "if it is needed, add that host to the scope, or crawl the frame's URL"),
        WarningCode(
            "render_hash_routes", .possibleLoss,
            cause: "routes after # were not crawled, because the run began under an older command version",
            remedy: "upgrade all nodes, then start a new run",
            see: "guides/install.md#command-versions"),
        WarningCode(
            "render_limit", .possibleLoss, severity: .limit,
            cause: "the action … was still adding content when it stopped",
            remedy: "raise its max, or downloaders.browser.timeout_ms"),
        WarningCode(
            "render_not_followed", .possibleLoss,
            cause: "actions opened a new tab or started a download, which was not read",
            remedy: "request its URL in a step"),
        WarningCode(
            "render_no_button", .possibleLoss,
            cause: "the action more found no button that matches …",
            remedy: "check the selector, unless these lists are short"),
        WarningCode(
            "render_replaced", .possibleLoss, hidesPages: true,
            cause: "pages removed earlier content during scroll or more, so items are missing",
            remedy: "capture the list's JSON responses, or use paginate"),
        WarningCode(
            "render_request_failed", .possibleLoss,
            cause: "a request of a rendered page failed, or was for a WebSocket or an event stream",
            remedy: "check whether the page needs it"),
        WarningCode(
            "render_skipped", .note, hidesPages: true,
            cause: "pages with scripts were not rendered, because that added nothing to similar pages",
            remedy: "if content is missing, use --render always"),
        WarningCode(
            "render_unsettled", .possibleLoss,
            cause: "pages were still loading or changing, and were taken as they stood",
            remedy: "if content is missing, raise downloaders.browser.wait_ms or --concurrency"),
    ]
}

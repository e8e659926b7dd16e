/// What may be missing from one page, and why. The page's step and any stage add to it.
///
/// It commits with the page, as warnings of the run.
package struct PageGaps: Sendable {
    package private(set) var warnings: [CrawlWarning] = []
    private var lacksContent: Bool = false

    /// Whether the page may have items or links that the run has not seen.
    var isIncomplete: Bool { lacksContent || warnings.contains(where: \.meansMissedPages) }

    /// - Parameter lacksContent: True makes the page incomplete whatever the warning's code.
    mutating func add(_ warning: CrawlWarning, lacksContent: Bool = false) {
        warnings.append(warning)
        if lacksContent { self.lacksContent = true }
    }

    mutating func remove(where isRemoved: (CrawlWarning) -> Bool) { warnings.removeAll(where: isRemoved) }
}

extension CrawlWarning {
    private static let missedPageCodes: Set<String> = [
        "cookie_gate", "form_rejected", hostBlockedCode, "invalid_embedded_json", "login_rejected",
        "login_required", "malformed_xml", "needs_javascript", "pages_failed", "redirect_refused",
        "render_blank", "render_capture", "render_replaced", "render_skipped", "render_unsettled",
        "response_incomplete", "robots_unavailable", "seeds_unread", "selector_failed", "shared_redirect",
        "sitemap_unreadable", trapCode,
    ]

    /// Whether items may exist that the run has not seen.
    var meansMissedPages: Bool {
        severity == .limit || code.hasPrefix("pagination_") || code.hasSuffix("_limit")
            || Self.missedPageCodes.contains(code)
    }
}

import MocraConfiguration
import MocraFastPath

/// A sign that a rendered page may lack content.
enum PageGap: Equatable {
    case unsettled
    /// A repeated action was still adding content at its limit.
    case unfinished(BrowserAction.Kind)
    /// A repeated action made the page remove content.
    case replaced
    case noButton(selector: String)
    case hashRoutes
    case blank

    func warning(at url: WebURL) -> CrawlWarning {
        let (code, cause, remedy) = texts
        var warning = CrawlWarning(
            code: code, subject: String(url.host), example: url.href, cause: cause, remedy: remedy)
        if case .unfinished = self { warning.severity = .limit }
        return warning
    }

    private var texts: (code: String, cause: String, remedy: String) {
        switch self {
        case .unsettled:
            (
                "render_unsettled", "pages were still loading or changing, and were taken as they stood",
                "if content is missing, raise downloaders.browser.wait_ms or --concurrency"
            )
        case .unfinished(let kind):
            (
                "render_limit", "the action \(kind.rawValue) was still adding content when it stopped",
                "raise its max, or downloaders.browser.timeout_ms"
            )
        case .replaced:
            (
                "render_replaced",
                "pages removed earlier content during scroll or more, so items are missing",
                "capture the list's JSON responses, or use paginate"
            )
        case .noButton(let selector):
            (
                "render_no_button", "the action more found no button that matches \(selector)",
                "check the selector, unless these lists are short"
            )
        case .hashRoutes:
            (
                "render_hash_routes", "pages have routes after #, which are not crawled",
                "open each route with an action, such as evaluate = \"location.hash = args.route\""
            )
        case .blank:
            (
                "render_blank", "pages have no text or links after rendering",
                "add a wait action, or crawl the URL of the page's frame"
            )
        }
    }
}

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
    case dialog(type: String)
    case newTab
    case download
    case omittedFrame(host: String)
    case blank

    func warning(at url: WebURL) -> CrawlWarning {
        let (code, cause, remedy) = texts
        return CrawlWarning(code, subject: String(url.host), example: url.href, cause: cause, remedy: remedy)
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
        case .dialog(let type):
            (
                "render_dialog", "pages opened a dialog (\(type)), which was dismissed",
                "if content is missing, check the actions, or replace window.\(type) with evaluate"
            )
        case .newTab:
            (
                "render_not_followed", "actions opened a new tab, which was not read",
                "request the tab's URL in a step"
            )
        case .download:
            (
                "render_not_followed", "actions started a download, so the page stayed as it was",
                "request the file in a step: the page has a hidden link to it, unless a POST returned it"
            )
        case .omittedFrame(let host):
            (
                "render_frame", "pages have a frame from \(host), whose content was left out",
                "if it is needed, add that host to the scope, or crawl the frame's URL"
            )
        case .blank:
            (
                "render_blank", "pages have no text or links after rendering",
                "add a wait action"
            )
        }
    }
}

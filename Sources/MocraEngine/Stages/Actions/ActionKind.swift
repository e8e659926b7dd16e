import MocraFastPath

/// Why a link is taken to act. The raw value is the subject of its note.
enum ActionKind: String {
    case logout = "logs out"
    case verb = "names an action"
    /// `RunVerdict` knows this subject, because it alone is weak enough to suggest a loss.
    case token = "has a one-time token"
    case markup = "needs a script or a confirmation"
    case area = "leads to settings or administration"
    case choice = "changes a preference"

    func warning(for url: WebURL) -> CrawlWarning {
        CrawlWarning("action_links", subject: rawValue, example: url.href)
    }
}

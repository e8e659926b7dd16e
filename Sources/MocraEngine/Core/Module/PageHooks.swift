package import MocraFastPath

/// Callbacks about redirects and retries, for a step that delivers whole pages. For such a step, a page that
/// only refreshes to another is a redirect, and goes to `handleStatus`.
package struct PageHooks: Sendable {
    /// Whether the redirect of a page other than a seed may lead to this URL.
    package let accepts: @Sendable (WebURL) -> Bool
    /// Called when a page or robots.txt gets a status that makes the run wait and retry.
    package let refused: @Sendable (WebURL, _ status: Int, _ retryAfterMs: Int?) -> Void

    package init(
        accepts: @escaping @Sendable (WebURL) -> Bool,
        refused: @escaping @Sendable (WebURL, Int, Int?) -> Void
    ) {
        (self.accepts, self.refused) = (accepts, refused)
    }
}

package import MocraFastPath

extension Redirects {
    /// Resolves a Location header against the response's URL, and keeps its spelling. Nil if it is not an
    /// http or https URL.
    package static func target(of location: String, from url: WebURL) -> WebURL? {
        do {
            return try WebURL(location, base: url).withoutCredentials.canonicalized(.fragment)
        } catch {
            // With an unusable Location, the response is handled by its status and is not a fetch failure.
            return nil
        }
    }

    /// Marks a request whose body must not be sent to another origin.
    package static let boundBody: RequestNote<String> = RequestNote(.boundBody)

    /// Builds the request that follows a redirect of `pending` to `target`.
    ///
    /// 307 and 308 keep method and body; the others turn all but HEAD into a GET without a body.
    /// Headers that may have a secret do not leave the origin they were given for.
    package static func follow(_ pending: PendingRequest, status: Int, to target: WebURL) -> PendingRequest {
        var next = pending
        next.redirectChain.append(pending.request.url)
        next.request.move(to: target)
        // Only the first request bypasses deduplication. Otherwise a redirect loop would never be detected.
        next.request.dontFilter = false
        // With the same key, the target would be dropped as a duplicate of its own source.
        if let field = pending.request.idempotencyField { next.request.headers.append(field) }
        next.request.idempotencyKey = nil
        let leavesOrigin = target.origin != pending.request.url.origin
        let keepsBody =
            (307...308).contains(status)
            && !(leavesOrigin && pending.request.notes[boundBody] != nil)
        if !keepsBody, pending.request.method != "HEAD" {
            next.request.method = "GET"
            next.request.body = []
            next.request.headers.removeAll { isBoundToBody($0.name) }
        }
        if leavesOrigin {
            next.request.headers.removeAll { isBoundToOrigin($0.name) || $0.maySecret }
        }
        return next
    }
}

// What a redirect leads to, and what may travel there.
// Must not know of the frontier: the target goes back to it as a request like any other.

package import MocraFastPath

/// The rules of a redirect. Source: RFC 9110 §15.4, RFC 9110 §10.2.2; Fetch Standard, "HTTP-redirect fetch".
package enum Redirects {
    /// The statuses that name another place for the same thing.
    package static let statuses: Set<Int> = [301, 302, 303, 307, 308]

    /// The URL that a Location field names, relative to the URL that answered; nil when it is none to fetch.
    package static func target(of location: String, from url: WebURL) -> WebURL? {
        do {
            return try WebURL(location, base: url).withoutCredentials.canonicalized()
        } catch {
            // A broken or foreign Location makes the answer a page with its status, not a failure of the
            // crawl.
            return nil
        }
    }

    /// A note of requests whose body is for one origin alone.
    package static let boundBodyKey = "mocra_bound_body"

    /// The request that goes to `target` for an answer with `status` to `pending`.
    ///
    /// 307 and 308 keep method and body; the others turn all but HEAD into a GET without a body.
    /// Credentials and cookies do not leave the origin they were given for.
    package static func follow(_ pending: PendingRequest, status: Int, to target: WebURL) -> PendingRequest {
        var next = pending
        next.redirectChain.append(pending.request.url)
        next.request.url = target
        // What may be fetched twice was the first request; a loop of such would have no end.
        next.request.dontFilter = false
        // By its key the target would be a duplicate of the request that led to it.
        if let field = pending.request.idempotencyField { next.request.headers.append(field) }
        next.request.idempotencyKey = nil
        let leavesOrigin = target.origin != pending.request.url.origin
        let keepsBody =
            (307...308).contains(status)
            && !(leavesOrigin && pending.request.meta[boundBodyKey] != nil)
        if !keepsBody, pending.request.method != "HEAD" {
            next.request.method = "GET"
            next.request.body = []
            next.request.headers.removeAll { field in
                let name = field.name.lowercased()
                return name.hasPrefix("content-") || name == "idempotency-key"
            }
        }
        if leavesOrigin {
            next.request.headers.removeAll { isBoundToOrigin($0.name) }
        }
        return next
    }

    /// Whether a header field is meant for one origin alone: credentials, by the names that services give
    /// them, and what says where a request comes from.
    package static func isBoundToOrigin(_ name: String) -> Bool {
        let name = name.lowercased()
        return switch name {
        case "cookie", "host", "origin", "referer": true
        default: name.hasSuffix("key") || ["auth", "token", "secret"].contains { name.contains($0) }
        }
    }
}

// A URL has a key, by which a crawl knows it, and a spelling, in which it is sent.

package import MocraFastPath

extension WebURL {
    /// The rules that change only a URL's key. A server may tell their spellings apart, as for a signature.
    package static var spellingRules: URLCanonicalization { [.percentCase, .emptyQuery] }

    /// The one form that all its spellings share.
    package var foldingSpelling: WebURL { canonicalized(Self.spellingRules) }
}

extension Request {
    /// `url` as it was written. A spelling has no effect once the path or the query has changed.
    package var sentURL: WebURL {
        guard let spelling, let written = try? WebURL(url.origin + spelling),
            written.foldingSpelling.requestTarget == url.foldingSpelling.requestTarget
        else { return url }
        return written
    }

    /// Makes `url` the request's key, without credentials, and keeps the spelling that it had.
    package mutating func normalizeURL(_ rules: URLCanonicalization = .default) {
        let given = url.withoutCredentials
        let written = given.canonicalized(rules.subtracting(WebURL.spellingRules))
        // The order of sorted parameters must not depend on their spelling.
        url = rules.contains(.queryOrder) ? given.canonicalized(rules) : written.canonicalized(rules)
        if written != url { spelling = String(written.requestTarget) }
    }

    /// Replaces its URL and spelling with those of a redirect's target.
    package mutating func move(to target: WebURL) {
        // A browser's target with a route is a key already.
        url = target.fragment == nil ? target.foldingSpelling : target
        spelling = url == target ? nil : String(target.requestTarget)
        writtenURL = nil
    }
}

extension Response {
    /// `redirectTarget` as the server wrote it.
    package var writtenRedirectTarget: WebURL? {
        guard Redirects.statuses.contains(status), let location = header("location"), !location.isEmpty else {
            return forwardTarget
        }
        return Redirects.target(of: location, from: request.sentURL)
    }

    /// The page's links as a browser would send them: a relative one keeps the spelling of the page's URL.
    ///
    /// Complexity: one more pass over the body if that spelling is not the key.
    package var writtenLinks: PageLinks {
        guard request.spelling != nil, case let sent = request.sentURL, sent != url else { return scan.links }
        return scan(at: sent).links
    }

    /// As `writtenLinks`, for the URL that one reference has resolved to.
    package func written(_ resolved: WebURL, from reference: String) -> WebURL {
        guard request.spelling != nil, let written = try? WebURL(reference, base: request.sentURL),
            written.foldingSpelling == resolved.foldingSpelling
        else { return resolved }
        return written
    }
}

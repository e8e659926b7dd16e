import MocraFastPath

/// A page's ordinary links to its own host, as bytes. Without `completion` they differ only in their
/// URLs, and none becomes a request until it is about to be fetched.
package final class PlainLinks: Sendable {
    struct Link: Sendable {
        let identity: URLFingerprint
        /// Its canonical URL in `urls`.
        let start: UInt32
        let end: UInt32
        /// How many of the page's other requests come before it.
        let position: UInt32
        /// Its index among all links of the page.
        let index: UInt32
    }

    /// Gives a candidate its annotation and priority, by the link's index. It runs on the store thread.
    typealias Completion = @Sendable (inout FrontierCandidate<PendingRequest>, Int) -> Void

    /// The candidate for the first link, before its completion.
    let template: FrontierCandidate<PendingRequest>
    let urls: [UInt8]
    let links: [Link]
    let completion: Completion?

    init(
        template: FrontierCandidate<PendingRequest>, urls: [UInt8], links: [Link], completion: Completion?
    ) {
        self.completion = completion
        self.template = template
        self.urls = urls
        self.links = links
    }

    /// Builds the candidate for a link, which parses its URL.
    func candidate(at index: Int, place: StoredPlace? = nil) -> FrontierCandidate<PendingRequest> {
        let (link, urls) = (links[index], urls)
        var pending = template.subject.payload
        do throws(URLError) {
            pending.request.url = try WebURL(utf8: urls.span.extracting(Int(link.start)..<Int(link.end)))
        } catch {
            preconditionFailure("a plain link does not parse: \(error)")
        }
        pending.place = place
        var candidate = template
        candidate.subject = RequestSubject(pending.request.url, parent: pending.parent, pending)
        candidate.identity = link.identity
        completion?(&candidate, Int(link.index))
        return candidate
    }
}

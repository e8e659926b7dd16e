package import MocraFastPath

/// A request's canonical URL, without its fragment, and a payload that is opaque to the frontier.
///
/// Shape: a class, so that candidates and entries stay small and a copy retains only one reference.
package final class RequestSubject<Payload: Sendable>: Sendable {
    let url: WebURL
    /// The page that linked to it.
    package let parent: WebURL?
    let payload: Payload

    init(_ url: WebURL, parent: WebURL?, _ payload: Payload) {
        self.parent = parent
        self.url = url
        self.payload = payload
    }
}

/// A discovered URL that has not been admitted to the frontier yet.
package struct FrontierCandidate<Payload: Sendable>: Sendable {
    var subject: RequestSubject<Payload>
    /// Its key in the seen set. Nil bypasses deduplication.
    package var identity: URLFingerprint?
    package var depth: Int
    package var priority: Int
    package var role: LinkRole = .seed
    /// Why the run's rules for links refuse it.
    package var refusal: SkipReason?
    /// Whether robots.txt applies to it, provided that the frontier obeys robots.txt at all.
    var obeysRobots: Bool
    var sessionUse = SessionUse.shared
    /// Whether a redirect led to it. Its host's visit then starts at once, instead of waiting for its turn.
    var isRedirect: Bool = false
    /// Whether it was queued before the URL patterns changed, and they now rule it out.
    var isExcluded: Bool = false

    package init(
        url: WebURL, identity: URLFingerprint?, depth: Int, priority: Int, obeysRobots: Bool = true,
        parent: WebURL? = nil, payload: Payload
    ) {
        subject = RequestSubject(url, parent: parent, payload)
        self.identity = identity
        self.depth = depth
        self.priority = priority
        self.obeysRobots = obeysRobots
    }

    /// Turns a frontier entry back into a candidate.
    ///
    /// `obeysRobots` is not carried over: when a stored row is read, its module decides that.
    init(_ entry: RequestEntry<Payload>) {
        subject = entry.subject
        identity = entry.identity
        depth = entry.depth
        priority = entry.priority
        obeysRobots = true
    }

    package var url: WebURL { subject.url }
    package var payload: Payload {
        get { subject.payload }
        set { subject = RequestSubject(url, parent: subject.parent, newValue) }
    }
}

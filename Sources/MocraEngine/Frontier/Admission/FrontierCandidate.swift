import MocraFastPath

/// A request's canonical URL, without its fragment, and a payload that is opaque to the frontier.
///
/// Shape: a class, so that candidates and entries stay small and a copy retains only one reference.
final class RequestSubject<Payload: Sendable>: Sendable {
    let url: WebURL
    /// The page that linked to it.
    let parent: WebURL?
    let payload: Payload

    init(_ url: WebURL, parent: WebURL?, _ payload: Payload) {
        self.parent = parent
        self.url = url
        self.payload = payload
    }
}

/// A discovered URL that has not been admitted to the frontier yet.
struct FrontierCandidate<Payload: Sendable>: Sendable {
    var subject: RequestSubject<Payload>
    /// Its key in the seen set. Nil bypasses deduplication.
    var identity: URLFingerprint?
    var depth: Int
    var priority: Int
    var isInScope: Bool
    /// Whether robots.txt applies to it, provided that the frontier obeys robots.txt at all.
    var obeysRobots: Bool
    /// Whether it was found on a page, so that the include and exclude patterns apply.
    var isLink = false
    /// Whether it is exempt from the scope, the depth limit and the include patterns, as an asset is.
    var isUnscoped = false
    var sessionUse = SessionUse.shared
    /// Whether a redirect led to it. Its host's visit then starts at once, instead of waiting for its turn.
    var isRedirect: Bool = false
    /// Whether it was queued before the URL patterns changed, and they now rule it out.
    var isExcluded: Bool = false
    /// What the patterns say of a URL that has another spelling. Nil if `url` alone decides.
    var passesPatterns: Bool?

    init(
        url: WebURL, identity: URLFingerprint?, depth: Int, priority: Int, isInScope: Bool = true,
        obeysRobots: Bool = true, parent: WebURL? = nil, payload: Payload
    ) {
        subject = RequestSubject(url, parent: parent, payload)
        self.identity = identity
        self.depth = depth
        self.priority = priority
        self.isInScope = isInScope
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
        isInScope = true
        obeysRobots = true
    }

    var url: WebURL { subject.url }
    var payload: Payload {
        get { subject.payload }
        set { subject = RequestSubject(url, parent: subject.parent, newValue) }
    }
}

// A URL that was found, on its way into a frontier. Must not know what becomes of it there.

import MocraFastPath

/// What a request is: its URL in canonical form, without a fragment, and what travels along unread.
///
/// Shape: an object, so that candidates and entries are small and their copies cost one reference.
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

/// A URL that was found.
struct FrontierCandidate<Payload: Sendable>: Sendable {
    var subject: RequestSubject<Payload>
    /// What it is known by in the seen-set; nil to fetch it even if it was seen.
    var identity: URLFingerprint?
    var depth: Int
    var priority: Int
    var isInScope: Bool
    /// Whether its origin's robots.txt has a say, where the frontier heeds any.
    var obeysRobots: Bool
    /// Whether a page led to it, so that the operator's patterns count.
    var isLink = false
    /// Whether it is exempt from the scope, the depth limit and the include patterns, as an asset is.
    var isUnscoped = false
    var sessionUse = SessionUse.shared
    /// Whether a redirect led to it, so that its host need not wait for a visit.
    var isRedirect: Bool = false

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

    /// What a frontier has, as a candidate again.
    ///
    /// It says nothing of robots.txt: a store's row is read with its module.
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

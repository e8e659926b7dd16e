import MocraFastPath

/// The result of offering a URL to the frontier.
enum FrontierAdmission: Sendable, Equatable {
    case queued
    /// The URL was already known. If it is still queued, its depth may have been lowered.
    case duplicate
    case filtered(SkipReason)
}

/// The frontier's next instruction to its lane.
enum FrontierAction: Sendable, Equatable {
    /// Fetch this request. It is leased, and holds a slot of its host.
    case fetch(RequestID)
    /// Fetch this robots.txt. It holds one of the lane's robots.txt slots, and a slot of its host until its
    /// request is sent.
    case fetchRobots(RobotsTicket)
    /// Refuse this leased request.
    case skip(RequestID, SkipReason)
    /// Set this leased request aside. It stays queued for a later process or, with `awaitsDemotion`, is
    /// queued again behind its host's other URLs.
    case setAside(RequestID)
    /// Fail this leased request. `wasTried` is as in `HostMachine.Step`.
    case fail(RequestID, FetchFailure, wasTried: Bool)
    /// Resolve this URL's host, which has this index.
    case lookup(WebURL, host: Int)
    /// Nothing is due before this time, unless an event comes first.
    case wait(until: LoopInstant)
    /// Nothing is due until an event comes.
    case idle
}

/// Whether a module lets one of its requests go now.
enum ModuleGate: Sendable, Equatable {
    case open
    /// Not now. Ask again at this time.
    case closed(until: LoopInstant)
    /// The request is set aside for a later process.
    case shut
}

/// Decides whether a link is fetched now, when its turn comes for the first fetch. It must not call the lane.
package protocol TurnReview<Payload>: AnyObject {
    associatedtype Payload: Sendable

    /// - Parameter isHostBusy: Whether other pages of its host are leased.
    func turn(of id: RequestID, _ entry: RequestEntry<Payload>, isHostBusy: Bool) -> Turn<Payload>
}

/// What becomes of a link whose turn has come.
package enum Turn<Payload: Sendable>: Sendable {
    /// - Parameter isWasteful: Whether its host has only URLs left that were put behind its others.
    case fetch(isWasteful: Bool)
    /// It goes behind the URLs of this priority. With nil it goes behind the buffered ones of its own
    /// priority and depth, and its row stays as it is.
    case later(Payload, priority: Int?)
    /// Its host pauses for a moment.
    case wait
    /// Its host pauses for longer, or until it is expedited. Meanwhile no further hosts begin a visit.
    case hold
    case skip(SkipReason)
}

/// The cause of a retry. Each cause has its own count.
package enum RetryCause: Sendable, Equatable {
    case target
    case machine
    case module
}

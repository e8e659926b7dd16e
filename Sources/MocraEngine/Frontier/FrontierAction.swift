import MocraFastPath

/// What became of a candidate.
enum FrontierAdmission: Sendable, Equatable {
    case queued
    /// Known already, or in a queue with a smaller depth from now on.
    case duplicate
    case filtered(SkipReason)
}

/// What is to be done next.
enum FrontierAction: Sendable, Equatable {
    /// Fetch this request, which is leased and takes one of its host's places.
    case fetch(RequestID)
    /// Fetch this robots.txt, which takes one of the lane's places for such, and one of its host's until its
    /// request has left.
    case fetchRobots(RobotsTicket)
    /// Refuse this request, which is leased, for this reason.
    case skip(RequestID, SkipReason)
    /// Leave this request, which is leased, where it is.
    case setAside(RequestID)
    /// End this request, which is leased, with this failure; `wasTried` as in `HostMachine.Step`.
    case fail(RequestID, FetchFailure, wasTried: Bool)
    /// Find the address of this URL's host, which has this number.
    case lookup(WebURL, host: Int)
    /// Nothing before this moment, unless an event comes first.
    case wait(until: LoopInstant)
    /// Nothing until an event comes.
    case idle
}

/// What a request's module makes of its turn.
enum ModuleGate: Sendable, Equatable {
    case open
    /// It is worth asking again then.
    case closed(until: LoopInstant)
    /// For as long as the process lives.
    case shut
}

/// Whose fault made a retry necessary; each is counted apart.
enum RetryCause: Sendable, Equatable {
    case target
    case machine
    case module
}

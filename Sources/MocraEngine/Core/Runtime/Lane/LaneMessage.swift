package import MocraFastPath

/// What the engine, the store or another lane sends to a lane.
package enum LaneMessage: Sendable {
    case frontier(FrontierUpdate)
    indirect case input(StepInput)
    indirect case ticket(RobotsTicket, notBefore: LoopInstant)
    indirect case robotsKnown(RobotsOutcome, home: WebURL, freshMs: Int?, ageMs: Int)
    /// This host may now fetch from its IP address.
    case served(Int)
    case orders([String: HostOrder])
    case blockLists([BlockList])
    /// A file of URL patterns has been read again.
    case patternsChanged
    /// The run's page budget is used, and the remaining URLs are to be filtered.
    case pageBudgetUsed
    /// A module has reached its error limit.
    case moduleSuspended
}

// The messages and units of work of a lane.

import MocraFastPath

extension CrawlLane {
    /// What another lane has for this one.
    enum Message: Sendable {
        case candidates([FrontierCandidate<PendingRequest>])
        case ticket(RobotsTicket, notBefore: LoopInstant)
        case robotsKnown(RobotsOutcome, home: WebURL, freshMs: Int?, ageMs: Int)
        case delivery(DurableRun.Delivery)
        /// The store has queued URLs from an earlier process, which now count as outstanding.
        case resumed
        case generation(Generation)
        /// This host has got a place at its address.
        case served(Int)
        case orders([String: HostOrder])
    }

    /// What a worker does next.
    enum Job {
        case generate(Generation)
        /// With the moment at which its module's rate lets it begin, if that has one.
        case page(RequestID, LoopInstant?)
        case fail(RequestID, FetchFailure, wasTried: Bool)
        case robots(RobotsTicket)
        case lookup(WebURL, host: Int)
    }

    /// An input for a node, to be turned into requests.
    struct Generation: Sendable {
        var moduleIndex: Int
        var nodeIndex: Int
        var input: any Codable & Sendable
        var depth: Int
        var parent: WebURL?
        var retries = 0
        /// How often the work that led here came back to a node.
        var laps = 0
        var lineage = Lineage.root
        /// The page that it came from, its depth, and when that was, in a run that keeps nothing: a kept one
        /// has it in its row.
        var origin: (page: PendingRequest, depth: Int, at: LoopInstant)?
        /// Its row in the store of a durable run.
        var task: StoredTask.Place?
    }

    /// What a module has of this lane, with its mark for the case that the process ends.
    enum ModuleWork: Sendable {
        /// A page, which may have to wait for a parser's thread.
        case page(RequestID, FetchRecord, mark: Int?, turn: ParserTurn?)
        /// The failure that a URL ended with.
        case failure(RequestID, FetchRecord, mark: Int?)
        case input(Generation, mark: Int?)
        /// The page that waits for the module's login.
        case login(RequestID)
    }
}

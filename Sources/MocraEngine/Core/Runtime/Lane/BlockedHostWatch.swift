import MocraFastPath

/// A page that was committed as done with status 403.
struct ForbiddenPage: Sendable {
    var candidate: FrontierStore.Candidate
    var tries: RequestTries
    var record: FetchRecord
}

/// Finds the hosts of a lane that return 403 for everything.
struct BlockedHostWatch {
    /// What the lane must do about a blocked host.
    struct Block {
        /// The pages to add to the warning's count.
        let pageCount: Int
        let pauseMs: Int
        /// Earlier pages of the block, which must become dead letters.
        let committedPages: [ForbiddenPage]
    }

    private typealias Machine = HostBlockMachine<ForbiddenPage>

    /// The hosts that recently returned 403, by the frontier's host index.
    private var hosts: [Int: Machine] = [:]

    /// Counts a response, and returns the block that it belongs to. After a long block, fails the host's
    /// queued URLs.
    mutating func check(
        _ id: RequestID, status: Int, _ step: ResponseClassifier.Step, _ frontier: inout LaneFrontier,
        at now: LoopInstant
    ) -> Block? {
        guard status == 403 || !hosts.isEmpty else { return nil }
        let host = frontier.entry(id).host
        let politeness = frontier.hosts[host].politeness
        guard status == 403, case .status = step else {
            if step == .parse || status == 404,
                hosts[host]?.servedPage(concurrency: politeness.concurrency) == true
            {
                hosts[host] = nil
            }
            return nil
        }
        hosts[host, default: Machine()].refused(path: frontier.entry(id).url.path)
        guard let machine = hosts[host], machine.isBlocked else { return nil }
        if machine.isAbandoned {
            let message = "not fetched: the host returned 403 for \(machine.streak) requests in a row"
            frontier.abandonHost(
                of: id, FetchFailure(kind: .http4xx, message: message, isRetryable: false), at: now)
        }
        return Block(
            pageCount: machine.streak == Machine.blockedAfter ? machine.streak : 1,
            pauseMs: machine.pauseMs(delayMs: politeness.distanceMs),
            committedPages: hosts[host]?.takeBlockedPages() ?? [])
    }

    /// Remembers a page in case its 403 is the start of a block. Returns the pages that must become dead
    /// letters now.
    mutating func committed(_ entry: RequestEntry<PendingRequest>, _ record: FetchRecord) -> [ForbiddenPage] {
        var record = record
        record.message = "the host returned 403 for this and the following requests"
        hosts[entry.host]?.finished(
            ForbiddenPage(
                candidate: FrontierCandidate(entry), tries: entry.tries, record: record))
        return hosts[entry.host]?.takeBlockedPages() ?? []
    }

    /// Frees the host's index for another host.
    mutating func evict(_ host: Int) { hosts[host] = nil }
}

package import MocraFastPath

/// What a stage may tell the frontier about the host of a leased page.
///
/// Isolation: the lane's thread.
package struct HostControl: Sendable {
    private let lane: CrawlLane
    private let id: RequestID

    init(_ lane: CrawlLane, _ id: RequestID) { (self.lane, self.id) = (lane, id) }

    /// Reads or changes the host's scheduling state.
    package func update<Value: Sendable>(_ change: @Sendable (inout HostMachine) -> Value) -> Value {
        lane.use { $0.queue.frontier.updateHost(of: id, change) }
    }

    /// Changes what a later process will know about the host.
    package func store(_ change: @Sendable (inout StoredHost) -> Void) {
        lane.use {
            $0.queue.stored?.hosts.update(
                String($0.queue.frontier.entry(id).url.host), &$0.queue.frontier, change)
        }
    }

    package func turns(at url: WebURL) -> DownloadTurns {
        DownloadTurns(lane: lane, url: url, subject: .page(id))
    }

    /// The page ends without a request, so no delay follows.
    package func spare() { lane.use { $0.queue.frontier.spared(id) } }

    /// Fails the host's queued URLs.
    package func abandon(_ failure: FetchFailure) {
        lane.use { $0.queue.frontier.abandonHost(of: id, failure, at: .now()) }
    }
}

/// Gives the later requests of a download their turns, on the lane that owns its host.
///
/// Isolation: any thread.
package struct DownloadTurns: DownloadHost {
    let lane: CrawlLane
    let url: WebURL
    let subject: RequestGate.Subject

    package func takeTurn(afterMs ms: Int) async throws(FetchError) {
        try await lane.run { helpers throws(FetchError) in
            try await helpers.turns.take(for: subject, at: url, afterMs: ms)
        }
    }

    package func report(status: Int, headers: [HeaderField], startedAt: LoopInstant) async {
        let response = SiteResponse(status: status, headers: headers, startedAt: startedAt)
        await lane.run { helpers in
            helpers.parts.queue.frontier.noteNavigation(to: url, at: .now())
            helpers.turns.report(response, from: url)
        }
    }
}

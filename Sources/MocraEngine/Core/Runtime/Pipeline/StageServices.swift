package import MocraFastPath

/// What a stage may ask of its lane. None of it ends a lease.
///
/// Isolation: the synchronous members need the lane's thread, on which stages run.
package struct StageServices: Sendable {
    private let lane: CrawlLane

    init(_ lane: CrawlLane) { self.lane = lane }

    // MARK: The lane's state

    package var laneIndex: Int { lane.index }
    package var policy: CommitPolicy { lane.policy }
    package var isStopping: Bool { lane.use { $0.control.isStopping } }
    package var isClosing: Bool { lane.use { $0.control.isClosing } }

    /// Whether a page that still waits for something should stay queued instead.
    package func dismissesWaitingPages() async -> Bool {
        await lane.run { $0.parts.control.dismissesWaitingPages }
    }

    package func host(of id: RequestID) -> HostControl { HostControl(lane, id) }

    func isInScope(_ id: RequestID) -> Bool { lane.use { $0.leases.isInScope(id) } }

    /// The robots.txt of the URL's origin, if the frontier has it.
    package func robots(of url: WebURL) -> RobotsOutcome? {
        lane.use { $0.queue.frontier.robots(of: url, at: .now()) }
    }

    /// Changes the run's counters, whatever becomes of the page.
    package func count(_ change: @Sendable (LaneStatistics) -> Void) {
        lane.use { change($0.statistics) }
    }

    package func save(_ cookies: CookieChanges) { lane.use { $0.store?.durable.save(cookies) } }

    package func stopRun() { lane.use { $0.control.stopRun() } }

    /// Backpressure: the lane starts no job from a call with true until the matching call with false.
    package func setSaturated(_ isSaturated: Bool) {
        lane.use { parts in
            parts.load.admission.process.saturatedStages += isSaturated ? 1 : -1
            parts.control.pump()
        }
    }

    /// A page waits for an output, until `endSinkWait`. Too many of them hold the lane back.
    package func beginSinkWait(bytes: Int) {
        lane.use { $0.load.admission.process.beginSinkWait(bytes: bytes) }
    }

    package func endSinkWait(bytes: Int) {
        lane.use { parts in
            parts.load.admission.process.endSinkWait(
                bytes: bytes, &parts.queue.frontier.workingSet, at: .now())
            parts.control.pump()
        }
    }

    // MARK: Module code

    /// Runs a module's code under its deadline. Nil if it missed that: the page has then been settled with
    /// the result of `onExpiry`, which gets the reason.
    ///
    /// - Parameter blamesPage: Whether a crash of the process meanwhile counts against the page.
    package func callModule<Value>(
        for attempt: Attempt, blamesPage: Bool, onExpiry: @escaping @Sendable (String) -> Verdict,
        _ body: () async throws -> Value
    ) async -> Result<Value, any Error>? {
        let mark = blamesPage ? await lane.run { await $0.parts.calls.mark(attempt.id) } : nil
        begin(.stage(attempt, mark: mark, onExpiry))
        let result: Result<Value, any Error>
        do {
            result = .success(try await body())
        } catch {
            result = .failure(error)
        }
        return await lane.run { $0.parts.calls.end() } ? result : nil
    }

    private func begin(_ call: ModuleCall) { lane.use { $0.calls.deadlines.begin(call) } }

    package func prepare(_ attempt: Attempt, by step: any ExternalNode) async -> (Verdict?, FetchProxy?) {
        await lane.run { await $0.preparation.ask(step, attempt) }
    }

    // MARK: Requests

    /// A page's request with its current headers and cookies.
    package func request(for page: PendingRequest) -> FetchRequest {
        lane.use { $0.requestBuilder.request(for: page, isPaced: false) }
    }

    /// Sends a request under its host's robots.txt and limits.
    package func fetch(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        try await lane.run { helpers throws(FetchError) in try await helpers.subrequests.fetch(subrequest) }
    }

    /// Sends a page's request under its host's robots.txt and delay, from any thread.
    package func navigate(to page: PendingRequest) async throws(FetchError) -> OwnedAnswer {
        let request = await lane.run { $0.parts.requestBuilder.request(for: page, isPaced: false) }
        return try await fetch(Subrequest(request, for: page.request, of: page.moduleIndex, .navigation))
    }

    /// Sends a request at once, with its session's cookies, and follows its redirects.
    package func fetchInSession(_ page: PendingRequest) async throws(FetchError) -> Response {
        try await lane.fetchInSession(page)
    }

    /// Asks the home shard of a sharded run. Nil if the lane stops first.
    package func callHomeShard(_ call: ShardCalls.Call) async -> ShardCalls.Reply? {
        await lane.run { await $0.shards.callHome(call) }
    }
}

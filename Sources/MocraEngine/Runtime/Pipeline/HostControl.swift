import MocraFastPath

/// What a stage may tell the frontier about the host of a leased page.
///
/// Isolation: the lane's thread.
struct HostControl: Sendable {
    private let lane: CrawlLane
    private let id: RequestID

    init(_ lane: CrawlLane, _ id: RequestID) { (self.lane, self.id) = (lane, id) }

    /// Reads or changes the host's scheduling state.
    func update<Value: Sendable>(_ change: @Sendable (inout HostMachine) -> Value) -> Value {
        lane.assumeIsolated { change(&$0.frontier.hosts[$0.frontier.entry(id).host]) }
    }

    /// Changes what a later process will know about the host.
    func store(_ change: @Sendable (inout StoredHost) -> Void) {
        lane.assumeIsolated {
            $0.store?.queue.hosts.update(String($0.frontier.entry(id).url.host), &$0.frontier, change)
        }
    }

    /// The page ends without a request, so no delay follows.
    func spare() { lane.assumeIsolated { $0.frontier.spared(id) } }

    /// Fails the host's queued URLs.
    func abandon(_ failure: FetchFailure) {
        lane.assumeIsolated { lane in
            let host = lane.frontier.entry(id).host
            lane.frontier.hosts[host].politeness.abandon(failure, at: .now())
            lane.frontier.reschedule(host)
        }
    }
}

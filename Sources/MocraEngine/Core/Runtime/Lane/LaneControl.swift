import MocraFastPath

/// How a helper reaches the lane itself: to learn whether it is stopping, to have it look for work, to be
/// called back on it, and to use the run's other lanes.
///
/// Isolation: the lane that owns it.
final class LaneControl {
    private(set) var isStopping: Bool = false
    private(set) var isClosing: Bool = false

    private let coordinator: RunCoordinator
    private let index: Int
    private let isResumable: Bool
    /// Nil until `connect`. Only the lane's own code and a `LaneBound` call a helper, and both hold the lane.
    private unowned var connected: CrawlLane?
    /// Empty once the lane has closed.
    private var peers: [CrawlLane] = []

    init(_ coordinator: RunCoordinator, index: Int, _ policy: CommitPolicy) {
        self.coordinator = coordinator
        self.index = index
        isResumable = policy.isResumable
    }

    private var lane: CrawlLane {
        guard let connected else { preconditionFailure("the lane is not connected") }
        return connected
    }

    // MARK: Life cycle, for the lane

    func connect(_ lane: CrawlLane, peers: [CrawlLane]) {
        connected = lane
        self.peers = peers
    }

    func beginStopping() { isStopping = true }

    func beginClosing() { isClosing = true }

    func disconnectPeers() { peers = [] }

    // MARK: This lane

    /// Whether leased pages that have not been fetched yet go back to the queue. True while the lane stops,
    /// unless the page budget stopped it: the budget's last pages are still fetched.
    var dismissesWaitingPages: Bool { isStopping && coordinator.stopCause != .maxPages }

    /// Whether to discard what a cancelled module returns. It may be partial, and a resume repeats the call.
    var isAborted: Bool { isClosing && isResumable }

    /// For code that is not the lane's own, such as a registered downloader.
    var services: StageServices { StageServices(lane) }

    /// Wakes a worker if there is something to do. Call it after every event that may have brought work.
    func pump() { lane.assumeIsolated { $0.pump() } }

    func preconditionIsolated() { lane.preconditionIsolated() }

    /// Lets a `Sendable` closure refer to one of the lane's parts or helpers.
    func bind<Part>(_ part: Part) -> LaneBound<Part> { LaneBound(lane: lane, part: part) }

    // MARK: All lanes

    /// Stops this lane at once, and the others soon.
    func stopRun(_ cause: RunCoordinator.StopCause = .asked) {
        _ = coordinator.noteStop(cause)
        lane.assumeIsolated { $0.stop() }
        for peer in peers where peer !== lane { peer.requestStop() }
    }

    /// Sends a message to a lane, or handles it at once if that is this one.
    ///
    /// It never waits, so two lanes cannot deadlock. The mailbox is bounded because each worker sends the
    /// links of one page and then fetches again.
    func send(_ message: LaneMessage, to index: Int) {
        guard index == self.index else { return peers[index].post(message) }
        lane.assumeIsolated { $0.receive(message) }
    }

    func send(_ message: LaneMessage, toOwnerOf url: WebURL) { send(message, to: owner(of: url)) }

    /// Queues a message for every lane, including this one.
    func postToAll(_ message: LaneMessage) { for peer in peers { peer.post(message) } }

    func postToOthers(_ message: LaneMessage) { for peer in peers where peer !== lane { peer.post(message) } }

    /// Sends a subrequest from the lane that owns its host.
    func sendOnOwner(_ subrequest: Subrequest) async throws(FetchError) -> OwnedAnswer {
        try await peers[owner(of: subrequest.request.url)].serve(subrequest)
    }

    /// Nil once this lane is closing.
    func lane(owning url: WebURL) -> CrawlLane? { isClosing ? nil : peers[owner(of: url)] }

    private func owner(of url: WebURL) -> Int { RunContext.lane(of: url, count: peers.count) }
}

/// A reference to one of a lane's parts or helpers, for a callback. It does not keep the lane alive.
///
/// Guard of `@unchecked Sendable`: the part is used only on the lane's thread, and while its lane exists.
struct LaneBound<Part: AnyObject>: @unchecked Sendable {
    fileprivate weak var lane: CrawlLane?
    fileprivate unowned let part: Part

    /// On the lane's thread only. Nil if the lane is gone.
    @discardableResult
    func use<Value: Sendable>(_ body: @Sendable (Part) -> Value) -> Value? {
        guard let lane else { return nil }
        lane.preconditionIsolated()
        return withExtendedLifetime(lane) { body(part) }
    }

    /// Runs `body` on the lane's thread, soon. The run does not wait for it. From any thread.
    func post(_ body: @escaping @Sendable (Part) -> Void) { lane?.lane.post { use(body) } }

    /// Runs `body` on the lane. From any thread. Errors: `CancellationError` if the lane is gone.
    func run(_ body: @Sendable (Part) async throws -> Void) async throws {
        guard let lane else { throw CancellationError() }
        defer { extendLifetime(lane) }
        try await lane.run { _ in try await body(part) }
    }
}

public import MocraClient
internal import Synchronization

extension FetchClient {
    /// Creates a client that sends its requests to a mock, and uses the mock's clock.
    ///
    /// Everything above the network is real: redirects, retries, cookies, bodies, limits and events. The mock
    /// records each attempt. It decodes nothing, and applies no address policy.
    /// - Errors: `.config` when a setting is out of range.
    public convenience init(mock: MockFetcher, _ configuration: Configuration = .internalServices)
        throws(FetchError)
    {
        try configuration.check()
        self.init(configuration, transport: MockTransport(mock))
    }
}

private final class MockTransport: FetchTransport {
    private let mock: MockFetcher
    private let elapsed: @Sendable () -> Duration
    private let isClosed = Atomic(false)

    init(_ mock: MockFetcher) {
        func stopwatch(_ clock: some Clock<Duration>) -> @Sendable () -> Duration {
            let start = clock.now
            return { start.duration(to: clock.now) }
        }
        self.mock = mock
        elapsed = stopwatch(mock.clock)
    }

    var now: LoopInstant { LoopInstant(nanoseconds: UInt64(clamping: elapsed().attoseconds / 1_000_000_000)) }

    func wait(ms: Int) async throws { try await mock.clock.sleep(for: .milliseconds(ms)) }

    func shutdown() async { isClosed.store(true, ordering: .relaxed) }

    func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        try checkOpen()
        let (response, body) = try await mock.whole(for: request)
        var ending = body?.ending ?? TransferEnding()
        ending.isTruncated = response.isTruncated
        return (response, ending)
    }

    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse {
        try checkOpen()
        var (head, body) = try await mock.head(for: request)
        let source = body ?? MockBody(whole: exchange(&head.body, with: []), isTruncated: head.isTruncated)
        return OpenedResponse(head: head, isDecoded: false, source: source)
    }

    private func checkOpen() throws(FetchError) {
        if isClosed.load(ordering: .relaxed) { throw FetchError(scripted: .internal) }
    }
}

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
        let transport = MockTransport(mock)
        self.init(configuration, transport: transport, clock: transport)
    }
}

private final class MockTransport: FetchTransport, ClientClock {
    private let mock: MockFetcher
    private let elapsed: @Sendable () -> Duration
    private let sleepUntil: @Sendable (_ elapsed: Duration) async throws -> Void
    private let isClosed = Atomic(false)

    init(_ mock: MockFetcher) {
        func stopwatch(
            _ clock: some Clock<Duration>
        ) -> (@Sendable () -> Duration, @Sendable (Duration) async throws -> Void) {
            let start = clock.now
            return (
                { start.duration(to: clock.now) },
                { try await clock.sleep(until: start.advanced(by: $0), tolerance: nil) }
            )
        }
        self.mock = mock
        (elapsed, sleepUntil) = stopwatch(mock.clock)
    }

    var now: LoopInstant { LoopInstant(nanoseconds: UInt64(clamping: elapsed().attoseconds / 1_000_000_000)) }

    func wait(ms: Int) async throws { try await mock.clock.sleep(for: .milliseconds(ms)) }

    /// A relative wait would end late if a test advanced its clock just before the wait began.
    func wait(until time: LoopInstant) async throws { try await sleepUntil(.nanoseconds(time.nanoseconds)) }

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

internal import Synchronization

/// Sends single requests for a client. The mock and the observer replace or wrap it, so that redirects,
/// retries and limits work the same with them.
///
/// It is also the clock of deadlines, retries and limiters.
package protocol FetchTransport: GateClock {
    /// Throws once the transport has shut down.
    func wait(ms: Int) async throws
    func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding)
    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse
    func shutdown() async
}

extension FetchTransport {
    package var now: LoopInstant { .now() }

    package func wait(ms: Int) async throws { try await Task.sleep(for: .milliseconds(ms)) }

    package func wait(until time: LoopInstant) async throws { try await wait(ms: now.milliseconds(to: time)) }
}

/// A response whose body is still to come.
package struct OpenedResponse: Sendable {
    /// The status and the headers as received, even if `source` decodes the body.
    package var head: FetchedResponse
    /// Whether `source` removes a content coding.
    package var isDecoded: Bool
    package var source: any BodySource

    package init(head: FetchedResponse, isDecoded: Bool, source: any BodySource) {
        self.head = head
        self.isDecoded = isDecoded
        self.source = source
    }

    /// The number of bytes that `source` yields, if the head says so.
    var length: Int? {
        if head.status == 204 { return 0 }
        guard !isDecoded, !head.headers.has("transfer-encoding") else { return nil }
        return head.header("content-length").flatMap { Int($0) }
    }
}

/// A streamed body. Dropping it ends the fetch.
package protocol BodySource: Sendable {
    /// The next non-empty chunk, or nil at the end. Calls must not overlap.
    func next() async throws(FetchError) -> [UInt8]?
    /// Valid once `next` has returned nil.
    var ending: TransferEnding { get }
    func cancel()
}

/// Owns a fetcher, and stops it when the last client or stream has gone.
final class NetworkTransport: FetchTransport {
    let fetcher: Fetcher
    /// The waits before retries and reconnections, which a shutdown ends. Nil after it.
    private let waits = Mutex<Set<Task<Void, any Error>>?>([])

    init(_ configuration: FetchClient.Configuration) throws(FetchError) {
        fetcher = try Fetcher(configuration.network, loops: configuration.loops)
    }

    deinit { fetcher.requestStop() }

    func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        defer { withExtendedLifetime(self) {} }
        return try await fetcher.transfer(request)
    }

    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse {
        let stream = try await TransferStream(request, on: fetcher)
        return OpenedResponse(
            head: stream.head, isDecoded: stream.isDecoded, source: Source(stream: stream, owner: self))
    }

    func wait(ms: Int) async throws {
        let sleep = Task { try await Task.sleep(for: .milliseconds(ms)) }
        if waits.withLock({ $0?.insert(sleep) == nil }) { sleep.cancel() }
        defer { waits.withLock { _ = $0?.remove(sleep) } }
        try await withTaskCancellationHandler {
            try await sleep.value
        } onCancel: {
            sleep.cancel()
        }
    }

    func shutdown() async {
        for sleep in waits.withLock({ $0.take() }) ?? [] { sleep.cancel() }
        await fetcher.shutdown()
    }

    private struct Source: BodySource {
        let stream: TransferStream
        /// Keeps the loops running.
        let owner: NetworkTransport

        func next() async throws(FetchError) -> [UInt8]? { try await stream.next() }
        var ending: TransferEnding { stream.ending }
        func cancel() { stream.cancel() }
    }
}

/// Starts on first use. If that fails, for example for lack of descriptors, the next call tries again.
final class SharedTransport: FetchTransport {
    private let started = Mutex<NetworkTransport?>(nil)

    func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        try await network().load(request)
    }

    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse {
        try await network().open(request)
    }

    func shutdown() async {}

    private func network() throws(FetchError) -> NetworkTransport {
        try started.withLock { started throws(FetchError) in
            if let started { return started }
            let network = try NetworkTransport(.untrustedURLs)
            started = network
            return network
        }
    }
}

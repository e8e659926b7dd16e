/// Fetches over HTTP/1.1 and HTTP/2, plain or TLS, on one or more loops.
///
/// A fetcher owns one thread per loop. Call `shutdown()` to stop them. Otherwise they run until the process
/// exits, because leased responses may still need them. A process can have several fetchers.
public final class Fetcher: Sendable {
    /// The I/O loops, each with its own thread.
    public let loops: [RingLoop]

    /// Opens the loops.
    /// - Errors: `.config` when a value is out of range, or a file that it names is not readable.
    public init(_ configuration: FetchConfiguration, loops count: Int = 1) throws(FetchError) {
        guard (1...1024).contains(count) else {
            throw .configuration("the number of loops is \(count), but must be 1 to 1024")
        }
        var loops: [RingLoop] = []
        for index in 0..<count {
            do {
                loops.append(try RingLoop(index: index, configuration: configuration))
            } catch {
                for loop in loops { loop.requestStop() }
                throw error
            }
        }
        self.loops = loops
    }

    /// Fetches one response without following redirects. It uses the caller's loop if the caller runs on one,
    /// and otherwise the loop that serves the URL's host.
    /// - Errors: `FetchError`; `.cancelled` if the task is cancelled.
    public func fetch(_ request: FetchRequest) async throws(FetchError) -> FetchResponse {
        for loop in loops where loop.isCurrent { return try await loop.fetch(request) }
        return try await loop(forHost: request.url.host).fetch(request)
    }

    /// Starts a fetch whose body is read while it arrives; see `RingLoop.stream`.
    /// - Errors: `FetchError`; `.cancelled` when the task was cancelled, at whatever point.
    public func stream(_ request: FetchRequest) async throws(FetchError) -> FetchStream {
        for loop in loops where loop.isCurrent { return try await loop.stream(request) }
        return try await loop(forHost: request.url.host).stream(request)
    }

    /// The loop that serves a host.
    public func loop(forHost host: some StringProtocol) -> RingLoop {
        // FNV-1a: the same host goes to the same loop in every run.
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        for byte in host.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 }
        return loops[Int((hash >> 32) % UInt64(loops.count))]
    }

    /// Cancels all fetches, waits until every response, stream and body piece is released, then closes all
    /// descriptors and threads.
    /// - Isolation: a task that still holds one of this fetcher's responses would deadlock here.
    public func shutdown() async {
        for loop in loops { loop.requestStop() }
        for loop in loops { await loop.shutdown() }
    }
}

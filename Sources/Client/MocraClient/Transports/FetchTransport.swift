/// Sends single requests for a ``FetchClient``, which adds redirects, retries, cookies and middleware.
///
/// A transport enforces each request's `timeoutMs` and `transfer` options, and throws `.config` for an option
/// that it does not support. It follows no redirect, and throws `.cancelled` when its task is cancelled. An
/// error's `isRetryable` decides about a retry. The kinds `.dns`, `.connect` and `.timeoutConnect` mean that
/// nothing was sent, so they let the client repeat a POST.
public protocol FetchTransport: Sendable {
    /// The addresses that this transport connects to. The default is `.any`.
    ///
    /// Declare `.publicOnly` only if the transport checks the very address that it connects to. A second
    /// lookup of the same name can give another one.
    var addressPolicy: AddressPolicy { get }

    /// Sends a request, and returns once the response's head has arrived.
    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse

    /// Sends a request, and returns its whole response. A body beyond the request's `bodyBytesMax` is cut
    /// there, and marked as truncated. The default reads the body that ``open(_:)`` returns.
    func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding)

    /// Cancels the requests in flight, and makes later ones fail. It may be called twice.
    func shutdown() async
}

extension FetchTransport {
    /// `.any`, so a client that must reach only public addresses refuses this transport.
    public var addressPolicy: AddressPolicy { .any }

    /// Opens the response, and reads its body up to the request's `bodyBytesMax`.
    public func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        let opened: OpenedResponse = try await open(request)
        let bytesMax: Int = request.bodyBytesMax ?? .max
        var response: FetchedResponse = opened.head
        while !response.isTruncated, let chunk = try await opened.source.next() {
            response.isTruncated = chunk.count > bytesMax - response.body.count
            response.body += chunk.prefix(bytesMax - response.body.count)
        }
        if response.isTruncated { opened.source.cancel() }
        var ending: TransferEnding = response.isTruncated ? TransferEnding() : opened.source.ending
        ending.isTruncated = ending.isTruncated || response.isTruncated
        ending.isDecoded = opened.isDecoded
        ending.isChunked = response.hasBody(for: request) && response.headers.has("transfer-encoding")
        if !opened.isDecoded { response.wireBytes += response.body.count }
        return (response, ending)
    }
}

/// A response whose body is still to come.
public struct OpenedResponse: Sendable {
    /// The status and the headers as received, even if `source` decodes the body. Its own body is empty.
    public var head: FetchedResponse
    /// Whether `source` removes a content coding.
    public var isDecoded: Bool
    /// The body.
    public var source: any BodySource

    /// Creates a response from its head and the source of its body.
    public init(head: FetchedResponse, isDecoded: Bool, source: any BodySource) {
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

/// The body of a transport's response. Dropping it must end the fetch.
public protocol BodySource: Sendable {
    /// The next non-empty chunk, or nil at the end. The client's calls do not overlap.
    func next() async throws(FetchError) -> [UInt8]?
    /// How the response ended. The client reads it once `next` has returned nil.
    var ending: TransferEnding { get }
    /// Ends the fetch. Any thread may call it, also during `next`.
    func cancel()
}

extension FetchedResponse {
    /// False if the headers describe a body that is not sent (RFC 9110 §8.6).
    func hasBody(for request: FetchRequest) -> Bool { request.method != "HEAD" && status != 304 }
}

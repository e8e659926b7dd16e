/// Runs around each attempt of a call, for example to sign it or to refresh a token.
///
/// It can change an attempt's headers, but not where it goes. It no longer runs once a redirect has left the
/// call's origin, unless it is an ``OriginLimiter``.
public protocol FetchMiddleware: Sendable {
    /// Sends the attempt, once or several times in turn, and returns one of the replies.
    /// - Errors: the last error of `send()` is handled as usual. Any other ends the call with the code
    ///   `MIDDLEWARE`, and is its `underlying` error.
    func intercept(_ attempt: FetchClient.Attempt) async throws -> FetchClient.Reply
}

extension FetchClient {
    /// A request on its way through the middleware.
    public struct Attempt: Sendable {
        /// The headers so far, including cookies. `Host`, the framing and other defaults are added later.
        public var headers: [HeaderField]
        let chain: MiddlewareChain
        /// The index of the middleware that gets it next.
        let position: Int

        /// The method, in upper case.
        public var method: String { chain.request.method }
        /// The URL, without credentials.
        public var url: WebURL { chain.request.url }
        /// The path and query, as they will be sent.
        public var target: String { chain.request.transfer?.rawTarget ?? String(url.requestTarget) }
        /// The content, or nil if it comes from a file or a sequence.
        public var body: [UInt8]? { chain.body.inMemory }

        /// Passes it to the next middleware, or to the server.
        /// - Errors: `FetchError`, or what a later middleware throws.
        public func send() async throws -> Reply { try await chain.pass(self) }
    }

    /// The response to an ``Attempt``, before redirects and retries.
    public struct Reply: Sendable {
        enum Rest {
            case whole(TransferEnding)
            case streamed(OpenedResponse)
        }

        let fetched: FetchedResponse
        var rest: Rest
        let chain: MiddlewareChain

        /// The status code, 200 to 999.
        public var status: Int { fetched.status }
        /// The headers, as received.
        public var headers: [HeaderField] { fetched.headers }

        /// The value of the first header with this name, ignoring case.
        public func header(_ name: String) -> String? { fetched.header(name) }
    }
}

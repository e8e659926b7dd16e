public import HTTPTypes

/// What ``FetchClient/Response`` and ``FetchClient/Stream`` have in common.
public protocol FetchResponseHead: Sendable {
    /// The URL that responded, after any redirects and without credentials.
    var url: WebURL { get }
    /// The status code, 200 to 999.
    var status: Int { get }
    /// The headers in the order received. `Content-Encoding` and `Content-Length`, if present, describe the
    /// body that the caller gets.
    var headers: [HeaderField] { get }
}

extension FetchResponseHead {
    /// Whether the status is 2xx.
    public var isSuccess: Bool { 200...299 ~= status }

    /// The value of the first header with this name, ignoring case.
    public func header(_ name: String) -> String? { headers.first { $0.isNamed(name) }?.value }

    /// The status and headers in swift-http-types' form.
    public var httpResponse: HTTPResponse {
        HTTPResponse(status: HTTPResponse.Status(code: status), headerFields: HTTPFields(headers))
    }

    /// The head that a proxy passes on with this body: without the headers that concern only one connection.
    public var forwardableHead: HTTPResponse {
        HTTPResponse(status: HTTPResponse.Status(code: status), headerFields: HTTPFields(headers.endToEnd))
    }
}

extension FetchClient {
    /// A whole response. It holds none of the client's resources.
    public struct Response: FetchResponseHead {
        /// The URL that responded, after any redirects and without credentials.
        public let url: WebURL
        /// The status code, 200 to 999.
        public let status: Int
        /// The headers, which describe ``body``.
        public let headers: [HeaderField]
        /// The complete body.
        public let body: [UInt8]
        /// The fields that followed the body.
        public let trailers: [HeaderField]
        /// The URLs that redirected, starting with the request's.
        public let redirects: [WebURL]
        /// How often the call was retried.
        public let retries: Int
        /// How long the phases of the last attempt took.
        public let timing: FetchTiming
        /// The negotiated TLS parameters, or nil for plain HTTP.
        public let tls: FetchTLS?
        /// Whether the response used HTTP/2.
        public let isHTTP2: Bool

        init(_ fetched: borrowing FetchedResponse, _ ending: borrowing TransferEnding, history: Call.History)
        {
            (url, status, body, trailers) = (fetched.url, fetched.status, fetched.body, ending.trailers)
            (redirects, retries) = (history.redirects, history.retries)
            timing = fetched.timing
            tls = fetched.tls
            isHTTP2 = fetched.isHTTP2
            let isDecoded = ending.isDecoded
            let isChunked = ending.isChunked
            guard isDecoded || isChunked else {
                headers = fetched.headers
                return
            }
            headers =
                fetched.headers.withoutFraming(isDecoded: isDecoded)
                + [HeaderField("Content-Length", String(body.count))]
        }

        /// Returns this response if its status is 2xx.
        @discardableResult
        public func requireSuccess() throws(FetchStatusError) -> Response {
            guard isSuccess else {
                throw FetchStatusError(url: url, status: status, headers: headers, body: body)
            }
            return self
        }
    }
}

extension [HeaderField] {
    /// Without the fields that describe a body's chunked or encoded form.
    func withoutFraming(isDecoded: Bool) -> [HeaderField] {
        let encoded = ["content-encoding", "content-md5", "content-digest", "repr-digest", "digest"]
        return filter { field in
            !field.isNamed("content-length") && !field.isNamed("transfer-encoding")
                && !(isDecoded && encoded.contains(where: field.isNamed))
        }
    }
}

// What the demo web serves at a URL, and how it is delivered.

package enum Resource: Sendable {
    case page(PageContent, Delivery)
    /// Responds with `status` and a Location that spells `target` in `form`.
    case redirect(status: Int, target: DemoURL, form: HrefForm)
    /// Responds with `status` to the URL's first `failures` attempts, and then with the page. Without a page
    /// it always fails.
    case failing(status: Int, retryAfterSeconds: Int?, failures: Int, then: PageContent?)
    /// A permanent error status.
    case status(Int)
    case file(contentType: String, [UInt8])
    /// A response that violates HTTP. A crawler must report a failure and continue.
    case broken(Breakage)
}

package enum Delivery: Sendable, CaseIterable {
    /// One write with a Content-Length.
    case whole
    /// `Transfer-Encoding: chunked` with chunks of uneven size (RFC 9112 section 7.1).
    case chunked
    /// HTTP/1.1 without a length: the end of the connection ends the body (RFC 9112 section 6.3).
    case closeDelimited
    /// An HTTP/1.0 response, followed by a close.
    case http10
    /// gzip with a length, when the client accepts it.
    case gzip
    case gzipChunked
    /// The zlib wrapping, when the client accepts `deflate`.
    case deflate
    /// A delay, then the whole response.
    case slow
    /// A few bytes at a time.
    case drip
}

package enum Breakage: String, Sendable, CaseIterable {
    /// The connection ends before Content-Length is reached.
    case truncated
    /// Like `truncated`, but with a reset.
    case reset
    /// The connection ends before any byte.
    case silent
    /// A non-numeric chunk size.
    case badChunk = "bad-chunk"
    /// The connection ends inside a chunked body.
    case shortChunks = "short-chunks"
    /// Bytes that are not HTTP.
    case garbage
    /// A header section that is larger than any limit.
    case endlessHeader = "endless-header"
    /// Two Content-Length fields that differ (RFC 9112 section 6.3 calls it unrecoverable).
    case twoLengths = "two-lengths"
    /// Content-Encoding: gzip with a body that is not gzip.
    case badGzip = "bad-gzip"
}

package struct HeaderField: Sendable, Equatable {
    package var name: String
    package var value: String

    package init(_ name: String, _ value: String) {
        self.name = name
        self.value = value
    }
}

/// How the driver hands bytes to the socket, in this order.
package enum WireStep: Sendable, Equatable {
    case bytes([UInt8])
    case pause(ms: Int)
    case close
    case reset
}

/// The request properties that affect a response's bytes.
package struct ClientTraits: Sendable, Equatable {
    package var acceptsGzip: Bool
    package var acceptsDeflate: Bool
    package var isHead: Bool
    package var keepsAlive: Bool

    package init(
        acceptsGzip: Bool = false, acceptsDeflate: Bool = false, isHead: Bool = false, keepsAlive: Bool = true
    ) {
        self.acceptsGzip = acceptsGzip
        self.acceptsDeflate = acceptsDeflate
        self.isHead = isHead
        self.keepsAlive = keepsAlive
    }
}

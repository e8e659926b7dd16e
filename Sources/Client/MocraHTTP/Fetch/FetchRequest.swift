/// One header field.
public struct HeaderField: Sendable, Hashable {
    /// The field name. HTTP ignores its case (RFC 9110 §5.1), but `==` does not.
    public var name: String
    /// The field value.
    public var value: String

    /// Creates a header field.
    @inlinable
    public init(_ name: String, _ value: String) {
        self.name = name
        self.value = value
    }

    /// Parses `Name: value`, trimming white space around the value.
    /// - Errors: `.config` if the line is malformed or could inject another header.
    public init(line: String) throws(FetchError) {
        guard let colon = line.firstIndex(of: ":") else {
            throw .configuration("a header field without a colon: give it as 'Name: value'")
        }
        let value = line[line.index(after: colon)...].drop { $0 == " " || $0 == "\t" }
        let end = value.lastIndex { $0 != " " && $0 != "\t" }.map(value.index(after:)) ?? value.startIndex
        self.init(String(line[..<colon]), String(value[..<end]))
        guard isValid else {
            // The value may be a secret, and so may the end of the name if its colon is missing.
            let name = self.name.prefix { $0 != " " && $0 != "=" }
            throw .configuration(
                "the header \(name.debugDescription) is invalid: its name is not a token, or its value has"
                    + " control characters")
        }
    }

    var isValid: Bool { RequestWriter.isToken(name) && RequestWriter.isValue(value) }
}

/// A streamed request body.
public struct FetchContent: Sendable {
    /// The length in bytes. If nil, HTTP/1.1 uses chunked transfer coding.
    public var length: Int?
    /// Returns the next chunk, or nil at the end. The loop calls it serially, and pauses while about 128 KiB
    /// are buffered. A thrown error fails the fetch.
    public var next: @Sendable () async throws -> [UInt8]?

    /// Creates a body whose chunks come from `next`.
    public init(length: Int? = nil, next: @escaping @Sendable () async throws -> [UInt8]?) {
        self.length = length
        self.next = next
    }
}

/// An HTTP request.
public struct FetchRequest: Sendable {
    /// The http or https URL to fetch.
    public var url: WebURL
    /// A token in upper case, for example `GET`.
    public var method: String
    /// Additional headers. The fetcher adds Host, User-Agent, Accept, Accept-Encoding and Content-Length
    /// unless they are given here.
    public var headers: [HeaderField]
    /// The request body, or empty for none.
    public var body: [UInt8]
    /// A streamed body to send instead of `body`. Such a request is never resent, even over HTTP/2, so it
    /// fails if its pooled connection turns out to be closed.
    public var content: FetchContent?
    /// Sends `Expect: 100-continue` and waits up to one second for the server before sending the body (RFC
    /// 9110 §10.1.1). HTTP/2 sends the body immediately.
    public var expectsContinue = false
    /// The timeout for the whole fetch. Nil uses `FetchConfiguration.timeoutMs`.
    public var timeoutMs: Int?
    /// The decoded size at which the body is truncated. Nil uses the configured `maxResponseSizeBytes`.
    public var bodyBytesMax: Int?
    /// Whether to resend automatically. An idempotent request is resent once, immediately, if its pooled
    /// connection was closed (RFC 9112 §9.3.1). Any request is resent if an HTTP/2 server refused it
    /// unprocessed (RFC 9113 §8.7). After an HTTP/2 protocol error an idempotent request is resent over
    /// HTTP/1.1; if this is false it fails with the retryable code `HTTP2_FALLBACK` instead.
    public var resendsOverFreshConnection = true
    /// Which proxy it goes through, if any.
    public var proxy = FetchProxyChoice.asConfigured
    /// Applies the search domains of resolv.conf to this host, whatever the configuration says.
    package var usesSearchDomains = false
    /// The largest audio, video, image, font, document or archive body to download. A response that declares
    /// a larger one ends after its headers, and one without a length is truncated here. Nil: no such limit.
    package var mediaBytesMax: Int?
    /// Higher limits for a successful response of these types. Nil leaves them at `bodyBytesMax`.
    package var htmlBytesMax: Int?
    package var jsonBytesMax: Int?
    /// Keeps a compressed body as it was received, beside the decoded one.
    package var keepsEncodedBody: Bool = false
    /// Makes a stream that fails deliver everything it has received before its error. Otherwise the error
    /// discards unread chunks.
    package var keepsPartialBody: Bool = false
    /// Called on the loop's thread once the request has a connection, before it is written. False cancels the
    /// fetch. It must not use the loop. Batched fetches ignore it.
    package var maySend: (@Sendable () -> Bool)?

    /// The timeout and decoding options of a `FetchClient` request; nil for other requests.
    public package(set) var transfer: TransferOptions?

    /// Resolves the host without connecting.
    package var isLookup = false
    /// Set if the request only tests this machine's resolver or connectivity, and sends no HTTP request.
    package var check: FetchCheck?
    /// Requests a protocol upgrade. After status 101, the request and response bodies carry that protocol.
    package var upgrades = false

    /// Creates a request. The fetcher adds its default headers to `headers`.
    public init(_ url: WebURL, method: String = "GET", headers: [HeaderField] = [], body: [UInt8] = []) {
        self.url = url
        self.method = method
        self.headers = headers
        self.body = body
    }
}

/// What a network check tests: DNS for a sibling of the host, DNS for its top-level domain, or a connection.
package enum FetchCheck: Sendable {
    case sibling, topLevel, connection
}

extension FetchRequest {
    /// RFC 9110 §9.2.2.
    package var isIdempotent: Bool {
        switch method {
        case "GET", "HEAD", "OPTIONS", "TRACE", "PUT", "DELETE": true
        default: false
        }
    }
}

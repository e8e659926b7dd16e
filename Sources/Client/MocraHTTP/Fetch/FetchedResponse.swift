/// A whole response, copied out of the fetcher's buffers.
public struct FetchedResponse: Sendable, Equatable {
    /// The requested URL.
    public var url: WebURL
    /// The status code, 200 to 999.
    public var status: Int
    /// The headers, in the order received. `Content-Encoding` and `Content-Length` describe the bytes on the
    /// wire, not `body`.
    public var headers: [HeaderField]
    /// The decoded body.
    public var body: [UInt8]
    /// How long its phases took.
    public var timing: FetchTiming
    /// The body was cut at its limit, or TLS or its content coding did not confirm its end.
    public var isTruncated: Bool
    /// Whether the response used HTTP/2.
    public var isHTTP2: Bool
    /// The size of the response head and body as received, before decoding.
    public var wireBytes: Int
    /// The negotiated TLS parameters, or nil for plain HTTP.
    public var tls: FetchTLS?

    /// Creates a response, for example in a test. `wireBytes` is set to the body's size.
    @inlinable
    public init(
        url: WebURL, status: Int = 200, headers: [HeaderField] = [], body: [UInt8] = [],
        timing: FetchTiming = FetchTiming(), isTruncated: Bool = false, isHTTP2: Bool = false
    ) {
        self.url = url
        self.status = status
        self.headers = headers
        self.body = body
        self.timing = timing
        self.isTruncated = isTruncated
        self.isHTTP2 = isHTTP2
        wireBytes = body.count
        tls = nil
    }

    /// Returns the value of the first header with this name, ignoring case.
    public func header(_ name: String) -> String? {
        for index in headers.indices where headers[index].isNamed(name) { return headers[index].value }
        return nil
    }

    /// The body as UTF-8, repaired with U+FFFD where it is not.
    public var text: String { String(decoding: body, as: UTF8.self) }
}

extension HeaderField {
    /// Compares the name ignoring ASCII case (RFC 9110 §5.1), without allocating.
    package func isNamed(_ other: String) -> Bool {
        guard name.utf8.count == other.utf8.count else { return false }
        var (mine, theirs) = (name.utf8.makeIterator(), other.utf8.makeIterator())
        while let byte = mine.next(), let wanted = theirs.next() {
            if byte.lowercasedASCII != wanted.lowercasedASCII { return false }
        }
        return true
    }
}

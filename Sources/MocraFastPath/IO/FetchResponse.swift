// A response as a lease on the loop's buffers. Only `ResponseLease` has a deinit.
internal import CMocraIO

extension FetchTiming {
    init(_ response: UnsafePointer<mocra_response>) {
        self.init()
        let started = unsafe response.pointee.started_ns
        let resolved = unsafe response.pointee.resolved_ns
        let connected = unsafe response.pointee.connected_ns
        let proxied = unsafe response.pointee.proxied_ns
        dnsUs = Self.microseconds(from: started, to: resolved)
        connectUs = Self.microseconds(from: resolved, to: connected)
        proxyUs = Self.microseconds(from: connected, to: proxied)
        tlsUs = unsafe Self.microseconds(from: max(connected, proxied), to: response.pointee.secured_ns)
        firstByteUs = unsafe Self.microseconds(
            from: response.pointee.requested_ns, to: response.pointee.first_byte_ns)
        totalUs = unsafe Self.microseconds(from: started, to: response.pointee.finished_ns)
        reusedConnection = unsafe response.pointee.flags & UInt32(MOCRA_RESPONSE_REUSED) != 0
    }

    private static func microseconds(from start: UInt64, to end: UInt64) -> Int {
        start == 0 || end < start ? 0 : Int((end - start) / 1000)
    }
}

extension FetchTLS {
    /// Nil for a response that did not come over TLS.
    init?(_ response: UnsafePointer<mocra_response>) {
        let version = unsafe response.pointee.tls_version
        guard version != 0 else { return nil }
        self.init(
            version: version == 0x0304 ? "1.3" : "1.2",
            cipher: unsafe response.pointee.tls_cipher.map { unsafe String(cString: $0) } ?? "",
            isResumed: unsafe response.pointee.flags & UInt32(MOCRA_RESPONSE_TLS_RESUMED) != 0)
    }
}

/// A finished response.
/// - Ownership: owns the fetch slot and the receive buffers that head and body lie in, until it is released
///   or destroyed; hold it briefly, since buffers are bounded. It may be used and released on any thread.
public struct FetchResponse: ~Copyable, Sendable {
    /// The status code, 200 to 999.
    public let status: Int
    /// The size of the response head and body as received, before decoding.
    public let wireBytes: Int
    /// The size of the decoded body.
    public let bodyBytes: Int
    /// The body was cut at `maxResponseSizeBytes`, or TLS or its content coding did not confirm its end.
    public let isTruncated: Bool
    /// Whether the response used HTTP/2.
    public let isHTTP2: Bool
    private let lease: ResponseLease

    init(_ lease: consuming ResponseLease, status: Int) {
        let response = unsafe lease.response.pointee
        self.status = status
        wireBytes = unsafe Int(response.wire_bytes)
        bodyBytes = unsafe Int(response.body_bytes)
        isTruncated = unsafe response.flags & UInt32(MOCRA_RESPONSE_TRUNCATED) != 0
        isHTTP2 = unsafe response.flags & UInt32(MOCRA_RESPONSE_HTTP2) != 0
        self.lease = lease
    }

    /// The body is truncated because of `FetchRequest.mediaBytesMax`.
    package var isBodySkipped: Bool {
        unsafe lease.response.pointee.flags & UInt32(MOCRA_RESPONSE_SKIPPED) != 0
    }

    var ending: TransferEnding { unsafe TransferEnding(lease.response) }

    /// How long its phases took.
    public var timing: FetchTiming { unsafe FetchTiming(lease.response) }

    /// The negotiated TLS parameters, or nil for plain HTTP.
    public var tls: FetchTLS? { unsafe FetchTLS(lease.response) }

    package var connection: ConnectionFacts { unsafe ConnectionFacts(lease.response) }

    /// The server's address, or nil if a proxy was used.
    public var remoteAddress: InternetAddress? { unsafe InternetAddress(lease.response.pointee.address) }

    /// Returns the value of the first header named `name`, which must be lowercase. Invalid UTF-8 is replaced
    /// with U+FFFD, except in `Location` and `Refresh`, where it is percent-encoded.
    ///
    /// Complexity: linear in the number of headers. Allocates only for a value longer than 15 bytes.
    public borrowing func header(_ name: String) -> String? {
        guard let head = unsafe lease.response.pointee.head,
            let data = unsafe lease.response.pointee.head_data
        else { return nil }
        // Passing the string to C directly would copy it to the heap.
        let field = unsafe name.withCString { bytes in
            unsafe mocra_http1_find(head, data, bytes, name.utf8.count)
        }
        guard field.name.length > 0 else { return nil }
        return unsafe ResponseLease.value(head, data, field, named: name)
    }

    /// All fields of that name, joined by commas. Give the name in lower case.
    package borrowing func joinedHeader(_ name: String) -> String? {
        guard let head = unsafe lease.response.pointee.head,
            let data = unsafe lease.response.pointee.head_data
        else { return nil }
        var (cursor, field, joined): (Int, mocra_header, String?) = (0, mocra_header(), nil)
        let wanted: String.UTF8View = name.utf8
        while unsafe mocra_http1_next(head, data, &cursor, &field) {
            guard Int(field.name.length) == wanted.count else { continue }
            let written = unsafe UnsafeBufferPointer(
                start: data + Int(field.name.offset), count: wanted.count)
            guard unsafe written.elementsEqual(wanted, by: { $0.lowercasedASCII == $1 }) else { continue }
            let value: String = unsafe ResponseLease.value(head, data, field, named: name)
            joined = joined.map { $0 + ", " + value } ?? value
        }
        return joined
    }

    /// Calls `visit` with each header's name and value, in the order received.
    public borrowing func forEachHeader(_ visit: (String, String) -> Void) {
        unsafe ResponseLease.forEachField(of: lease.response, visit)
    }

    /// The raw status line, headers and closing empty line. HTTP/2 heads are rendered in HTTP/1.1 syntax.
    package borrowing func headCopy() -> [UInt8] {
        guard let head = unsafe lease.response.pointee.head,
            let data = unsafe lease.response.pointee.head_data
        else { return [] }
        return unsafe Array(UnsafeBufferPointer(start: data, count: Int(head.pointee.head_bytes)))
    }

    /// Passes the decoded body to `read` as contiguous bytes. It is copied only if it spans several buffers.
    public borrowing func withBody<R, E: Error>(_ read: (RawSpan) throws(E) -> R) throws(E) -> R {
        let count = Int(unsafe lease.response.pointee.segment_count)
        if count == 0 { return try read(RawSpan()) }
        if count == 1, let segment = unsafe lease.response.pointee.segments {
            let bytes = unsafe UnsafeRawBufferPointer(
                start: segment.pointee.data, count: Int(segment.pointee.length))
            return try read(unsafe RawSpan(_unsafeBytes: bytes))
        }
        let loop = lease.loop
        let reuses = bodyBytes <= Self.reusedBytesMax && loop.isCurrent
        // A nested call finds the loop's memory taken, and allocates.
        var (token, joined): (UInt64?, [UInt8]) =
            reuses ? exchange(&loop.joinedBody, with: (nil, [])) : (nil, [])
        defer { if reuses { loop.joinedBody = (lease.token, joined) } }
        if token != lease.token {
            joined.removeAll(keepingCapacity: true)
            appendBody(to: &joined)
        }
        return try read(unsafe joined.span.bytes)
    }

    /// Lends at least the first `count` bytes of the decoded body, or all that it has.
    package borrowing func withBodyStart<R>(count: Int, _ read: (RawSpan) -> R) -> R {
        // A later call of `withBody` finds a small body joined.
        guard bodyBytes > Self.reusedBytesMax, unsafe lease.response.pointee.segment_count > 1 else {
            return withBody(read)
        }
        var start: [UInt8] = []
        appendBody(to: &start, count: count)
        return read(unsafe start.span.bytes)
    }

    /// Lends as much of the decoded body as needs no copy.
    package borrowing func withBodyStart<R>(_ read: (RawSpan) -> R) -> R {
        guard unsafe lease.response.pointee.segment_count > 0,
            let first = unsafe lease.response.pointee.segments
        else { return read(RawSpan()) }
        let bytes = unsafe UnsafeRawBufferPointer(start: first.pointee.data, count: Int(first.pointee.length))
        return read(unsafe RawSpan(_unsafeBytes: bytes))
    }

    /// The decoded body as an array.
    public borrowing func bodyCopy() -> [UInt8] {
        var body: [UInt8] = []
        appendBody(to: &body)
        return body
    }

    /// The body with its content coding, if it has one, is complete, and `FetchRequest.keepsEncodedBody` was
    /// set.
    package borrowing func encodedBodyCopy() -> [UInt8]? {
        let encoded = unsafe lease.response.pointee.encoded_body
        guard !isTruncated, let data = unsafe encoded.data else { return nil }
        return unsafe Array(UnsafeBufferPointer(start: data, count: Int(encoded.length)))
    }

    private static var reusedBytesMax: Int { 256 << 10 }

    /// Fills an empty array with up to `count` bytes.
    private borrowing func appendBody(to body: inout [UInt8], count: Int = .max) {
        body.reserveCapacity(min(bodyBytes, count))
        for index in 0..<Int(unsafe lease.response.pointee.segment_count) where body.count < count {
            guard let segment = unsafe lease.response.pointee.segments?[index] else { break }
            let length: Int = min(unsafe Int(segment.length), count - body.count)
            unsafe body.append(contentsOf: UnsafeBufferPointer(start: segment.data, count: length))
        }
    }

    /// Releases the response's buffers, as leaving its scope would.
    public consuming func release() {}
}

/// Owns a fetch slot and releases it exactly once.
struct ResponseLease: ~Copyable, Sendable {
    let loop: RingLoop
    let token: UInt64
    private let address: UInt

    init(loop: RingLoop, token: UInt64, response: UnsafePointer<mocra_response>) {
        self.loop = loop
        self.token = token
        address = UInt(bitPattern: response)
    }

    var response: UnsafePointer<mocra_response> {
        // The loop keeps the response in place until the token is given back, which only `deinit` does.
        unsafe UnsafePointer(bitPattern: address)!
    }

    static func forEachField(of response: UnsafePointer<mocra_response>, _ visit: (String, String) -> Void) {
        guard let head = unsafe response.pointee.head, let data = unsafe response.pointee.head_data else {
            return
        }
        var cursor = 0
        var field = mocra_header()
        while unsafe mocra_http1_next(head, data, &cursor, &field) {
            let name = unsafe String(decoding: bytes(data, field.name), as: UTF8.self)
            visit(name, unsafe value(head, data, field, named: name))
        }
    }

    static func value(
        _ head: UnsafePointer<mocra_http1_head>, _ data: UnsafePointer<UInt8>, _ field: mocra_header,
        named name: String
    ) -> String {
        let raw = unsafe bytes(data, field.value)
        let text = unsafe String(decoding: raw, as: UTF8.self)
        let mayHaveControls = unsafe head.pointee.folded
        if !mayHaveControls, text.utf8Span.isKnownASCII || !text.unicodeScalars.contains("\u{FFFD}") {
            return text
        }
        return HeaderField(name, received: unsafe Array(raw)).value
    }

    private static func bytes(_ data: UnsafePointer<UInt8>, _ span: mocra_span) -> UnsafeBufferPointer<UInt8>
    {
        unsafe UnsafeBufferPointer(start: data + Int(span.offset), count: Int(span.length))
    }

    deinit {
        loop.release(token)
    }
}

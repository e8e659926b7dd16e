public import MocraFastPath

/// Where a response comes from.
public enum AnswerOrigin: Sendable, Hashable {
    case network
    /// A cache, without a request.
    case cache
    /// A cache, after the server confirmed that it is unchanged.
    case confirmedCache
}

/// A response that owns its bytes, as custom downloaders, caches and tests create them.
public struct OwnedAnswer: Sendable {
    public var status: Int
    public var headers: [HeaderField]
    /// The decoded body.
    public var body: [UInt8]
    /// The size of the head and body as received, before decoding.
    public var wireBytes: Int
    /// Whether the body was cut at the size limit.
    public var isTruncated = false
    public var timing = DownloadTiming()
    public var remoteAddress: InternetAddress?
    public var origin = AnswerOrigin.network
    /// Set if the body was saved.
    package var savedFile: SavedFile?
    /// The whole body, if `body` holds only its start, or nothing.
    package var spool: BodySpool?
    package var isBodySkipped = false
    /// Set if the body is a rendered DOM.
    package var rendering: RenderResult?
    /// Nil unless mocra's own client has received it.
    package var connection: ConnectionFacts?
    /// For a `Download`, it stands in for `body`.
    fileprivate var sharedBody: ArraySlice<UInt8>?

    public init(status: Int, headers: [HeaderField] = [], body: [UInt8] = []) {
        self.status = status
        self.headers = headers
        self.body = body
        self.wireBytes = body.count
    }

    /// What makes a `Download` whose body is a part of a larger buffer, without a copy.
    package func sharing(_ body: ArraySlice<UInt8>) -> OwnedAnswer {
        var answer = self
        answer.sharedBody = body
        return answer
    }

    fileprivate var bodySlice: ArraySlice<UInt8> { sharedBody ?? body[...] }

    fileprivate func withBody<Result, Failure: Error>(_ read: (RawSpan) throws(Failure) -> Result)
        throws(Failure) -> Result
    {
        guard let shared = sharedBody else { return try unsafe read(body.span.bytes) }
        return try unsafe read(shared.span.bytes)
    }
}

/// How long the phases of a fetch took.
///
/// Units: microseconds. A phase that did not happen, as on a reused connection, took 0.
public struct DownloadTiming: Sendable, Equatable {
    public var dnsUs = 0
    public var connectUs = 0
    public var tlsUs = 0
    /// From the sent request to the first byte of the response.
    public var firstByteUs = 0
    /// From the start until the last byte; 0 when it was not measured.
    public var totalUs = 0

    public init() {}

    package init(_ timing: FetchTiming) {
        dnsUs = timing.dnsUs
        connectUs = timing.connectUs
        tlsUs = timing.tlsUs
        firstByteUs = timing.firstByteUs
        totalUs = timing.totalUs
    }

    /// A time by which the request had certainly been sent, given that the fetch was over at `end`. Nil if
    /// the downloader did not measure it.
    ///
    /// It is computed backwards from `end`. Scheduling delays can only make it later, so a politeness delay
    /// that starts from it is never too short.
    package func requestLeft(before end: LoopInstant) -> LoopInstant? {
        guard totalUs > 0 else { return nil }
        // Each of the four timings is truncated to microseconds, so the difference may be up to 4 too large.
        let sinceUs = max(0, totalUs - dnsUs - connectUs - tlsUs - 4)
        let since = UInt64(sinceUs) * 1_000
        return LoopInstant(nanoseconds: end.nanoseconds - min(end.nanoseconds, since))
    }
}

/// One response, from any origin.
///
/// Ownership: owns the received buffers, if it is a lease, until it is destroyed.
public struct Download: ~Copyable, Sendable {
    private enum Content: ~Copyable, Sendable {
        case lease(FetchResponse)
        case owned(OwnedAnswer)
    }

    private let content: Content
    public let status: Int
    public let timing: DownloadTiming
    public let wireBytes: Int
    public let bodyBytes: Int
    public let isTruncated: Bool
    /// The server's address; nil if it is unknown.
    public let remoteAddress: InternetAddress?
    public let origin: AnswerOrigin
    /// The value of Content-Type that counts, if the response has several.
    package let typeField: String?
    package let declaredType: ContentType?

    /// Takes over a lease of the fetch core.
    public init(_ response: consuming FetchResponse) {
        status = response.status
        timing = DownloadTiming(response.timing)
        wireBytes = response.wireBytes
        bodyBytes = response.bodyBytes
        isTruncated = response.isTruncated
        remoteAddress = response.remoteAddress
        origin = .network
        typeField = response.joinedHeader("content-type").map(ContentType.field(among:))
        declaredType = typeField.flatMap(ContentType.parse)
        content = .lease(response)
    }

    /// Wraps a response that owns its bytes.
    public init(_ answer: OwnedAnswer) {
        status = answer.status
        timing = answer.timing
        wireBytes = answer.wireBytes
        bodyBytes = answer.spool?.size ?? answer.savedFile?.size ?? answer.bodySlice.count
        isTruncated = answer.isTruncated
        remoteAddress = answer.remoteAddress
        origin = answer.origin
        typeField = ContentType.field(in: answer.headers)
        declaredType = typeField.flatMap(ContentType.parse)
        content = .owned(answer)
    }

    /// Whether the response arrived over HTTP/2. Always false for an `OwnedAnswer`.
    var isHTTP2: Bool {
        switch content {
        case .lease(let response): return response.isHTTP2
        case .owned: return false
        }
    }

    var connection: ConnectionFacts? {
        switch content {
        case .lease(let response): return response.connection
        case .owned(let answer): return answer.connection
        }
    }

    /// Whether the body is large media that was not downloaded in full.
    package var isBodySkipped: Bool {
        switch content {
        case .lease(let response): return response.isBodySkipped
        case .owned(let answer): return answer.isBodySkipped
        }
    }

    package var savedFile: SavedFile? {
        switch content {
        case .lease: return nil
        case .owned(let answer): return answer.savedFile
        }
    }

    package var spool: BodySpool? {
        switch content {
        case .lease: return nil
        case .owned(let answer): return answer.spool
        }
    }

    var rendering: RenderResult? {
        switch content {
        case .lease: return nil
        case .owned(let answer): return answer.rendering
        }
    }

    /// The body, if it can outlive the response without a copy.
    var ownedBody: ArraySlice<UInt8>? {
        switch content {
        case .lease: return nil
        case .owned(let answer): return answer.bodySlice
        }
    }

    /// A copy that holds no receive buffers.
    package borrowing func owned() -> OwnedAnswer {
        switch content {
        case .owned(let answer):
            var whole = answer
            if let shared = whole.sharedBody.take() { whole.body = Array(shared) }
            return whole
        case .lease(let response):
            var answer = OwnedAnswer(status: status, body: response.bodyCopy())
            response.forEachHeader { answer.headers.append(HeaderField($0, $1)) }
            (answer.wireBytes, answer.isTruncated) = (wireBytes, isTruncated)
            (answer.timing, answer.remoteAddress) = (timing, remoteAddress)
            answer.connection = response.connection
            return answer
        }
    }

    /// The first field of that name, nil when there is none. Give the name in lower case.
    public borrowing func header(_ name: String) -> String? {
        switch content {
        case .lease(let response): return response.header(name)
        case .owned(let answer):
            return answer.headers.first { $0.name.lowercased() == name }?.value
        }
    }

    /// Content-Type for an item: the first field, unless a later one names another type.
    package var reportedType: String? {
        let (first, field): (String?, String?) = (header("content-type"), typeField)
        let isSame: Bool =
            first == field || first.flatMap(ContentType.parse)?.essence == declaredType?.essence
        return isSame ? first : field
    }

    /// What the body is read as.
    package var bodyType: ContentType? {
        let declared: ContentType? = declaredType
        guard declared?.dependsOnBody ?? true else { return declared }
        return withBody { ContentType.of(body: $0, declaredAs: declared) }
    }

    package var isHTML: Bool { bodyType?.isHTML ?? false }

    /// Lends as much of the decoded body as needs no copy.
    package borrowing func withBodyStart<Result>(_ read: (RawSpan) -> Result) -> Result {
        switch content {
        case .lease(let response): return response.withBodyStart(read)
        case .owned(let answer): return answer.withBody(read)
        }
    }

    /// Lends at least the first `count` bytes of the decoded body, or all that it has.
    package borrowing func withBodyStart<Result>(count: Int, _ read: (RawSpan) -> Result) -> Result {
        switch content {
        case .lease(let response): return response.withBodyStart(count: count, read)
        case .owned(let answer): return answer.withBody(read)
        }
    }

    /// Calls `visit` with name and value of each field, in the order received.
    public borrowing func forEachHeader(_ visit: (String, String) -> Void) {
        switch content {
        case .lease(let response): response.forEachHeader(visit)
        case .owned(let answer):
            for field in answer.headers { visit(field.name, field.value) }
        }
    }

    /// A copy of the response and its connection details, for a WARC archive.
    ///
    /// - Parameter asReceived: Whether the body keeps its content coding, if other tools can decode it.
    package borrowing func archived(asReceived: Bool) -> ArchivedPage {
        var page = ArchivedPage(
            url: "", date: WallClockInstant(milliseconds: 0), request: [], responseHead: [], body: [])
        switch content {
        case .lease(let response):
            page.responseHead = response.headCopy()
            let coding = header("content-encoding")?.lowercased()
            if asReceived, let coding, let encoded = response.encodedBodyCopy(),
                (header("transfer-encoding") ?? "chunked").lowercased() == "chunked",
                ArchivedPage.isPortable(encoded, coding: coding, decodedBytes: bodyBytes)
            {
                (page.body, page.coding) = (encoded, coding)
            } else {
                page.body = response.bodyCopy()
                if coding == "gzip" { page.gzippedBody = response.encodedBodyCopy() }
            }
            page.isHTTP2 = response.isHTTP2
        case .owned(let answer):
            page.responseHead = HTTPHead.make(
                status: answer.status, fields: answer.headers.map { ($0.name, $0.value) })
            page.spool = answer.spool
            if answer.spool == nil { page.body = Array(answer.bodySlice) }
        }
        page.isTruncated = isTruncated && page.spool == nil
        page.address = remoteAddress
        let declared = declaredType
        page.payloadType = withBody { PayloadType.identify($0, declared: declared) }
        return page
    }

    /// Lends the decoded body. Complexity: O(1), or one copy when the body spans several buffers.
    public borrowing func withBody<Result, Failure: Error>(
        _ read: (RawSpan) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        switch content {
        case .lease(let response): return try response.withBody(read)
        case .owned(let answer): return try answer.withBody(read)
        }
    }
}

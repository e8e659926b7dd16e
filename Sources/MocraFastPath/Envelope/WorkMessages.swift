// The task, request, response and parse messages.

/// Starts a step of a module.
public struct TaskMessage: EnvelopeMessage {
    /// The kind of the envelopes that carry it.
    public static let kind = EnvelopeKind.task

    /// The step's input, as the module encodes it.
    public var input: [UInt8] = []
    /// Who started it: `cli`, `api`, `cron`, `queue`; free text.
    public var cause: String = ""
    /// A key that identifies duplicate submissions of the task, or empty.
    public var idempotencyKey: String = ""
    /// The link depth, from a seed, of the page that created the task.
    public var depth: UInt32 = 0
    /// URLs that replace the module's seed URLs; empty: none.
    public var seeds: [String] = []

    /// An empty message, to be filled in.
    public init() {}

    /// Reads the message that fills `bytes`.
    public init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        var fields = try FieldReader(bytes)
        input = try fields.readBytes(0, "input")
        cause = try fields.readString(1, "cause")
        idempotencyKey = try fields.readString(2, "idempotency_key")
        depth = try fields.readInteger(3, "depth")
        seeds = try fields.readStrings(4, "seeds")
        try fields.finish()
    }

    /// The message as bytes.
    public func encoded(_ codec: EnvelopeCodec) -> [UInt8] {
        var fields = FieldWriter(codec)
        fields.write(0, "input", input)
        fields.write(1, "cause", cause)
        fields.write(2, "idempotency_key", idempotencyKey)
        fields.write(3, "depth", depth)
        fields.write(4, "seeds", seeds)
        return fields.finish()
    }
}

/// A URL to fetch for the step that the envelope names.
public struct RequestMessage: EnvelopeMessage {
    /// The kind of the envelopes that carry it.
    public static let kind = EnvelopeKind.request

    /// Serialised by the URL Standard.
    public var url: String = ""
    /// A token in upper case.
    public var method: String = "GET"
    /// The request headers, in order.
    public var headers: [HeaderField] = []
    /// The request body, or empty.
    public var body: [UInt8] = []
    /// Module-defined data that is returned with the response.
    public var meta: [UInt8] = []
    /// The number of links from a seed to this URL.
    public var depth: UInt32 = 0
    /// The total timeout in milliseconds; 0 uses the configured one.
    public var timeoutMs: UInt32 = 0
    /// The maximum number of attempts, including the first; 0 uses the configured limit.
    public var attemptsMax: UInt32 = 0
    /// Whether to fetch the URL even if it was already seen.
    public var dontFilter = false
    /// Rate limit keys that apply in addition to the host's limit.
    public var limitKeys: [String] = []
    /// The name of a downloader; "": the default one.
    public var downloader: String = ""
    /// The name of a session, whose cookies it shares; "": none.
    public var session: String = ""
    /// A key that identifies duplicate submissions of the request, or empty.
    public var idempotencyKey: String = ""
    /// The URLs that redirected here, oldest first.
    public var redirects: [String] = []
    /// The request whose response led here.
    public var parent: UUIDv7?

    /// An empty message, to be filled in.
    public init() {}

    /// Reads the message that fills `bytes`.
    public init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        var fields = try FieldReader(bytes)
        url = try fields.readString(0, "url")
        method = try fields.readString(1, "method")
        headers = try fields.readHeaders(2, "headers")
        body = try fields.readBytes(3, "body")
        meta = try fields.readBytes(4, "meta")
        depth = try fields.readInteger(5, "depth")
        timeoutMs = try fields.readInteger(6, "timeout_ms")
        attemptsMax = try fields.readInteger(7, "attempts_max")
        dontFilter = try fields.readBool(8, "dont_filter")
        limitKeys = try fields.readStrings(9, "limit_keys")
        downloader = try fields.readString(10, "downloader")
        session = try fields.readString(11, "session")
        idempotencyKey = try fields.readString(12, "idempotency_key")
        redirects = try fields.readStrings(13, "redirects")
        parent = try fields.readID(14, "parent")
        try fields.finish()
        if url.isEmpty { throw .missing("url") }
        if method.isEmpty { throw .missing("method") }
    }

    /// The message as bytes.
    public func encoded(_ codec: EnvelopeCodec) -> [UInt8] {
        var fields = FieldWriter(codec)
        fields.write(0, "url", url)
        fields.write(1, "method", method)
        fields.write(2, "headers", headers)
        fields.write(3, "body", body)
        fields.write(4, "meta", meta)
        fields.write(5, "depth", depth)
        fields.write(6, "timeout_ms", timeoutMs)
        fields.write(7, "attempts_max", attemptsMax)
        fields.write(8, "dont_filter", dontFilter)
        fields.write(9, "limit_keys", limitKeys)
        fields.write(10, "downloader", downloader)
        fields.write(11, "session", session)
        fields.write(12, "idempotency_key", idempotencyKey)
        fields.write(13, "redirects", redirects)
        fields.write(14, "parent", parent)
        return fields.finish()
    }
}

/// A server's response to a request.
public struct ResponseMessage: EnvelopeMessage {
    /// The kind of the envelopes that carry it.
    public static let kind = EnvelopeKind.response

    /// The ID of the request's envelope.
    public var request: UUIDv7?
    /// The final URL, after redirects.
    public var url: String = ""
    /// 100 to 999: some servers go beyond 599.
    public var status: UInt16 = 0
    /// The response headers, in order.
    public var headers: [HeaderField] = []
    /// The decoded body.
    public var body: [UInt8] = []
    /// The URLs that redirected to `url`, oldest first.
    public var redirects: [String] = []
    /// The body was cut at its limit.
    public var isTruncated = false
    /// Whether the response came from a cache, without a request.
    public var isFromCache = false
    /// Microseconds of each phase, in the order of `FetchTiming`.
    public var phasesUs: [UInt32] = []
    /// The request's meta.
    public var meta: [UInt8] = []
    /// The request's depth.
    public var depth: UInt32 = 0

    /// An empty message, to be filled in.
    public init() {}

    /// Reads the message that fills `bytes`.
    public init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        var fields = try FieldReader(bytes)
        request = try fields.readID(0, "request")
        url = try fields.readString(1, "url")
        status = try fields.readInteger(2, "status")
        headers = try fields.readHeaders(3, "headers")
        body = try fields.readBytes(4, "body")
        redirects = try fields.readStrings(5, "redirects")
        isTruncated = try fields.readBool(6, "truncated")
        isFromCache = try fields.readBool(7, "from_cache")
        phasesUs = try fields.readIntegers(8, "phases_us")
        meta = try fields.readBytes(9, "meta")
        depth = try fields.readInteger(10, "depth")
        try fields.finish()
        if url.isEmpty { throw .missing("url") }
        guard 100...999 ~= status else { throw .invalid("status") }
    }

    /// The message as bytes.
    public func encoded(_ codec: EnvelopeCodec) -> [UInt8] {
        var fields = FieldWriter(codec)
        fields.write(0, "request", request)
        fields.write(1, "url", url)
        fields.write(2, "status", status)
        fields.write(3, "headers", headers)
        fields.write(4, "body", body)
        fields.write(5, "redirects", redirects)
        fields.write(6, "truncated", isTruncated)
        fields.write(7, "from_cache", isFromCache)
        fields.write(8, "phases_us", phasesUs)
        fields.write(9, "meta", meta)
        fields.write(10, "depth", depth)
        return fields.finish()
    }
}

/// One step's input to the next step, which the envelope names.
public struct ParseMessage: EnvelopeMessage {
    /// The kind of the envelopes that carry it.
    public static let kind = EnvelopeKind.parse

    /// The receiving step's input, as the module encodes it.
    public var input: [UInt8] = []
    /// The step that sent it.
    public var from: String = ""
    /// The request whose response was parsed.
    public var parent: UUIDv7?
    /// The index among that response's dispatches, from 0. With `parent`, it identifies the message.
    public var ordinal: UInt32 = 0

    /// An empty message, to be filled in.
    public init() {}

    /// Reads the message that fills `bytes`.
    public init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        var fields = try FieldReader(bytes)
        input = try fields.readBytes(0, "input")
        from = try fields.readString(1, "from")
        parent = try fields.readID(2, "parent")
        ordinal = try fields.readInteger(3, "ordinal")
        try fields.finish()
    }

    /// The message as bytes.
    public func encoded(_ codec: EnvelopeCodec) -> [UInt8] {
        var fields = FieldWriter(codec)
        fields.write(0, "input", input)
        fields.write(1, "from", from)
        fields.write(2, "parent", parent)
        fields.write(3, "ordinal", ordinal)
        return fields.finish()
    }
}

/// A failure that may be tried again.
public struct ErrorMessage: EnvelopeMessage {
    /// The kind of the envelopes that carry it.
    public static let kind = EnvelopeKind.error

    /// The ID of the envelope that failed.
    public var failed: UUIDv7?
    /// The error kind, for example `timeout_connect`.
    public var error: String = ""
    /// Who caused the failure, or nil if unknown or not applicable.
    public var blame: Blame?
    /// A one-line, human-readable description.
    public var text: String = ""
    /// The URL that was fetched, or empty.
    public var url: String = ""
    /// The HTTP status, or 0 if there was no response.
    public var status: UInt16 = 0
    /// The encoded envelope that failed, or empty if it is stored elsewhere.
    public var envelope: [UInt8] = []

    /// An empty message, to be filled in.
    public init() {}

    /// Reads the message that fills `bytes`.
    public init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        var fields = try FieldReader(bytes)
        failed = try fields.readID(0, "failed")
        error = try fields.readString(1, "error")
        blame = try fields.readBlame(2)
        text = try fields.readString(3, "text")
        url = try fields.readString(4, "url")
        status = try fields.readInteger(5, "status")
        envelope = try fields.readBytes(6, "envelope")
        try fields.finish()
        if error.isEmpty { throw .missing("error") }
    }

    /// The message as bytes.
    public func encoded(_ codec: EnvelopeCodec) -> [UInt8] {
        var fields = FieldWriter(codec)
        fields.write(0, "failed", failed)
        fields.write(1, "error", error)
        fields.write(2, "blame", blame?.rawValue ?? "")
        fields.write(3, "text", text)
        fields.write(4, "url", url)
        fields.write(5, "status", status)
        fields.write(6, "envelope", envelope)
        return fields.finish()
    }
}

/// One failed attempt in a dead letter's history.
public struct FailedAttempt: Sendable, Hashable {
    /// When it failed. Milliseconds since 1970.
    public var time: UInt64
    /// The error kind, for example `timeout_connect`.
    public var error: String
    /// A one-line, human-readable description.
    public var text: String
    /// The HTTP status, or 0 if there was no response.
    public var status: UInt16

    /// Creates a record of a failed attempt.
    public init(time: UInt64, error: String, text: String = "", status: UInt16 = 0) {
        self.time = time
        self.error = error
        self.text = text
        self.status = status
    }
}

/// A permanent failure, with the original envelope so that it can be requeued.
public struct DeadLetterMessage: EnvelopeMessage {
    /// The kind of the envelopes that carry it.
    public static let kind = EnvelopeKind.deadLetter

    /// Why retries stopped, as free text such as `policy`, `attempts` or `poison`.
    public var reason: String = ""
    /// The kind of the last error.
    public var error: String = ""
    /// Who caused the failure, or nil if unknown or not applicable.
    public var blame: Blame?
    /// A one-line, human-readable description.
    public var text: String = ""
    /// How often it was tried.
    public var attempts: UInt32 = 0
    /// The time of the first failure, in milliseconds since 1970.
    public var firstFailed: UInt64 = 0
    /// The time of the last failure, in milliseconds since 1970.
    public var lastFailed: UInt64 = 0
    /// The envelope that failed, in its original codec.
    public var envelope: [UInt8] = []
    /// The URL that was fetched, or empty.
    public var url: String = ""
    /// The URL of the page that linked to it, or empty if there is none or it is unknown.
    public var parent: String = ""
    /// The node on which it last failed.
    public var nodeID: String = ""
    /// The attempts, oldest first. A long history keeps only the most recent.
    public var history: [FailedAttempt] = []
    /// What caused the last error, the outermost first.
    public var causes: [String] = []

    /// An empty message, to be filled in.
    public init() {}

    /// Reads the message that fills `bytes`.
    public init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        var fields = try FieldReader(bytes)
        reason = try fields.readString(0, "reason")
        error = try fields.readString(1, "error")
        blame = try fields.readBlame(2)
        text = try fields.readString(3, "text")
        attempts = try fields.readInteger(4, "attempts")
        firstFailed = try fields.readInteger(5, "first_failed")
        lastFailed = try fields.readInteger(6, "last_failed")
        envelope = try fields.readBytes(7, "envelope")
        url = try fields.readString(8, "url")
        parent = try fields.readString(9, "parent")
        nodeID = try fields.readString(10, "node_id")
        history = try fields.readAttempts(11, "history")
        causes = try fields.readStrings(12, "causes")
        try fields.finish()
        if envelope.isEmpty { throw .missing("envelope") }
    }

    /// The message as bytes.
    public func encoded(_ codec: EnvelopeCodec) -> [UInt8] {
        var fields = FieldWriter(codec)
        fields.write(0, "reason", reason)
        fields.write(1, "error", error)
        fields.write(2, "blame", blame?.rawValue ?? "")
        fields.write(3, "text", text)
        fields.write(4, "attempts", attempts)
        fields.write(5, "first_failed", firstFailed)
        fields.write(6, "last_failed", lastFailed)
        fields.write(7, "envelope", envelope)
        fields.write(8, "url", url)
        fields.write(9, "parent", parent)
        fields.write(10, "node_id", nodeID)
        fields.write(11, "history", history)
        fields.write(12, "causes", causes)
        return fields.finish()
    }
}

extension FieldReader {
    @_lifetime(self: copy self)
    fileprivate mutating func readBlame(_ number: Int) throws(EnvelopeError) -> Blame? {
        let name = try readString(number, "blame")
        if name.isEmpty { return nil }
        guard let blame = Blame(rawValue: name) else { throw .invalid("blame") }
        return blame
    }
}

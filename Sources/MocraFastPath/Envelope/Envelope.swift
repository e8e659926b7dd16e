// The broker-independent message format of queues.

/// What an envelope carries.
public enum EnvelopeKind: UInt8, Sendable, Hashable, CaseIterable {
    /// Starts a step: `TaskMessage`.
    case task = 1
    /// A URL to fetch: `RequestMessage`.
    case request = 2
    /// A server's response: `ResponseMessage`.
    case response = 3
    /// One step's input to the next: `ParseMessage`.
    case parse = 4
    /// A retryable failure: `ErrorMessage`.
    case error = 5
    /// A permanent failure, with the data needed to requeue it: `DeadLetterMessage`.
    case deadLetter = 6
}

extension EnvelopeKind: CustomStringConvertible {
    /// The name in JSON and in names of topics.
    public var description: String {
        switch self {
        case .task: "task"
        case .request: "request"
        case .response: "response"
        case .parse: "parse"
        case .error: "error"
        case .deadLetter: "dead_letter"
        }
    }

    init?(name: some StringProtocol) {
        guard let kind = Self.allCases.first(where: { $0.description == name }) else { return nil }
        self = kind
    }
}

/// Where the payload is, and in which form. A `byteCount` is not negative.
public enum EnvelopePayload: Sendable, Hashable {
    /// Uncompressed bytes.
    case inline([UInt8])
    /// Compressed with zstd. `byteCount` is the uncompressed size.
    case zstd([UInt8], byteCount: Int)
    /// In a blob store, under its hash.
    case blob(ContentHash, byteCount: Int)
}

/// A queue message: a payload with metadata for routing, limits, retries and tracing.
///
/// Shape: in MessagePack, a map keyed by `EnvelopeField` numbers in ascending order; in JSON, an object keyed
/// by name. Empty, zero and nil fields are omitted. Readers skip unknown fields, so writers may add some; an
/// incompatible change raises `version`. Strings are UTF-8.
///
/// Units: times in milliseconds since 1970-01-01 00:00:00 UTC.
public struct Envelope: Sendable, Hashable {
    /// The format version that is written, and the highest that can be read.
    public static let version = 1

    /// What the payload is.
    public var kind: EnvelopeKind
    /// Higher values are delivered first; 0 is normal.
    public var priority: Int16 = 0
    /// The earliest time to process the message; 0 means immediately.
    public var notBefore: UInt64 = 0
    /// The deployment that the message belongs to.
    public var namespace: String
    /// The module's name.
    public var module: String
    /// The key of the step within the module.
    public var node: String
    /// The account that the run belongs to.
    public var account: String = ""
    /// The platform that the account belongs to.
    public var platform: String = ""
    /// The message's unique ID.
    public var id: UUIDv7
    /// The ID of the run that the message belongs to.
    public var run: UUIDv7?
    /// The version of the module that created the message, or 0.
    public var moduleVersion: UInt32 = 0
    /// The version of the account's profile, or 0.
    public var profileVersion: UInt32 = 0
    /// The version of the module's settings, or 0.
    public var configurationVersion: UInt32 = 0
    /// The number of earlier attempts.
    public var attempt: UInt32 = 0
    /// When the message was made.
    public var created: UInt64
    /// The trace that it is part of.
    public var trace: TraceContext?
    /// What it carries.
    public var payload: EnvelopePayload
}

// In an extension, so that decoding keeps the memberwise initializer, which copies nothing.
extension Envelope {
    /// Creates an envelope with default values for the other fields.
    public init(
        _ kind: EnvelopeKind, namespace: String, module: String, node: String, id: UUIDv7, created: UInt64,
        payload: EnvelopePayload = .inline([])
    ) {
        self.kind = kind
        self.namespace = namespace
        self.module = module
        self.node = node
        self.id = id
        self.created = created
        self.payload = payload
    }
}

/// The MessagePack field numbers. A number is never reused.
///
/// Routing fields come first, so that a router can stop reading early.
enum EnvelopeField {
    static let version = 0
    static let kind = 1
    static let priority = 2
    static let notBefore = 3
    static let namespace = 4
    static let module = 5
    static let node = 6
    static let account = 7
    static let platform = 8
    static let id = 9
    static let run = 10
    static let moduleVersion = 11
    static let profileVersion = 12
    static let configurationVersion = 13
    static let attempt = 14
    static let created = 15
    /// 25 bytes: trace, span and flags.
    static let trace = 16
    static let traceState = 17
    /// One of the three forms of the payload; the other two are absent.
    static let payload = 18
    static let zstd = 19
    static let blob = 20
    /// The uncompressed size of a compressed or blob payload.
    static let byteCount = 21
}

// Zero-copy decoding of MessagePack envelopes.

/// The form of a payload, and its bytes as they lie in the envelope.
public enum EnvelopePayloadForm: Sendable, Equatable {
    /// The bytes are the payload.
    case inline
    /// The bytes are the payload, compressed with zstd.
    case zstd
    /// The bytes are the hash of a blob.
    case blob
}

/// The fields of an envelope in MessagePack, as spans of the input.
///
/// Ownership: borrows the input. `Envelope(view)` copies it.
///
/// Errors: any input ends in a view or in an `EnvelopeError`, in time linear in its length.
public struct EnvelopeView: ~Escapable {
    /// What the payload is.
    public private(set) var kind = EnvelopeKind.task
    /// Higher values are delivered first.
    public private(set) var priority: Int16 = 0
    /// The earliest time to process the message, in milliseconds since 1970; 0 means immediately.
    public private(set) var notBefore: UInt64 = 0
    /// The deployment's name. Like all strings here, it is validated UTF-8.
    public private(set) var namespace: Span<UInt8>
    /// The module's name.
    public private(set) var module: Span<UInt8>
    /// The key of the step within the module.
    public private(set) var node: Span<UInt8>
    /// The account that the run belongs to.
    public private(set) var account: Span<UInt8>
    /// The platform that the account belongs to.
    public private(set) var platform: Span<UInt8>
    /// The message's unique ID.
    public private(set) var id = UUIDv7(high: 0, low: 0)
    /// The ID of the run that the message belongs to.
    public private(set) var run: UUIDv7?
    /// The version of the module that created the message, or 0.
    public private(set) var moduleVersion: UInt32 = 0
    /// The version of the account's profile, or 0.
    public private(set) var profileVersion: UInt32 = 0
    /// The version of the module's settings, or 0.
    public private(set) var configurationVersion: UInt32 = 0
    /// The number of earlier attempts.
    public private(set) var attempt: UInt32 = 0
    /// The creation time, in milliseconds since 1970.
    public private(set) var created: UInt64 = 0
    /// Trace (16 bytes), span (8) and flags (1); empty where there is no trace.
    public private(set) var trace: Span<UInt8>
    /// The W3C `tracestate` value.
    public private(set) var traceState: Span<UInt8>
    /// What `payload` holds.
    public private(set) var payloadForm = EnvelopePayloadForm.inline
    /// The payload in the form given by `payloadForm`, or empty.
    public private(set) var payload: Span<UInt8>
    /// The payload's uncompressed size.
    public private(set) var payloadByteCount = 0

    private var seen: UInt32 = 0

    /// Reads the envelope that fills `bytes`.
    @_lifetime(copy bytes)
    public init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        let nothing = bytes.extracting(0..<0)
        (namespace, module, node, account, platform) = (nothing, nothing, nothing, nothing, nothing)
        (trace, traceState, payload) = (nothing, nothing, nothing)
        var reader = MessagePackReader(bytes)
        let fault: EnvelopeError?
        do throws(MessagePackError) {
            fault = try read(&reader)
            if fault == nil { try reader.finish() }
        } catch {
            throw .messagePack(error)
        }
        if let fault { throw fault }
        try check()
    }

    @_lifetime(self: copy reader)
    @_lifetime(reader: copy reader)
    private mutating func read(_ reader: inout MessagePackReader) throws(MessagePackError) -> EnvelopeError? {
        let count = try reader.readMapHeader()
        let written = readWritten(
            WrittenFieldReader(reader.input, from: reader.offset, count: count))
        seen = written.seen
        reader.position = written.position
        // The slow path, for fields that are unknown, invalid or encoded differently.
        var last = 31 - seen.leadingZeroBitCount
        for _ in 0..<written.left {
            let start = reader.offset
            let field = try reader.readInteger(as: Int.self)
            guard field > last else { return .unordered(field: field, offset: start) }
            last = field
            if field < 32 { seen |= 1 << UInt32(field) }
            switch field {
            case EnvelopeField.version:
                if let fault = try reader.readVersion() { return fault }
            case EnvelopeField.kind:
                if let fault = try reader.readKind(&kind) { return fault }
            case EnvelopeField.priority: priority = try reader.readInteger()
            case EnvelopeField.notBefore: notBefore = try reader.readInteger()
            case EnvelopeField.namespace: namespace = try reader.readStringBytes()
            case EnvelopeField.module: module = try reader.readStringBytes()
            case EnvelopeField.node: node = try reader.readStringBytes()
            case EnvelopeField.account: account = try reader.readStringBytes()
            case EnvelopeField.platform: platform = try reader.readStringBytes()
            case EnvelopeField.id:
                guard let id = UUIDv7(stored: try reader.readBinary()) else { return .invalid("id") }
                self.id = id
            case EnvelopeField.run:
                guard let run = UUIDv7(stored: try reader.readBinary()) else { return .invalid("run") }
                self.run = run
            default: try readRest(&reader, field)
            }
        }
        return nil
    }

    /// The fast path: reads the fields as this version's `Envelope` writes them with an inline payload.
    ///
    /// The reader is passed by value to keep its position in a register.
    @_lifetime(self: copy start)
    @_lifetime(copy start)
    private mutating func readWritten(_ start: WrittenFieldReader) -> WrittenFieldReader {
        var reader = start
        _ = reader.small(EnvelopeField.version, in: 1...UInt8(Envelope.version))
        if let value = reader.small(EnvelopeField.kind, in: 1...6) {
            kind = EnvelopeKind(rawValue: value) ?? kind
        }
        if let value = reader.small(EnvelopeField.priority) { priority = Int16(value) }
        if let value = reader.unsigned(EnvelopeField.notBefore, MessagePackMarker.unsigned64, as: UInt64.self)
        {
            notBefore = value
        }
        if let value = reader.string(EnvelopeField.namespace) { namespace = value }
        if let value = reader.string(EnvelopeField.module) { module = value }
        if let value = reader.string(EnvelopeField.node) { node = value }
        if let value = reader.string(EnvelopeField.account) { account = value }
        if let value = reader.string(EnvelopeField.platform) { platform = value }
        if let value = reader.identifier(EnvelopeField.id) { id = value }
        if let value = reader.identifier(EnvelopeField.run) { run = value }
        if let value = reader.small(EnvelopeField.moduleVersion) { moduleVersion = UInt32(value) }
        if let value = reader.small(EnvelopeField.profileVersion) { profileVersion = UInt32(value) }
        if let value = reader.small(EnvelopeField.configurationVersion) {
            configurationVersion = UInt32(value)
        }
        if let value = reader.small(EnvelopeField.attempt) { attempt = UInt32(value) }
        if let value = reader.unsigned(EnvelopeField.created, MessagePackMarker.unsigned64, as: UInt64.self) {
            created = value
        }
        if let value = reader.binary(EnvelopeField.payload) {
            payload = value
            payloadByteCount = value.count
        }
        return reader
    }

    @_lifetime(self: copy reader)
    @_lifetime(reader: copy reader)
    private mutating func readRest(
        _ reader: inout MessagePackReader, _ field: Int
    ) throws(MessagePackError) {
        switch field {
        case EnvelopeField.moduleVersion: moduleVersion = try reader.readInteger()
        case EnvelopeField.profileVersion: profileVersion = try reader.readInteger()
        case EnvelopeField.configurationVersion: configurationVersion = try reader.readInteger()
        case EnvelopeField.attempt: attempt = try reader.readInteger()
        case EnvelopeField.created: created = try reader.readInteger()
        case EnvelopeField.trace: trace = try reader.readBinary()
        case EnvelopeField.traceState: traceState = try reader.readStringBytes()
        case EnvelopeField.payload:
            payload = try reader.readBinary()
            payloadByteCount = payload.count
        case EnvelopeField.zstd:
            payloadForm = .zstd
            payload = try reader.readBinary()
        case EnvelopeField.blob:
            payloadForm = .blob
            payload = try reader.readBinary()
        case EnvelopeField.byteCount: payloadByteCount = try reader.readInteger()
        default: try reader.skip()
        }
    }

    /// Checks for required fields and for conflicts between fields.
    private func check() throws(EnvelopeError) {
        if let name = Self.firstMissing(of: Self.required, in: seen) { throw .missing(name) }
        guard seen & Self.bit(EnvelopeField.trace) == 0 || isTrace else { throw .invalid("trace") }
        guard traceState.isEmpty || !trace.isEmpty else { throw .invalid("trace_state") }
        let forms = seen & Self.forms
        guard forms.nonzeroBitCount <= 1 else { throw .invalid("payload") }
        let isElsewhere = payloadForm != .inline
        guard isElsewhere == (seen & Self.bit(EnvelopeField.byteCount) != 0) else {
            throw .invalid("byte_count")
        }
        guard payloadByteCount >= 0 else { throw .invalid("byte_count") }
        guard payloadForm != .blob || payload.count == 32 else { throw .invalid("blob") }
    }

    private var isTrace: Bool {
        trace.count == 25 && TraceContext(stored: trace, state: "") != nil
    }

    private static func bit(_ field: Int) -> UInt32 { 1 << UInt32(field) }

    /// The fields that a route requires.
    static var routeFields: UInt32 {
        bit(EnvelopeField.version) | bit(EnvelopeField.kind)
    }

    private static var required: UInt32 {
        routeFields | bit(EnvelopeField.id) | bit(EnvelopeField.created)
    }

    private static var forms: UInt32 {
        bit(EnvelopeField.payload) | bit(EnvelopeField.zstd) | bit(EnvelopeField.blob)
    }

    /// The name of the first field of `wanted` that was not seen.
    static func firstMissing(of wanted: UInt32, in seen: UInt32) -> String? {
        let missing = wanted & ~seen
        return missing == 0 ? nil : name(of: missing.trailingZeroBitCount)
    }

    private static func name(of field: Int) -> String {
        switch field {
        case EnvelopeField.version: "version"
        case EnvelopeField.kind: "kind"
        case EnvelopeField.id: "id"
        default: "created"
        }
    }
}

extension Envelope {
    /// Decodes a MessagePack envelope that spans all of `bytes`, copying its contents.
    public init(messagePack bytes: Span<UInt8>) throws(EnvelopeError) {
        self.init(try EnvelopeView(bytes))
    }

    /// Copies what the view borrows.
    public init(_ view: borrowing EnvelopeView) {
        let payload: EnvelopePayload =
            switch view.payloadForm {
            case .inline: .inline(Array(copying: view.payload))
            case .zstd: .zstd(Array(copying: view.payload), byteCount: view.payloadByteCount)
            case .blob: .blob(ContentHash(checked: view.payload), byteCount: view.payloadByteCount)
            }
        self.init(
            kind: view.kind, priority: view.priority, notBefore: view.notBefore,
            namespace: String(checked: view.namespace), module: String(checked: view.module),
            node: String(checked: view.node), account: String(checked: view.account),
            platform: String(checked: view.platform), id: view.id, run: view.run,
            moduleVersion: view.moduleVersion, profileVersion: view.profileVersion,
            configurationVersion: view.configurationVersion, attempt: view.attempt, created: view.created,
            trace: view.trace.isEmpty
                ? nil : TraceContext(stored: view.trace, state: String(checked: view.traceState)),
            payload: payload)
    }
}

extension MessagePackReader {
    /// Reads the version, and returns an error if it is unsupported.
    @_lifetime(self: copy self)
    mutating func readVersion() throws(MessagePackError) -> EnvelopeError? {
        let version = try readInteger(as: Int.self)
        if version > Envelope.version { return .unsupportedVersion(version) }
        return version < 1 ? .invalid("version") : nil
    }

    /// Reads the kind, and returns an error if it is unknown.
    @_lifetime(self: copy self)
    mutating func readKind(_ kind: inout EnvelopeKind) throws(MessagePackError) -> EnvelopeError? {
        let number = try readInteger(as: Int.self)
        guard let known = UInt8(exactly: number).flatMap(EnvelopeKind.init) else {
            return .unknownKind(String(number))
        }
        kind = known
        return nil
    }
}

extension UUIDv7 {
    /// Nil unless there are 16 bytes.
    init?(stored bytes: Span<UInt8>) {
        guard bytes.count == 16 else { return nil }
        self.init(
            high: unsafe bytes.bigEndian(at: 0, as: UInt64.self),
            low: unsafe bytes.bigEndian(at: 8, as: UInt64.self))
    }
}

extension TraceContext {
    /// Returns nil unless the bytes are a valid 25-byte trace context.
    init?(stored bytes: Span<UInt8>, state: String) {
        guard bytes.count == 25 else { return nil }
        self.init(
            traceHigh: unsafe bytes.bigEndian(at: 0, as: UInt64.self),
            traceLow: unsafe bytes.bigEndian(at: 8, as: UInt64.self),
            span: unsafe bytes.bigEndian(at: 16, as: UInt64.self), flags: bytes[24], state: state)
    }
}

extension ContentHash {
    /// - Precondition: there are 32 bytes.
    init(checked bytes: Span<UInt8>) {
        guard let hash = ContentHash(stored: Array(copying: bytes)) else {
            preconditionFailure("a SHA-256 has 32 bytes")
        }
        self = hash
    }
}

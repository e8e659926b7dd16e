// The JSON form of an envelope, for people and for other languages.

extension Envelope {
    /// The envelope as one JSON object on one line.
    ///
    /// A payload that is itself a JSON object, as messages are in this codec, is embedded as `message`. Any
    /// other is written under `payload` or `zstd` as base64, or under `blob` as its hash.
    public func encodedJSON() -> [UInt8] {
        var fields = FieldWriter(.json)
        fields.write(0, "version", Self.version)
        fields.write(0, "kind", kind.description)
        fields.write(0, "priority", priority)
        fields.write(0, "not_before", notBefore)
        fields.write(0, "namespace", namespace)
        fields.write(0, "module", module)
        fields.write(0, "node", node)
        fields.write(0, "account", account)
        fields.write(0, "platform", platform)
        fields.write(0, "id", id)
        fields.write(0, "run", run)
        fields.write(0, "module_version", moduleVersion)
        fields.write(0, "profile_version", profileVersion)
        fields.write(0, "configuration_version", configurationVersion)
        fields.write(0, "attempt", attempt)
        fields.writeJSON("created", Array(String(created).utf8))
        if let trace {
            fields.write(0, "trace_parent", trace.parent)
            fields.write(0, "trace_state", trace.state)
        }
        switch payload {
        case .inline(let bytes):
            if Self.isJSONObject(bytes) {
                fields.writeJSON("message", bytes)
            } else {
                fields.write(0, "payload", bytes)
            }
        case .zstd(let bytes, let byteCount):
            fields.writeJSON("zstd", Self.quotedBase64(bytes))
            fields.writeJSON("byte_count", Array(String(byteCount).utf8))
        case .blob(let hash, let byteCount):
            fields.write(0, "blob", hash.description)
            fields.writeJSON("byte_count", Array(String(byteCount).utf8))
        }
        return fields.finish()
    }

    /// Reads the envelope that fills `bytes`, in JSON.
    public init(json bytes: Span<UInt8>) throws(EnvelopeError) {
        var fields = try FieldReader(bytes)
        guard fields.codec == .json else { throw .json(.unexpected, offset: 0) }
        guard fields.has("version") else { throw .missing("version") }
        let version = try fields.readInteger(0, "version", as: Int.self)
        if version > Self.version { throw .unsupportedVersion(version) }
        if version < 1 { throw .invalid("version") }
        guard fields.has("kind") else { throw .missing("kind") }
        let name = try fields.readString(0, "kind")
        guard let kind = EnvelopeKind(name: name) else { throw .unknownKind(name) }
        guard let id = try fields.readID(0, "id") else { throw .missing("id") }
        guard fields.has("created") else { throw .missing("created") }
        self.init(
            kind, namespace: try fields.readString(0, "namespace"),
            module: try fields.readString(0, "module"),
            node: try fields.readString(0, "node"), id: id, created: try fields.readInteger(0, "created"))
        priority = try fields.readInteger(0, "priority")
        notBefore = try fields.readInteger(0, "not_before")
        account = try fields.readString(0, "account")
        platform = try fields.readString(0, "platform")
        run = try fields.readID(0, "run")
        moduleVersion = try fields.readInteger(0, "module_version")
        profileVersion = try fields.readInteger(0, "profile_version")
        configurationVersion = try fields.readInteger(0, "configuration_version")
        attempt = try fields.readInteger(0, "attempt")
        trace = try Self.trace(&fields)
        payload = try Self.payload(&fields)
    }

    private static func trace(_ fields: inout FieldReader) throws(EnvelopeError) -> TraceContext? {
        let state = try fields.readString(0, "trace_state")
        guard fields.has("trace_parent") else {
            guard state.isEmpty else { throw .invalid("trace_state") }
            return nil
        }
        guard let trace = TraceContext(parent: try fields.readString(0, "trace_parent"), state: state) else {
            throw .invalid("trace_parent")
        }
        return trace
    }

    private static func payload(_ fields: inout FieldReader) throws(EnvelopeError) -> EnvelopePayload {
        let forms = ["message", "payload", "zstd", "blob"].filter { fields.has($0) }
        guard forms.count <= 1 else { throw .invalid("payload") }
        let isElsewhere = forms == ["zstd"] || forms == ["blob"]
        guard isElsewhere == fields.has("byte_count") else { throw .invalid("byte_count") }
        let byteCount = try fields.readInteger(0, "byte_count", as: Int.self)
        guard byteCount >= 0 else { throw .invalid("byte_count") }
        switch forms.first {
        case "message":
            guard let text = try fields.readJSON("message"), text.first == UInt8(ascii: "{") else {
                throw .invalid("message")
            }
            return .inline(text)
        case "zstd": return .zstd(try fields.readBytes(0, "zstd"), byteCount: byteCount)
        case "blob":
            guard let hash = ContentHash(try fields.readString(0, "blob")) else { throw .invalid("blob") }
            return .blob(hash, byteCount: byteCount)
        default: return .inline(try fields.readBytes(0, "payload"))
        }
    }

    /// Whether the bytes are a JSON object that can be embedded verbatim and read back unchanged.
    private static func isJSONObject(_ bytes: [UInt8]) -> Bool {
        guard bytes.first == UInt8(ascii: "{"), bytes.last == UInt8(ascii: "}") else { return false }
        // JSON allows line breaks between values, but an envelope must be one line.
        guard !bytes.contains(0x0a), !bytes.contains(0x0d) else { return false }
        return JSONReader.isEmbeddable(bytes.span)
    }

    private static func quotedBase64(_ bytes: [UInt8]) -> [UInt8] {
        var text = [UInt8(ascii: "\"")]
        text += Base64.encode(bytes).utf8
        text.append(UInt8(ascii: "\""))
        return text
    }
}

extension Envelope {
    /// The envelope in this codec.
    public func encoded(_ codec: EnvelopeCodec) -> [UInt8] {
        switch codec {
        case .messagePack: encodedMessagePack()
        case .json: encodedJSON()
        }
    }

    /// Decodes an envelope that spans all of `bytes`, detecting the codec with `EnvelopeCodec(of:)`.
    public init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        switch EnvelopeCodec(of: bytes) {
        case .messagePack: try self.init(messagePack: bytes)
        case .json: try self.init(json: bytes)
        case nil: throw .unknownCodec
        }
    }
}

// Writes a message in either codec, or an envelope in JSON.

/// How envelopes and their messages are written: `queue_codec`.
public enum EnvelopeCodec: Sendable, Hashable, CaseIterable {
    /// A MessagePack map with numeric keys. Compact and fast, for use between services.
    case messagePack
    /// A JSON object with named keys and base64 binary data, for people and other languages.
    case json

    /// Detects the codec from the first bytes, or returns nil. JSON may start with white space.
    public init?(of bytes: Span<UInt8>) {
        var start = 0
        // White space may stand before JSON; in MessagePack it would be a small number.
        while start < bytes.count, [0x20, 0x09, 0x0a, 0x0d].contains(bytes[start]) { start += 1 }
        guard start < bytes.count else { return nil }
        switch bytes[start] {
        case UInt8(ascii: "{"): self = .json
        case MessagePackMarker.mapMin...MessagePackMarker.mapMax, MessagePackMarker.map16,
            MessagePackMarker.map32:
            guard start == 0 else { return nil }
            self = .messagePack
        default: return nil
        }
    }
}

/// Builds one map or object. Write fields in ascending numeric order. Empty values are omitted.
struct FieldWriter {
    let codec: EnvelopeCodec
    private var bytes: [UInt8] = []
    private var count = 0

    init(_ codec: EnvelopeCodec) {
        self.codec = codec
        switch codec {
        case .messagePack: bytes.append(MessagePackMarker.mapMin)
        case .json: bytes.append(UInt8(ascii: "{"))
        }
    }

    /// Closes the map or object and returns its bytes.
    consuming func finish() -> [UInt8] {
        switch codec {
        case .messagePack:
            precondition(count < 16, "a message has up to 15 fields, whose count fits its first byte")
            bytes[0] |= UInt8(count)
        case .json: bytes.append(UInt8(ascii: "}"))
        }
        return bytes
    }

    // MARK: Fields

    mutating func write(_ number: UInt8, _ name: StaticString, _ value: String) {
        guard !value.isEmpty else { return }
        begin(number, name)
        put(value)
    }

    mutating func write(_ number: UInt8, _ name: StaticString, _ value: some FixedWidthInteger) {
        guard value != 0 else { return }
        begin(number, name)
        put(value)
    }

    mutating func write(_ number: UInt8, _ name: StaticString, _ value: Bool) {
        guard value else { return }
        begin(number, name)
        switch codec {
        case .messagePack: bytes.append(MessagePackMarker.true)
        case .json: append("true")
        }
    }

    /// In JSON as base64 (RFC 4648, section 4).
    mutating func write(_ number: UInt8, _ name: StaticString, _ value: [UInt8]) {
        guard !value.isEmpty else { return }
        begin(number, name)
        switch codec {
        case .messagePack: put(binary: value)
        case .json:
            bytes.append(UInt8(ascii: "\""))
            bytes += Base64.encode(value).utf8
            bytes.append(UInt8(ascii: "\""))
        }
    }

    mutating func write(_ number: UInt8, _ name: StaticString, _ value: UUIDv7?) {
        guard let value else { return }
        begin(number, name)
        switch codec {
        case .messagePack:
            putScalar { writer in
                writer.writeBinaryHeader(byteCount: 16)
                writer.append(bigEndian: value.high)
            }
            putScalar { $0.append(bigEndian: value.low) }
        case .json: put(value.description)
        }
    }

    mutating func write(_ number: UInt8, _ name: StaticString, _ values: [String]) {
        guard !values.isEmpty else { return }
        begin(number, name)
        beginArray(values.count)
        for (index, value) in values.enumerated() {
            separate(index)
            put(value)
        }
        endArray()
    }

    mutating func write(_ number: UInt8, _ name: StaticString, _ values: [UInt32]) {
        guard !values.isEmpty else { return }
        begin(number, name)
        beginArray(values.count)
        for (index, value) in values.enumerated() {
            separate(index)
            put(value)
        }
        endArray()
    }

    /// Writes [name, value] pairs rather than a map, because header names can repeat.
    mutating func write(_ number: UInt8, _ name: StaticString, _ fields: [HeaderField]) {
        guard !fields.isEmpty else { return }
        begin(number, name)
        beginArray(fields.count)
        for (index, field) in fields.enumerated() {
            separate(index)
            beginArray(2)
            put(field.name)
            separate(1)
            put(field.value)
            endArray()
        }
        endArray()
    }

    /// Writes each attempt as [time, error, text, status].
    mutating func write(_ number: UInt8, _ name: StaticString, _ attempts: [FailedAttempt]) {
        guard !attempts.isEmpty else { return }
        begin(number, name)
        beginArray(attempts.count)
        for (index, attempt) in attempts.enumerated() {
            separate(index)
            beginArray(4)
            put(attempt.time)
            separate(1)
            put(attempt.error)
            separate(2)
            put(attempt.text)
            separate(3)
            put(attempt.status)
            endArray()
        }
        endArray()
    }

    /// Writes a raw JSON value. JSON only.
    mutating func writeJSON(_ name: StaticString, _ text: [UInt8]) {
        precondition(codec == .json, "MessagePack cannot hold a JSON value")
        begin(0, name)
        bytes.append(contentsOf: text)
    }

    // MARK: Arrays and scalars

    private mutating func begin(_ number: UInt8, _ name: StaticString) {
        switch codec {
        case .messagePack: bytes.append(number)
        case .json:
            if count > 0 { bytes.append(UInt8(ascii: ",")) }
            bytes.append(UInt8(ascii: "\""))
            append(name)
            append("\":")
        }
        count += 1
    }

    private mutating func append(_ text: StaticString) {
        unsafe bytes.append(
            contentsOf: UnsafeBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }

    private mutating func beginArray(_ count: Int) {
        switch codec {
        case .messagePack: putScalar { $0.writeArrayHeader(count: count) }
        case .json: bytes.append(UInt8(ascii: "["))
        }
    }

    private mutating func separate(_ index: Int) {
        if codec == .json, index > 0 { bytes.append(UInt8(ascii: ",")) }
    }

    private mutating func endArray() {
        if codec == .json { bytes.append(UInt8(ascii: "]")) }
    }

    private mutating func put(_ value: some FixedWidthInteger) {
        switch codec {
        case .messagePack: putScalar { $0.write(value) }
        case .json: bytes.append(contentsOf: String(value).utf8)
        }
    }

    private mutating func put(binary value: [UInt8]) {
        putScalar { $0.writeBinaryHeader(byteCount: value.count) }
        bytes.append(contentsOf: value)
    }

    private mutating func put(_ value: String) {
        switch codec {
        case .messagePack:
            putScalar { $0.writeStringHeader(byteCount: value.utf8.count) }
            bytes.append(contentsOf: value.utf8)
        case .json: putJSON(value)
        }
    }

    /// Writes a JSON string with only the escapes that RFC 8259, section 7, requires.
    private mutating func putJSON(_ value: String) {
        bytes.append(UInt8(ascii: "\""))
        for byte in value.utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): bytes.append(contentsOf: [UInt8(ascii: "\\"), byte])
            case ..<0x20:
                append("\\u00")
                bytes.append(UInt8(ascii: "0") + byte >> 4)
                bytes.append(Array("0123456789abcdef".utf8)[Int(byte & 15)])
            default: bytes.append(byte)
            }
        }
        bytes.append(UInt8(ascii: "\""))
    }

    private mutating func putScalar(_ write: (inout MessagePackWriter) -> Void) {
        var scratch: [16 of UInt8] = [16 of UInt8](repeating: 0)
        var writer = MessagePackWriter(scratch.mutableSpan)
        write(&writer)
        let length = writer.count
        precondition(length <= 16, "no scalar takes more than 16 bytes")
        for index in 0..<length { bytes.append(scratch[index]) }
    }
}

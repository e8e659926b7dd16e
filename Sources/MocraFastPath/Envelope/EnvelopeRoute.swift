/// An envelope's routing fields, read without decoding the rest.
///
/// Only the fields before `account` are read. The rest is not validated, and strings are not checked for
/// valid UTF-8.
///
/// Ownership: borrows the input.
///
/// Complexity: O(1) for an envelope of this version; no allocation.
public struct EnvelopeRoute: ~Escapable {
    /// What the payload is.
    public private(set) var kind = EnvelopeKind.task
    /// Higher values are delivered first.
    public private(set) var priority: Int16 = 0
    /// The earliest time to process the message, in milliseconds since 1970; 0 means immediately.
    public private(set) var notBefore: UInt64 = 0
    /// The deployment.
    public private(set) var namespace: Span<UInt8>
    /// The module's name.
    public private(set) var module: Span<UInt8>
    /// The key of the step within the module.
    public private(set) var node: Span<UInt8>

    /// Reads the route of the envelope, in MessagePack, at the start of `bytes`.
    ///
    /// Errors: as `EnvelopeView`, as far as it reads.
    @_lifetime(copy bytes)
    public init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        let nothing = bytes.extracting(0..<0)
        (namespace, module, node) = (nothing, nothing, nothing)
        var reader = MessagePackReader(bytes)
        let fault: EnvelopeError?
        do throws(MessagePackError) {
            fault = try read(&reader)
        } catch {
            throw .messagePack(error)
        }
        if let fault { throw fault }
    }

    @_lifetime(self: copy reader)
    @_lifetime(reader: copy reader)
    private mutating func read(_ reader: inout MessagePackReader) throws(MessagePackError) -> EnvelopeError? {
        let count = try reader.readMapHeader()
        let written = readWritten(
            WrittenFieldReader(reader.input, from: reader.offset, count: count))
        var seen = written.seen
        reader.position = written.position
        var last = 31 - seen.leadingZeroBitCount
        for _ in 0..<written.left {
            let start = reader.offset
            let field = try reader.readInteger(as: Int.self)
            guard field > last else { return .unordered(field: field, offset: start) }
            last = field
            if field > EnvelopeField.node { break }
            seen |= 1 << UInt32(field)
            switch field {
            case EnvelopeField.version:
                if let fault = try reader.readVersion() { return fault }
            case EnvelopeField.kind:
                if let fault = try reader.readKind(&kind) { return fault }
            case EnvelopeField.priority: priority = try reader.readInteger()
            case EnvelopeField.notBefore: notBefore = try reader.readInteger()
            case EnvelopeField.namespace: namespace = try reader.readUncheckedStringBytes()
            case EnvelopeField.module: module = try reader.readUncheckedStringBytes()
            default: node = try reader.readUncheckedStringBytes()
            }
        }
        return EnvelopeView.firstMissing(of: EnvelopeView.routeFields, in: seen).map(EnvelopeError.missing)
    }

    /// The fast path: reads the fields that are in the order and encoding that `Envelope` writes.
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
        if let value = reader.uncheckedString(EnvelopeField.namespace) { namespace = value }
        if let value = reader.uncheckedString(EnvelopeField.module) { module = value }
        if let value = reader.uncheckedString(EnvelopeField.node) { node = value }
        return reader
    }
}

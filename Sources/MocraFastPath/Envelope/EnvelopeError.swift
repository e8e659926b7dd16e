/// What is wrong with an envelope, with a message in it, or with the blob that it points to.
public enum EnvelopeError: Error, Sendable, Equatable {
    /// The bytes are not MessagePack, or a value has the wrong type or range.
    case messagePack(MessagePackError)
    /// The text is not JSON (RFC 8259), or a value has the wrong type or range.
    case json(JSONFault, offset: Int)
    /// Neither a MessagePack map nor a JSON object.
    case unknownCodec
    /// A map's field numbers are out of order or repeated.
    case unordered(field: Int, offset: Int)
    /// Made by a newer mocra, in a form that this one cannot read.
    case unsupportedVersion(Int)
    /// An unknown kind, given by its number or name.
    case unknownKind(String)
    /// A required field is missing.
    case missing(String)
    /// A field has the right type but an invalid value.
    case invalid(String)
    /// The message is of another kind than the one that was asked for.
    case otherKind(expected: EnvelopeKind, found: EnvelopeKind)
    /// The payload cannot be decompressed, or its size differs from the declared one.
    case damagedPayload
    /// The payload's uncompressed size exceeds `bytesMax`.
    case tooLarge(bytesMax: Int)
    /// The payload is in a blob store, but no store was provided.
    case noBlobStore
    /// The blob store has no blob with this hash.
    case missingBlob(ContentHash)
    /// The stored blob does not match its hash or size.
    case damagedBlob(ContentHash)
    /// The blob store cannot read or write; the text names the file and says why.
    case blobStore(String)
}

/// What is wrong with a JSON text.
public enum JSONFault: Sendable, Equatable {
    /// The text ends inside a value.
    case truncated
    /// Another character was expected there.
    case unexpected
    /// A string has invalid UTF-8, a control character or an invalid escape.
    case invalidString
    /// Arrays and objects are nested too deeply.
    case tooDeep
    /// The value is of another type, or its number does not fit.
    case mismatch
    /// An object has this name twice.
    case duplicateName
    /// Extra data follows the object.
    case trailing
}

extension EnvelopeError: CustomStringConvertible {
    /// A one-line description of the error, its location and any remedy.
    public var description: String {
        switch self {
        case .messagePack(let error): "the envelope is damaged: \(error)"
        case .json(let fault, let offset): "the envelope is damaged: JSON, byte \(offset): \(fault)"
        case .unknownCodec: "not an envelope: expected a MessagePack map or a JSON object"
        case .unordered(let field, let offset):
            "the envelope is damaged: field \(field) at byte \(offset) is out of order"
        case .unsupportedVersion(let version):
            "the envelope has version \(version), but this mocra supports up to \(Envelope.version):"
                + " upgrade mocra"
        case .unknownKind(let kind): "the envelope has the unknown kind \(kind)"
        case .missing(let field): "the envelope is missing \(field)"
        case .invalid(let field): "the envelope's \(field) is invalid"
        case .otherKind(let expected, let found): "expected an envelope of kind \(expected), found \(found)"
        case .damagedPayload: "the envelope's compressed payload is corrupt"
        case .tooLarge(let bytesMax): "the envelope's payload is over the limit of \(bytesMax) bytes"
        case .noBlobStore: "the envelope's payload is in a blob store: configure the one it was written to"
        case .missingBlob(let hash):
            "blob \(hash) is missing from the blob store: check whether it was deleted"
        case .damagedBlob(let hash): "blob \(hash) fails its checksum: restore it from a backup"
        case .blobStore(let what): "blob store error: \(what)"
        }
    }
}

// Why bytes are no envelope, or not one that can be used here.

/// What is wrong with an envelope, with a message in it, or with the blob that it points to.
public enum EnvelopeError: Error, Sendable, Equatable {
    /// The bytes are not MessagePack, or a value is not what it has to be.
    case messagePack(MessagePackError)
    /// The text is not JSON (RFC 8259), or a value is not what it has to be.
    case json(JSONFault, offset: Int)
    /// Neither a MessagePack map nor a JSON object.
    case unknownCodec
    /// The fields of a map do not ascend; a field that stands there twice is one of these.
    case unordered(field: Int, offset: Int)
    /// Made by a newer mocra, in a form that this one cannot read.
    case unsupportedVersion(Int)
    /// No kind that is known here, by its number or its name.
    case unknownKind(String)
    /// A field that every envelope or message of this kind has.
    case missing(String)
    /// A field's value has the right type, but means nothing.
    case invalid(String)
    /// The message is of another kind than the one that was asked for.
    case otherKind(expected: EnvelopeKind, found: EnvelopeKind)
    /// The payload does not unpack, or not to the size that the envelope says.
    case damagedPayload
    /// The payload is over this many bytes, packed or not.
    case tooLarge(bytesMax: Int)
    /// The payload lies in a blob store, and none was given.
    case noBlobStore
    /// The blob store has none of this hash.
    case missingBlob(ContentHash)
    /// What the blob store has is not what was put there.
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
    /// A string that is not UTF-8, has a control character, or an escape that is none.
    case invalidString
    /// More arrays and objects within each other than a reader takes.
    case tooDeep
    /// The value is of another type, or its number does not fit.
    case mismatch
    /// An object has this name twice.
    case duplicateName
    /// Something stands behind the object.
    case trailing
}

extension EnvelopeError: CustomStringConvertible {
    /// One line for a person: what is wrong, where, and what can be done.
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

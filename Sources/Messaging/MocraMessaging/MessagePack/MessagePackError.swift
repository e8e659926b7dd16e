/// What is wrong with the input, or with the buffer of a writer.
public struct MessagePackError: Error, Sendable, Equatable {
    /// The kind of error.
    public enum Kind: Sendable, Equatable {
        /// The input ends inside a value, or a length or count is more than the rest of it can hold.
        case truncated
        /// The value has a different type than requested.
        case mismatch(expected: MessagePackKind, found: MessagePackKind)
        /// A number that the wanted type cannot hold.
        case outOfRange
        /// A string that is not UTF-8 (RFC 3629).
        case invalidUTF8
        /// 0xc1, which the format does not use.
        case reserved
        /// The extension is not a timestamp, or its length or nanoseconds are invalid.
        case invalidTimestamp
        /// Arrays and maps are nested deeper than `MessagePackLimits.depthMax`.
        case tooDeep
        /// A string, binary or extension over `MessagePackLimits.lengthBytesMax`.
        case tooLong
        /// An array or map over `MessagePackLimits.countMax`.
        case tooMany
        /// A map has the same key twice.
        case duplicateKey
        /// Extra bytes follow the last value.
        case trailingBytes
        /// A writer's buffer is too small; `offset` is the size that it needs.
        case noRoom
    }

    /// What is wrong.
    public let kind: Kind
    /// The byte offset of the offending value.
    public let offset: Int

    /// Creates an error at a byte offset.
    @inlinable
    public init(_ kind: Kind, at offset: Int) {
        self.kind = kind
        self.offset = offset
    }
}

extension MessagePackError: CustomStringConvertible {
    /// A one-line description of the error and its offset.
    public var description: String {
        if kind == .noRoom { return "MessagePack needs a buffer of \(offset) bytes" }
        let what =
            switch kind {
            case .truncated: "unexpected end of input"
            case .mismatch(let expected, let found): "expected \(expected), found \(found)"
            case .outOfRange: "the number is out of range for the requested type"
            case .invalidUTF8: "the string is not UTF-8"
            case .reserved: "0xc1 is a reserved byte"
            case .invalidTimestamp:
                "invalid timestamp: wrong extension type, length or nanoseconds"
            case .tooDeep: "arrays and maps are nested deeper than the limit"
            case .tooLong: "the value is longer than the limit"
            case .tooMany: "the array or map has more elements than the limit"
            case .duplicateKey: "duplicate map key"
            case .trailingBytes: "trailing bytes after the last value"
            case .noRoom: "the buffer is too small"
            }
        return "MessagePack, byte \(offset): \(what)"
    }
}

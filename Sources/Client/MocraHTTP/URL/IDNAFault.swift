/// Why UTS #46 rejected a non-ASCII host.
public enum IDNAFault: Error, Sendable, Hashable {
    /// A code point that no host may contain, now or after mapping.
    case disallowed(UInt32)
    /// A label starts with a combining mark.
    case leadingMark(UInt32)
    /// A zero width joiner or non-joiner where it joins nothing (RFC 5892, appendix A).
    case joiner
    /// A label violates the Bidi rule for right-to-left text (RFC 5893).
    case direction
    /// An `xn--` label is not valid Punycode, or is not in canonical form.
    case punycode
    /// A label that is not ASCII, or its `xn--` form, is longer than `WebURL.labelScalarsMax`.
    case labelTooLong
}

extension IDNAFault: CustomStringConvertible {
    /// A phrase to follow the host in a message, such as "has a label that …".
    public var description: String {
        switch self {
        case .disallowed(let code): "contains U+\(Self.hex(code)), which no host name may"
        case .leadingMark(let code): "has a label that starts with the combining mark U+\(Self.hex(code))"
        case .joiner: "has a zero width joiner where there is nothing to join"
        case .direction: "has a label that mixes directions of writing in a way that is not allowed"
        case .punycode: "has a label in xn-- form that does not stand for a valid name"
        case .labelTooLong: "has a label of more than \(WebURL.labelScalarsMax) code points"
        }
    }

    private static func hex(_ code: UInt32) -> String {
        let digits = String(code, radix: 16, uppercase: true)
        return String(repeating: "0", count: max(0, 4 - digits.count)) + digits
    }
}

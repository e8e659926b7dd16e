/// A character encoding that a page can be decoded from.
///
/// Source: Encoding Standard (encoding.spec.whatwg.org), sections 4.2 and 4.3. Labels of the "replacement"
/// encoding and `x-user-defined` are not known here, so the next source of a page's encoding decides.
package enum CharacterEncoding: Sendable, Equatable {
    case utf8
    case utf16LittleEndian
    case utf16BigEndian
    case windows1252
    /// Never UTF-8, windows-1252 or `x-user-defined`.
    case legacy(URLQueryEncoding)

    /// The encoding that a label names, letter case and white space around it ignored; nil for an unknown
    /// label.
    package init?(label: String) {
        // Nearly every page has one of these.
        if label == "utf-8" || label == "UTF-8" {
            self = .utf8
            return
        }
        guard let query = URLQueryEncoding(label: label) else { return nil }
        switch query {
        case .utf8:
            guard let encoding = Self.writtenAsUTF8(label) else { return nil }
            self = encoding
        case Self.windows1252Query: self = .windows1252
        case Self.userDefinedQuery: return nil
        default: self = .legacy(query)
        }
    }

    /// The encoding of URL queries in the links of a page with this encoding.
    package var queryEncoding: URLQueryEncoding {
        switch self {
        case .utf8, .utf16LittleEndian, .utf16BigEndian: .utf8
        case .windows1252: Self.windows1252Query
        case .legacy(let encoding): encoding
        }
    }

    /// The encoding that a leading byte order mark indicates, and the mark's length.
    package static func byteOrderMark(of bytes: Span<UInt8>) -> (encoding: CharacterEncoding, length: Int)? {
        guard bytes.count >= 2 else { return nil }
        switch (bytes[0], bytes[1]) {
        case (0xFE, 0xFF): return (.utf16BigEndian, 2)
        case (0xFF, 0xFE): return (.utf16LittleEndian, 2)
        case (0xEF, 0xBB) where bytes.count >= 3 && bytes[2] == 0xBF: return (.utf8, 3)
        default: return nil
        }
    }

    private static let windows1252Query = known("windows-1252")
    private static let userDefinedQuery = known("x-user-defined")

    private static func known(_ label: String) -> URLQueryEncoding {
        guard let encoding = URLQueryEncoding(label: label) else {
            preconditionFailure("\(label) is a label of the Encoding Standard")
        }
        return encoding
    }

    /// The page encoding for a label whose URL queries use UTF-8. Nil for the labels of "replacement".
    private static func writtenAsUTF8(_ label: String) -> CharacterEncoding? {
        let text = label.filter { !$0.isWhitespace }.lowercased()
        switch text {
        case "unicodefffe", "utf-16be": return .utf16BigEndian
        case "csunicode", "iso-10646-ucs-2", "ucs-2", "unicode", "unicodefeff", "utf-16", "utf-16le":
            return .utf16LittleEndian
        case "csiso2022kr", "hz-gb-2312", "iso-2022-cn", "iso-2022-cn-ext", "iso-2022-kr", "replacement":
            return nil
        default: return .utf8
        }
    }

    /// The text as well-formed UTF-8, in which invalid bytes are U+FFFD. Nil if this system's iconv lacks the
    /// encoding.
    ///
    /// Complexity: linear. The result is at most three times as long as the input.
    package func decode(_ bytes: Span<UInt8>) -> [UInt8]? {
        switch self {
        case .utf8:
            unsafe bytes.withUnsafeBufferPointer { unsafe Array(String(decoding: $0, as: UTF8.self).utf8) }
        case .utf16LittleEndian: Self.decodeUTF16(bytes, highByte: 1)
        case .utf16BigEndian: Self.decodeUTF16(bytes, highByte: 0)
        case .windows1252, .legacy: LegacyDecoder.decode(bytes, from: queryEncoding.kind)
        }
    }

    /// How many of a stream's bytes can be decoded without those that follow.
    ///
    /// In the legacy multibyte encodings, a line ending is never part of another character, and ISO-2022-JP
    /// is back in its initial state there. In the others, `>` and the bytes below the digits are as safe.
    /// More than 1 MiB without such a byte counts whole, even if that splits a character.
    package func decodableCount(of bytes: [UInt8]) -> Int {
        switch self {
        case .utf8, .windows1252: return bytes.count
        case .utf16LittleEndian, .utf16BigEndian:
            let count: Int = bytes.count & ~1
            let highByte: Int = self == .utf16LittleEndian ? count - 1 : count - 2
            // A high surrogate waits for its low one.
            return count > 0 && bytes[highByte] & 0xFC == 0xD8 ? count - 2 : count
        case .legacy(let legacy):
            let hasState: Bool = legacy.kind == .iso2022JP
            let last: Int? = bytes.lastIndex {
                hasState ? $0 == 0x0A || $0 == 0x0D : $0 < UInt8(ascii: "0") || $0 == UInt8(ascii: ">")
            }
            return last.map { $0 + 1 } ?? (bytes.count > 1 << 20 ? bytes.count : 0)
        }
    }

    /// `highByte` is the index of the more significant byte in a code unit. A trailing odd byte and an
    /// unpaired surrogate each become U+FFFD.
    private static func decodeUTF16(_ bytes: Span<UInt8>, highByte: Int) -> [UInt8] {
        var units: [UInt16] = []
        units.reserveCapacity(bytes.count / 2 + 1)
        var position = 0
        while position + 1 < bytes.count {
            units.append(UInt16(bytes[position + highByte]) << 8 | UInt16(bytes[position + 1 - highByte]))
            position += 2
        }
        if position < bytes.count { units.append(0xFFFD) }
        return Array(String(decoding: units, as: UTF16.self).utf8)
    }
}

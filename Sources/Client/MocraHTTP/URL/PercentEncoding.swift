/// Percent-encoding for text other than the parts of a parsed URL.
package enum PercentEncoding {
    /// Encodes all but the bytes that `isKept` accepts, which must be ASCII.
    package static func encoded(_ bytes: some Sequence<UInt8>, keeping isKept: (UInt8) -> Bool) -> String {
        var result: [UInt8] = []
        for byte in bytes {
            if isKept(byte) {
                result.append(byte)
            } else {
                result += [UInt8(ascii: "%"), .upperHexDigit(byte >> 4), .upperHexDigit(byte & 0x0F)]
            }
        }
        return String(decoding: result, as: UTF8.self)
    }

    /// Encodes all but letters, digits and `marks`. The default is RFC 3986's unreserved characters.
    package static func encoded(_ bytes: some Sequence<UInt8>, marks: StaticString = "-._~") -> String {
        let marks = ASCIISet(marks)
        return encoded(bytes) { $0.isASCIILetter || $0.isASCIIDigit || marks.contains($0) }
    }

    /// Decodes each `%XX`. A percent sign without two hexadecimal digits stays.
    package static func bytes(_ encoded: [UInt8]) -> [UInt8] { percentDecoded(encoded.span, encoded.indices) }

    package static func bytes(_ text: Substring) -> [UInt8] { bytes(Array(text.utf8)) }

    /// As `bytes`, read as UTF-8.
    package static func decoded(_ text: Substring) -> String { String(decoding: bytes(text), as: UTF8.self) }

    /// Nil unless every percent sign begins an escape, and the result is UTF-8.
    package static func decoded(exactly text: some Collection<UInt8>) -> String? {
        let decoded = bytes(Array(text))
        let escapes = text.count { $0 == UInt8(ascii: "%") }
        return decoded.count == text.count - 2 * escapes ? String(validating: decoded, as: UTF8.self) : nil
    }
}

extension WebURL {
    /// `user:password` without percent-encoding, as Basic authentication sends it.
    package var decodedCredentials: [UInt8] {
        let text = Array("\(username):\(password)".utf8)
        return percentDecoded(text.span, text.indices)
    }
}

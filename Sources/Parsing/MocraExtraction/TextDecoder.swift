// Decodes any of the web's encodings to well-formed UTF-8 without NUL bytes.
internal import CMocraHTML
package import MocraFastPath

/// Decoding that never fails: invalid sequences become U+FFFD.
///
/// NUL bytes also become U+FFFD, as in nearly every state of HTML's tokenizer, so that parsers need not
/// handle them.
package enum TextDecoder {
    /// True when the bytes can be parsed as they are: well-formed UTF-8 without NUL.
    static func isCleanUTF8(_ text: Span<UInt8>) -> Bool {
        unsafe text.withUnsafeBufferPointer { unsafe mocra_html_text_is_clean_utf8($0.baseAddress, $0.count) }
    }

    /// Guesses an undeclared encoding. Text that is UTF-8 apart from NULs or a few bad bytes counts as UTF-8.
    static func guess(_ bytes: Span<UInt8>) -> CharacterEncoding {
        if let wide = EncodingGuess.utf16(bytes) { return wide }
        var faults = 0
        var characters = 0
        var at = 0
        while at < bytes.count {
            let byte = bytes[at]
            at += 1
            guard byte >= 0x80 else { continue }
            let length = byte >= 0xF5 ? 0 : byte >= 0xF0 ? 3 : byte >= 0xE0 ? 2 : byte >= 0xC2 ? 1 : 0
            let end = at + length
            while at < min(end, bytes.count), bytes[at] & 0xC0 == 0x80 { at += 1 }
            if length > 0, at == end { characters += 1 } else { faults += 1 }
        }
        return faults * 20 <= characters ? .utf8 : EncodingGuess.encoding(of: bytes)
    }

    /// The text as well-formed UTF-8 without NUL.
    package static func decode(_ bytes: Span<UInt8>, from encoding: CharacterEncoding) -> [UInt8] {
        // Nearly all encodings agree with ASCII, so links survive on a system without iconv's modules.
        var text = encoding.decode(bytes) ?? CharacterEncoding.utf8.decode(bytes) ?? []
        replaceNulls(in: &text)
        return text
    }

    private static let replacement: [UInt8] = [0xEF, 0xBF, 0xBD]

    private static func replaceNulls(in text: inout [UInt8]) {
        guard let first = text.firstIndex(of: 0) else { return }
        var result = Array(text[..<first])
        result.reserveCapacity(text.count + 16)
        for byte in text[first...] {
            if byte == 0 { result += replacement } else { result.append(byte) }
        }
        text = result
    }
}

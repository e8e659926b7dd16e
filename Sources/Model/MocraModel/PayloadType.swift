/// Identifies a body's media type from its first bytes. The declared type only selects among the types that
/// those bytes allow.
///
/// Source: the WARC Format 1.1, `WARC-Identified-Payload-Type`.
package enum PayloadType {
    private static let examinedBytes: Int = 4_096
    private static let wildcard: UInt8 = UInt8(ascii: "?")
    private static let zipType: String = "application/zip"
    /// Each scalar of a pattern stands for one byte.
    private static let patterns: KeyValuePairs<String, String> = [
        "%PDF-": "application/pdf", "%!PS": "application/postscript", "{\\rtf": "application/rtf",
        "\u{89}PNG\r\n": "image/png", "\u{FF}\u{D8}\u{FF}": "image/jpeg", "GIF8?a": "image/gif",
        "RIFF????WEBP": "image/webp", "????ftypavif": "image/avif", "II*\0": "image/tiff",
        "MM\0*": "image/tiff", "RIFF????WAVE": "audio/wav", "ID3?\0": "audio/mpeg", "fLaC": "audio/flac",
        "OggS\0": "application/ogg", "????ftypisom": "video/mp4", "????ftypmp4": "video/mp4",
        "wOFF": "font/woff", "wOF2": "font/woff2", "\0asm": "application/wasm",
        "PK\u{3}\u{4}": zipType, "\u{1F}\u{8B}\u{8}": "application/gzip",
    ]
    private static let signatures: [(bytes: [UInt8], type: String)] = patterns.map { pattern, type in
        (pattern.unicodeScalars.map { UInt8($0.value) }, type)
    }
    private static let zipFormats: [String] = [
        "application/vnd.openxmlformats-", "application/vnd.oasis.opendocument.", "application/epub+zip",
        "application/java-archive",
    ]

    /// The type whose signature these bytes begin with. Other formats may share it.
    package static func signature(of start: [UInt8]) -> String? {
        signatures.first { start.starts(with: $0.bytes) { $0 == $1 || $1 == wildcard } }?.type
    }

    /// Nil if the type is uncertain.
    static func identify(_ body: RawSpan, declared: ContentType?) -> String? {
        let start = unsafe body.withUnsafeBytes { bytes in
            // Templates can leave many blank lines before a page.
            unsafe Array(bytes.drop(while: ASCII.isWhitespace).prefix(examinedBytes))
        }
        guard let signature = signature(of: start) else {
            return textType(of: withoutByteOrderMark(start), declared: declared)
        }
        if signature == zipType, let essence = declared?.essence,
            zipFormats.contains(where: { essence.hasPrefix($0) })
        {
            return essence
        }
        return signature
    }

    /// Also reduces UTF-16 to one byte per code unit, with a placeholder for those beyond Latin-1.
    private static func withoutByteOrderMark(_ bytes: [UInt8]) -> [UInt8] {
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { return Array(bytes.dropFirst(3)) }
        guard bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) else { return bytes }
        let low: Int = bytes[0] == 0xFF ? 0 : 1
        return stride(from: 2, to: bytes.count - 1, by: 2).map { (unit: Int) -> UInt8 in
            bytes[unit + 1 - low] == 0 ? bytes[unit + low] : wildcard
        }
    }

    private static func textType(of text: [UInt8], declared: ContentType?) -> String? {
        let start = text.span.skippingWhitespace(from: 0)
        func begins(_ prefix: StaticString) -> Bool { text.span.hasPrefix(ignoringCase: prefix, at: start) }
        if begins("<!doctype html") || begins("<html") {
            return declared?.isXHTML == true ? declared?.essence : "text/html"
        }
        guard start < text.count, !text.prefix(512).contains(where: isBinary) else { return nil }
        if begins("<?xml"), declared?.isXML != true {
            return text.span.contains(ignoringCase: "<html") ? "text/html" : "application/xml"
        }
        guard let declared, declared.isText else {
            return unsafe ContentType.sniffsAsHTML(text.span.bytes) ? "text/html" : nil
        }
        let isJSON = begins("{") || begins("[")
        if declared.isHTML { return !isJSON && text.contains(UInt8(ascii: "<")) ? declared.essence : nil }
        if declared.isXML { return begins("<") ? declared.essence : nil }
        return isJSON || !declared.isJSON ? declared.essence : nil
    }

    /// A control character other than white space and the escape of ISO 2022.
    private static func isBinary(_ byte: UInt8) -> Bool {
        byte < 0x20 && byte != 0x1B && !ASCII.isWhitespace(byte)
    }
}

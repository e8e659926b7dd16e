import Glibc
import MocraFastPath

/// Turns the chunks of a text file into whole lines. Converts a named encoding, or UTF-16 with a byte order
/// mark, to UTF-8, and leaves other bytes alone.
struct LineDecoder {
    private static let lineBytesMax = 16 << 20

    private let name: String
    private let named: CharacterEncoding
    /// Nil until the first four bytes have arrived.
    private var encoding: CharacterEncoding?
    /// Input that ends in the middle of a character.
    private var undecoded: [UInt8] = []
    /// Decoded text after the last line ending.
    private var partialLine: [UInt8] = []

    /// The first bytes of a list, which tell whether it is JSON or XML. Nil for other files.
    private var head: [UInt8]?

    /// - Parameters:
    ///   - encoding: That of a file without a byte order mark.
    ///   - mayBeJSON: Whether the long lines of a JSON or XML file are returned in parts.
    init(name: String, encoding: CharacterEncoding = .utf8, mayBeJSON: Bool = false) {
        self.name = name
        named = encoding
        head = mayBeJSON ? [] : nil
    }

    /// The lines that `chunk` completes, with their line endings.
    mutating func decode(_ chunk: [UInt8], isLast: Bool) throws(TextFileError) -> [UInt8] {
        let decoded = try transcode(chunk, isLast: isLast)
        guard !Self.has(0, in: decoded) else {
            let other = head == nil ? "" : ", or export a spreadsheet as CSV"
            throw TextFileError(
                path: name,
                reason: "not UTF-8, or UTF-16 with a byte order mark; save it as plain UTF-8 text\(other)")
        }
        if let count = head?.count { head? += decoded.prefix(1_024 - count) }
        // A final CR may be half of a CRLF, so it ends its line only with the next chunk.
        let settled = decoded.last == 0x0D ? decoded.dropLast() : decoded[...]
        let endsPartialLine = partialLine.last == 0x0D && !decoded.isEmpty
        let hasBreak = Self.has(0x0A, in: decoded) || Self.has(0x0D, in: decoded)
        let lineEnd = hasBreak ? settled.lastIndex { $0 == 0x0A || $0 == 0x0D }.map { $0 + 1 } : nil
        // Only the new chunk is searched and copied, which keeps a long line linear.
        var text: [UInt8] = []
        let end = isLast ? decoded.count : lineEnd ?? 0
        if isLast || lineEnd != nil || endsPartialLine { swap(&text, &partialLine) }
        text += decoded[..<end]
        partialLine += decoded[end...]
        if partialLine.count > 1 << 16, let head,
            JSONEntries.isJSON(head, name: "") || XMLList.root(of: head) != nil
        {
            text += exchange(&partialLine, with: [])
        }
        guard partialLine.count <= Self.lineBytesMax else {
            throw TextFileError(
                path: name,
                reason: "a line is longer than \(Self.lineBytesMax >> 20) MiB; put each entry on its own line"
            )
        }
        // DOS tools end a file with Ctrl-Z.
        if isLast, text.last == 0x1A { text.removeLast() }
        return text
    }

    private static func has(_ byte: Int32, in bytes: [UInt8]) -> Bool {
        unsafe memchr(bytes, byte, bytes.count) != nil
    }

    private mutating func transcode(_ chunk: [UInt8], isLast: Bool) throws(TextFileError) -> [UInt8] {
        var bytes = undecoded.isEmpty ? chunk : undecoded + chunk
        undecoded = []
        var mark: [UInt8] = []
        if encoding == nil, bytes.count >= 4 || isLast {
            let marked: CharacterEncoding? = Self.markedEncoding(of: bytes)
            encoding = marked ?? named
            // The mark overrides an XML declaration, which describes the bytes before their conversion.
            if marked == nil, named != .utf8 { mark = Array("\u{FEFF}".utf8) }
        }
        guard let encoding else {
            undecoded = bytes
            return []
        }
        guard encoding != .utf8 else { return bytes }
        if !isLast {
            undecoded = Array(bytes[encoding.decodableCount(of: bytes)...])
            bytes.removeLast(undecoded.count)
        }
        guard let text = encoding.decode(bytes.span) else {
            throw TextFileError(
                path: name, reason: "this system's iconv lacks its encoding; save the file as UTF-8")
        }
        return mark + text
    }

    private static func markedEncoding(of bytes: [UInt8]) -> CharacterEncoding? {
        // UTF-32 stays undecoded, and is refused for its NULs.
        if bytes.starts(with: [0xFF, 0xFE, 0, 0]) { return .utf8 }
        return CharacterEncoding.byteOrderMark(of: bytes.span)?.encoding
    }
}

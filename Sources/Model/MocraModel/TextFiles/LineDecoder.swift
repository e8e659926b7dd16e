import Glibc
import MocraFastPath

/// Turns the chunks of a text file into whole lines. Converts UTF-16 to UTF-8 and leaves other bytes alone.
struct LineDecoder {
    private static let lineBytesMax = 16 << 20

    private let name: String
    /// Nil until the first four bytes have arrived.
    private var encoding: CharacterEncoding?
    /// Input that ends in the middle of a character.
    private var undecoded: [UInt8] = []
    /// Decoded text after the last line ending.
    private var partialLine: [UInt8] = []

    /// The first bytes of a list, which tell whether it is JSON or XML. Nil for other files.
    private var head: [UInt8]?

    /// - Parameter mayBeJSON: Whether the long lines of a JSON or XML file are returned in parts.
    init(name: String, mayBeJSON: Bool = false) {
        self.name = name
        head = mayBeJSON ? [] : nil
    }

    /// The lines that `chunk` completes, with their line endings.
    mutating func decode(_ chunk: [UInt8], isLast: Bool) throws(TextFileError) -> [UInt8] {
        let decoded = transcode(chunk, isLast: isLast)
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

    private mutating func transcode(_ chunk: [UInt8], isLast: Bool) -> [UInt8] {
        var bytes = undecoded.isEmpty ? chunk : undecoded + chunk
        undecoded = []
        guard let encoding = encoding ?? (bytes.count >= 4 || isLast ? Self.detect(bytes) : nil) else {
            undecoded = bytes
            return []
        }
        self.encoding = encoding
        guard encoding != .utf8 else { return bytes }
        if !isLast {
            var end = bytes.count & ~1
            let highByte = encoding == .utf16LittleEndian ? end - 1 : end - 2
            // A high surrogate waits for its low one.
            if end > 0, bytes[highByte] & 0xFC == 0xD8 { end -= 2 }
            undecoded = Array(bytes[end...])
            bytes.removeLast(undecoded.count)
        }
        return TextDecoder.decode(bytes.span, from: encoding)
    }

    private static func detect(_ bytes: [UInt8]) -> CharacterEncoding {
        // UTF-32 stays undecoded, and is refused for its NULs.
        if bytes.starts(with: [0xFF, 0xFE, 0, 0]) { return .utf8 }
        return CharacterEncoding.byteOrderMark(of: bytes.span)?.encoding ?? .utf8
    }
}

/// A position in decoded text, which it splits at LF, CRLF and CR. Copy it to look ahead.
struct LineCursor {
    private(set) var bytes: [UInt8]
    /// Where the next line starts.
    private(set) var offset = 0
    /// The next line's number.
    private(set) var number = 1

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    var remainingCount: Int { bytes.count - offset }

    /// Adds whole lines, and frees those that were consumed.
    mutating func append(_ lines: [UInt8]) {
        bytes.removeFirst(offset)
        bytes += lines
        offset = 0
    }

    /// Consumes the next line, whose line ending starts at `end`.
    mutating func advance(past end: Int) {
        let isCRLF = end + 1 < bytes.count && bytes[end] == 0x0D && bytes[end + 1] == 0x0A
        offset = min(bytes.count, end + (isCRLF ? 2 : 1))
        number += 1
    }

    mutating func popBytes() -> ArraySlice<UInt8>? {
        guard offset < bytes.count else { return nil }
        var end = offset
        while end < bytes.count, bytes[end] != 0x0A, bytes[end] != 0x0D { end += 1 }
        defer { advance(past: end) }
        var line = bytes[offset..<end]
        // Concatenated files can have a byte order mark on any line.
        while line.starts(with: [0xEF, 0xBB, 0xBF]) { line.removeFirst(3) }
        return line
    }

    mutating func popFirst() -> TextFile.Line? {
        let number = number
        guard let line = popBytes() else { return nil }
        let text = String(validating: line, as: UTF8.self)
        return TextFile.Line(
            number: number, text: text ?? String(decoding: line, as: UTF8.self), isUnicode: text != nil)
    }
}

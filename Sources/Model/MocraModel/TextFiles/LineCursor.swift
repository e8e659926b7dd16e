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

    mutating func popBytes() -> ArraySlice<UInt8>? { popRange().map { bytes[$0] } }

    mutating func popFirst() -> TextFile.Line? {
        let number = number
        guard let range = popRange() else { return nil }
        let line = bytes.span.extracting(range)
        guard let valid = try? UTF8Span(validating: line) else {
            return TextFile.Line(number: number, text: String(copying: line), isUnicode: false)
        }
        return TextFile.Line(number: number, text: String(copying: valid))
    }

    private mutating func popRange() -> Range<Int>? {
        guard offset < bytes.count else { return nil }
        let range: Range<Int> = nextRange
        advance(past: range.upperBound)
        return range
    }

    private var nextRange: Range<Int> {
        let text = bytes.span
        let end: Int = text.position(of: 0x0A, or: 0x0D, from: offset)
        var start: Int = offset
        // Concatenated files can have a byte order mark on any line.
        while end - start >= 3, text[start] == 0xEF, text[start + 1] == 0xBB, text[start + 2] == 0xBF {
            start += 3
        }
        return start..<end
    }
}

/// Iterates over the members of a one-line JSON object, in place.
///
/// Lines come from `JSONWriter` or an encoder, so invalid JSON is an error.
struct JSONLineMembers: ~Escapable {
    /// Offsets into the line: a name and a value, each with its quotes where it has them.
    struct Member {
        var name: Range<Int>
        var value: Range<Int>
    }

    /// The line is not a valid JSON object.
    struct Fault: Error, Equatable {}

    let line: Span<UInt8>
    private var position = 0

    @_lifetime(copy line)
    init(_ line: Span<UInt8>) {
        self.line = line
    }

    /// The next member, or nil after the last.
    @_lifetime(self: copy self)
    mutating func next() throws(Fault) -> Member? {
        let isFirst = position == 0
        if isFirst {
            try expect(UInt8(ascii: "{"))
            if try peek() == UInt8(ascii: "}") { return try end() }
        } else if try peek() == UInt8(ascii: "}") {
            return try end()
        } else {
            try expect(UInt8(ascii: ","))
        }
        guard try peek() == UInt8(ascii: "\"") else { throw Fault() }
        let name = try string()
        try expect(UInt8(ascii: ":"))
        return Member(name: name, value: try value())
    }

    @_lifetime(self: copy self)
    private mutating func end() throws(Fault) -> Member? {
        position += 1
        while position < line.count {
            guard Self.isSpace(line[position]) else { throw Fault() }
            position += 1
        }
        return nil
    }

    private static func isSpace(_ byte: UInt8) -> Bool {
        byte == 0x20 || byte == 0x09 || byte == 0x0A || byte == 0x0D
    }

    /// The next byte that is no white space.
    @_lifetime(self: copy self)
    private mutating func peek() throws(Fault) -> UInt8 {
        while position < line.count, Self.isSpace(line[position]) { position += 1 }
        guard position < line.count else { throw Fault() }
        return line[position]
    }

    @_lifetime(self: copy self)
    private mutating func expect(_ byte: UInt8) throws(Fault) {
        guard try peek() == byte else { throw Fault() }
        position += 1
    }

    @_lifetime(self: copy self)
    private mutating func string() throws(Fault) -> Range<Int> {
        let start = position
        position += 1
        while position < line.count {
            switch line[position] {
            case UInt8(ascii: "\""):
                position += 1
                return start..<position
            case UInt8(ascii: "\\"): position += 2
            default: position += 1
            }
        }
        throw Fault()
    }

    /// Skips a value by matching brackets and strings, without validating the rest.
    @_lifetime(self: copy self)
    private mutating func value() throws(Fault) -> Range<Int> {
        let first = try peek()
        if first == UInt8(ascii: "\"") { return try string() }
        let start = position
        var depth = 0
        while position < line.count {
            switch line[position] {
            case UInt8(ascii: "\""):
                guard depth > 0 else { throw Fault() }
                _ = try string()
                continue
            case UInt8(ascii: "{"), UInt8(ascii: "["): depth += 1
            case UInt8(ascii: "}"), UInt8(ascii: "]"):
                if depth == 0 { return try word(from: start) }
                depth -= 1
                if depth == 0 {
                    position += 1
                    return start..<position
                }
            case UInt8(ascii: ",") where depth == 0: return try word(from: start)
            default: break
            }
            position += 1
        }
        throw Fault()
    }

    /// A number, or `true`, `false` or `null`, without the white space behind it.
    private func word(from start: Int) throws(Fault) -> Range<Int> {
        var end = position
        while end > start, Self.isSpace(line[end - 1]) { end -= 1 }
        guard end > start else { throw Fault() }
        return start..<end
    }

    /// Appends the unescaped contents of a quoted JSON string.
    func appendText(_ range: Range<Int>, to text: inout [UInt8]) throws(Fault) {
        var position = range.lowerBound + 1
        let end = range.upperBound - 1
        while position < end {
            let byte = line[position]
            position += 1
            guard byte == UInt8(ascii: "\\") else {
                text.append(byte)
                continue
            }
            guard position < end else { throw Fault() }
            position += 1
            switch line[position - 1] {
            case UInt8(ascii: "b"): text.append(0x08)
            case UInt8(ascii: "f"): text.append(0x0C)
            case UInt8(ascii: "n"): text.append(0x0A)
            case UInt8(ascii: "r"): text.append(0x0D)
            case UInt8(ascii: "t"): text.append(0x09)
            case UInt8(ascii: "u"): text.append(contentsOf: UTF8.encode(try scalar(&position, end))!)
            case let other: text.append(other)
            }
        }
    }

    /// Decodes a `\u` escape or surrogate pair. A lone surrogate becomes U+FFFD.
    private func scalar(_ position: inout Int, _ end: Int) throws(Fault) -> Unicode.Scalar {
        let high = try unit(&position, end)
        if 0xD800..<0xDC00 ~= high, position + 6 <= end, line[position] == UInt8(ascii: "\\"),
            line[position + 1] == UInt8(ascii: "u")
        {
            var next = position + 2
            let low = try unit(&next, end)
            if 0xDC00..<0xE000 ~= low {
                position = next
                return Unicode.Scalar(0x10000 + (high - 0xD800) << 10 + (low - 0xDC00)) ?? "\u{FFFD}"
            }
        }
        return Unicode.Scalar(high) ?? "\u{FFFD}"
    }

    private func unit(_ position: inout Int, _ end: Int) throws(Fault) -> UInt32 {
        guard position + 4 <= end else { throw Fault() }
        var value: UInt32 = 0
        for _ in 0..<4 {
            guard let digit = Character(Unicode.Scalar(line[position])).hexDigitValue else { throw Fault() }
            value = value << 4 | UInt32(digit)
            position += 1
        }
        return value
    }
}

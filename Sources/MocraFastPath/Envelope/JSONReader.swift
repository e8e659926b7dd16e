// A minimal in-place JSON reader for envelopes.

/// Reads one JSON text from its start to its end.
///
/// Errors: invalid input throws `EnvelopeError.json`. Any input takes linear time.
///
/// Source: RFC 8259.
struct JSONReader: ~Escapable {
    /// The maximum nesting depth of arrays and objects.
    static let depthMax = 128

    let input: Span<UInt8>
    var position = 0

    /// The input has to be UTF-8, which is not checked here.
    @_lifetime(copy input)
    init(_ input: Span<UInt8>) {
        self.input = input
    }

    func fault(_ fault: JSONFault) -> EnvelopeError {
        .json(position >= input.count && fault == .unexpected ? .truncated : fault, offset: position)
    }

    /// The next byte that is no white space; nil at the end.
    @_lifetime(self: copy self)
    mutating func peek() -> UInt8? {
        while position < input.count {
            switch input[position] {
            case UInt8(ascii: " "), UInt8(ascii: "\t"), UInt8(ascii: "\n"), UInt8(ascii: "\r"): position += 1
            case let byte: return byte
            }
        }
        return nil
    }

    /// Consumes `byte` if it is next, and returns whether it was.
    @_lifetime(self: copy self)
    mutating func take(_ byte: UInt8) -> Bool {
        guard peek() == byte else { return false }
        position += 1
        return true
    }

    @_lifetime(self: copy self)
    mutating func expect(_ byte: UInt8) throws(EnvelopeError) {
        guard take(byte) else { throw fault(.unexpected) }
    }

    /// Nothing but white space may be left.
    @_lifetime(self: copy self)
    mutating func finish() throws(EnvelopeError) {
        guard peek() == nil else { throw fault(.trailing) }
    }

    // MARK: Strings

    @_lifetime(self: copy self)
    mutating func readString() throws(EnvelopeError) -> String {
        guard peek() == UInt8(ascii: "\"") else { throw fault(.mismatch) }
        position += 1
        let start = position
        while position < input.count {
            switch input[position] {
            case UInt8(ascii: "\""):
                position += 1
                return String(checked: input.extracting(start..<(position - 1)))
            case UInt8(ascii: "\\"):
                return try readEscapedString(Array(copying: input.extracting(start..<position)))
            case ..<0x20: throw fault(.invalidString)
            default: position += 1
            }
        }
        throw fault(.truncated)
    }

    @_lifetime(self: copy self)
    private mutating func readEscapedString(_ before: [UInt8]) throws(EnvelopeError) -> String {
        var text = before
        while position < input.count {
            let byte = input[position]
            position += 1
            switch byte {
            case UInt8(ascii: "\""): return String(checked: text.span)
            case UInt8(ascii: "\\"): text.append(contentsOf: UTF8.encode(try readEscape())!)
            case ..<0x20:
                position -= 1
                throw fault(.invalidString)
            default: text.append(byte)
            }
        }
        throw fault(.truncated)
    }

    /// Validates and skips a string. Returns true if it contains no escapes.
    @_lifetime(self: copy self)
    mutating func skipString() throws(EnvelopeError) -> Bool {
        guard peek() == UInt8(ascii: "\"") else { throw fault(.mismatch) }
        position += 1
        var isPlain = true
        while position < input.count {
            switch input[position] {
            case UInt8(ascii: "\""):
                position += 1
                return isPlain
            case UInt8(ascii: "\\"):
                position += 1
                isPlain = false
                _ = try readEscape()
            case ..<0x20: throw fault(.invalidString)
            default: position += 1
            }
        }
        throw fault(.truncated)
    }

    /// Decodes an escape sequence, starting after its backslash.
    @_lifetime(self: copy self)
    private mutating func readEscape() throws(EnvelopeError) -> Unicode.Scalar {
        guard position < input.count else { throw fault(.truncated) }
        let byte = input[position]
        let scalar: Unicode.Scalar
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): scalar = Unicode.Scalar(byte)
        case UInt8(ascii: "b"): scalar = "\u{08}"
        case UInt8(ascii: "f"): scalar = "\u{0c}"
        case UInt8(ascii: "n"): scalar = "\n"
        case UInt8(ascii: "r"): scalar = "\r"
        case UInt8(ascii: "t"): scalar = "\t"
        case UInt8(ascii: "u"):
            position += 1
            return try readCodePoint()
        default: throw fault(.invalidString)
        }
        position += 1
        return scalar
    }

    /// Reads the four digits after `\u`, and a second escape if they start a surrogate pair.
    @_lifetime(self: copy self)
    private mutating func readCodePoint() throws(EnvelopeError) -> Unicode.Scalar {
        let start = position
        var code = try readFourDigits()
        if code >> 10 == 0xd800 >> 10, position + 1 < input.count, input[position] == UInt8(ascii: "\\"),
            input[position + 1] == UInt8(ascii: "u")
        {
            position += 2
            let low = try readFourDigits()
            if low >> 10 == 0xdc00 >> 10 { code = 0x10000 + (code & 0x3ff) << 10 + low & 0x3ff }
        }
        guard let scalar = Unicode.Scalar(code) else {
            position = start
            throw fault(.invalidString)
        }
        return scalar
    }

    @_lifetime(self: copy self)
    private mutating func readFourDigits() throws(EnvelopeError) -> UInt32 {
        var number: UInt32 = 0
        for _ in 0..<4 {
            guard position < input.count else { throw fault(.truncated) }
            guard let digit = input[position].hexDigitValue else { throw fault(.invalidString) }
            number = number << 4 | UInt32(digit)
            position += 1
        }
        return number
    }

    // MARK: Other values

    @_lifetime(self: copy self)
    mutating func readBool() throws(EnvelopeError) -> Bool {
        switch peek() {
        case UInt8(ascii: "t"):
            try readWord("true")
            return true
        case UInt8(ascii: "f"):
            try readWord("false")
            return false
        default: throw fault(.mismatch)
        }
    }

    @_lifetime(self: copy self)
    mutating func readInteger<Value: FixedWidthInteger>(as type: Value.Type) throws(EnvelopeError) -> Value {
        _ = peek()
        let start = position
        try skipNumber()
        // Only digits are accepted, not a fraction or an exponent.
        guard let value = Value(String(checked: input.extracting(start..<position))) else {
            position = start
            throw fault(.mismatch)
        }
        return value
    }

    @_lifetime(self: copy self)
    private mutating func readWord(_ word: StaticString) throws(EnvelopeError) {
        for index in 0..<word.utf8CodeUnitCount {
            let wanted = unsafe word.utf8Start[index]
            guard position < input.count, input[position] == wanted else { throw fault(.unexpected) }
            position += 1
        }
    }

    @_lifetime(self: copy self)
    private mutating func skipNumber() throws(EnvelopeError) {
        _ = take(UInt8(ascii: "-"))
        let first = try skipDigits()
        if first.isZero, first.count > 1 { throw fault(.unexpected) }
        if position < input.count, input[position] == UInt8(ascii: ".") {
            position += 1
            _ = try skipDigits()
        }
        if position < input.count, input[position] | 0x20 == UInt8(ascii: "e") {
            position += 1
            if position < input.count,
                input[position] == UInt8(ascii: "+") || input[position] == UInt8(ascii: "-")
            {
                position += 1
            }
            _ = try skipDigits()
        }
    }

    /// Skips one or more digits. Returns whether the first is 0, and their count.
    @_lifetime(self: copy self)
    private mutating func skipDigits() throws(EnvelopeError) -> (isZero: Bool, count: Int) {
        let start = position
        while position < input.count, case UInt8(ascii: "0")...UInt8(ascii: "9") = input[position] {
            position += 1
        }
        guard position > start else { throw fault(.unexpected) }
        return (input[start] == UInt8(ascii: "0"), position - start)
    }

    /// Passes over one value, checking its grammar.
    @_lifetime(self: copy self)
    mutating func skipValue(depth: Int = 0) throws(EnvelopeError) {
        guard let byte = peek() else { throw fault(.truncated) }
        switch byte {
        case UInt8(ascii: "{"), UInt8(ascii: "["): try skipContainer(byte, depth)
        case UInt8(ascii: "\""): _ = try skipString()
        case UInt8(ascii: "t"), UInt8(ascii: "f"): _ = try readBool()
        case UInt8(ascii: "n"): try readWord("null")
        default: try skipNumber()
        }
    }

    @_lifetime(self: copy self)
    private mutating func skipContainer(_ open: UInt8, _ depth: Int) throws(EnvelopeError) {
        guard depth < Self.depthMax else { throw fault(.tooDeep) }
        position += 1
        let isObject = open == UInt8(ascii: "{")
        let end = isObject ? UInt8(ascii: "}") : UInt8(ascii: "]")
        if take(end) { return }
        repeat {
            if isObject {
                _ = try skipString()
                try expect(UInt8(ascii: ":"))
            }
            try skipValue(depth: depth + 1)
        } while take(UInt8(ascii: ","))
        try expect(end)
    }
}

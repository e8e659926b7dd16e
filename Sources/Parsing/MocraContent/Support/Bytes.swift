/// Text as a page has it, which may be invalid UTF-8.
///
/// Comparisons with a literal ignore ASCII case, so the literal is in lower case. Cuts are clamped to the
/// text.
typealias Bytes = Span<UInt8>

extension UInt8 {
    static func == (byte: UInt8, scalar: Unicode.Scalar) -> Bool { UInt32(byte) == scalar.value }
    static func != (byte: UInt8, scalar: Unicode.Scalar) -> Bool { UInt32(byte) != scalar.value }
    static func ~= (scalar: Unicode.Scalar, byte: UInt8) -> Bool { UInt32(byte) == scalar.value }

    /// A space, or a control character below it.
    var isSpace: Bool { self <= 0x20 }
    var isDigit: Bool { self &- 0x30 < 10 }
    var isLetter: Bool { (self | 0x20).isLowerASCII }
    var isLowerASCII: Bool { self &- 0x61 < 26 }
    var isCapital: Bool { self &- 0x41 < 26 }
    var isAlphanumeric: Bool { isLetter || isDigit }
    /// A byte of UTF-8 that is not the first of its character.
    var isContinuation: Bool { self & 0xc0 == 0x80 }
    var lowercased: UInt8 { isCapital ? self | 0x20 : self }

    @inline(__always)
    func isOne(of set: StaticString) -> Bool { Bytes(set).firstIndex { $0 == self } != nil }
}

extension Span<UInt8> {
    /// 0 outside the text.
    subscript(orZero index: Int) -> UInt8 {
        UInt(bitPattern: index) < UInt(bitPattern: count) ? self[index] : 0
    }
    /// 0 if the text is empty.
    var first: UInt8 { self[orZero: 0] }
    var last: UInt8 { self[orZero: count &- 1] }

    @_lifetime(copy self)
    func prefix(_ length: Int) -> Bytes { extracting(first: length) }
    @_lifetime(copy self)
    func suffix(_ length: Int) -> Bytes { extracting(last: length) }
    @_lifetime(copy self)
    func dropFirst(_ length: Int = 1) -> Bytes { extracting(droppingFirst: length) }
    @_lifetime(copy self)
    func dropLast(_ length: Int = 1) -> Bytes { extracting(droppingLast: length) }

    @inline(__always)
    func firstIndex(where isWanted: (UInt8) -> Bool) -> Int? {
        for at in indices where isWanted(self[at]) { return at }
        return nil
    }

    /// The number of bytes at the start that pass a test.
    @inline(__always)
    func length(while belongs: (UInt8) -> Bool) -> Int { firstIndex { !belongs($0) } ?? count }

    @inline(__always) @_lifetime(copy self)
    func prefix(while belongs: (UInt8) -> Bool) -> Bytes { prefix(length(while: belongs)) }

    @inline(__always) @_lifetime(copy self)
    func drop(while belongs: (UInt8) -> Bool) -> Bytes { dropFirst(length(while: belongs)) }

    @inline(__always) @_lifetime(copy self)
    func dropLast(while belongs: (UInt8) -> Bool) -> Bytes {
        var end = count
        while end > 0, belongs(self[end &- 1]) { end &-= 1 }
        return prefix(end)
    }

    @_lifetime(copy self)
    func trimmed() -> Bytes { dropFirst(spacesLength).dropLast { $0.isSpace } }

    /// The number of spaces and control characters at the start. Indentation has long runs of them.
    @inline(__always)
    private var spacesLength: Int { first.isSpace ? scan { ~$0.spaces } : 0 }

    @_lifetime(copy self)
    func trimmed(of set: StaticString) -> Bytes { drop { $0.isOne(of: set) }.dropLast { $0.isOne(of: set) } }

    var isAllSpace: Bool { spacesLength == count }

    /// Removes the next word from a list that white space separates. Empty at the end.
    @inline(__always) @_lifetime(copy self)
    mutating func takeWord() -> Bytes {
        let rest = drop { $0.isSpace }
        let word = rest.prefix(rest.scan { $0.spaces })
        self = rest.dropFirst(word.count)
        return word
    }

    /// Removes a prefix, if the text has it.
    mutating func take(_ word: StaticString) -> Bool {
        guard hasPrefix(word) else { return false }
        self = dropFirst(word.utf8CodeUnitCount)
        return true
    }

    /// The number at the start, if that has one to nine digits.
    var leadingNumber: Int? {
        let digits = prefix(10).prefix { $0.isDigit }
        guard !digits.isEmpty, digits.count < 10 else { return nil }
        var number = 0
        for at in digits.indices { number = number * 10 + Int(digits[at] & 15) }
        return number
    }
}

// MARK: Comparisons

extension Span<UInt8> {
    @inline(__always)
    static func ~= (word: StaticString, text: Bytes) -> Bool { text.equals(word) }

    @inline(__always)
    func equals(_ word: StaticString) -> Bool {
        count == word.utf8CodeUnitCount && has(Bytes(word), at: 0)
    }

    @inline(__always)
    func hasPrefix(_ word: StaticString, at start: Int = 0) -> Bool {
        self[orZero: start] | 0x20 == Bytes(word).first | 0x20 && matches(Bytes(word), at: start)
    }

    func hasSuffix(_ word: StaticString) -> Bool { suffix(word.utf8CodeUnitCount).equals(word) }

    func contains(_ word: StaticString) -> Bool { firstIndex(of: Bytes(word)) != nil }

    @inline(__always)
    func equals<let n: Int>(anyOf words: [n of StaticString]) -> Bool {
        for index in 0..<n where equals(words[index]) { return true }
        return false
    }

    @inline(__always)
    func hasPrefix<let n: Int>(anyOf words: [n of StaticString]) -> Bool { prefixLength(among: words) != nil }

    /// The length of the first of these words that the text starts with.
    @inline(__always)
    func prefixLength<let n: Int>(among words: [n of StaticString]) -> Int? {
        for index in 0..<n where hasPrefix(words[index]) { return words[index].utf8CodeUnitCount }
        return nil
    }

    @inline(__always)
    func contains<let n: Int>(anyOf words: [n of StaticString]) -> Bool {
        // Most positions differ from every word in their first two bytes.
        var start = 0
        while start < count {
            let lanes = Lanes(self, at: start).folded
            var candidates: UInt16 = 0
            for index in 0..<n {
                let word = Bytes(words[index])
                let seconds = word.count < 2 ? .max : lanes.equal(word[1] | 0x20) &>> 1
                candidates |= lanes.equal(word.first | 0x20) & seconds
            }
            while candidates != 0 {
                let at = start &+ candidates.trailingZeroBitCount
                for index in 0..<n where hasPrefix(words[index], at: at) { return true }
                candidates &= candidates &- 1
            }
            start &+= Lanes.count &- 1
        }
        return false
    }

    /// `word` is in lower case.
    func firstIndex(of word: Bytes) -> Int? {
        guard !word.isEmpty, count >= word.count else { return nil }
        let starts = dropLast(word.count - 1)
        let first = word[0] | 0x20
        var at = 0
        while case let next = starts.scan(from: at, for: { $0.folded.equal(first) }), next < starts.count {
            if matches(word, at: next) { return next }
            at = next &+ 1
        }
        return nil
    }

    @inline(never)
    private func matches(_ word: Bytes, at start: Int) -> Bool { has(word, at: start) }
}

// MARK: Characters

extension Span<UInt8> {
    /// The character that starts at a position; nil if it is not valid UTF-8.
    func character(at start: Int) -> (code: UInt32, length: Int)? {
        let first = self[start]
        if first < 0x80 { return (UInt32(first), 1) }
        let length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2
        guard first >= 0xc2, first <= 0xf4, count - start >= length else { return nil }
        var code = UInt32(first) & (0x7f &>> UInt32(length))
        for at in start + 1..<start + length {
            guard self[at].isContinuation else { return nil }
            code = code << 6 | UInt32(self[at] & 0x3f)
        }
        let smallest: UInt32 = length == 2 ? 0x80 : length == 3 ? 0x800 : 0x10000
        return code < smallest || Unicode.Scalar(code) == nil ? nil : (code, length)
    }

    /// The length of the valid UTF-8 at the start.
    var validLength: Int {
        var at = 0
        while at < count, let length = character(at: at)?.length { at &+= length }
        return at
    }

    /// The white space or control character at a position. Its length is 0 for any other character.
    @inline(__always)
    func blank(at start: Int) -> (length: Int, isSpace: Bool) {
        let first = self[start]
        if first < 0x80 { return (first <= 0x20 || first == 0x7f ? 1 : 0, first == 0x20 || first &- 9 < 5) }
        if first == 0xc2, count - start >= 2 {
            let second = self[start + 1]
            // A soft hyphen shows only where a line ends, so it counts as a control character.
            return (second &- 0x80 <= 0x20 || second == 0xad ? 2 : 0, second == 0x85 || second == 0xa0)
        }
        guard first >= 0xe1, count - start >= 3 else { return (0, false) }
        switch UInt32(first) << 16 | UInt32(self[start + 1]) << 8 | UInt32(self[start + 2]) {
        case 0xe19a80, 0xe28080...0xe2808a, 0xe280a8, 0xe280a9, 0xe280af, 0xe2819f, 0xe38080: return (3, true)
        // A stray byte order mark counts as a control character.
        case 0xefbbbf: return (3, false)
        default: return (0, false)
        }
    }

    /// The text without the white space and control characters at its start. Sets `gap` if it had white
    /// space.
    @inline(__always) @_lifetime(copy self)
    func droppingBlanks(gap: inout Bool) -> Bytes {
        if first &- 0x21 < 0x5e { return self }
        var start = scan { ~($0.equal(" ") | $0.between("\t", "\r")) }
        if start > 0 { gap = true }
        while start < count, case let blank = blank(at: start), blank.length > 0 {
            if blank.isSpace { gap = true }
            start &+= blank.length
        }
        return dropFirst(start)
    }

    @_lifetime(copy self)
    func droppingBlanks() -> Bytes {
        var gap = false
        return droppingBlanks(gap: &gap)
    }
}

/// A set of flags in the bits of an integer.
protocol Flags: OptionSet, BitwiseCopyable where RawValue: FixedWidthInteger, Element == Self {}

extension Flags {
    init(bit: Int) { self.init(rawValue: 1 << bit) }

    static func | (left: Self, right: Self) -> Self { Self(rawValue: left.rawValue | right.rawValue) }
    static func & (left: Self, right: Self) -> Self { Self(rawValue: left.rawValue & right.rawValue) }
    static func |= (left: inout Self, right: Self) { left = left | right }
    static func -= (left: inout Self, right: Self) { left = Self(rawValue: left.rawValue & ~right.rawValue) }

    /// Whether any of these flags is set.
    func has(_ flags: Self) -> Bool { rawValue & flags.rawValue != 0 }
}

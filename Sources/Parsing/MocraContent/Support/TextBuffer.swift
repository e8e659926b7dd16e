internal import Glibc

/// Growable bytes without the uniqueness checks of `Array`. Running out of memory ends the process.
@safe package struct TextBuffer: ~Copyable {
    /// Owns no memory while the capacity is 0.
    private var base = unsafe UnsafeMutableRawPointer(bitPattern: 16)!
    private var capacity = 0
    private(set) var count = 0

    init() {}

    deinit { if capacity > 0 { unsafe free(base) } }

    var span: Bytes {
        @_lifetime(borrow self) borrowing get {
            let bytes = unsafe UnsafeBufferPointer(
                start: base.assumingMemoryBound(to: UInt8.self), count: count)
            return unsafe _overrideLifetime(Bytes(_unsafeElements: bytes), borrowing: self)
        }
    }

    mutating func reserve(_ more: Int) {
        if capacity &- count < more { grow(by: more) }
    }

    mutating func append(_ byte: UInt8) {
        if count == capacity { grow(by: 1) }
        unsafe base.storeBytes(of: byte, toByteOffset: count, as: UInt8.self)
        count &+= 1
    }

    @inline(__always)
    package mutating func append(_ text: Span<UInt8>) {
        guard !text.isEmpty else { return }
        reserve(text.count)
        let end = unsafe base + count
        unsafe text.withUnsafeBytes {
            unsafe end.copyMemory(from: $0.baseAddress.unsafelyUnwrapped, byteCount: $0.count)
        }
        count &+= text.count
    }

    /// `fill` may write `capacity` bytes, and returns how many it has written.
    mutating func append(capacity: Int, fill: (UnsafeMutablePointer<UInt8>) -> Int) {
        reserve(capacity)
        count += unsafe min(capacity, fill((base + count).assumingMemoryBound(to: UInt8.self)))
    }

    /// Appends a copy of bytes that the buffer already has.
    mutating func append(repeating range: Range<Int>) {
        let range = range.clamped(to: 0..<count)
        reserve(range.count)
        unsafe (base + count).copyMemory(from: base + range.lowerBound, byteCount: range.count)
        count += range.count
    }

    mutating func insert(_ word: StaticString, at index: Int) {
        precondition(index >= 0 && index <= count)
        let moved = count - index
        append(word)
        unsafe (base + index + word.utf8CodeUnitCount).copyMemory(from: base + index, byteCount: moved)
        unsafe (base + index).copyMemory(from: word.utf8Start, byteCount: word.utf8CodeUnitCount)
    }

    mutating func truncate(to length: Int) { count = max(0, min(count, length)) }

    @inline(never)
    private mutating func grow(by more: Int) {
        let size = max(capacity * 2, count + more) + 256
        guard let larger = unsafe realloc(capacity > 0 ? base : nil, size) else {
            preconditionFailure("no memory for the content of a page")
        }
        unsafe base = larger
        capacity = size
    }
}

extension TextBuffer {
    var isEmpty: Bool { count == 0 }
    /// 0 if the buffer is empty.
    var last: UInt8 { span.last }

    mutating func removeAll() { truncate(to: 0) }

    @inline(__always)
    mutating func removeLast(while belongs: (UInt8) -> Bool) {
        let length = span.dropLast(while: belongs).count
        truncate(to: length)
    }

    @inline(__always)
    mutating func append(_ word: StaticString) { append(Bytes(word)) }

    mutating func append(contentsOf other: borrowing TextBuffer) { append(other.span) }

    mutating func append(_ scalar: Unicode.Scalar, count: Int) {
        for _ in 0..<count { append(UInt8(ascii: scalar)) }
    }

    mutating func append(decimal number: Int) {
        for byte in String(number).utf8 { append(byte) }
    }

    /// Appends text with each run of white space as one space, and without control characters. No space is
    /// written at either end: `gap` carries it to the next call, and an empty buffer drops it.
    mutating func append(collapsing text: Bytes, gap: inout Bool) {
        var rest = text.droppingBlanks(gap: &gap)
        while !rest.isEmpty {
            if gap, count > 0 { append(0x20) }
            gap = false
            let length = rest.collapsedLength
            append(rest.prefix(length))
            guard length < rest.count else { return }
            rest = rest.dropFirst(length).droppingBlanks(gap: &gap)
        }
    }

    mutating func append(collapsing text: Bytes) {
        var gap = false
        append(collapsing: text, gap: &gap)
    }

    /// Appends the text of HTML, or the value of an attribute.
    mutating func append(escaping text: Bytes, isAttribute: Bool = false) {
        var start = 0
        var at = -1
        while true {
            at = text.scan(from: at &+ 1) {
                $0.equal("&") | $0.equal("<") | $0.equal(">") | $0.equal("\"") | $0.between(0, 0x1f)
            }
            guard at < text.count else { break }
            let escape: StaticString
            switch text[at] {
            case "&": escape = "&amp;"
            case "<": escape = "&lt;"
            case ">": escape = "&gt;"
            case "\"" where isAttribute: escape = "&quot;"
            case ..<0x20 where isAttribute: escape = " "
            default: continue
            }
            append(text.extracting(start..<at))
            append(escape)
            start = at + 1
        }
        append(text.dropFirst(start))
    }

    /// Replaces each byte that is not valid UTF-8 with U+FFFD.
    mutating func repair() {
        guard !span.isCleanUTF8 else { return }
        var repaired = TextBuffer()
        var rest = span
        while case let valid = rest.validLength, valid < rest.count {
            repaired.append(rest.prefix(valid))
            repaired.append("\u{fffd}")
            rest = rest.dropFirst(valid + 1)
        }
        repaired.append(rest)
        self = repaired
    }
}

extension Span<UInt8> {
    /// How much of a text that starts with no blank can be copied unchanged: up to the first blank other than
    /// a single space between two words.
    @inline(__always)
    fileprivate var collapsedLength: Int {
        var at = 0
        while at < count {
            let lanes = Lanes(self, at: at)
            let spaces = lanes.equal(" ")
            let controls = lanes.between(0, 0x1f) | lanes.equal(0x7f)
            let leads = lanes.equal(0xc2) | lanes.between(0xe1, 0xe3) | lanes.equal(0xef)
            // The last lane only shows what follows a space in the one before it.
            let stops = (controls | leads | spaces & (spaces | controls | leads) &>> 1) & 0x7fff
            guard stops != 0 else {
                at &+= Lanes.count &- 1
                continue
            }
            at &+= stops.trailingZeroBitCount
            guard at < count, blank(at: at).length == 0 else { break }
            // Punctuation and kana share their first bytes with blanks, and come in runs.
            repeat { at &+= 1 } while at < count && self[at] >= 0x80 && blank(at: at).length == 0
        }
        return Swift.min(at, count)
    }
}

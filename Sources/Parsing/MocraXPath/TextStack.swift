import Glibc

/// The UTF-8 of the strings that an evaluation is working on, one after another. A function leaves its result
/// where its first argument was, so strings need no allocation.
@safe struct TextStack: ~Copyable {
    private var bytes = UnsafeMutablePointer<UInt8>.allocate(capacity: 256)
    private var capacity = 256
    private(set) var count = 0

    deinit { unsafe bytes.deallocate() }

    subscript(index: Int) -> UInt8 {
        get {
            precondition(index >= 0 && index < count)
            return unsafe bytes[index]
        }
        set {
            precondition(index >= 0 && index < count)
            unsafe bytes[index] = newValue
        }
    }

    /// - Parameter write: Returns the number of bytes that it wrote.
    @unsafe
    @inline(__always)
    mutating func append(atMost length: Int, _ write: (UnsafeMutablePointer<UInt8>) -> Int) {
        if capacity - count < length { grow(to: count + length) }
        count += unsafe write(bytes + count)
    }

    mutating func append(_ text: Span<UInt8>) {
        unsafe text.withUnsafeBufferPointer { text in
            guard let start = text.baseAddress else { return }
            unsafe append(atMost: text.count) {
                unsafe $0.update(from: start, count: text.count)
                return text.count
            }
        }
    }

    mutating func append(_ byte: UInt8) {
        if count == capacity { grow(to: count + 1) }
        unsafe bytes[count] = byte
        count += 1
    }

    mutating func append(_ text: String) {
        var text = text
        text.withUTF8 { unsafe append($0.span) }
    }

    mutating func truncate(to length: Int) {
        precondition(length >= 0 && length <= count)
        count = length
    }

    /// Replaces everything from `start` on with the bytes of `range`.
    mutating func keep(_ range: Range<Int>, at start: Int) {
        precondition(start >= 0 && start <= range.lowerBound && range.upperBound <= count)
        unsafe (bytes + start).update(from: bytes + range.lowerBound, count: range.count)
        count = start + range.count
    }

    func withBytes<Result>(_ range: Range<Int>, _ body: (Span<UInt8>) -> Result) -> Result {
        unsafe body(UnsafeBufferPointer(start: bytes, count: count).span.extracting(range))
    }

    func copy(_ range: Range<Int>) -> [UInt8] {
        precondition(range.lowerBound >= 0 && range.upperBound <= count)
        return unsafe Array(UnsafeBufferPointer(start: bytes + range.lowerBound, count: range.count))
    }

    func string(from start: Int) -> String {
        precondition(start >= 0 && start <= count)
        return unsafe String(
            decoding: UnsafeBufferPointer(start: bytes + start, count: count - start), as: UTF8.self)
    }

    func areEqual(_ one: Range<Int>, _ other: Range<Int>) -> Bool {
        precondition(min(one.lowerBound, other.lowerBound) >= 0)
        precondition(max(one.upperBound, other.upperBound) <= count)
        guard one.count == other.count else { return false }
        return unsafe memcmp(bytes + one.lowerBound, bytes + other.lowerBound, one.count) == 0
    }

    func firstIndex(of byte: UInt8, in range: Range<Int>) -> Int? {
        precondition(range.lowerBound >= 0 && range.upperBound <= count)
        guard let found = unsafe memchr(bytes + range.lowerBound, Int32(byte), range.count) else {
            return nil
        }
        return unsafe found - UnsafeMutableRawPointer(bytes)
    }

    private mutating func grow(to needed: Int) {
        capacity = max(needed, 2 * capacity)
        let larger = UnsafeMutablePointer<UInt8>.allocate(capacity: capacity)
        unsafe larger.update(from: bytes, count: count)
        unsafe bytes.deallocate()
        unsafe bytes = larger
    }
}

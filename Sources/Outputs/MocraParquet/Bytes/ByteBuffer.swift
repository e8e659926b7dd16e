internal import Glibc
internal import MocraJSON

typealias Bytes = Span<UInt8>

/// Growable bytes without the uniqueness checks of `Array`. Numbers are little-endian, as in Parquet.
@safe struct ByteBuffer: ~Copyable {
    private var base = unsafe Self.resized(nil, to: 16)
    private(set) var capacity: Int = 16
    private(set) var count: Int = 0

    init() {}

    deinit { unsafe free(base) }

    var isEmpty: Bool { count == 0 }

    var span: Bytes {
        @_lifetime(borrow self) borrowing get {
            let start = unsafe base.assumingMemoryBound(to: UInt8.self)
            return unsafe _overrideLifetime(Bytes(_unsafeStart: start, count: count), borrowing: self)
        }
    }

    mutating func append(_ byte: UInt8) { append(number: byte) }

    mutating func append(_ mark: Unicode.Scalar) { append(UInt8(ascii: mark)) }

    mutating func append(text: String) {
        var text = text
        text.withUTF8 { unsafe append(raw: UnsafeRawBufferPointer($0)) }
    }

    mutating func append(_ bytes: Bytes) { unsafe bytes.withUnsafeBytes { unsafe append(raw: $0) } }

    mutating func append<Number: FixedWidthInteger & BitwiseCopyable>(number: Number) {
        reserve(MemoryLayout<Number>.size)
        count += MemoryLayout<Number>.size
        store(number, at: count - MemoryLayout<Number>.size)
    }

    /// Lets `fill` write into free space. It returns how many bytes it has written.
    mutating func append(atMost limit: Int, _ fill: (inout MutableSpan<UInt8>) -> Int) {
        reserve(limit)
        let start = unsafe (base + count).assumingMemoryBound(to: UInt8.self)
        let buffer = unsafe UnsafeMutableBufferPointer(start: start, count: limit)
        var space = unsafe buffer.mutableSpan
        let written = fill(&space)
        precondition(0...limit ~= written, "more bytes than there was space for")
        count += written
    }

    /// Overwrites bytes that have been appended.
    mutating func store<Number: FixedWidthInteger & BitwiseCopyable>(_ number: Number, at offset: Int) {
        precondition(offset >= 0 && offset <= count - MemoryLayout<Number>.size, "beyond the buffer's end")
        unsafe base.storeBytes(of: number.littleEndian, toByteOffset: offset, as: Number.self)
    }

    mutating func cut(to newCount: Int) {
        precondition(0...count ~= newCount, "beyond the buffer's end")
        count = newCount
    }

    @inline(__always)
    private mutating func append(raw bytes: UnsafeRawBufferPointer) {
        guard let start = bytes.baseAddress else { return }
        reserve(bytes.count)
        unsafe (base + count).copyMemory(from: start, byteCount: bytes.count)
        count += bytes.count
    }

    @inline(__always)
    private mutating func reserve(_ more: Int) {
        if capacity - count < more { grow(by: more) }
    }

    @inline(never)
    private mutating func grow(by more: Int) {
        capacity = max(2 * capacity, count + more + 16)
        unsafe base = Self.resized(base, to: capacity)
    }

    private static func resized(_ memory: UnsafeMutableRawPointer?, to size: Int) -> UnsafeMutableRawPointer {
        guard let resized = unsafe realloc(memory, size) else { preconditionFailure("out of memory") }
        return unsafe resized
    }
}

extension ByteBuffer {
    mutating func append(contentsOf other: borrowing ByteBuffer) { append(other.span) }

    mutating func append(varint: Int) {
        var rest = UInt(bitPattern: varint)
        while rest >= 0x80 {
            append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        append(UInt8(rest))
    }

    /// Starts bytes that follow their 4-byte length. Pass the result to `endSized`.
    mutating func beginSized() -> Int {
        append(number: UInt32(0))
        return count
    }

    mutating func endSized(_ start: Int) { store(UInt32(truncatingIfNeeded: count - start), at: start - 4) }
}

extension Bytes {
    @inline(__always)
    func load<Number: FixedWidthInteger & BitwiseCopyable>(_ type: Number.Type, at offset: Int = 0) -> Number
    {
        Number(littleEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: type))
    }

    var array: [UInt8] { unsafe withUnsafeBufferPointer { unsafe Array($0) } }

    /// Invalid UTF-8 becomes U+FFFD.
    var text: String { unsafe withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) } }

    /// It needs no call for the short values and names that most columns have.
    @inline(__always)
    func equals(_ other: Bytes) -> Bool {
        guard count == other.count else { return false }
        switch count {
        case 8...16:
            return load(UInt64.self) == other.load(UInt64.self)
                && load(UInt64.self, at: count - 8) == other.load(UInt64.self, at: count - 8)
        case 4..<8:
            return load(UInt32.self) == other.load(UInt32.self)
                && load(UInt32.self, at: count - 4) == other.load(UInt32.self, at: count - 4)
        default: return compared(with: other) == 0
        }
    }

    @inline(__always)
    var hash: Int {
        let factor: UInt64 = 0x9E37_79B9_7F4A_7C15
        var hash = UInt64(count)
        var position = 0
        while count - position >= 8 {
            hash = (hash ^ load(UInt64.self, at: position)) &* factor
            hash ^= hash >> 32
            position += 8
        }
        var rest: UInt64 = 0
        for index in position..<count { rest = rest << 8 | UInt64(self[index]) }
        return Int(((hash ^ rest) &* factor) >> 32)
    }

    /// The line that starts at an offset, without its line feed.
    func line(at start: Int) -> Range<Int> { start..<(offset(of: 0x0A, from: start) ?? count) }

    func forEachLine<Failure>(_ body: (Bytes) throws(Failure) -> Void) throws(Failure) {
        var start = 0
        while start < count {
            let line = line(at: start)
            try body(extracting(line))
            start = line.upperBound + 1
        }
    }
}

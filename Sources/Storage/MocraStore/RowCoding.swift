// The row encoding: a sequence of unnamed numbers, strings and byte arrays.

/// What is wrong with a row's bytes.
package struct RowError: Error, Sendable, Equatable, CustomStringConvertible {
    package var reason: String
    /// The byte offset within the row.
    package var offset: Int

    package init(reason: String, offset: Int) {
        self.reason = reason
        self.offset = offset
    }

    package var description: String { "\(reason) at byte \(offset)" }
}

/// Builds a row.
///
/// Numbers are LEB128 varints, and signed ones are zigzag-encoded first. Strings and byte arrays are prefixed
/// with their length.
@usableFromInline package struct RowWriter: Sendable {
    @usableFromInline package internal(set) var bytes: [UInt8] = []

    @inlinable package init(capacity: Int = 0) {
        bytes.reserveCapacity(capacity)
    }

    @inlinable package mutating func removeAll() { bytes.removeAll(keepingCapacity: true) }

    @inlinable package mutating func removeLast(_ count: Int) { bytes.removeLast(count) }

    @inlinable package mutating func byte(_ value: UInt8) { bytes.append(value) }

    @inlinable package mutating func number(_ value: UInt64) {
        guard value >= 0x80 else { return byte(UInt8(value)) }
        bytes.append(addingCapacity: (70 - value.leadingZeroBitCount) / 7) { output in
            var rest = value
            while rest >= 0x80 {
                output.append(UInt8(truncatingIfNeeded: rest) | 0x80)
                rest >>= 7
            }
            output.append(UInt8(rest))
        }
    }

    @inlinable package mutating func number(_ value: Int) {
        precondition(value >= 0, "a count below nought")
        number(UInt64(value))
    }

    @inlinable package mutating func signed(_ value: Int64) {
        number(UInt64(bitPattern: (value << 1) ^ (value >> 63)))
    }

    @inlinable package mutating func blob(_ value: [UInt8]) {
        number(value.count)
        bytes += value
    }

    /// Appends bytes without a length prefix.
    @inlinable package mutating func append(_ value: RawSpan) { bytes.append(bytes: value) }

    @inlinable package mutating func text(_ value: some StringProtocol) {
        number(value.utf8.count)
        let isCopied: Void? = value.utf8.withContiguousStorageIfAvailable {
            unsafe append($0.span.bytes)
        }
        if isCopied == nil { bytes += value.utf8 }
    }

    /// Appends eight big-endian bytes, so that keys sort by this value.
    @inlinable package mutating func sortable(_ value: UInt64) {
        unsafe withUnsafeBytes(of: value.bigEndian) { unsafe append($0.bytes) }
    }

    /// Appends four big-endian bytes.
    @inlinable package mutating func sortable(_ value: UInt32) {
        unsafe withUnsafeBytes(of: value.bigEndian) { unsafe append($0.bytes) }
    }
}

/// Reads a row in place.
///
/// Errors: any input yields values or a `RowError`, in linear time.
package struct RowReader: ~Escapable {
    private let bytes: RawSpan
    package private(set) var offset = 0

    @_lifetime(copy bytes)
    package init(_ bytes: RawSpan) {
        self.bytes = bytes
    }

    package var isAtEnd: Bool { offset == bytes.byteCount }

    package func finish() throws(RowError) {
        guard isAtEnd else { throw RowError(reason: "unexpected trailing data", offset: offset) }
    }

    @_lifetime(self: copy self)
    package mutating func byte() throws(RowError) -> UInt8 {
        guard offset < bytes.byteCount else { throw short() }
        defer { offset += 1 }
        return unsafe bytes.unsafeLoad(fromUncheckedByteOffset: offset, as: UInt8.self)
    }

    @_lifetime(self: copy self)
    package mutating func number() throws(RowError) -> UInt64 {
        var value: UInt64 = 0
        var shift: UInt64 = 0
        while shift < 64 {
            let next = try byte()
            let part = UInt64(next & 0x7f)
            guard shift < 63 || part <= 1 else { break }
            value |= part &<< shift
            if next < 0x80 { return value }
            shift += 7
        }
        throw RowError(reason: "integer exceeds 64 bits", offset: offset)
    }

    /// Reads a number that must fit in an `Int`.
    @_lifetime(self: copy self)
    package mutating func count() throws(RowError) -> Int {
        let start = offset
        guard let value = Int(exactly: try number()) else {
            throw RowError(reason: "count out of range", offset: start)
        }
        return value
    }

    @_lifetime(self: copy self)
    package mutating func signed() throws(RowError) -> Int64 {
        let folded = try number()
        return Int64(bitPattern: folded >> 1) ^ -Int64(folded & 1)
    }

    @_lifetime(self: copy self)
    package mutating func blob() throws(RowError) -> [UInt8] {
        let part = try part(try count())
        return unsafe part.withUnsafeBytes { unsafe Array($0) }
    }

    @_lifetime(self: copy self)
    package mutating func text() throws(RowError) -> String {
        let start = offset
        let part = try part(try count())
        // `String(validating:as:)` would decode scalar by scalar.
        let text = unsafe part.withUnsafeBytes { bytes -> String? in
            let units = unsafe bytes.bindMemory(to: UInt8.self)
            guard let valid = try? UTF8Span(validating: unsafe units.span) else { return nil }
            return String(copying: valid)
        }
        guard let text else { throw RowError(reason: "invalid UTF-8", offset: start) }
        return text
    }

    @_lifetime(self: copy self)
    package mutating func sortable64() throws(RowError) -> UInt64 {
        unsafe UInt64(bigEndian: try part(8).unsafeLoadUnaligned(as: UInt64.self))
    }

    @_lifetime(self: copy self)
    package mutating func sortable32() throws(RowError) -> UInt32 {
        var value: UInt32 = 0
        for _ in 0..<4 { value = value << 8 | UInt32(try byte()) }
        return value
    }

    @_lifetime(copy self)
    @_lifetime(self: copy self)
    package mutating func part(_ count: Int) throws(RowError) -> RawSpan {
        guard count <= bytes.byteCount - offset else { throw short() }
        defer { offset += count }
        return bytes.extracting(offset..<offset + count)
    }

    private func short() -> RowError { RowError(reason: "truncated row", offset: bytes.byteCount) }
}

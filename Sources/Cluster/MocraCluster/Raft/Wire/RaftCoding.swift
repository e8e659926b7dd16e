/// Writes the values of Raft frames and log rows. Numbers are LEB128, and byte strings follow their length.
struct RaftEncoder {
    var bytes: [UInt8] = []

    mutating func byte(_ value: UInt8) { bytes.append(value) }

    mutating func flag(_ value: Bool) { bytes.append(value ? 1 : 0) }

    mutating func number(_ value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(truncatingIfNeeded: rest))
    }

    /// Writes a type byte and its numbers.
    mutating func tag(_ type: UInt8, _ values: UInt64...) {
        byte(type)
        for value in values { number(value) }
    }

    mutating func count(_ value: Int) { number(UInt64(value)) }

    mutating func blob(_ value: [UInt8]) {
        count(value.count)
        bytes.append(contentsOf: value)
    }

    mutating func text(_ value: String) {
        count(value.utf8.count)
        bytes.append(contentsOf: value.utf8)
    }

    mutating func optional(_ value: UInt64?) {
        flag(value != nil)
        if let value { number(value) }
    }
}

/// Why bytes are not a valid frame or row.
struct RaftDecodingError: Error, Equatable, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}

/// Reads what `RaftEncoder` wrote. Time and memory are linear in the input, whatever its lengths claim.
struct RaftDecoder {
    private let bytes: [UInt8]
    private var offset: Int
    private let end: Int

    init(_ bytes: [UInt8], in range: Range<Int>? = nil) {
        self.bytes = bytes
        offset = range?.lowerBound ?? 0
        end = range?.upperBound ?? bytes.count
    }

    mutating func byte() throws(RaftDecodingError) -> UInt8 {
        guard offset < end else { throw .init("the data is truncated") }
        offset += 1
        return bytes[offset - 1]
    }

    mutating func flag() throws(RaftDecodingError) -> Bool {
        let value = try byte()
        guard value < 2 else { throw .init("a flag has the value \(value)") }
        return value == 1
    }

    mutating func number() throws(RaftDecodingError) -> UInt64 {
        var value: UInt64 = 0
        var shift: UInt64 = 0
        while true {
            let next = try byte()
            guard shift < 63 || next <= 1 else { throw .init("a number exceeds 64 bits") }
            value |= UInt64(next & 0x7f) &<< shift
            if next < 0x80 { return value }
            shift += 7
        }
    }

    mutating func count(max limit: Int) throws(RaftDecodingError) -> Int {
        let value = try number()
        guard value <= UInt64(limit) else { throw .init("the count \(value) is out of range") }
        return Int(value)
    }

    mutating func blob() throws(RaftDecodingError) -> [UInt8] {
        let length = try number()
        guard length <= UInt64(end - offset) else { throw .init("the data is truncated") }
        offset += Int(length)
        return Array(bytes[offset - Int(length)..<offset])
    }

    mutating func text() throws(RaftDecodingError) -> String {
        guard let text = String(validating: try blob(), as: UTF8.self) else { throw .init("invalid UTF-8") }
        return text
    }

    mutating func optional() throws(RaftDecodingError) -> UInt64? { try flag() ? try number() : nil }

    mutating func list<Element>(
        max limit: Int, _ element: (inout RaftDecoder) throws(RaftDecodingError) -> Element
    ) throws(RaftDecodingError) -> [Element] {
        let count = try count(max: min(limit, end - offset))
        var list: [Element] = []
        list.reserveCapacity(min(count, 1_024))
        for _ in 0..<count { list.append(try element(&self)) }
        return list
    }

    /// Consumes all remaining bytes.
    mutating func rest() -> [UInt8] {
        defer { offset = end }
        return Array(bytes[offset..<end])
    }

    func finish() throws(RaftDecodingError) {
        guard offset == end else { throw .init("unexpected trailing data") }
    }
}

/// Reads stored bytes, which may be damaged.
struct ByteReader: ~Escapable {
    let bytes: Bytes
    private(set) var position: Int = 0

    @_lifetime(copy bytes)
    init(_ bytes: Bytes) { self.bytes = bytes }

    var isAtEnd: Bool { position == bytes.count }

    @_lifetime(copy self)
    mutating func take(_ count: Int) throws(ParquetError) -> Bytes {
        guard 0...bytes.count - position ~= count else { throw .damaged }
        position += count
        return bytes.extracting(position - count..<position)
    }

    @_lifetime(copy self)
    mutating func takeRest() -> Bytes {
        let start = position
        position = bytes.count
        return bytes.extracting(start..<position)
    }

    /// Bytes that follow their 4-byte length.
    @_lifetime(copy self)
    mutating func takeSized() throws(ParquetError) -> Bytes {
        let count = try number(width: 4)
        return try take(count)
    }

    /// An unsigned number of up to 8 bytes, which must fit an `Int`.
    mutating func number(width: Int) throws(ParquetError) -> Int {
        let digits = try take(width)
        var number = 0
        for index in digits.indices { number |= Int(digits[index]) << (8 * index) }
        guard number >= 0 else { throw .damaged }
        return number
    }

    mutating func varint() throws(ParquetError) -> Int {
        var number = 0
        for shift in stride(from: 0, to: 63, by: 7) {
            let byte = try self.number(width: 1)
            number |= (byte & 0x7F) << shift
            if byte < 0x80 { return number }
        }
        throw .damaged
    }
}

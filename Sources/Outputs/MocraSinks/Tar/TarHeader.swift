// Source: the ustar interchange format (POSIX.1-2017, pax), and GNU tar's base-256 sizes.

/// The header of a regular file in a tar archive.
struct TarHeader: Equatable {
    static let blockBytes: Int = 512

    private static let sizeField: Range<Int> = 124..<136
    private static let checksumField: Range<Int> = 148..<156
    private static let typeOffset: Int = 156
    private static let magicOffset: Int = 257
    private static let magic: [UInt8] = Array("ustar\u{0}00".utf8)

    /// ASCII, and shorter than 100 bytes.
    let name: String
    let size: Int

    init(name: String, size: Int) {
        self.name = name
        self.size = size
    }

    /// Nil unless the block is such a header.
    init?(_ block: [UInt8]) {
        guard block.count == Self.blockBytes, block[Self.magicOffset...].starts(with: Self.magic),
            block[Self.typeOffset] == UInt8(ascii: "0"),
            Self.number(block[Self.checksumField]) == Self.checksum(block),
            let size = Self.number(block[Self.sizeField])
        else { return nil }
        self.init(name: String(decoding: block.prefix(100).prefix { $0 != 0 }, as: UTF8.self), size: size)
    }

    /// Whether the block begins a member of any type, in POSIX's or GNU's format.
    static func isAnyHeader(_ block: [UInt8]) -> Bool {
        block.dropFirst(magicOffset).starts(with: magic.prefix(5))
    }

    /// The zeros that fill the member's last block.
    var paddingBytes: Int { -size & (Self.blockBytes - 1) }
    var memberBytes: Int { Self.blockBytes + size + paddingBytes }

    func block(modifiedAt seconds: Int) -> [UInt8] {
        var block = [UInt8](repeating: 0, count: Self.blockBytes)
        block.replaceSubrange(0..<name.utf8.count, with: name.utf8)
        Self.put(0o644, in: 100..<108, of: &block)
        Self.put(0, in: 108..<116, of: &block)
        Self.put(0, in: 116..<124, of: &block)
        Self.put(size, in: Self.sizeField, of: &block)
        Self.put(max(0, seconds), in: 136..<148, of: &block)
        block[Self.typeOffset] = UInt8(ascii: "0")
        block.replaceSubrange(Self.magicOffset..<Self.magicOffset + Self.magic.count, with: Self.magic)
        Self.put(Self.checksum(block), in: Self.checksumField, of: &block)
        return block
    }

    /// The field itself counts as spaces.
    private static func checksum(_ block: [UInt8]) -> Int {
        block.reduce(0) { $0 + Int($1) } + block[checksumField].reduce(0) { $0 + 0x20 - Int($1) }
    }

    /// Writes octal digits and a NUL, or base 256 if those do not fit.
    private static func put(_ number: Int, in field: Range<Int>, of block: inout [UInt8]) {
        let isOctal = number >> (3 * (field.count - 1)) == 0
        var rest = number
        for index in field.dropLast(isOctal ? 1 : 0).reversed() {
            block[index] = isOctal ? UInt8(ascii: "0") + UInt8(rest & 7) : UInt8(rest & 0xFF)
            rest >>= isOctal ? 3 : 8
        }
        if !isOctal { block[field.lowerBound] = 0x80 }
    }

    /// Nil for anything but a number below 2^56.
    private static func number(_ field: ArraySlice<UInt8>) -> Int? {
        guard field.first == 0x80 else {
            let digits = field.prefix { $0 != 0 && $0 != 0x20 }
            return UInt(String(decoding: digits, as: UTF8.self), radix: 8).map { Int($0) }
        }
        guard field.dropFirst().dropLast(7).allSatisfy({ $0 == 0 }) else { return nil }
        return field.suffix(7).reduce(0) { $0 << 8 | Int($1) }
    }
}

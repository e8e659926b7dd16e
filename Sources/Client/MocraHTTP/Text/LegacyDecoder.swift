/// Decodes the web's encodings other than UTF-8 and UTF-16. Invalid bytes become U+FFFD.
///
/// A pair without a character is skipped whole, unless its second byte is ASCII. So one error neither garbles
/// the text after it nor swallows markup.
///
/// Source: Encoding Standard §9 to §13.
struct LegacyDecoder {
    private let kind: URLQueryEncoding.Kind
    private let scalars: [UInt32]
    /// The four-byte sequences of gb18030, or the three-byte ones of EUC-JP.
    private let longScalars: [UInt32]
    private var text: [UInt8] = []

    /// UTF-8, or nil if this system lacks the encoding.
    static func decode(_ bytes: Span<UInt8>, from kind: URLQueryEncoding.Kind) -> [UInt8]? {
        let indexes: [URLQueryEncoding.Kind] =
            switch kind {
            case .gbk, .gb18030: [.gbk, .gb18030]
            case .eucJP: [.shiftJIS, .eucJP]
            case .iso2022JP: [.shiftJIS]
            default: [kind.index]
            }
        let tables: [[UInt32]] = indexes.compactMap { EncodingIndex.shared($0)?.scalars }
        guard tables.count == indexes.count else { return nil }
        var decoder = LegacyDecoder(kind: kind, scalars: tables[0], longScalars: tables.last ?? [])
        decoder.text.reserveCapacity(bytes.count + bytes.count / 2)
        if kind == .iso2022JP { decoder.decodeISO2022JP(bytes) } else { decoder.decodeStateless(bytes) }
        return decoder.text
    }

    private mutating func decodeStateless(_ bytes: Span<UInt8>) {
        var position: Int = 0
        while position < bytes.count {
            let start: Int = position
            while position < bytes.count, bytes[position] < 0x80 { position += 1 }
            if position > start {
                unsafe bytes.extracting(start..<position).withUnsafeBufferPointer { unsafe text += $0 }
                continue
            }
            let rest: Span<UInt8> = bytes.extracting(droppingFirst: position)
            switch kind {
            case .gbk, .gb18030: position += readGB18030(rest)
            case .big5: position += readBig5(rest)
            case .eucJP: position += readEUCJP(rest)
            case .shiftJIS: position += readShiftJIS(rest)
            case .eucKR: position += readEUCKR(rest)
            default: position += put(scalars[Int(rest[0]) - 0x80], length: 1)
            }
        }
    }

    // MARK: One character. Each function returns the number of bytes that it has read.

    private mutating func readGB18030(_ bytes: Span<UInt8>) -> Int {
        if bytes[0] == 0x80 { return put(0x20AC, length: 1) }
        guard bytes[0] != 0xFF, bytes.count > 1 else { return put(0, length: 1) }
        let (lead, trail): (Int, Int) = (Int(bytes[0]) - 0x81, Int(bytes[1]))
        guard (0x30...0x39).contains(trail) else {
            let isValid: Bool = trail >= 0x40 && trail != 0x7F && trail != 0xFF
            return putPair(isValid ? lead * 190 + trail - (trail < 0x7F ? 0x40 : 0x41) : nil, trail: trail)
        }
        guard bytes.count > 2 else { return put(0, length: 2) }
        guard (0x81...0xFE).contains(bytes[2]) else { return put(0, length: 1) }
        guard bytes.count > 3 else { return put(0, length: 3) }
        guard (0x30...0x39).contains(bytes[3]) else { return put(0, length: 1) }
        let high: Int = lead * 10 + trail - 0x30
        let pointer: Int = (high * 126 + Int(bytes[2]) - 0x81) * 10 + Int(bytes[3]) - 0x30
        if pointer < longScalars.count { return put(longScalars[pointer], length: 4) }
        return put(
            (189_000...1_237_575).contains(pointer) ? UInt32(pointer - 189_000 + 0x10000) : 0, length: 4)
    }

    private mutating func readBig5(_ bytes: Span<UInt8>) -> Int {
        guard (0x81...0xFE).contains(bytes[0]), bytes.count > 1 else { return put(0, length: 1) }
        let trail = Int(bytes[1])
        guard (0x40...0x7E).contains(trail) || (0xA1...0xFE).contains(trail) else {
            return putPair(nil, trail: trail)
        }
        let pointer: Int = (Int(bytes[0]) - 0x81) * 157 + trail - (trail < 0x7F ? 0x40 : 0x62)
        switch pointer {
        // Ê or ê, with a combining macron or caron.
        case 1_133, 1_135, 1_164, 1_166:
            return put(pointer < 1_164 ? 0xCA : 0xEA, length: 1)
                + put(pointer == 1_133 || pointer == 1_164 ? 0x304 : 0x30C, length: 1)
        default: return putPair(pointer, trail: trail)
        }
    }

    private mutating func readEUCJP(_ bytes: Span<UInt8>) -> Int {
        let (lead, rows): (Int, ClosedRange<Int>) = (Int(bytes[0]), 0xA1...0xFE)
        guard lead == 0x8E || lead == 0x8F || rows.contains(lead), bytes.count > 1 else {
            return put(0, length: 1)
        }
        let trail = Int(bytes[1])
        guard rows.contains(trail) else { return putPair(nil, trail: trail) }
        if lead == 0x8E { return put(trail <= 0xDF ? UInt32(0xFF61 + trail - 0xA1) : 0, length: 2) }
        guard lead == 0x8F else { return putPair((lead - 0xA1) * 94 + trail - 0xA1, trail: trail) }
        guard bytes.count > 2, bytes[2] >= 0x80 else { return put(0, length: 2) }
        let last = Int(bytes[2])
        return put(rows.contains(last) ? longScalars[(trail - 0xA1) * 94 + last - 0xA1] : 0, length: 3)
    }

    private mutating func readShiftJIS(_ bytes: Span<UInt8>) -> Int {
        let lead = Int(bytes[0])
        if lead == 0x80 { return put(0x80, length: 1) }
        if (0xA1...0xDF).contains(lead) { return put(UInt32(0xFF61 + lead - 0xA1), length: 1) }
        guard lead != 0xA0, lead <= 0xFC, bytes.count > 1 else { return put(0, length: 1) }
        let trail = Int(bytes[1])
        guard trail >= 0x40, trail != 0x7F, trail <= 0xFC else { return putPair(nil, trail: trail) }
        let row: Int = lead - (lead < 0xA0 ? 0x81 : 0xC1)
        return putPair(row * 188 + trail - (trail < 0x7F ? 0x40 : 0x41), trail: trail)
    }

    private mutating func readEUCKR(_ bytes: Span<UInt8>) -> Int {
        guard (0x81...0xFE).contains(bytes[0]), bytes.count > 1 else { return put(0, length: 1) }
        let (row, trail): (Int, Int) = (Int(bytes[0]) - 0x81, Int(bytes[1]))
        return putPair((0x41...0xFE).contains(trail) ? row * 190 + trail - 0x41 : nil, trail: trail)
    }

    // MARK: ISO-2022-JP

    private enum CharacterSet { case ascii, roman, katakana, jis0208 }

    private mutating func decodeISO2022JP(_ bytes: Span<UInt8>) {
        var (position, set, followsSwitch): (Int, CharacterSet, Bool) = (0, .ascii, false)
        while position < bytes.count {
            let rest: Span<UInt8> = bytes.extracting(droppingFirst: position)
            if let next = Self.characterSet(selectedBy: rest) {
                // Two switches in a row could hide markup from a filter.
                position += followsSwitch ? put(0, length: 3) : 3
                (set, followsSwitch) = (next, true)
            } else {
                position += read(rest, in: set)
                followsSwitch = false
            }
        }
    }

    private static func characterSet(selectedBy bytes: Span<UInt8>) -> CharacterSet? {
        guard bytes.count >= 3, bytes[0] == 0x1B else { return nil }
        switch (Unicode.Scalar(bytes[1]), Unicode.Scalar(bytes[2])) {
        case ("(", "B"): return .ascii
        case ("(", "J"): return .roman
        case ("(", "I"): return .katakana
        case ("$", "@"), ("$", "B"): return .jis0208
        default: return nil
        }
    }

    private mutating func read(_ bytes: Span<UInt8>, in set: CharacterSet) -> Int {
        let (byte, cells): (Int, ClosedRange<Int>) = (Int(bytes[0]), 0x21...0x7E)
        switch set {
        case .roman where byte == 0x5C: return put(0xA5, length: 1)
        case .roman where byte == 0x7E: return put(0x203E, length: 1)
        case .ascii, .roman:
            guard byte < 0x80, byte != 0x0E, byte != 0x0F, byte != 0x1B else { return put(0, length: 1) }
            text.append(bytes[0])
            return 1
        case .katakana: return put((0x21...0x5F).contains(byte) ? UInt32(0xFF61 + byte - 0x21) : 0, length: 1)
        case .jis0208:
            guard cells.contains(byte), bytes.count > 1, bytes[1] != 0x1B else { return put(0, length: 1) }
            let trail = Int(bytes[1])
            return put(cells.contains(trail) ? scalars[(byte - 0x21) * 94 + trail - 0x21] : 0, length: 2)
        }
    }

    // MARK: Output

    private mutating func putPair(_ pointer: Int?, trail: Int) -> Int {
        let scalar: UInt32 = pointer.map { scalars[$0] } ?? 0
        return put(scalar, length: scalar == 0 && trail < 0x80 ? 1 : 2)
    }

    /// Writes a code point beyond ASCII, or U+FFFD for 0, and returns `length`.
    private mutating func put(_ value: UInt32, length: Int) -> Int {
        let scalar: UInt32 = value == 0 ? 0xFFFD : value
        if scalar < 0x800 {
            text.append(UInt8(0xC0 | scalar >> 6))
        } else {
            text.append(UInt8(scalar < 0x10000 ? 0xE0 | scalar >> 12 : 0xF0 | scalar >> 18))
            if scalar >= 0x10000 { text.append(UInt8(0x80 | scalar >> 12 & 0x3F)) }
            text.append(UInt8(0x80 | scalar >> 6 & 0x3F))
        }
        text.append(UInt8(0x80 | scalar & 0x3F))
        return length
    }
}

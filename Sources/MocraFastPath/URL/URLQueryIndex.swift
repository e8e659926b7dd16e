// The Encoding Standard's indexes from characters to bytes, built with iconv. No other URL file calls iconv.

import Glibc
import Synchronization

/// An immutable map from an encoding's non-ASCII characters to their bytes.
///
/// It is built by decoding every byte sequence in the Standard's pointer order, so the first of two sequences
/// for a character wins. URLQueryIndex+Corrections.swift lists where glibc differs from the Standard.
///
/// Source: Encoding Standard §5 (indexes), §9 to §13 (what each encoder makes of a pointer).
final class URLQueryIndex: Sendable {
    /// For each page of 256 scalars, its page number in `entries`. Page 0 is all zeros.
    private let pages: [UInt16]
    private let entries: [UInt16]
    private let beyond: [UInt32: UInt16]

    private init(_ builder: Builder) {
        var pages = [UInt16](repeating: 0, count: 256)
        var entries = [UInt16](repeating: 0, count: 256)
        for page in 0..<256 {
            let part = builder.entries[(page * 256)..<(page * 256 + 256)]
            guard part.contains(where: { $0 != 0 }) else { continue }
            pages[page] = UInt16(entries.count / 256)
            entries += part
        }
        self.pages = pages
        self.entries = entries
        beyond = builder.beyond
    }

    /// The character's one or two bytes, with the lead byte in the high half, or 0 if it has none. In the
    /// gb18030 index, the four-byte pointer plus one.
    func entry(of scalar: UInt32) -> UInt16 {
        guard scalar < 0x10000 else { return beyond[scalar] ?? 0 }
        return entries[Int(pages[Int(scalar >> 8)]) << 8 | Int(scalar & 0xFF)]
    }

    // MARK: Sharing

    private static let slots = InlineArray<37, AtomicLazyReference<URLQueryIndex>> { _ in
        AtomicLazyReference()
    }

    /// Returns an encoding's index, building it on first use. Nil if iconv lacks the encoding.
    ///
    /// Racing threads each build one, and all use the first that is stored. A failure is not cached: it may
    /// be a temporary lack of memory or descriptors, and retrying costs less than a parse.
    static func shared(_ kind: URLQueryEncoding.Kind) -> URLQueryIndex? {
        let slot = Int(kind.rawValue)
        if let index = slots[slot].load() { return index }
        return make(kind, charset: kind.charset).map { slots[slot].storeIfNil($0) }
    }

    /// `charset` is a parameter so that tests can name one that does not exist.
    static func make(_ kind: URLQueryEncoding.Kind, charset: String) -> URLQueryIndex? {
        guard let decoder = CharsetDecoder(charset) else { return nil }
        var builder = Builder(corrections: corrections(of: kind))
        switch kind {
        case .shiftJIS: builder.addShiftJIS(decoder)
        case .eucJP: builder.addEUCJP(decoder)
        case .eucKR: builder.addPairs(decoder, leads: 0x81...0xFE) { (0x41...0xFE).contains($0) }
        case .gbk: builder.addPairs(decoder, leads: 0x81...0xFE) { $0 >= 0x40 && $0 != 0x7F && $0 != 0xFF }
        case .gb18030: builder.addFourBytes(decoder)
        case .big5:
            // In the symbol rows, where Big5 and Big5-HKSCS differ, the Standard follows plain Big5.
            guard let plain = CharsetDecoder("BIG5") else { return nil }
            let isTrail: (UInt8) -> Bool = { (0x40...0x7E).contains($0) || (0xA1...0xFE).contains($0) }
            builder.addPairs(plain, leads: 0xA1...0xA3, isTrail)
            builder.addPairs(decoder, leads: 0xA4...0xFE, isTrail)
        default: builder.addSingleBytes(decoder)
        }
        builder.addPreferred(preferred(of: kind))
        return URLQueryIndex(builder)
    }
}

// MARK: - Making an index

extension URLQueryIndex {
    private struct Builder {
        var entries = [UInt16](repeating: 0, count: 0x10000)
        var beyond: [UInt32: UInt16] = [:]
        /// Code points that override iconv's, by one- or two-byte sequence.
        let corrections: [UInt16: UInt32]

        init(corrections: [UInt16: UInt32]) { self.corrections = corrections }

        /// Adds an entry unless the character has one, because its first pointer wins.
        mutating func add(_ scalar: UInt32?, _ entry: UInt16) {
            guard let scalar, scalar >= 0x80 else { return }
            if scalar >= 0x10000 {
                if beyond[scalar] == nil { beyond[scalar] = entry }
            } else if entries[Int(scalar)] == 0 {
                entries[Int(scalar)] = entry
            }
        }

        /// Overrides the entries of characters whose bytes do not follow from the order of pointers.
        mutating func addPreferred(_ pairs: [(scalar: UInt32, entry: UInt16)]) {
            for pair in pairs { entries[Int(pair.scalar)] = pair.entry }
        }

        /// §9. Bytes from 0x80 to 0x9F that stand for nothing in iconv are C1 controls in the Standard.
        mutating func addSingleBytes(_ decoder: borrowing CharsetDecoder) {
            for byte in UInt8(0x80)...0xFF {
                let scalar = corrections[UInt16(byte)] ?? decoder.scalar([byte])
                add(scalar ?? (byte < 0xA0 ? UInt32(byte) : nil), UInt16(byte))
            }
        }

        mutating func addPairs(
            _ decoder: borrowing CharsetDecoder, leads: ClosedRange<UInt8>, _ isTrail: (UInt8) -> Bool
        ) {
            for lead in leads {
                for trail in UInt8.min...UInt8.max where isTrail(trail) {
                    let entry = UInt16(lead) << 8 | UInt16(trail)
                    add(corrections[entry] ?? decoder.scalar([lead, trail]), entry)
                }
            }
        }

        /// Index jis0208, read by the bytes of Shift_JIS, which has all of its pointers (§12.3).
        private static func jisPairs(
            _ decoder: borrowing CharsetDecoder
        ) -> [(pointer: Int, scalar: UInt32?, bytes: UInt16)] {
            var pairs: [(pointer: Int, scalar: UInt32?, bytes: UInt16)] = []
            for pointer in 0..<11_280 {
                let lead = UInt8(pointer / 188 + (pointer / 188 < 0x1F ? 0x81 : 0xC1))
                let trail = UInt8(pointer % 188 + (pointer % 188 < 0x3F ? 0x40 : 0x41))
                pairs.append((pointer, decoder.scalar([lead, trail]), UInt16(lead) << 8 | UInt16(trail)))
            }
            return pairs
        }

        /// "Index Shift_JIS pointer" leaves NEC's copies of IBM's characters out (8272 to 8835); the rows for
        /// private use that follow them are no part of the index.
        mutating func addShiftJIS(_ decoder: borrowing CharsetDecoder) {
            for pair in Self.jisPairs(decoder) where pair.pointer < 8_272 || pair.pointer >= 10_716 {
                add(pair.scalar, pair.bytes)
            }
            // Half-width katakana and a control (§12.3, encoder).
            for offset in UInt16(0)..<63 { add(0xFF61 + UInt32(offset), 0xA1 + offset) }
            add(0x80, 0x80)
        }

        mutating func addEUCJP(_ decoder: borrowing CharsetDecoder) {
            for pair in Self.jisPairs(decoder) where pair.pointer < 8_836 {
                let row = UInt16(pair.pointer / 94 + 0xA1)
                add(pair.scalar, row << 8 | UInt16(pair.pointer % 94 + 0xA1))
            }
            for offset in UInt16(0)..<63 { add(0xFF61 + UInt32(offset), 0x8EA1 + offset) }
        }

        /// Adds the four-byte pointers of the Basic Multilingual Plane. Other planes are computed directly.
        mutating func addFourBytes(_ decoder: borrowing CharsetDecoder) {
            for pointer in 0..<39_420 {
                let scalar = decoder.scalar([
                    UInt8(pointer / 12_600 + 0x81), UInt8(pointer / 1_260 % 10 + 0x30),
                    UInt8(pointer / 10 % 126 + 0x81), UInt8(pointer % 10 + 0x30),
                ])
                add(scalar, UInt16(pointer + 1))
            }
        }
    }
}

/// An iconv descriptor, open only while an index is being built.
@safe private struct CharsetDecoder: ~Copyable {
    private let descriptor: iconv_t

    /// Nil if iconv lacks the charset. It decodes to UCS-4LE, which is built into glibc and needs no module.
    init?(_ charset: String) {
        guard let descriptor = unsafe iconv_open("UCS-4LE", charset), Int(bitPattern: descriptor) != -1 else {
            return nil
        }
        unsafe self.descriptor = descriptor
    }

    deinit { unsafe iconv_close(descriptor) }

    /// The one scalar that `sequence`, of four bytes at most, stands for; nil when it is none or several.
    func scalar(_ sequence: [UInt8]) -> UInt32? {
        var input: [4 of UInt8] = [0, 0, 0, 0]
        for index in sequence.indices { input[index] = sequence[index] }
        var output: [4 of UInt32] = [0, 0, 0, 0]
        var inputLeft = sequence.count
        var outputLeft = 16
        var isWhole = false
        unsafe withUnsafeMutableBytes(of: &input) { source in
            unsafe withUnsafeMutableBytes(of: &output) { target in
                var next = unsafe source.baseAddress?.assumingMemoryBound(to: CChar.self)
                var free = unsafe target.baseAddress?.assumingMemoryBound(to: CChar.self)
                // The first call resets the shift state. The last flushes a character that iconv holds back
                // in case a combining mark follows.
                unsafe iconv(descriptor, nil, nil, nil, nil)
                let result = unsafe iconv(descriptor, &next, &inputLeft, &free, &outputLeft)
                isWhole = result != -1 && inputLeft == 0
                unsafe iconv(descriptor, nil, nil, &free, &outputLeft)
            }
        }
        return isWhole && outputLeft == 12 ? UInt32(littleEndian: output[0]) : nil
    }
}

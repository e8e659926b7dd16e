// The Encoding Standard's indexes from characters to bytes.

import Synchronization

/// An immutable map from an encoding's non-ASCII characters to their bytes.
///
/// It inverts an `EncodingIndex`, so the first of two sequences for a character wins.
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
    static func shared(_ kind: URLQueryEncoding.Kind) -> URLQueryIndex? {
        let slot = Int(kind.rawValue)
        if let index = slots[slot].load() { return index }
        guard let source = EncodingIndex.shared(kind == .eucJP ? .shiftJIS : kind) else { return nil }
        var builder = Builder()
        for pointer in source.scalars.indices {
            if let entry = entry(at: pointer, in: kind) { builder.add(source.scalars[pointer], entry) }
        }
        if kind == .shiftJIS || kind == .eucJP {
            // Half-width katakana, and a control that only Shift_JIS has (§12.1 and §12.3).
            let first: UInt16 = kind == .eucJP ? 0x8EA1 : 0xA1
            for offset in UInt16(0)..<63 { builder.add(0xFF61 + UInt32(offset), first + offset) }
            if kind == .shiftJIS { builder.add(0x80, 0x80) }
        }
        for pair in preferred(of: kind) { builder.entries[Int(pair.scalar)] = pair.entry }
        return slots[slot].storeIfNil(URLQueryIndex(builder))
    }
}

// MARK: - Making an index

extension URLQueryIndex {
    private struct Builder {
        var entries = [UInt16](repeating: 0, count: 0x10000)
        var beyond: [UInt32: UInt16] = [:]

        /// Adds an entry unless the character has one, because its first pointer wins.
        mutating func add(_ scalar: UInt32, _ entry: UInt16) {
            guard scalar >= 0x80 else { return }
            if scalar >= 0x10000 {
                if beyond[scalar] == nil { beyond[scalar] = entry }
            } else if entries[Int(scalar)] == 0 {
                entries[Int(scalar)] = entry
            }
        }
    }

    /// Nil for a pointer that is only decoded.
    private static func entry(at pointer: Int, in kind: URLQueryEncoding.Kind) -> UInt16? {
        switch kind {
        case .gb18030: return UInt16(pointer + 1)
        case .eucJP: return pointer < 8_836 ? UInt16((pointer / 94 + 0xA1) << 8 | (pointer % 94 + 0xA1)) : nil
        // NEC's copies of IBM's characters, and the rows for private use.
        case .shiftJIS where (8_272..<10_716).contains(pointer): return nil
        // The extensions for Hong Kong.
        case .big5 where pointer < (0xA1 - 0x81) * 157: return nil
        default: return EncodingIndex.bytes(at: pointer, in: kind).reduce(0) { $0 << 8 | UInt16($1) }
        }
    }

    /// Characters that the encoders of §10 to §12 special-case instead of using the first index entry.
    private static func preferred(of kind: URLQueryEncoding.Kind) -> [(scalar: UInt32, entry: UInt16)] {
        switch kind {
        // Yen and overline take their JIS-Roman bytes. The minus sign is encoded as the full-width
        // hyphen-minus.
        case .shiftJIS: [(0xA5, 0x5C), (0x203E, 0x7E), (0x2212, 0x817C)]
        case .eucJP: [(0xA5, 0x5C), (0x203E, 0x7E), (0x2212, 0xA1DD)]
        // "Index Big5 pointer" uses the last pointer for these.
        case .big5:
            [
                (0x2550, 0xF9F9), (0x255E, 0xF9E9), (0x2561, 0xF9EB), (0x256A, 0xF9EA), (0x5341, 0xA451),
                (0x5345, 0xA4CA),
            ]
        // The table of the gb18030 encoder (§10.2).
        case .gbk:
            [
                (0xE78D, 0xA6D9), (0xE78E, 0xA6DA), (0xE78F, 0xA6DB), (0xE790, 0xA6DC), (0xE791, 0xA6DD),
                (0xE792, 0xA6DE), (0xE793, 0xA6DF), (0xE794, 0xA6EC), (0xE795, 0xA6ED), (0xE796, 0xA6F3),
                (0xE81E, 0xFE59), (0xE826, 0xFE61), (0xE82B, 0xFE66), (0xE82C, 0xFE67), (0xE832, 0xFE6D),
                (0xE843, 0xFE7E), (0xE854, 0xFE90), (0xE864, 0xFEA0),
            ]
        default: []
        }
    }
}

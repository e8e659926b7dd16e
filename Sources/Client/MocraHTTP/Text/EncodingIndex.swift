import Synchronization

#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// One of the Encoding Standard's indexes from pointers to code points, which both decoding and encoding use.
///
/// It is built by giving iconv the bytes of each pointer. The index of Shift_JIS is jis0208, that of EUC-JP
/// is jis0212, that of GBK has the pairs of gb18030, and that of gb18030 its four-byte sequences below
/// U+10000.
///
/// Source: Encoding Standard §5.
final class EncodingIndex: Sendable {
    typealias Kind = URLQueryEncoding.Kind

    /// 0 for a pointer without a code point.
    let scalars: [UInt32]

    private init(_ scalars: [UInt32]) { self.scalars = scalars }

    private static let slots = InlineArray<37, AtomicLazyReference<EncodingIndex>> { _ in
        AtomicLazyReference()
    }

    /// Builds the index on first use. Nil if iconv lacks the encoding.
    ///
    /// Racing threads each build one, and all use the first that is stored. A failure is not cached, because
    /// it may be a temporary lack of memory or descriptors.
    static func shared(_ kind: Kind) -> EncodingIndex? {
        let slot = Int(kind.rawValue)
        if let index = slots[slot].load() { return index }
        return make(kind, charset: kind.charset).map { slots[slot].storeIfNil($0) }
    }

    static func make(_ kind: Kind, charset: String) -> EncodingIndex? {
        // Text of unknown encoding falls back to this one, so it must not need iconv's modules.
        if kind == .windows1252 { return EncodingIndex(windows1252Controls + Array(0xA0...0xFF)) }
        // In the symbol rows, where Big5 and Big5-HKSCS differ, the Standard follows plain Big5.
        guard let decoder = CharsetDecoder(charset),
            let symbols = CharsetDecoder(kind == .big5 ? "BIG5" : charset)
        else { return nil }
        let corrections: [UInt16: UInt32] = corrections(of: kind)
        var scalars = [UInt32](repeating: 0, count: pointerCount(of: kind))
        for pointer in scalars.indices {
            let bytes: [UInt8] = bytes(at: pointer, in: kind)
            let key: UInt16 = bytes.count > 2 ? UInt16(pointer) : bytes.reduce(0) { $0 << 8 | UInt16($1) }
            let found: UInt32? =
                (0xA1...0xA3).contains(bytes[0]) ? symbols.scalar(bytes) : decoder.scalar(bytes)
            // Single bytes below 0xA0 that mean nothing to iconv are C1 controls (§9).
            scalars[pointer] = corrections[key] ?? found ?? (bytes.count == 1 && key < 0xA0 ? UInt32(key) : 0)
        }
        return EncodingIndex(scalars)
    }

    private static func pointerCount(of kind: Kind) -> Int {
        switch kind {
        case .gbk, .eucKR: 126 * 190
        case .gb18030: 39_420
        case .big5: 126 * 157
        case .shiftJIS: 60 * 188
        case .eucJP: 94 * 94
        default: 128
        }
    }

    static func bytes(at pointer: Int, in kind: Kind) -> [UInt8] {
        func pair(width: Int, lead: Int = 0x81, laterTrails: Int) -> [Int] {
            [pointer / width + lead, pointer % width + (pointer % width < 0x3F ? 0x40 : laterTrails)]
        }
        let bytes: [Int]
        switch kind {
        case .gbk: bytes = pair(width: 190, laterTrails: 0x41)
        case .big5: bytes = pair(width: 157, laterTrails: 0x62)
        case .shiftJIS: bytes = pair(width: 188, lead: pointer < 0x1F * 188 ? 0x81 : 0xC1, laterTrails: 0x41)
        case .eucKR: bytes = [pointer / 190 + 0x81, pointer % 190 + 0x41]
        case .eucJP: bytes = [0x8F, pointer / 94 + 0xA1, pointer % 94 + 0xA1]
        case .gb18030:
            let (high, low): (Int, Int) = pointer.quotientAndRemainder(dividingBy: 1_260)
            bytes = [high / 10 + 0x81, high % 10 + 0x30, low / 10 + 0x81, low % 10 + 0x30]
        default: bytes = [pointer + 0x80]
        }
        return bytes.map { UInt8($0) }
    }

    /// The bytes 0x80 to 0x9F.
    private static let windows1252Controls: [UInt32] = [
        0x20AC, 0x0081, 0x201A, 0x0192, 0x201E, 0x2026, 0x2020, 0x2021, 0x02C6, 0x2030, 0x0160,
        0x2039, 0x0152, 0x008D, 0x017D, 0x008F, 0x0090, 0x2018, 0x2019, 0x201C, 0x201D, 0x2022,
        0x2013, 0x2014, 0x02DC, 0x2122, 0x0161, 0x203A, 0x0153, 0x009D, 0x017E, 0x0178,
    ]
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

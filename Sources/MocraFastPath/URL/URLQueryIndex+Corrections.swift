// Differences between the Encoding Standard's indexes and glibc's iconv, applied by URLQueryIndex.swift.

/// The differences come from comparing every entry of the Standard's index files (as of 2026) with glibc
/// 2.36. They list the Standard's values, so they stay correct with later versions of glibc.
extension URLQueryIndex {
    /// Byte sequences, with the code points that the Standard assigns them.
    static func corrections(of kind: URLQueryEncoding.Kind) -> [UInt16: UInt32] {
        switch kind {
        // glibc has box drawing where Belarusian has its short u.
        case .koi8U: [0xAE: 0x045E, 0xBE: 0x040E]
        // The increment sign (∆) and the Apple logo.
        case .macintosh: [0xC6: 0x2206, 0xF0: 0xF8FF]
        case .xMacCyrillic: [0xFF: 0x20AC]
        // A Hebrew point that came after Microsoft's table.
        case .windows1255: [0xCA: 0x05BA]
        case .gbk:
            // 0xA3A0 is a space since pages use it so (§5, index gb18030); the others are GB18030-2005's.
            [
                0xA3A0: 0x3000, 0xFE51: 0xE816, 0xFE52: 0xE817, 0xFE53: 0xE818, 0xFE6C: 0xE831,
                0xFE76: 0xE83B, 0xFE91: 0xE855,
            ]
        case .big5: big5
        default: [:]
        }
    }

    /// Control pictures, and positions that later editions of HKSCS dropped.
    private static let big5: [UInt16: UInt32] = {
        var result: [UInt16: UInt32] = [
            0xC6CF: 0x5EF4, 0xC6D3: 0x65E0, 0xC6D5: 0x7676, 0xC6D7: 0x96B6, 0xC6DF: 0x4EDD, 0xFB48: 0x5605,
            0xFBF9: 0x5ED0, 0xFC6C: 0x60A4, 0xFE52: 0x732A, 0xA3E0: 0x2421, 0xA3E1: 0x20AC,
        ]
        for offset in UInt32(0)..<32 { result[UInt16(0xA3C0 + offset)] = 0x2400 + offset }
        return result
    }()

    /// Characters that the encoders of §10 to §12 special-case instead of using the first index entry.
    static func preferred(of kind: URLQueryEncoding.Kind) -> [(scalar: UInt32, entry: UInt16)] {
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

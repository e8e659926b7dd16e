// The web's character encodings and their labels. URLQueryEncoder.swift does the encoding.

/// The character encoding of the page that a link comes from, for the link's query.
///
/// Forms and links on a Shift_JIS page encode their query in Shift_JIS; the path and fragment are always
/// UTF-8. A character that the encoding lacks becomes a percent-encoded reference: `&#8364;` is written as
/// `%26%238364%3B`.
///
/// Shape: one byte. An encoding's index is built from iconv on first use, which takes a few milliseconds, and
/// is cached for the life of the process (at most 129 KiB; gb18030 has two). No iconv descriptor stays open.
///
/// Errors: if the C library lacks an encoding's module, as in slim containers without glibc-gconv-extra,
/// queries fall back to UTF-8. A wrongly encoded link is better than a page without links. Check
/// `isAvailable` to log this.
///
/// Isolation: any thread. No lock is taken once the index exists.
///
/// Source: Encoding Standard (encoding.spec.whatwg.org) §4.2 (labels) and §4.3 (output encodings); URL
/// Standard §1.3 (percent-encode after encoding) and §4.4 (query state).
public struct URLQueryEncoding: Sendable, Hashable {
    let kind: Kind

    init(_ kind: Kind) { self.kind = kind }

    /// The encoding of every URL that does not come from a page in a legacy encoding.
    public static var utf8: URLQueryEncoding { URLQueryEncoding(.utf8) }

    /// Every encoding that a query can be written in, UTF-8 first.
    public static var all: [URLQueryEncoding] { Kind.allCases.map { URLQueryEncoding($0) } }

    /// Finds the query encoding for a page that declares `label`, ignoring case and surrounding ASCII white
    /// space. Returns nil for an unknown label.
    ///
    /// UTF-16 and the Encoding Standard's "replacement" encodings map to UTF-8.
    ///
    /// Complexity: one dictionary lookup. The first call builds the table of labels.
    public init?(label: String) {
        let isSpace: (UInt8) -> Bool = {
            $0 == 0x20 || $0 == 0x09 || $0 == 0x0A || $0 == 0x0C || $0 == 0x0D
        }
        var bytes = label.utf8.drop(while: isSpace)
        while let last = bytes.last, isSpace(last) { bytes.removeLast() }
        guard bytes.count <= Self.labelBytesMax else { return nil }
        let lowercased = String(decoding: bytes.map(\.lowercasedASCII), as: UTF8.self)
        guard let kind = Self.kindsByLabel[lowercased] else { return nil }
        self.kind = kind
    }

    /// The Encoding Standard's name: `Shift_JIS`, `windows-1252`.
    public var name: String { Self.rows[Int(kind.rawValue)].name }

    /// Whether this system supports the encoding. The first call builds its index, which takes a few
    /// milliseconds, so call it on another thread before parsing on a loop.
    public var isAvailable: Bool {
        switch kind {
        case .utf8, .xUserDefined: true
        case .gb18030: URLQueryIndex.shared(.gbk) != nil && URLQueryIndex.shared(.gb18030) != nil
        default: URLQueryIndex.shared(kind.index) != nil
        }
    }

    /// The text in this encoding. A character that it lacks becomes a numeric character reference.
    package func bytes(of text: String) -> [UInt8] { URLQueryEncoder.bytes(of: text, in: self) }

    /// Whether the encoding switches character sets, so that even ASCII input may change.
    var isStateful: Bool { kind == .iso2022JP }
}

extension URLQueryEncoding: CustomStringConvertible {
    /// `name`.
    public var description: String { name }
}

// MARK: - The encodings

extension URLQueryEncoding {
    /// In the Standard's order, which is that of `table`.
    enum Kind: UInt8, CaseIterable, Sendable {
        case utf8
        case ibm866, iso88592, iso88593, iso88594, iso88595, iso88596, iso88597, iso88598, iso88598I
        case iso885910, iso885913, iso885914, iso885915, iso885916, koi8R, koi8U, macintosh
        case windows874, windows1250, windows1251, windows1252, windows1253, windows1254, windows1255
        case windows1256, windows1257, windows1258, xMacCyrillic
        case gbk, gb18030, big5, eucJP, iso2022JP, shiftJIS, eucKR, xUserDefined

        /// The encoding whose index this one uses. They differ only in text direction or byte framing.
        var index: Kind {
            switch self {
            case .iso88598I: .iso88598
            case .iso2022JP: .eucJP
            default: self
            }
        }

        /// What iconv calls the charset that the index is made from.
        var charset: String { URLQueryEncoding.rows[Int(rawValue)].charset }
    }

    private struct Row {
        var name: String
        var charset: String
        var labels: [String]
    }

    /// The longest label has 19 bytes.
    private static let labelBytesMax = 32

    private static let rows: [Row] = {
        let rows = table.split(separator: "\n").map { line in
            let words = line.split(separator: " ").map { String($0) }
            return Row(name: words[0], charset: words[1], labels: Array(words[2...]))
        }
        precondition(rows.count == Kind.allCases.count, "a row for each encoding")
        return rows
    }()

    static let kindsByLabel: [String: Kind] = {
        var kinds: [String: Kind] = [:]
        for (kind, row) in zip(Kind.allCases, rows) {
            for label in row.labels {
                precondition(kinds.updateValue(kind, forKey: label) == nil, "a label twice")
            }
        }
        return kinds
    }()

    /// One line per encoding: the Standard's name, glibc's iconv charset, then the labels. The labels of
    /// "replacement" and UTF-16 are listed under UTF-8, as "get an output encoding" requires.
    private static let table = """
        UTF-8 - unicode-1-1-utf-8 unicode11utf8 unicode20utf8 utf-8 utf8 x-unicode20utf8 csiso2022kr \
        hz-gb-2312 iso-2022-cn iso-2022-cn-ext iso-2022-kr replacement unicodefffe utf-16be csunicode \
        iso-10646-ucs-2 ucs-2 unicode unicodefeff utf-16 utf-16le
        IBM866 CP866 866 cp866 csibm866 ibm866
        ISO-8859-2 ISO-8859-2 csisolatin2 iso-8859-2 iso-ir-101 iso8859-2 iso88592 iso_8859-2 \
        iso_8859-2:1987 l2 latin2
        ISO-8859-3 ISO-8859-3 csisolatin3 iso-8859-3 iso-ir-109 iso8859-3 iso88593 iso_8859-3 \
        iso_8859-3:1988 l3 latin3
        ISO-8859-4 ISO-8859-4 csisolatin4 iso-8859-4 iso-ir-110 iso8859-4 iso88594 iso_8859-4 \
        iso_8859-4:1988 l4 latin4
        ISO-8859-5 ISO-8859-5 csisolatincyrillic cyrillic iso-8859-5 iso-ir-144 iso8859-5 iso88595 \
        iso_8859-5 iso_8859-5:1988
        ISO-8859-6 ISO-8859-6 arabic asmo-708 csiso88596e csiso88596i csisolatinarabic ecma-114 iso-8859-6 \
        iso-8859-6-e iso-8859-6-i iso-ir-127 iso8859-6 iso88596 iso_8859-6 iso_8859-6:1987
        ISO-8859-7 ISO-8859-7 csisolatingreek ecma-118 elot_928 greek greek8 iso-8859-7 iso-ir-126 \
        iso8859-7 iso88597 iso_8859-7 iso_8859-7:1987 sun_eu_greek
        ISO-8859-8 ISO-8859-8 csiso88598e csisolatinhebrew hebrew iso-8859-8 iso-8859-8-e iso-ir-138 \
        iso8859-8 iso88598 iso_8859-8 iso_8859-8:1988 visual
        ISO-8859-8-I ISO-8859-8 csiso88598i iso-8859-8-i logical
        ISO-8859-10 ISO-8859-10 csisolatin6 iso-8859-10 iso-ir-157 iso8859-10 iso885910 l6 latin6
        ISO-8859-13 ISO-8859-13 iso-8859-13 iso8859-13 iso885913
        ISO-8859-14 ISO-8859-14 iso-8859-14 iso8859-14 iso885914
        ISO-8859-15 ISO-8859-15 csisolatin9 iso-8859-15 iso8859-15 iso885915 iso_8859-15 l9
        ISO-8859-16 ISO-8859-16 iso-8859-16
        KOI8-R KOI8-R cskoi8r koi koi8 koi8-r koi8_r
        KOI8-U KOI8-U koi8-ru koi8-u
        macintosh MACINTOSH csmacintosh mac macintosh x-mac-roman
        windows-874 CP874 dos-874 iso-8859-11 iso8859-11 iso885911 tis-620 windows-874
        windows-1250 CP1250 cp1250 windows-1250 x-cp1250
        windows-1251 CP1251 cp1251 windows-1251 x-cp1251
        windows-1252 CP1252 ansi_x3.4-1968 ascii cp1252 cp819 csisolatin1 ibm819 iso-8859-1 iso-ir-100 \
        iso8859-1 iso88591 iso_8859-1 iso_8859-1:1987 l1 latin1 us-ascii windows-1252 x-cp1252
        windows-1253 CP1253 cp1253 windows-1253 x-cp1253
        windows-1254 CP1254 cp1254 csisolatin5 iso-8859-9 iso-ir-148 iso8859-9 iso88599 iso_8859-9 \
        iso_8859-9:1989 l5 latin5 windows-1254 x-cp1254
        windows-1255 CP1255 cp1255 windows-1255 x-cp1255
        windows-1256 CP1256 cp1256 windows-1256 x-cp1256
        windows-1257 CP1257 cp1257 windows-1257 x-cp1257
        windows-1258 CP1258 cp1258 windows-1258 x-cp1258
        x-mac-cyrillic MAC-UK x-mac-cyrillic x-mac-ukrainian
        GBK GB18030 chinese csgb2312 csiso58gb231280 gb2312 gb_2312 gb_2312-80 gbk iso-ir-58 x-gbk
        gb18030 GB18030 gb18030
        Big5 BIG5-HKSCS big5 big5-hkscs cn-big5 csbig5 x-x-big5
        EUC-JP EUC-JP cseucpkdfmtjapanese euc-jp x-euc-jp
        ISO-2022-JP CP932 csiso2022jp iso-2022-jp
        Shift_JIS CP932 csshiftjis ms932 ms_kanji shift-jis shift_jis sjis windows-31j x-sjis
        EUC-KR UHC cseuckr csksc56011987 euc-kr iso-ir-149 korean ks_c_5601-1987 ks_c_5601-1989 ksc5601 \
        ksc_5601 windows-949
        x-user-defined - x-user-defined
        """
}

import Glibc
import MocraFastPath

/// Reads `tdm:reservation` and `tdm:policy` from a PDF's XMP metadata, or from an EPUB's package document.
///
/// Source: TDM Reservation Protocol, "TDM metadata in EPUB files" and "TDM metadata in PDF files".
enum DocumentReservations {
    private typealias Bytes = ArraySlice<UInt8>

    /// Bounds the work for one document.
    private static let partsMax: Int = 16
    private static let partBytesMax: Int = 4 << 20
    /// A spooled document is searched in steps of this size, which overlap by a whole part.
    private static let stepBytes: Int = 16 << 20

    /// Finds none unless the start of the body is in memory.
    static func statements(in download: borrowing Download) -> [UsageStatement] {
        let format = download.withBody { DocumentFormat.of(body: $0, type: nil, name: "") }
        guard let format, format == .pdf || format == .epub else { return [] }
        guard let spool = download.spool else {
            let bytes = download.withBody { body in unsafe body.withUnsafeBytes { unsafe Array($0) } }
            return statements(in: bytes[...], of: format)
        }
        var found: [UsageStatement] = []
        for offset in stride(from: 0, to: spool.size, by: stepBytes) {
            // A spool that cannot be read fails its conversion and its archive too.
            guard let bytes = try? spool.read(from: offset, bytesMax: stepBytes + partBytesMax) else { break }
            found += statements(in: bytes[...], of: format)
        }
        return found
    }

    private static func statements(in bytes: Bytes, of format: DocumentFormat) -> [UsageStatement] {
        let parts = format == .pdf ? metadataStreams(inPDF: bytes) : packageDocuments(inEPUB: bytes)
        return parts.compactMap { part in
            value(of: "tdm:reservation", in: part).map {
                UsageStatement(
                    .tdmReservation, $0, from: .document, policy: value(of: "tdm:policy", in: part))
            }
        }
    }

    /// The text of `<NAME>`, of `<meta property="NAME">`, of the attribute `NAME`, or the `content` of
    /// `<meta name="NAME">`.
    private static func value(of name: String, in xml: Bytes) -> String? {
        guard let found = find(name, in: xml) else { return nil }
        let (open, close) = (UInt8(ascii: "<"), UInt8(ascii: ">"))
        let rest = xml[found.upperBound...].prefix(4_096)
        let tagEnd = rest.firstIndex(of: close) ?? rest.endIndex
        let tag = xml[(xml[..<found.lowerBound].lastIndex(of: open) ?? xml.startIndex)..<tagEnd]
        let content = find("content", in: tag).map { tag[$0.upperBound...] }
        let text =
            quoted(rest) ?? content.flatMap(quoted) ?? rest[tagEnd...].dropFirst().prefix { $0 != open }
        return String(decoding: text, as: UTF8.self)
    }

    /// The value that follows an attribute's name.
    private static func quoted(_ text: Bytes) -> Bytes? {
        let sign = text.drop(while: ASCII.isWhitespace)
        let value = sign.dropFirst().drop(while: ASCII.isWhitespace)
        guard sign.first == UInt8(ascii: "="), let quote = value.first else { return nil }
        return value.dropFirst().prefix { $0 != quote }
    }

    /// Returns the first XML metadata stream and the last `partsMax`, since updates append to a PDF. A plain
    /// search finds them, because a stream is never inside an object stream.
    private static func metadataStreams(inPDF pdf: Bytes) -> [Bytes] {
        var (streams, rest): ([(data: Bytes, isDeflated: Bool)], Bytes) = ([], pdf)
        while let type = find("/XML", in: rest) {
            rest = rest[type.upperBound...]
            guard let keyword = find("stream", in: rest.prefix(512)) else { continue }
            let head = pdf[..<keyword.lowerBound].suffix(256)
            rest = rest[keyword.upperBound...].drop { $0 == 0x0D || $0 == 0x0A }
            let end = find("endstream", in: rest)?.lowerBound ?? rest.endIndex
            // XML text never starts with a byte that could begin a zlib header.
            let isDeflated =
                find("/FlateDecode", in: head) != nil && rest.first.map { $0 & 0x8F == 8 } == true
            streams.append((rest[..<end], isDeflated))
            rest = rest[end...]
        }
        return (streams.prefix(1) + streams.dropFirst().suffix(partsMax)).map {
            $0.isDeflated ? inflated($0.data.dropFirst(2)) : $0.data
        }
    }

    /// Returns the contents of the `.opf` files. Source: APPNOTE.TXT 4.3.7, the local file header.
    private static func packageDocuments(inEPUB zip: Bytes) -> [Bytes] {
        var (documents, rest): ([Bytes], Bytes) = ([], zip)
        while documents.count < partsMax, let mark = find("PK\u{3}\u{4}", in: rest) {
            let header = rest[mark.lowerBound...]
            rest = rest[mark.upperBound...]
            guard header.count >= 30 else { break }
            func number(at offset: Int) -> Int {
                Int(header[mark.lowerBound + offset]) | Int(header[mark.lowerBound + offset + 1]) << 8
            }
            let name = header.dropFirst(30).prefix(number(at: 26))
            guard name.suffix(4).elementsEqual(".opf".utf8) else { continue }
            let data = header.dropFirst(30 + number(at: 26) + number(at: 28)).prefix(partBytesMax)
            let stored = data[..<(find("PK\u{3}\u{4}", in: data)?.lowerBound ?? data.endIndex)]
            documents.append(number(at: 8) == 0 ? stored : inflated(data))
        }
        return documents
    }

    /// Decompresses a raw deflate stream by giving it a gzip header. It has no gzip trailer, so the decoder's
    /// error is ignored and the text decoded before it is returned.
    private static func inflated(_ deflated: Bytes) -> Bytes {
        var text: [UInt8] = []
        let member: [UInt8] = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 0xFF] + deflated.prefix(partBytesMax)
        if var inflater = try? GzipInflater(decodedBytesMax: partBytesMax, ratioMax: 2_000) {
            try? inflater.feed(member.span, into: &text)
        }
        return text[...]
    }

    private static func find(_ text: String, in bytes: Bytes) -> Range<Int>? {
        let needle = Array(text.utf8)
        let offset = unsafe bytes.withUnsafeBytes { haystack -> Int? in
            guard var next = haystack.baseAddress else { return nil }
            let (first, end) = unsafe (next, next + haystack.count)
            while unsafe end - next >= needle.count,
                let hit = unsafe memchr(next, Int32(needle[0]), end - next - needle.count + 1)
            {
                if unsafe memcmp(hit, needle, needle.count) == 0 {
                    return unsafe UnsafeRawPointer(hit) - first
                }
                unsafe next = UnsafeRawPointer(hit) + 1
            }
            return nil
        }
        return offset.map { bytes.startIndex + $0..<bytes.startIndex + $0 + needle.count }
    }
}

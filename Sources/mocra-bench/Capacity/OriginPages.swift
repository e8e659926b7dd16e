internal import MocraFastPath

/// The responses of the built-in origin. They are prepared in advance, so serving one costs only a copy.
///
/// WARC output stores equal bodies only once, so each page starts with a comment that holds a serial number.
/// In gzip, that comment is an uncompressed block before the prepared ones (RFC 1951, 3.2.4). A CRC is
/// linear, so each bit of the number changes the page's checksum by a fixed term (RFC 1952, 8).
struct OriginPages: Sendable {
    /// A complete HTTP response with the serial number 0.
    private struct Template {
        var bytes: [UInt8]
        /// Where the comment starts.
        var offset: Int
        /// Nil unless the response is in gzip.
        var checksum: UInt32?
        var checksumTerms: [UInt32] = []
    }

    /// Increase it when a change to the pages or their codings changes the cost of a crawl.
    static let version: Int = 2

    private static let serialBits: Int = 32
    private static let opening: String = "<!--"
    static let comment: [UInt8] = Array(
        (opening + String(repeating: "0", count: serialBits) + "-->").utf8)

    private var plain: [Template] = []
    private var compressed: [Template] = []
    /// Three pages in eight have this form, as on the web (Web Almanac 2024, Markup).
    private var brotli: [Template?] = []

    init(_ content: OriginContent) throws {
        for (page, type) in content.pages {
            let whole = Self.comment + page
            let response = Self.response(whole, type: type)
            plain.append(Template(bytes: response, offset: response.count - whole.count))
            brotli.append(brotli.count * 3 % 8 < 3 ? try Self.brotliTemplate(page, type: type) : nil)

            // A gzip member has a header of 10 bytes, and ends with 8 bytes of checksum and length.
            let member = try Self.gzip(page)
            let length = UInt8(Self.comment.count)
            let start: [UInt8] = Array(member.prefix(10)) + [0, length, 0, ~length, 0xFF]
            var rest: [UInt8] = Self.comment
            rest += member.dropFirst(10).dropLast(8)
            rest += try Self.gzip(whole).suffix(8)
            let bytes = Self.response(start + rest, type: type, headers: "Content-Encoding: gzip\r\n")
            compressed.append(
                Template(
                    bytes: bytes, offset: bytes.count - rest.count, checksum: try Self.checksum(of: whole),
                    checksumTerms: try Self.checksumTerms(of: whole)))
        }
    }

    func response(serial: Int, acceptsGzip: Bool, acceptsBrotli: Bool) -> [UInt8] {
        let page = serial % plain.count
        let template = (acceptsBrotli ? brotli[page] : nil) ?? (acceptsGzip ? compressed : plain)[page]
        let digits = template.offset + Self.opening.utf8.count
        var bytes = template.bytes
        var change: UInt32 = 0
        for bit in 0..<Self.serialBits where serial >> bit & 1 == 1 {
            bytes[digits + bit] = UInt8(ascii: "1")
            if template.checksum != nil { change ^= template.checksumTerms[bit] }
        }
        guard let checksum = template.checksum else { return bytes }
        for index in 0..<4 {
            bytes[bytes.count - 8 + index] = UInt8(truncatingIfNeeded: (checksum ^ change) >> (8 * index))
        }
        return bytes
    }

    static func response(_ body: [UInt8], type: String, headers: String = "") -> [UInt8] {
        let head = "HTTP/1.1 200 OK\r\nContent-Type: \(type)\r\nContent-Length: \(body.count)\r\n"
        return Array((head + headers + "\r\n").utf8) + body
    }

    private static func brotliTemplate(_ page: [UInt8], type: String) throws -> Template {
        guard let stream = BrotliStream.encode(stored: comment, compressed: page) else {
            throw BenchFailure("there is no memory to compress the origin's pages")
        }
        let bytes = response(stream, type: type, headers: "Content-Encoding: br\r\n")
        return Template(bytes: bytes, offset: bytes.count - stream.count + BrotliStream.headerBytes)
    }

    private static func checksumTerms(of bytes: [UInt8]) throws -> [UInt32] {
        let base = try checksum(of: bytes)
        return try (0..<serialBits).map { bit in
            var changed = bytes
            changed[opening.utf8.count + bit] ^= 1
            return try checksum(of: changed) ^ base
        }
    }

    private static func checksum(of bytes: [UInt8]) throws -> UInt32 {
        let trailer: [UInt8] = Array(try gzip(bytes, level: 0).suffix(8))
        return trailer[..<4].reversed().reduce(0) { $0 << 8 | UInt32($1) }
    }

    private static func gzip(_ bytes: [UInt8], level: Int32? = nil) throws -> [UInt8] {
        let failure = BenchFailure("there is no memory to compress the origin's pages")
        guard var packer = FramePacker(.gzip, level: level) else { throw failure }
        var member: [UInt8] = []
        guard packer.pack(bytes.span, into: &member) else { throw failure }
        return member
    }
}

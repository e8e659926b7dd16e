// Source: the WARC Format 1.1 (ISO 28500:2017).

import MocraFastPath

/// A WARC record: header fields and a content block.
package struct WARCRecord: Sendable {
    enum Kind: String, Sendable {
        case warcinfo, response, resource, request, metadata, revisit, conversion, continuation
    }

    /// The header fields in order, with their original case.
    var fields: [(name: String, value: String)]
    /// A record that was read may share its reader's buffer.
    var block: ArraySlice<UInt8>

    init(fields: [(name: String, value: String)], block: [UInt8]) {
        self.fields = fields
        self.block = block[...]
    }

    /// Creates a record with the common fields. `bytes` adds `Content-Length`.
    ///
    /// - Parameter digest: The block's digest, if `block` is only its start.
    init(_ kind: Kind, id: UUIDv7, date: WallClockInstant, block: [UInt8], digest: SHA1Digest? = nil) {
        fields = [
            ("WARC-Type", kind.rawValue), ("WARC-Record-ID", Self.name(id)), ("WARC-Date", "\(date)"),
            ("WARC-Block-Digest", Self.name(digest ?? SHA1Digest(of: block.span))),
        ]
        self.block = block[...]
    }

    /// The first field of that name, in any case.
    package func field(_ name: String) -> String? {
        let count = name.utf8.count
        return fields.first {
            $0.name.utf8.count == count && ($0.name == name || $0.name.lowercased() == name.lowercased())
        }?.value
    }

    package var blockBytes: Int { block.count }
    var kind: Kind? { field("WARC-Type").flatMap { Kind(rawValue: $0.lowercased()) } }
    package var url: String? { field("WARC-Target-URI").map(Self.withoutBrackets) }

    /// The serialized, uncompressed record.
    var bytes: [UInt8] { bytes(withBody: []) }

    /// The same for a record whose block continues with `body`.
    func bytes(withBody body: [UInt8]) -> [UInt8] {
        var bytes = heads(bodyBytes: body.count)
        bytes.reserveCapacity(bytes.count + body.count + 4)
        bytes += body
        bytes += "\r\n\r\n".utf8
        return bytes
    }

    /// The serialized record up to such a body.
    func heads(bodyBytes: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(fields.reduce(block.count + 64) { $0 + $1.0.utf8.count + $1.1.utf8.count + 4 })
        bytes += "WARC/1.1\r\n".utf8
        for (name, value) in fields { Self.append(name, value, to: &bytes) }
        Self.append("Content-Length", String(block.count + bodyBytes), to: &bytes)
        bytes += "\r\n".utf8
        bytes += block
        return bytes
    }

    static func name(_ id: UUIDv7) -> String { "<urn:uuid:\(id)>" }
    static func name(_ digest: SHA1Digest) -> String { "sha1:\(digest.base32)" }

    /// WARC 1.0, and some later writers, put URLs in angle brackets.
    static func withoutBrackets(_ text: String) -> String {
        text.hasPrefix("<") && text.hasSuffix(">") ? String(text.dropFirst().dropLast()) : text
    }

    /// Encodes fields as `application/warc-fields`. Line breaks in values become spaces, or they would start
    /// new fields.
    static func block(_ fields: [(name: String, value: String)]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(512)
        for (name, value) in fields {
            let isPrintable = value.utf8.allSatisfy { $0 >= 0x20 && $0 < 0x7F }
            append(name, isPrintable ? value : String(value.map { $0.isNewline ? " " : $0 }), to: &bytes)
        }
        return bytes
    }

    private static func append(_ name: String, _ value: String, to bytes: inout [UInt8]) {
        bytes += name.utf8
        bytes += ": ".utf8
        bytes += value.utf8
        bytes += "\r\n".utf8
    }

    /// Parses an `application/warc-fields` block.
    static func fields(ofBlock block: [UInt8]) -> [(name: String, value: String)] {
        block.split(separator: UInt8(ascii: "\n")).compactMap { line in
            guard let colon = line.firstIndex(of: UInt8(ascii: ":")) else { return nil }
            return (HTTPHead.text(line[..<colon]), HTTPHead.text(line[(colon + 1)...]))
        }
    }
}

internal import CMocraWARC
import MocraFastPath

/// Shortcuts for a gzip member that holds one WARC record. Each returns nil where it does not apply.
enum WARCMember {
    /// Below this size, a shortcut saves little, and uncompressed heads would enlarge the file.
    private static let contentBytesMin: Int = 16 << 10
    private static let skimmedBytes: Int = 2 << 10
    private static let lengthField: [UInt8] = Array("Content-Length:".utf8)
    private static let responseField: [UInt8] = Array("WARC-Type: response\r".utf8)
    private static let terminator: [UInt8] = Array("\r\n\r\n".utf8)

    /// The member of a record whose block continues with `body`. It reuses the compressed data from which
    /// the body was decoded, unless the server has compressed it poorly.
    static func splice(_ record: WARCRecord, body: [UInt8], gzipped: [UInt8]) -> [UInt8]? {
        guard body.count >= contentBytesMin, gzipped.count <= body.count / 2 else { return nil }
        let heads = record.heads(bodyBytes: body.count)
        let capacity = heads.count + gzipped.count + Int(MOCRA_WARC_SPLICE_EXTRA_BYTES)
        let member = unsafe [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
            count = unsafe mocra_warc_splice(
                heads, heads.count, body, body.count, gzipped, gzipped.count, buffer.baseAddress)
        }
        return member.isEmpty ? nil : member
    }

    /// The position of the next gzip signature, or the end of the bytes.
    static func nextSignature(in bytes: [UInt8], from start: Int) -> Int {
        unsafe mocra_warc_find_member(bytes, start, bytes.count)
    }

    /// The content's size according to the member's trailer (RFC 1952 §2.3.1).
    static func statedSize(of member: ArraySlice<UInt8>) -> Int {
        member.suffix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
    }

    /// The verified content of exactly one member. It allocates `statedSize`.
    static func inflate(_ member: ArraySlice<UInt8>) -> [UInt8]? {
        let size = statedSize(of: member)
        let content = unsafe [UInt8](unsafeUninitializedCapacity: size) { buffer, count in
            let out = buffer.baseAddress
            let isValid = unsafe member.withUnsafeBufferPointer {
                unsafe mocra_warc_inflate($0.baseAddress, $0.count, out, size)
            }
            count = isValid ? size : 0
        }
        return content.isEmpty ? nil : content
    }

    /// A large response record with an empty block, for which only the header is decompressed. The only
    /// check is that the header and the trailer agree on the size.
    static func skim(_ member: ArraySlice<UInt8>, _ reader: inout GzipMemberReader) -> [UInt8]? {
        let size = statedSize(of: member)
        guard size >= contentBytesMin else { return nil }
        var start: [UInt8] = []
        reader.restart()
        _ = reader.read(member.span, into: &start, room: skimmedBytes)
        let lines = start.split(separator: 0x0A)
        guard let blank = lines.dropLast().firstIndex(of: [0x0D]),
            lines[..<blank].contains(responseField[...]),
            let field = lines[..<blank].first(where: { $0.starts(with: lengthField) })
        else { return nil }
        let headerEnd = lines[blank].endIndex + 1
        let value = field.dropFirst(lengthField.count).dropLast()
        guard Int(HTTPHead.text(value)) == size - headerEnd - terminator.count else { return nil }
        start.replaceSubrange(headerEnd..., with: terminator)
        start.replaceSubrange(value.indices, with: " 0".utf8)
        return start
    }
}

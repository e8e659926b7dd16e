// Rebuilds an HTTP response from the records of an archive, undoing transfer and content codings.

package import MocraFastPath

extension WARCRecord {
    /// Whether its block is a body without an HTTP head.
    var isBare: Bool { kind == .resource || kind == .conversion }

    /// The HTTP head at the start of the block. A bare record counts as status 200.
    var httpHead: HTTPHead.Parsed? {
        guard isBare else { return HTTPHead.read(slice: block) }
        let type = field("Content-Type") ?? "application/octet-stream"
        return HTTPHead.Parsed(
            status: 200, fields: [(name: "Content-Type", value: type)], end: block.startIndex)
    }
}

/// What a `response`, `revisit`, `resource` or `conversion` record stands for.
package enum ArchivedResponse {
    /// The body is apart from the rest of the response, so that it can stay in the record's buffer.
    case read(WebURL, OwnedAnswer, body: ArraySlice<UInt8>)
    case unreadable(reason: String)

    /// Where a decoded body is cut. Each core may be decoding one.
    private static let decodedBytesMax: Int = max(
        32 << 20, ArchivedAnswers.blockBytesMax / (2 * ResourcePlan.process.parsers))

    package init(_ record: WARCRecord, originals: ArchivedOriginals) throws(WARCError) {
        let original = record.kind == .revisit ? try originals.original(of: record) : .init(payload: record)
        self = Self.response(record, payload: original?.payload, between: original?.head)
    }

    /// - Parameter payload: The record itself, unless it is a revisit.
    package init(_ record: WARCRecord, payload: WARCRecord) {
        self = Self.response(record, payload: payload, between: nil)
    }

    private static func response(_ record: WARCRecord, payload: WARCRecord?, between: WARCRecord?)
        -> ArchivedResponse
    {
        guard let url = record.url.flatMap({ try? WebURL($0) }) else {
            return .unreadable(reason: "the record has no valid WARC-Target-URI")
        }
        guard let payload else {
            return .unreadable(reason: "the revisit's original is missing; add the archive that has it")
        }
        guard var head = payload.httpHead else {
            return .unreadable(reason: "the record has no HTTP response")
        }
        let body: (bytes: ArraySlice<UInt8>, isComplete: Bool)
        do {
            body = try Self.body(in: payload.block, after: head)
        } catch {
            return .unreadable(
                reason: error == .bomb
                    ? "the body expands beyond the decompression ratio"
                    : "the body is corrupt, or its content encoding is not supported")
        }
        head = between?.httpHead ?? head
        if record.kind == .revisit, let own = record.httpHead, own.status != 304 { head = own }
        let headers = HTTPHead.asReceived(head.fields).map { HeaderField($0.name, $0.value) }
        var answer = OwnedAnswer(status: head.status, headers: headers)
        answer.wireBytes = body.bytes.count
        answer.isTruncated =
            !body.isComplete || payload.field("WARC-Truncated") != nil
            || payload.field("WARC-Segment-Number") != nil
        return .read(url, answer, body: body.bytes)
    }

    /// Decodes the body. Some writers store it already decoded under the original headers, so the transfer
    /// and content codings may not apply.
    private static func body(in block: ArraySlice<UInt8>, after head: HTTPHead.Parsed)
        throws(ContentDecoding.Failure) -> (bytes: ArraySlice<UInt8>, isComplete: Bool)
    {
        var body = (bytes: block[head.end...], isComplete: true)
        if head.value("transfer-encoding")?.lowercased().contains("chunked") ?? false {
            if let joined = HTTPHead.unchunked(Array(body.bytes)) {
                body = (joined.bytes[...], joined.isComplete)
            }
        } else if let length = head.value("content-length").flatMap({ Int($0) }) {
            body.isComplete = body.bytes.count >= length
        }
        guard let encoding = head.value("content-encoding"), !body.bytes.isEmpty else { return body }
        let stored = body.bytes
        let result = Result { () throws(ContentDecoding.Failure) in
            try ContentDecoding.decode(stored.span, encoding: encoding, bytesMax: decodedBytesMax)
        }
        if case .success(let decoded) = result, decoded.isComplete {
            return (decoded.bytes[...], body.isComplete)
        }
        let isText = stored.prefix(512).allSatisfy { $0 >= 0x20 || 0x09...0x0D ~= $0 }
        let lacksMagic = encoding.lowercased() == "gzip" && stored.first != 0x1F
        // Content-Length then describes the compressed body, which says nothing about this one.
        if isText || lacksMagic { return (stored, true) }
        let partial = try result.get()
        return (partial.bytes[...], partial.isComplete)
    }
}

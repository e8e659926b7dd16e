import MocraFastPath

/// An answer that an archive has already.
struct ArchivedOriginal: Sendable {
    var id: UUIDv7
    var url: String
    var date: WallClockInstant
}

/// What becomes of a page: the record of the answer, those of request and facts, and what was digested.
struct ArchivedRecords: Sendable {
    var answer: WARCRecord
    var others: [WARCRecord]
    /// The answer's, so that an equal one can refer to it; nil for one that refers itself, or is small.
    var original: (digest: SHA1Digest, ArchivedOriginal)?
    /// From here on a reference is smaller than a second copy.
    static let repeatedBytesMin = 512

    /// - Parameters:
    ///   - known: Looks an equal body up.
    ///   - info: The record at the begin of the file.
    init(_ page: ArchivedPage, ids: UUIDv7Generator, known: (SHA1Digest) -> ArchivedOriginal?) {
        let payload = SHA1Digest(of: page.body.span)
        let head = HTTPHead.forDecodedBody(page.responseHead, bodyBytes: page.isHead ? nil : page.body.count)
        let earlier = page.body.count < Self.repeatedBytesMin ? nil : known(payload)
        let id = ids.next()
        answer = WARCRecord(
            earlier == nil && !page.isNotModified ? .response : .revisit, id: id, date: page.date,
            block: earlier == nil ? head + page.body : head)
        answer.fields.append(("WARC-Target-URI", page.url))
        if page.isNotModified {
            answer.fields += [
                ("WARC-Profile", "http://netpreserve.org/warc/1.1/revisit/server-not-modified"),
                ("WARC-Refers-To-Target-URI", page.url),
            ]
        } else {
            answer.fields.append(("WARC-Payload-Digest", WARCRecord.name(payload)))
        }
        answer.fields.append(("Content-Type", "application/http; msgtype=response"))
        if page.isHTTP2 { answer.fields.append(("WARC-Protocol", "h2")) }
        if let address = page.address { answer.fields.append(("WARC-IP-Address", "\(address)")) }
        if let earlier {
            answer.fields += [
                ("WARC-Profile", "http://netpreserve.org/warc/1.1/revisit/identical-payload-digest"),
                ("WARC-Refers-To", WARCRecord.name(earlier.id)),
                ("WARC-Refers-To-Target-URI", earlier.url), ("WARC-Refers-To-Date", "\(earlier.date)"),
            ]
        }
        if earlier != nil || page.isTruncated { answer.fields.append(("WARC-Truncated", "length")) }
        if earlier == nil, page.body.count >= Self.repeatedBytesMin {
            original = (payload, ArchivedOriginal(id: id, url: page.url, date: page.date))
        }
        others = [("application/http; msgtype=request", WARCRecord.Kind.request, page.request)].map {
            Self.companion($0, $1, $2, of: id, page, ids)
        }
        if !page.facts.isEmpty {
            let block = WARCRecord.block(page.facts)
            others.append(Self.companion("application/warc-fields", .metadata, block, of: id, page, ids))
        }
    }

    private static func companion(
        _ type: String, _ kind: WARCRecord.Kind, _ block: [UInt8], of answer: UUIDv7, _ page: ArchivedPage,
        _ ids: UUIDv7Generator
    ) -> WARCRecord {
        var record = WARCRecord(kind, id: ids.next(), date: page.date, block: block)
        record.fields += [
            ("WARC-Target-URI", page.url), ("WARC-Concurrent-To", WARCRecord.name(answer)),
            ("Content-Type", type),
        ]
        return record
    }
}

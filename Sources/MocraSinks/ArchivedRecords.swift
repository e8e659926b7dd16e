import MocraFastPath

/// An archived response that a `revisit` record can refer to.
struct ArchivedOriginal: Sendable {
    var id: UUIDv7
    var url: String
    var date: WallClockInstant
}

/// The WARC records for one page: its response or revisit, its request and its metadata.
struct ArchivedRecords: Sendable {
    var answer: WARCRecord
    var others: [WARCRecord]
    /// The payload digest that later duplicates can refer to. Nil for a revisit or a small body.
    var original: (digest: SHA1Digest, ArchivedOriginal)?
    /// The body size from which a revisit record is smaller than a second copy.
    static let repeatedBytesMin = 512

    /// - Parameter known: Looks up an archived response by its payload digest.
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

import MocraFastPath

/// An archived response that a `revisit` record can refer to.
struct ArchivedOriginal: Sendable {
    var id: UUIDv7
    var url: String
    var date: WallClockInstant
}

/// What two responses must share for one to be a revisit of the other.
struct ArchivedPayload: Sendable, Hashable {
    let digest: SHA1Digest
    /// The same bytes mean something else under another content coding.
    let coding: String?
}

/// Recently archived bodies, so that a repeated body is stored once.
///
/// It has two generations, and drops the older when the newer is full. Memory: about 40 MB at most.
struct ArchivedBodies: Sendable {
    private static let generationMax: Int = 100_000

    private var young: [ArchivedPayload: ArchivedOriginal] = [:]
    private var old: [ArchivedPayload: ArchivedOriginal] = [:]

    subscript(payload: ArchivedPayload) -> ArchivedOriginal? { young[payload] ?? old[payload] }

    mutating func insert(_ payload: ArchivedPayload, _ original: ArchivedOriginal) {
        if young.count == Self.generationMax { (old, young) = (young, [:]) }
        young[payload] = original
    }
}

/// The WARC records for one page: its response or revisit, its request and its metadata.
struct ArchivedRecords: Sendable {
    /// Its block is only the HTTP head, so that the body need not be copied.
    var answer: WARCRecord
    var others: [WARCRecord]
    /// What later duplicates can refer to. Nil for a revisit or a small body.
    var original: ArchivedOriginal?
    /// The body size from which a revisit record is smaller than a second copy.
    static let repeatedBytesMin = 512

    /// - Parameter earlier: An archived response with the same payload.
    init(_ page: ArchivedPage, _ response: HashedResponse, earlier: ArchivedOriginal?, ids: UUIDv7Generator) {
        let id = ids.next()
        // Replay tools would serve the head of a 304 as a blank page. Without one, they use the original's.
        answer = WARCRecord(
            earlier == nil && !page.isNotModified ? .response : .revisit, id: id, date: page.date,
            block: page.isNotModified ? [] : response.head,
            digest: earlier == nil && !page.isNotModified ? response.blockDigest : nil)
        answer.fields.append(("WARC-Target-URI", page.url))
        if page.isNotModified {
            answer.fields += [
                ("WARC-Profile", "http://netpreserve.org/warc/1.1/revisit/server-not-modified"),
                ("WARC-Refers-To-Target-URI", page.url),
            ]
        } else {
            answer.fields.append(("WARC-Payload-Digest", WARCRecord.name(response.payload.digest)))
            if let type = page.payloadType { answer.fields.append(("WARC-Identified-Payload-Type", type)) }
            answer.fields.append(("Content-Type", "application/http; msgtype=response"))
        }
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
        if earlier == nil, page.bodyBytes >= Self.repeatedBytesMin {
            original = ArchivedOriginal(id: id, url: page.url, date: page.date)
        }
        others = [("application/http; msgtype=request", WARCRecord.Kind.request, page.request)].map {
            Self.companion($0, $1, $2, of: id, page, ids)
        }
        let facts = page.facts + (page.isNotModified ? Self.fields(ofHead: response.head) : [])
        if !facts.isEmpty {
            let block = WARCRecord.block(facts)
            others.append(Self.companion("application/warc-fields", .metadata, block, of: id, page, ids))
        }
    }

    /// One field for each line. Indexers list a metadata record as a capture unless it consists of fields.
    private static func fields(ofHead head: [UInt8]) -> [(name: String, value: String)] {
        head.split { $0 == 0x0A || $0 == 0x0D }.map { ("mocra-response-head", HTTPHead.text($0)) }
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

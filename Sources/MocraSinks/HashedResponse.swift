internal import CMocraWARC
import MocraFastPath

/// A response's HTTP head as it is stored, and the two digests of its record.
struct HashedResponse: Sendable {
    let head: [UInt8]
    /// The digest of the head and the body.
    let blockDigest: SHA1Digest
    let payload: ArchivedPayload

    init(_ page: ArchivedPage) {
        head = HTTPHead.forStoredBody(
            page.responseHead, bodyBytes: page.isHead ? nil : page.body.count, isDecoded: page.coding == nil)
        var ofBlock = [UInt8](repeating: 0, count: Int(MOCRA_WARC_DIGEST_BYTES))
        var ofBody = ofBlock
        let isDone = unsafe mocra_warc_digests(
            head, head.count, page.body, page.body.count, &ofBlock, &ofBody)
        precondition(isDone, "OpenSSL failed to compute SHA-1")
        blockDigest = SHA1Digest(computed: ofBlock)
        payload = ArchivedPayload(digest: SHA1Digest(computed: ofBody), coding: page.coding)
    }
}

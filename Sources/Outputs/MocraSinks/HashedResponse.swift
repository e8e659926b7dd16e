internal import CMocraWARC
import MocraFastPath

/// A response's HTTP head as it is stored, and the two digests of its record.
struct HashedResponse: Sendable {
    private static let digestBytes: Int = Int(MOCRA_WARC_DIGEST_BYTES)

    let head: [UInt8]
    /// The digest of the head and the body.
    let blockDigest: SHA1Digest
    let payload: ArchivedPayload
    /// Why a spooled body could not be read. The digests are then wrong.
    var failure: FileDescriptor.Failure?

    /// Hashes the pages together, which takes less time than one by one. The results are in the same order.
    static func all(of pages: [ArchivedPage]) -> [HashedResponse] {
        let heads = pages.map { page in
            HTTPHead.forStoredBody(
                page.responseHead, bodyBytes: page.isHead ? nil : page.bodyBytes,
                isDecoded: page.coding == nil)
        }
        let longestFirst = pages.indices.sorted { pages[$0].body.count > pages[$1].body.count }
        var lent: [mocra_warc_block] = unsafe []
        let bytes = unsafe digests(of: longestFirst.map { (heads[$0], pages[$0].body) }, lent: &lent)
        func digest(_ number: Int) -> SHA1Digest {
            SHA1Digest(computed: Array(bytes[(number * digestBytes)...].prefix(digestBytes)))
        }
        return longestFirst.enumerated().sorted { $0.element < $1.element }.map { rank, index in
            if let spool = pages[index].spool { return hash(heads[index], spool) }
            return HashedResponse(
                head: heads[index], blockDigest: digest(2 * rank),
                payload: ArchivedPayload(digest: digest(2 * rank + 1), coding: pages[index].coding))
        }
    }

    private static func hash(_ head: [UInt8], _ spool: BodySpool) -> HashedResponse {
        var block = ContentHasher.sha1()
        var payload = ContentHasher.sha1()
        var failure: FileDescriptor.Failure?
        block.update(head.span)
        do throws(FileDescriptor.Failure) {
            try spool.forEachPiece { piece in
                block.update(piece.span)
                payload.update(piece.span)
            }
        } catch {
            failure = error
        }
        return HashedResponse(
            head: head, blockDigest: block.finishSHA1(),
            payload: ArchivedPayload(digest: payload.finishSHA1(), coding: nil), failure: failure)
    }

    /// An array lends its address only to a closure, so this recurses until `lent` has all blocks.
    private static func digests(
        of blocks: [(head: [UInt8], body: [UInt8])], lent: inout [mocra_warc_block]
    ) -> [UInt8] {
        let next = unsafe lent.count
        guard next < blocks.count else {
            var bytes = [UInt8](repeating: 0, count: 2 * digestBytes * blocks.count)
            let isDone = unsafe mocra_warc_digest_blocks(lent, blocks.count, &bytes)
            precondition(isDone, "OpenSSL failed to compute SHA-1")
            return bytes
        }
        return unsafe blocks[next].head.withUnsafeBufferPointer { head in
            unsafe blocks[next].body.withUnsafeBufferPointer { body in
                unsafe lent.append(
                    mocra_warc_block(
                        head: head.baseAddress, head_length: head.count, body: body.baseAddress,
                        body_length: body.count))
                return unsafe digests(of: blocks, lent: &lent)
            }
        }
    }
}

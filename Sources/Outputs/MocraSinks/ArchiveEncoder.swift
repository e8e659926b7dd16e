import MocraFastPath
import Synchronization

/// A page's WARC records, ready to be appended.
package struct EncodedPage: Sendable {
    /// Kept for `ArchiveEncoder.confirm`. It has its body only if `bytes` does not.
    let page: ArchivedPage
    let response: HashedResponse
    /// The record that `answer` is a revisit of.
    let refersTo: UUIDv7?
    /// The response or revisit record, and then the other records. Nil if compression ran out of memory.
    let bytes: (answer: [UInt8], others: [UInt8])?
    /// The response record, if its body is too large for `bytes`.
    let spooled: SpooledRecord?
    let indexEntry: WARCIndex.Entry?
    /// Set if later copies of the body can refer to this response.
    let original: ArchivedOriginal?
}

/// Builds and compresses WARC records, so that an archive's writer only appends them.
///
/// Isolation: any thread.
package final class ArchiveEncoder: Sendable {
    private let isCompressed: Bool
    private let ids: UUIDv7Generator = UUIDv7Generator()
    /// Holds only bodies that were appended, so that a revisit never precedes its original in the file.
    private let bodies: Mutex<ArchivedBodies> = Mutex(ArchivedBodies())

    package init(isCompressed: Bool) { self.isCompressed = isCompressed }

    func encode(_ page: ArchivedPage, _ response: HashedResponse) -> EncodedPage {
        encode(page, response, earlier: bodies.withLock { $0[response.payload] })
    }

    /// Returns the records to append next. They are encoded again if the same body was appended or forgotten
    /// in the meantime.
    func confirm(_ encoded: EncodedPage) -> EncodedPage {
        let earlier = bodies.withLock { $0[encoded.response.payload] }
        let current =
            earlier?.id == encoded.refersTo
            ? encoded : encode(encoded.page, encoded.response, earlier: earlier)
        if let original = current.original {
            bodies.withLock { $0.insert(current.response.payload, original) }
        }
        return current
    }

    /// Lets no later record refer to an earlier one.
    package func forgetBodies() { bodies.withLock { $0 = ArchivedBodies() } }

    func nextID() -> UUIDv7 { ids.next() }

    /// The record as it is stored. Nil if compression runs out of memory. With `isPacked`, the body is
    /// already compressed, so the gzip member only stores it.
    func bytes(of record: WARCRecord, body: [UInt8] = [], isPacked: Bool = false) -> [UInt8]? {
        let bytes = record.bytes(withBody: body)
        guard isCompressed else { return bytes }
        return (isPacked ? FramePackers.storedGzip : FramePackers.fastGzip).pack(bytes)
    }

    private func encode(_ page: ArchivedPage, _ response: HashedResponse, earlier: ArchivedOriginal?)
        -> EncodedPage
    {
        let records = ArchivedRecords(page, response, earlier: earlier, ids: ids)
        // Below this size, the page's headers and other records are worth compressing.
        let isPacked = page.coding != nil && earlier == nil && page.body.count >= 8 << 10
        let others = records.others.compactMap { bytes(of: $0, isPacked: isPacked) }
        let body = earlier == nil ? page.body : []
        let gzipped = isCompressed && earlier == nil ? page.gzippedBody : nil
        let spliced = gzipped.flatMap { WARCMember.splice(records.answer, body: body, gzipped: $0) }
        let spooled =
            earlier == nil
            ? page.spool.map { SpooledRecord(record: records.answer, body: $0, isCompressed: isCompressed) }
            : nil
        let answer: [UInt8]? =
            others.count == records.others.count
            ? spooled.map { _ in [] } ?? spliced ?? bytes(of: records.answer, body: body, isPacked: isPacked)
            : nil
        var kept = page
        if earlier == nil {
            // These records can only turn into a revisit. Freeing a large body would slow the writer down.
            kept.body = []
            kept.gzippedBody = nil
        }
        return EncodedPage(
            page: kept, response: response, refersTo: earlier?.id,
            bytes: answer.map { ($0, others.reduce([], +)) }, spooled: spooled,
            indexEntry: WARCIndex.Entry(records.answer),
            original: records.original)
    }
}

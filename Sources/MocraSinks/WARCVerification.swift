// Whether the records of a web archive are what was written. Must not know where archives are.

import MocraFastPath

/// What reading one archive found.
package struct WARCVerification: Sendable {
    /// Up to the first fault.
    package private(set) var records = 0
    /// It ends within a record, as one does that is being written; a start cuts that off.
    package private(set) var isTorn = false
    package private(set) var fault: String?

    /// Compares each block with its `WARC-Block-Digest`, where that is SHA-1 in Base32 (WARC 1.1, §5.8).
    package init(path: String) {
        do throws(WARCError) {
            var reader = try WARCReader(path: path)
            while let entry = try reader.next() {
                let block = entry.record.block
                let found = WARCRecord.name(SHA1Digest(of: block.span))
                if !entry.isCut, let digest = entry.record.field("WARC-Block-Digest"),
                    digest.hasPrefix("sha1:"), digest.count == found.count, digest != found
                {
                    fault =
                        "\(path.debugDescription): the record at byte \(entry.offset) fails its digest check"
                    return
                }
                records += 1
            }
        } catch {
            if case .truncated = error { isTorn = true } else { fault = error.description }
        }
    }
}

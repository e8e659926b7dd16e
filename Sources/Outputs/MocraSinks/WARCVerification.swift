import MocraFastPath

/// The result of verifying one WARC file.
package struct WARCVerification: Sendable {
    /// The number of records before the first error.
    package private(set) var records = 0
    /// The file ends within a record, as it may while being written. A resume truncates that record.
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

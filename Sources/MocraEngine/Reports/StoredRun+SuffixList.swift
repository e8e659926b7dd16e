extension StoredRun {
    /// Errors: `corrupt` if a crawl's copy of the public suffix list is incomplete or missing.
    package static func checkSuffixList(_ directory: String) throws(StoreError) {
        let list = try PinnedSuffixList(of: directory)
        // Verification reports a store that cannot be read.
        let store = try? RunDirectory(directory).openForReading(in: nil)
        defer { store?.close() }
        try list.check(isNeeded: store.flatMap { try? SuffixListRow.exists(in: $0) } ?? false)
    }
}

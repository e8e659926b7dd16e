/// A sink that writes local files, of which a persistent run keeps a record.
package protocol FileSink: Sink {
    var files: OutputFiles { get }

    /// Throws unless a resume would find all committed output, and would cut only what the run has written.
    /// It changes nothing.
    func check(_ claim: OutputClaim) throws(SinkError)

    /// Continues the files at an end that has passed `check`.
    func resume(at end: FileEnd) async throws(SinkError)

    /// Hands the finished parts to the user. Call it once the position of the last `commit` is stored.
    /// Blocks.
    func handOver() throws(SinkError)
}

extension FileSink {
    package func resume(at end: FileEnd) async throws(SinkError) { try await rewind(to: end.position) }
    package func handOver() throws(SinkError) { try files.announce() }

    /// The position of the last `commit` is stored, so nothing will rewind past it.
    package func commitIsRecorded() async throws(SinkError) {
        guard !files.unannounced.isEmpty else { return }
        try await BlockingPool.disk.run { () throws(SinkError) in try handOver() }
    }
}

/// A sink that writes to a database in a local file.
package protocol DatabaseFileSink: Sink {
    /// Nil for a server.
    var databasePath: String? { get }
    /// The items of the run that the file has confirmed, repeats included. It keeps that number itself.
    var databasePosition: Int { get }

    /// Compares the file with the position that a run has stored. Call it before the first item.
    func missingItems(of run: RunIdentifier, at expected: Int) async -> Int
}

/// What a run knows about one of its outputs when it resumes.
package struct OutputClaim {
    package let end: FileEnd
    /// The digest of the last Parquet file that the run has finished. Nil if the state has no record.
    package let wholeDigest: UInt64?
    /// Whether the files may be ahead of the store, so that `pending` cannot explain what follows the end.
    package let mayBeAhead: Bool
    /// Reads the stored items that the sink has not committed, each with its line feed.
    package let pending: () -> [[UInt8]]

    package init(end: FileEnd, wholeDigest: UInt64?, mayBeAhead: Bool, pending: @escaping () -> [[UInt8]]) {
        self.end = end
        self.wholeDigest = wholeDigest
        self.mayBeAhead = mayBeAhead
        self.pending = pending
    }
}

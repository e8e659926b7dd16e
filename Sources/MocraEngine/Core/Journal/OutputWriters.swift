import FoundationEssentials

/// A node that keeps output of a shard on its own disk: item files, or WARC parts before their upload.
package struct OutputWriter: Codable, Sendable, Hashable {
    /// How the run can get the output back without the node.
    package enum Recovery: String, Codable, Sendable {
        /// The pages of its WARC parts are being fetched again.
        case automatic
        /// An operator can have the pages of its files fetched again.
        case onRequest
    }

    package let node: String
    /// The identity of its data directory.
    package let disk: String
    package let hasItemFiles: Bool
    /// Set only in a shard's report about one run.
    package var recovery: Recovery?

    package init(node: String, disk: String, hasItemFiles: Bool) {
        (self.node, self.disk, self.hasItemFiles) = (node, disk, hasItemFiles)
    }
}

/// Remembers the owners that lost a shard without a handover, because their output may be lost with them.
///
/// ```
/// the shard's own row "output-writers" in table meta: this value as JSON
/// ```
package struct OutputWriters: Codable, Sendable, Equatable {
    package struct Interruption: Codable, Sendable, Equatable {
        package let writer: OutputWriter
        /// When the next owner took over, in milliseconds since 1970.
        package let atMs: Int64
        /// The unfinished runs that had rows in the shard.
        fileprivate var runs: Set<String>
    }

    private var current: OutputWriter?
    private var interruptions: [Interruption] = []

    package func interruptions(of run: String) -> [Interruption] {
        interruptions.filter { $0.runs.contains(run) }
    }

    /// Records the new owner of a journal that it has just acquired. Blocks.
    ///
    /// - Parameter writer: Nil if the owner keeps no output on its disk.
    package static func takeOver(
        _ journal: ShardJournal, as writer: OutputWriter?, wasHandedOver: Bool, unfinishedRuns: Set<String>
    ) throws -> OutputWriters {
        let key = journal.keys.lowerBound + Array("output-writers".utf8)
        let stored = try journal.local.value(.meta, key).map {
            try JSONDecoder().decode(OutputWriters.self, from: Data($0))
        }
        var next = stored ?? OutputWriters()
        func hasRows(_ run: String) throws -> Bool {
            try journal.local.value(.meta, journal.keys.numberKey(ofRun: run)) != nil
        }
        if let last = next.current, !wasHandedOver, last.disk != writer?.disk {
            let runs = try unfinishedRuns.filter(hasRows)
            next.interruptions.append(
                Interruption(writer: last, atMs: WallClockInstant.now().milliseconds, runs: runs))
        }
        // A run that has ended may be resumed, and then still lacks the output.
        try next.interruptions.removeAll { try !$0.runs.contains(where: hasRows) }
        next.current = writer
        guard next != stored ?? OutputWriters() else { return next }
        var batch = StoreBatch()
        batch.put(.meta, key, Array(try JSONEncoder().encode(next)))
        try journal.commit(batch)
        return next
    }
}

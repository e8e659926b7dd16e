import Logging
import MocraEngine
import MocraFastPath

/// Warns about each lost node whose disk has output of a sharded run, for as long as that is so. A node that
/// is back with its disk has lost nothing, and finishes its output by itself.
struct MissingOutput {
    private static let codes: [String] = [CrawlWarning.outputMissingCode, CrawlWarning.archivePendingCode]
    /// How often the nodes are asked for their disks.
    private static let checkMs: Int = 5_000

    /// The latest report of each shard. Nil until it has made one.
    private var writers: [[OutputWriter]?]
    private var warnings: [CrawlWarning]
    /// What `warnings` was made from. Nil before the first check.
    private var checked: (writers: Set<OutputWriter>, at: LoopInstant)?

    /// - Parameter earlier: The run's warnings under its last coordinator.
    init(shards: Int, _ earlier: [CrawlWarning]) {
        writers = Array(repeating: nil, count: shards)
        warnings = earlier.filter { Self.codes.contains($0.code) }
    }

    /// - Parameter parts: By shard. Nil for one that is unavailable.
    mutating func observe(_ parts: [ShardReport.Part?]) {
        for case (let shard, let part?) in parts.enumerated() {
            writers[shard] = part.interruptedWriters ?? []
        }
    }

    /// Brings the warnings up to date, and logs the new ones.
    ///
    /// - Parameter isFinal: Whether to ask the nodes even if that was just done.
    mutating func check(isFinal: Bool, of run: String, _ context: ShardContext) async {
        let lost = Set(writers.flatMap { $0 ?? [] })
        if let checked, checked.writers == lost, !isFinal, checked.at.milliseconds(to: .now()) < Self.checkMs
        {
            return
        }
        let disks = await ShardPeers(client: context.client)
            .missingDisks(among: Set(lost.filter { $0.recovery != .automatic }.map(\.disk)))
        checked = (lost, .now())
        // Of a disk's warnings, the one with a remedy for its pages comes first.
        var found = lost.filter { $0.recovery == .automatic || disks.contains($0.disk) }
            .sorted {
                ($0.node, $0.disk, $0.recovery == nil ? 1 : 0) < (
                    $1.node, $1.disk, $1.recovery == nil ? 1 : 0
                )
            }
            .map(CrawlWarning.outputMissing)
        // A shard that has not reported may be the cause of an earlier warning.
        if writers.contains(nil) { found += warnings }
        var seen: Set<[String]> = []
        found = found.filter { seen.insert([$0.code, $0.example]).inserted }
        for warning in found where !warnings.contains(warning) {
            context.log.warning("run \(run): \(warning)")
        }
        warnings = found
    }

    /// Returns the run's other warnings together with these. Nil if there are none.
    func adding(to others: [CrawlWarning]) -> [CrawlWarning]? {
        let all = others.filter { !Self.codes.contains($0.code) } + warnings
        return all.isEmpty ? nil : all
    }
}

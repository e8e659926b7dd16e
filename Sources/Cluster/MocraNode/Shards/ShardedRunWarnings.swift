import MocraCluster
import MocraEngine

/// The warnings about a sharded run as a whole, which outlast its shards' engines and its coordinators.
struct ShardedRunWarnings {
    private static let upgradeCode: String = "module_changed"
    private static let lossCode: String = "shard_records_lost"
    private static let outputCodes: [String] = [
        CrawlWarning.repeatedItemsCode, CrawlWarning.outputMovedCode, CrawlWarning.outputLostCode,
    ]

    /// By module.
    private var upgrades: [String: CrawlWarning] = [:]
    /// By code and sink. Only the node that has repeated or lost the items knows of them.
    private var ofOutputs: [[String]: CrawlWarning] = [:]

    /// - Parameter earlier: The run's warnings under its last coordinator.
    init(_ earlier: [CrawlWarning]) {
        for warning in earlier where warning.code == Self.upgradeCode { upgrades[warning.subject] = warning }
        noteOutputs(in: earlier)
    }

    private mutating func noteOutputs(in warnings: [CrawlWarning]) {
        for var warning in warnings where Self.outputCodes.contains(warning.code) {
            // Each of the node's shards reports it.
            warning.count = 1
            ofOutputs[[warning.code, warning.subject]] = warning
        }
    }

    /// Returns the shards' warnings together with these.
    mutating func adding(to others: [CrawlWarning], of run: ControlRun, _ reports: [ShardReport])
        -> [CrawlWarning]
    {
        for (name, version) in run.versions where upgrades[name] == nil {
            guard let other = reports.lazy.compactMap({ $0.part?.changedModules?[name] }).first else {
                continue
            }
            let later = other == version ? "a changed definition" : "version \(other)"
            upgrades[name] = CrawlWarning(
                Self.upgradeCode, subject: name,
                cause: "the run began with version \(version) of the module and continued with \(later), so"
                    + " its items may come from both")
        }
        let losses = (run.damagedShards ?? []).map { shard in
            CrawlWarning(Self.lossCode, subject: "shard \(shard)")
        }
        noteOutputs(in: others)
        let own = [Self.upgradeCode, Self.lossCode] + Self.outputCodes
        return others.filter { !own.contains($0.code) }
            + (Array(upgrades.values) + ofOutputs.values).sorted {
                ($0.code, $0.subject) < ($1.code, $1.subject)
            } + losses
    }
}

extension CrawlWarning {
    static let outputMissingCode: String = "output_missing"
    static let archivePendingCode: String = "archive_pending"
    static let refetchRemedy: String =
        "start the node with that directory, or fetch its pages again with POST /runs/ID/retry-failed"

    /// Its subject is the node, and its example the identity of that node's data directory.
    static func outputMissing(of writer: OutputWriter) -> CrawlWarning {
        guard writer.recovery != .automatic else {
            return CrawlWarning(archivePendingCode, subject: writer.node, example: writer.disk)
        }
        let output = writer.hasItemFiles ? "its output files" : "the WARC records on its disk"
        return CrawlWarning(
            outputMissingCode, subject: writer.node, example: writer.disk,
            cause:
                "the node was lost during the run and is not back with its data directory, so \(output) may"
                + " be missing",
            remedy: writer.recovery == .onRequest
                ? refetchRemedy : "start the node with that directory, or dispatch the run again")
    }
}

internal import MocraCluster
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraRaft

/// A verified Raft directory, as `backup`, `restore`, `verify` and `diagnostics` describe it.
struct RaftReport {
    let path: String
    let summary: RaftDirectory.Summary

    /// Returns nil if the directory holds no member's state.
    init?(_ path: String) throws(ExitError) {
        do throws(ClusterError) {
            guard let summary = try RaftDirectory.inspectIfJoined(path) else { return nil }
            (self.path, self.summary) = (path, summary)
        } catch {
            throw ExitError(ExitError.disk, error.description)
        }
    }

    /// Inspects the directory that `--raft-dir` names, and throws if it holds no member's state.
    static func required(_ path: String) throws(ExitError) -> RaftReport {
        guard let report = try RaftReport(path) else {
            throw ExitError(
                ExitError.wrongUse, "--raft-dir: \(path) holds no Raft state: check raft.data_dir")
        }
        return report
    }

    /// Every entry up to this index is committed and in the directory.
    var position: UInt64 { summary.commitIndex }

    var text: String {
        "Raft log position \(position), term \(summary.term), member \(summary.memberName) of cluster"
            + " \(summary.clusterID), generation \(summary.generation)"
    }

    var json: [UInt8] {
        var writer = JSONWriter()
        write(to: &writer)
        return writer.bytes + [UInt8(ascii: "\n")]
    }

    func write(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("cluster_id", summary.clusterID)
        writer.field("generation", Int(clamping: summary.generation))
        writer.field("node", summary.memberName)
        writer.field("voters", summary.members.filter(\.isVoter).map(\.name))
        writer.field("learners", summary.members.filter { !$0.isVoter }.map(\.name))
        writer.field("term", Int(clamping: summary.term))
        writer.field("position", Int(clamping: position))
        writer.field("last_index", Int(clamping: summary.lastIndex))
        writer.field("snapshot_index", Int(clamping: summary.snapshotIndex))
        writer.endObject()
    }
}

import Glibc
import MocraBrokers
import MocraCluster
import MocraEngine
import MocraFastPath

/// Resumes a job. If it is on one node of a cluster that has shards, it moves to them under the same id.
///
/// Its rows become one of the job's files, which the members copy and the shards import. `RunAligner` removes
/// the node's own rows once the control state has the change.
struct JobMove {
    let node: NodeContext

    private var manager: RunManager { node.manager }

    /// Returns the warnings for the user.
    func resume(_ ended: RunRecord, changing change: RunChange) async throws -> [String] {
        var warnings: [String] = []
        if node.cluster?.shards != nil, ended.shards == nil {
            do {
                return try await move(ended, changing: change)
            } catch StoreError.foreign(_, let reason) {
                warnings = [
                    "warning: the run stays on one node, and is lost with its disk, since "
                        + Self.cause(reason)
                ]
            }
        }
        try await node.gate.resume(ended.id, changing: change)
        return warnings
    }

    /// As `resume`, except that a run that cannot move stays as it is.
    func move(_ ended: RunRecord) async throws -> [String] {
        do {
            return try await move(ended) { _ in }
        } catch StoreError.foreign(_, let reason) {
            throw NodeError.state("run \(ended.id) cannot move, since \(Self.cause(reason))")
        }
    }

    private static func cause(_ reason: String) -> String {
        reason.replacing(CrawlExport.remedy, with: "resume it, and stop it again once they are delivered")
    }

    private func move(_ ended: RunRecord, changing change: RunChange) async throws -> [String] {
        guard let control = node.cluster?.control, let count = node.cluster?.shards?.context.count else {
            throw StoreError.foreign(path: "", reason: "this node is in no cluster with shards")
        }
        guard ended.shards == nil else {
            throw StoreError.foreign(path: "", reason: "it is on the shards already")
        }
        return try await node.gate.resuming(ended.id) {
            try await move(try ended.resumed(change), toShards: count, control)
        }
    }

    /// Errors: `StoreError.foreign` with the reason why the run cannot move.
    private func move(_ resumed: RunRecord, toShards count: Int, _ control: ClusterControl) async throws
        -> [String]
    {
        let run = try control.known(resumed.id).run
        guard !run.isUnfinished else { throw NodeError.state("run \(run.id) is still stopping") }
        let outputs = try manager.factory.job(of: resumed)?.outputs()
        if let reason = try obstacle(to: resumed, outputs, control) {
            throw StoreError.foreign(path: "", reason: reason)
        }
        var record = resumed
        record.shards = count
        record.job?.files.append(MovedCrawl.runFileName)
        record.job?.hasImported = nil
        record.pass?.isOnOneNode = nil
        return try await manager.withDirectory(of: run.id, goesOn: false) { [record] directory in
            try await BlockingCall.complete { try export(resumed, from: directory) }
            guard try await control.client.send(.change(run, to: record, .movesToShards)) == .done else {
                throw NodeError.state("run \(run.id) has just been resumed or deleted")
            }
            if let name = record.name, record.hasHistory {
                try await JobHistory.erase(account: record.account, name: name, in: manager.runtime.store)
            }
            let note =
                "the run has moved to the shards, without its crawl log and the cookies that servers set"
            return ([note] + [outputs?.columnWarning].compactMap(\.self), hasMore: false)
        }
    }

    private func obstacle(to record: RunRecord, _ outputs: JobOutputs?, _ control: ClusterControl) throws
        -> String?
    {
        guard record.starts > 0, try control.known(record.id).run.isOnOneNode else {
            return "it has not started"
        }
        guard record.deadLetters == 0 else { return "its dead letters cannot move: requeue or delete them" }
        if let table = outputs?.sinks.first(where: { $0.sink.isLocal && $0.sink.format != "jsonl" }) {
            return "shards cannot continue the files of sink \(table.name)"
        }
        guard StoredOutput.waitingParts(in: manager.files.directory(of: record.id)) == 0 else {
            return "its outputs lack some parts: \(CrawlExport.remedy)"
        }
        return try record.job.flatMap { try NodeJob.compiler.callback?.shardRefusal(of: $0) }
    }

    private func export(_ record: RunRecord, from directory: String) throws {
        let lists = JobLists(manager.files)
        let path = lists.path(MovedCrawl.runFileName, of: record)
        var extras = CrawlExport.Extras()
        if let earlier = record.job?.movedCrawl {
            let policy = manager.factory.nodeConfiguration(of: record)
            extras.overrides = try MovedCrawl(path: lists.path(earlier, of: record), policy: policy).overrides
        }
        try StoreDirectory(lists.directory(of: record)).make()
        let file = try FileDescriptor(path, flags: O_RDWR | O_CREAT | O_TRUNC)
        _ = try CrawlExport.write(directory, in: manager.runtime.store, extras, to: file, named: path)
        try file.sync()
        try DurableFile.syncDirectory(lists.directory(of: record))
    }
}

extension CrawlWarning {
    static let notSharded: CrawlWarning = CrawlWarning("not_sharded")
}

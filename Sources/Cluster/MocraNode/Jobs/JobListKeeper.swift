import Foundation
import Glibc
import HTTPTypes
import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft
import Synchronization

/// Copies the files of a cluster's resumable jobs from other members, and removes those that are replaced
/// or expired.
struct JobListKeeper: Sendable {
    private static let pattern: String = "/runs/{id}/files/{name}"
    private static let pieceBytes: Int = 512 << 10
    private static let interval: Duration = .milliseconds(250)
    /// Runs that have ended are many, and are looked at only once in this many rounds.
    private static let endedRounds: Int = 8
    private static let sweepRounds: Int = 2_400
    /// How long the response to a change waits for a second copy of its lists.
    private static let copyMs: Int = 20_000

    private let lists: JobLists
    private let cluster: ClusterMember?
    private let runIndex: RunIndex
    private let pulse: NodePulse
    private let log: Logger

    init(_ manager: RunManager, _ cluster: ClusterMember?, _ runIndex: RunIndex) {
        lists = JobLists(manager.files)
        self.cluster = cluster
        self.runIndex = runIndex
        pulse = manager.pulse
        log = manager.log
    }

    /// The route by which members read each other's files. Clients cannot call it.
    var peerRoute: APIRoute {
        APIRoute(
            method: .get, pattern: Self.pattern, access: .read, scope: .node,
            text: "Read a piece of a job's file."
        ) { call in
            let (id, name) = (call.place["id"] ?? "", call.place["name"] ?? "")
            let run = cluster?.control.client.replica.read { $0.runs[id] }
            guard let record = run.flatMap(RunRecord.init), record.job?.files.contains(name) == true,
                !lists.missingFiles(of: record).contains(name), let offset = Int(call.query["offset"] ?? "")
            else { throw NodeError.noRun(id) }
            let bytes = try await BlockingPool.disk.run {
                try FileDescriptor(lists.path(name, of: record), flags: O_RDONLY)
                    .read(from: offset, bytesMax: Self.pieceBytes)
            }
            return APIResponse(content: .bytes(bytes))
        }
    }

    /// Returns when the task is cancelled.
    func run() async {
        // By run, the record whose files this node has. A change can add files.
        var complete: [String: String] = [:]
        var failures: [String: String] = [:]
        var listed: [String: [String]] = [:]
        for round in 0... {
            let looksAtAll = round.isMultiple(of: Self.endedRounds)
            let runs =
                cluster?.control.client.replica.read { state in
                    (looksAtAll ? Array(state.runs.all.values) : state.runs.open)
                        .filter { $0.versions[NodeJob.moduleName] != nil }
                } ?? []
            if looksAtAll, case let ids = Set(runs.map(\.id)) {
                complete = complete.filter { ids.contains($0.key) }
                failures = failures.filter { ids.contains($0.key) }
                listed = listed.filter { ids.contains($0.key) }
            }
            // Runs that wait for their lists come first.
            for run in runs.filter({ complete[$0.id] != Self.version(of: $0) }).sorted(by: {
                $0.isUnfinished && !$1.isUnfinished
            }) {
                do {
                    guard let record = RunRecord(run) else { continue }
                    let files: [String] = record.job?.files ?? []
                    let earlier: [String] = listed.updateValue(files, forKey: run.id) ?? []
                    ReplacedLists.note(earlier, replacedBy: files, in: lists.directory(of: record))
                    guard try await copyFiles(of: record) else { continue }
                    complete[run.id] = Self.version(of: run)
                    failures[run.id] = nil
                } catch {
                    guard failures.updateValue("\(error)", forKey: run.id) != "\(error)" else { continue }
                    log.error("run \(run.id): cannot copy the job's lists, retrying: \(error)")
                }
            }
            pulse.isCopyingLists.store(false, ordering: .relaxed)
            await ReplacedLists.removeUnused()
            if round % Self.sweepRounds == Self.sweepRounds - 1 { await sweep() }
            // The sleep fails only when the task is cancelled.
            guard (try? await Task.sleep(for: Self.interval)) != nil else { return }
        }
    }

    /// Waits until another live member has each file, so that they outlast this node's disk. False if that
    /// takes too long.
    func waitForCopies(of files: [String], in id: String) async -> Bool {
        guard let cluster else { return true }
        let deadline = LoopInstant.now().advanced(byMs: Self.copyMs)
        for name in files {
            var call = APICall(place: ["id": id, "name": name], caller: APICaller(name: "cluster"))
            call.query["offset"] = "0"
            while true {
                let others = cluster.control.client.replica.read {
                    $0.nodes.filter(\.value.isLive).map(\.key)
                }
                guard let member = others.filter({ $0 != cluster.raft.status.memberID }).randomElement()
                else {
                    return true
                }
                let replies = try? await cluster.peers.ask(.get, Self.pattern, call, of: [member])
                if replies?.first?.answer?.status == 200 { break }
                guard .now() < deadline, (try? await Task.sleep(for: .milliseconds(50))) != nil else {
                    return false
                }
            }
        }
        return true
    }

    private static func version(of run: ControlRun) -> String { run.amendedJob ?? run.record }

    private func sweep() async {
        // A replica that is behind may not know a run.
        guard await cluster?.control.refresh() ?? true else { return }
        for (run, path) in await BlockingPool.disk.run({ lists.removeOldUploads() })
        where await runIndex.account(of: run) == nil {
            if await runIndex.usesLists(of: run) { continue }
            await BlockingPool.disk.run { JobLists.remove(path) }
        }
    }

    /// Returns whether this node now has all of the job's files.
    private func copyFiles(of record: RunRecord) async throws -> Bool {
        let isNeeded = record.pass == nil ? record.state != .cancelled : record.isLatestPass
        guard let cluster, isNeeded else { return true }
        for name in lists.missingFiles(of: record) {
            for member in cluster.raft.status.members.shuffled()
            where try await copy(name, of: record, from: member.id, cluster.peers) {
                break
            }
        }
        return lists.missingFiles(of: record).isEmpty
    }

    /// False if the member is unreachable, or has no copy.
    private func copy(_ name: String, of record: RunRecord, from member: MemberID, _ peers: ClusterPeers)
        async throws -> Bool
    {
        let path = lists.path(name, of: record)
        let temporary = path + ".new"
        JobLists.remove(temporary)
        var call = APICall(place: ["id": record.id, "name": name], caller: APICaller(name: "cluster"))
        var offset = 0
        while !Task.isCancelled {
            call.query["offset"] = "\(offset)"
            guard let answer = try await peers.ask(.get, Self.pattern, call, of: [member]).first?.answer,
                answer.status == 200
            else { return false }
            pulse.isCopyingLists.store(true, ordering: .relaxed)
            let isLast = answer.bytes.count < Self.pieceBytes
            try await BlockingPool.disk.run {
                try StoreDirectory(lists.directory(of: record)).make()
                try DurableFile.extend(answer.bytes, to: temporary)
                // A crash may undo the renaming, and the file is then copied again.
                if isLast { try FileManager.default.moveItem(atPath: temporary, toPath: path) }
            }
            if isLast { return true }
            offset += answer.bytes.count
        }
        return false
    }
}

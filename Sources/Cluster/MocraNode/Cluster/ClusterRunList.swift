import Foundation
import HTTPTypes
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft

/// `GET /runs` in a cluster: records from the control state, with live figures from the nodes that run them.
struct ClusterRunList: Sendable {
    private struct Shown {
        var view: RunRoutes.RunView
        /// The owner's current view of the same run, which replaces `view`.
        var live: APIValue?

        func write(to writer: inout JSONWriter) throws {
            if let live { try writer.encode(live) } else { try view.write(to: &writer) }
        }
    }

    /// Live figures are optional, so a slow owner must not hold up the list.
    private static let ownerTimeoutMs = 500

    private let cluster: ClusterMember
    private let node: NodeContext

    init(_ cluster: ClusterMember, _ node: NodeContext) {
        self.cluster = cluster
        self.node = node
    }

    @Sendable func one(_ call: APICall) async throws -> APIResponse {
        let id = call.place["id"] ?? ""
        guard let run = cluster.control.client.replica.read({ $0.runs[id] }), let record = RunRecord(run)
        else {
            throw NodeError.noRun(id)
        }
        return try .written(by: try await show([(run, record)], call)[0].write)
    }

    @Sendable func list(_ call: APICall) async throws -> APIResponse {
        let (limit, state) = (try call.limit(), try RunRoutes.stateFilter(call))
        let (before, module) = (try call.cursor()?.description, call.query["module"])
        let visible = await node.runIndex.filter(for: try RunRoutes.accountFilter(call))
        let candidates = cluster.control.client.replica.read { control in
            control.runs.all.values.filter { run in
                (before.map { run.id < $0 } ?? true) && (module.map { run.versions[$0] != nil } ?? true)
                    && (state.map { $0.isOver != run.isUnfinished } ?? true) && visible.includes(run.id)
            }
        }
        var found: [(ControlRun, RunRecord)] = []
        for run in candidates.sorted(by: { $0.id > $1.id }) where found.count <= limit {
            if let record = RunRecord(run), state ?? record.state == record.state {
                found.append((run, record))
            }
        }
        let page = Array(found.prefix(limit))
        let next = found.count > limit ? page.last?.0.id : nil
        return try RunRoutes.page(try await show(page, call), next: next) { try $0.write(to: &$1) }
    }

    private func show(_ runs: [(ControlRun, RunRecord)], _ call: APICall) async throws -> [Shown] {
        let views = cluster.control.client.replica.read { control in
            let placement = runs.contains { $0.0.phase == .queued } ? RunPlacementMachine(control) : nil
            return runs.map { run, record in
                let pause = run.isUnfinished ? ControlMachine.pause(of: run, among: control.paused) : nil
                var waitsFor =
                    run.waitsFor ?? (record.state == .running ? record.figures.activity?.fault : nil)
                if run.phase == .queued, case .wait(let reason)? = placement?.decide(run) {
                    waitsFor = reason
                }
                if run.isUnfinished, run.isSharded != true,
                    let owner = run.owner.flatMap({ control.nodes[$0] }), !owner.isLive
                {
                    waitsFor = "node \(owner.profile.name) is down: the run moves after raft.grace_ms"
                }
                return RunRoutes.RunView(
                    record: record, paused: pause, waitsFor: pause == nil ? waitsFor : nil,
                    hasShards: control.shards != nil)
            }
        }
        let owners = Set(runs.filter { $0.1.state == .running && $0.1.shards == nil }.compactMap(\.0.owner))
        let live = try await runningRuns(on: owners, caller: call.caller)
        return views.map { view in
            let current = view.record.state == .running && view.record.isCancelled != true
            return Shown(view: view, live: current ? live[[view.record.id, view.record.node]] : nil)
        }
    }

    /// Keyed by run id and node name: a fenced node may still list a run that has moved.
    private func runningRuns(on owners: Set<MemberID>, caller: APICaller) async throws -> [[String?]:
        APIValue]
    {
        guard !owners.isEmpty else { return [:] }
        let call = APICall(query: ["state": "running", "limit": "1000"], caller: caller)
        let replies = try await cluster.peers.ask(
            .get, "/runs", call, of: owners, timeoutMs: Self.ownerTimeoutMs)
        var found: [[String?]: APIValue] = [:]
        for answer in [try await RunRoutes(node: node).runs(call)] + replies.compactMap(\.answer) {
            guard case .array(let runs)? = answer.json?["runs"] else { continue }
            for run in runs { found[[run["id"]?.string, run["node"]?.string]] = run }
        }
        return found
    }
}

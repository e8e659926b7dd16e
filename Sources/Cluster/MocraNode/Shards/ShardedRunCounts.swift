import MocraCluster
import MocraRaft
import Synchronization

/// What sharded runs add to a node's metrics. They are in the control state, and not in its run table.
final class ShardedRunCounts: Sendable {
    struct Reading {
        var states: [RunRecord.State: Int] = [:]
        /// By the modules of the run.
        var deadLetters: [String: Int] = [:]
        /// The accounts of running runs.
        var accounts: Set<String> = []
        /// Since the process started.
        var failures: Int = 0
    }

    private struct Entry {
        let run: ControlRun
        let state: RunRecord.State
        let modules: String
        let account: String
        let deadLetters: Int
        let isBlocked: Bool

        init?(_ run: ControlRun) {
            guard let record = RunRecord(run) else { return nil }
            self.run = run
            state = record.state
            modules = record.modules.joined(separator: "+")
            (account, deadLetters) = (record.account, record.deadLetters)
            isBlocked = record.state == .running && record.reason != nil
        }
    }

    private let client: ControlClient
    private let courier: LinkForwarder
    /// By run, so that only changed records are decoded.
    private let entries: Mutex<[String: Entry]> = Mutex([:])
    private let failures: Atomic<Int> = Atomic(0)

    init(_ client: ControlClient, _ courier: LinkForwarder) {
        (self.client, self.courier) = (client, courier)
    }

    func runFailed() { failures.add(1, ordering: .relaxed) }

    /// The counts for this node. A run counts on its coordinator, or on the leader if that node is down.
    ///
    /// The running count is that of the runs with work on this node. A coordinator without work adds only its
    /// blocked runs, because it would otherwise look stalled.
    func read() -> Reading {
        let status = client.raft.status
        let own = client.replica.read { state in
            state.runs.all.filter { _, run in
                let hasOwner = run.owner.flatMap { state.nodes[$0] }?.isLive == true
                return run.isSharded == true && (hasOwner ? run.owner : status.leader) == status.memberID
            }
        }
        var reading = Reading(failures: failures.load(ordering: .relaxed))
        var running = courier.busyRuns
        entries.withLock { entries in
            entries = own.compactMapValues { [known = entries] run in
                known[run.id]?.run == run ? known[run.id] : Entry(run)
            }
            for (id, entry) in entries {
                reading.states[entry.state, default: 0] += 1
                reading.deadLetters[entry.modules, default: 0] += entry.deadLetters
                if entry.state == .running { reading.accounts.insert(entry.account) }
                if entry.isBlocked { running.insert(id) }
            }
        }
        reading.states[.running] = running.count
        return reading
    }
}

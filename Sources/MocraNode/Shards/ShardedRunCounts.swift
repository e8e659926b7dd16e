import MocraCluster
import MocraRaft
import Synchronization

/// What sharded runs add to a node's metrics. They are in the control state, and not in its run table.
final class ShardedRunCounts: Sendable {
    struct Reading {
        var states: [RunRecord.State: Int] = [:]
        /// By the modules of the run.
        var deadLetters: [String: Int] = [:]
        /// Since the process started.
        var failures: Int = 0
    }

    private struct Entry {
        let run: ControlRun
        let state: RunRecord.State
        let modules: String
        let deadLetters: Int
    }

    private let client: ControlClient
    private let courier: LinkCourier
    /// By run, so that only changed records are decoded.
    private let entries: Mutex<[String: Entry]> = Mutex([:])
    private let failures: Atomic<Int> = Atomic(0)

    init(_ client: ControlClient, _ courier: LinkCourier) { (self.client, self.courier) = (client, courier) }

    func runFailed() { failures.add(1, ordering: .relaxed) }

    /// A run counts on its coordinator, but as running on each node that has work for it: the coordinator
    /// may have nothing to fetch, and would look stalled.
    func read() -> Reading {
        let member = client.raft.status.memberID
        let own = client.replica.read { $0.runs.all.filter { $1.isSharded == true && $1.owner == member } }
        var reading = Reading(failures: failures.load(ordering: .relaxed))
        entries.withLock { entries in
            entries = own.compactMapValues { [known = entries] run in
                if let entry = known[run.id], entry.run == run { return entry }
                return RunRecord(run).map {
                    let modules = $0.modules.joined(separator: "+")
                    return Entry(run: run, state: $0.state, modules: modules, deadLetters: $0.deadLetters)
                }
            }
            for entry in entries.values {
                reading.states[entry.state, default: 0] += 1
                reading.deadLetters[entry.modules, default: 0] += entry.deadLetters
            }
        }
        reading.states[.running] = courier.busyRuns.count
        return reading
    }
}

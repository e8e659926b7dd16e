import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft
import Synchronization

/// Tells the cluster when this node cannot work although it holds its lease, so that others take over.
final class FaultWatch: Sendable {
    private struct State {
        var fault: ControlNode.Fault?
        var disconnectedSince: LoopInstant?
    }

    private let client: ControlClient
    private let manager: RunManager
    private let probe: BrokerProbe?
    private let state: Mutex<State> = Mutex(State())

    init(_ client: ControlClient, _ manager: RunManager, _ probe: BrokerProbe?) {
        self.client = client
        self.manager = manager
        self.probe = probe
    }

    /// How long the broker may be silent. The handover then ends within two lease terms.
    static func silenceMs(leaseMs: Int) -> Int { max(2_000, leaseMs * 6 / 10) }

    var fault: ControlNode.Fault? { state.withLock { $0.fault } }

    /// - Parameter hasTaskBroker: False while the task queue is disconnected.
    func check(hasTaskBroker: Bool) async {
        let (before, now) = (fault, LoopInstant.now())
        let since = state.withLock { state in
            state.disconnectedSince = hasTaskBroker ? nil : state.disconnectedSince ?? now
            return state.disconnectedSince
        }
        let limitMs = Self.silenceMs(leaseMs: manager.setup.configuration.raft.leaseMs)
        // Without shards, only a broker sink makes runs depend on the broker.
        let isCutOff =
            probe?.isCutOff ?? (manager.setup.hasBrokerSink && since?.milliseconds(to: now) ?? 0 > limitMs)
        let found: ControlNode.Fault? =
            lacksDisk(before == .disk) ? .disk : hasLongOutage ? .network : isCutOff ? .broker : nil
        state.withLock { $0.fault = found }
        if let found, found != before {
            manager.log.warning("this node \(found.effect): its work moves to nodes without that fault")
        } else if found != before {
            manager.log.info("this node can work again")
        }
        guard let member = client.raft.status.memberID, client.raft.status.leader != nil else { return }
        guard let known = client.replica.read({ $0.nodes[member] }), known.fault != found else { return }
        // The next check tries again.
        _ = try? await client.send(.setFault(member: member, fault: found))
    }

    /// Whether a network outage has lasted `outageMaxMs`. A shorter one is cheaper to wait out, because a run
    /// that moves may have to begin again.
    private var hasLongOutage: Bool {
        let limitMs = manager.setup.configuration.crawler.outageMaxMs
        return limitMs > 0 && manager.runtime.outage?.durationMs ?? 0 >= limitMs
    }

    /// Whether the disk is unwritable or below its reserve. After a fault (`didBefore`), it needs a tenth
    /// more than the reserve, or it would fail again at once.
    private func lacksDisk(_ didBefore: Bool) -> Bool {
        let reserve = UInt64(manager.setup.configuration.store.diskReserveBytes)
        return DiskGuard.freeBytes(of: manager.files.path) ?? .max < reserve + (didBefore ? reserve / 10 : 0)
            || NodeResources.writeFault(at: manager.files.path) != nil
    }
}

extension ControlNode.Fault {
    /// The fault as a phrase that follows "this node" in messages. It names no path or server.
    var effect: String {
        switch self {
        case .broker: "cannot reach the broker"
        case .network: "cannot reach the web through its resolver, network or proxy"
        case .disk: "cannot write to its disk, or is below store.disk_reserve"
        }
    }
}

extension NodeSetup {
    var hasBrokerSink: Bool { usedSinks.contains { BrokerKind(rawValue: $0.sink.type) != nil } }
}

import MocraBrokers
import MocraCluster
import MocraFastPath
import Synchronization

/// Finds out whether this node has lost the journals' broker, also while it commits nothing.
///
/// It probes the shards in turn, because a broker that has lost one server still serves most of them.
/// A shard whose commits have failed is tested with a write, until one succeeds.
final class BrokerProbe: Sendable {
    private struct State {
        var nextAt: LoopInstant = .now()
        var turn: Int = 0
        var inFlight: Int = 0
        /// When the first request after the last response was sent.
        var silentSince: LoopInstant?
        /// Shards that failed while this node owned them, and have accepted no write after the failure.
        var failing: [Int: LoopInstant] = [:]
        var isWriting: Bool = false
    }

    /// Limits concurrent probes, since one that gets no response blocks for 5 s.
    private static let inFlightMax: Int = 4

    private let broker: JournalBroker
    private let shards: Int
    private let leaseMs: Int
    private let state: Mutex<State> = Mutex(State())

    init(_ broker: JournalBroker, shards: Int, leaseMs: Int) {
        self.broker = broker
        self.shards = shards
        self.leaseMs = leaseMs
    }

    /// Whether the broker has been silent, or a shard has refused writes, for too long. A shard gets more
    /// time, since it may only be electing a leader.
    var isCutOff: Bool {
        let now = LoopInstant.now()
        return state.withLock { state in
            (state.silentSince?.milliseconds(to: now) ?? 0) > FaultWatch.silenceMs(leaseMs: leaseMs)
                || state.failing.values.contains { $0.milliseconds(to: now) > max(leaseMs, 10_000) }
        }
    }

    func suspect(_ shard: Int) { state.withLock { $0.failing[shard] = $0.failing[shard] ?? .now() } }

    /// Sends the next requests if they are due, and does not wait for them.
    func tick(_ table: ShardTable, warn: @escaping @Sendable ([String]) -> Void) {
        let turn = state.withLock { state -> (shard: Int, writes: Bool)? in
            guard state.nextAt <= .now(), state.inFlight < Self.inFlightMax else { return nil }
            state.nextAt = LoopInstant.now().advanced(byMs: leaseMs / 8)
            state.silentSince = state.silentSince ?? .now()
            state.turn += 1
            state.inFlight += 1
            return (state.turn % shards, !state.failing.isEmpty && !exchange(&state.isWriting, with: true))
        }
        guard let turn else { return }
        BlockingCall.detach { [self] in
            let responds = broker.responds(for: turn.shard, writingTo: nil, warn: warn)
            state.withLock { state in
                state.inFlight -= 1
                if responds { state.silentSince = nil }
            }
        }
        guard turn.writes else { return }
        BlockingCall.detach { [self] in
            while let shard = state.withLock({ $0.failing.keys.randomElement() }),
                broker.responds(for: shard, writingTo: table, warn: warn)
            {
                state.withLock { $0.failing[shard] = nil }
            }
            state.withLock { $0.isWriting = false }
        }
    }
}

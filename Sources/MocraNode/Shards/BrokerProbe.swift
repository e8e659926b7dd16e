import MocraBrokers
import MocraCluster
import MocraFastPath
import Synchronization

/// Finds out whether this node has lost the journals' broker, also while it commits nothing.
///
/// It asks about each shard in turn. A broker that has lost one server still responds about most of them.
final class BrokerProbe: Sendable {
    private struct State {
        var nextAt: LoopInstant = .now()
        var turn: Int = 0
        var inFlight: Int = 0
        /// When the first request after the last response was sent.
        var silentSince: LoopInstant?
        /// Shards that failed while this node owned them, and have had no response since then.
        var failing: [Int: LoopInstant] = [:]
    }

    /// A request that gets no response takes 5 s.
    private static let inFlightMax: Int = 4

    private let broker: JournalBroker
    private let shards: Int
    private let leaseMs: Int
    private let state: Mutex<State> = Mutex(State())

    init(_ broker: JournalBroker, shards: Int, leaseMs: Int) {
        (self.broker, self.shards, self.leaseMs) = (broker, shards, leaseMs)
    }

    /// One shard gets more time than the whole broker, since it may only be electing a leader.
    var isCutOff: Bool {
        let now = LoopInstant.now()
        return state.withLock { state in
            (state.silentSince?.milliseconds(to: now) ?? 0) > FaultWatch.silenceMs(leaseMs: leaseMs)
                || state.failing.values.contains { $0.milliseconds(to: now) > max(leaseMs, 10_000) }
        }
    }

    func suspect(_ shard: Int) { state.withLock { $0.failing[shard] = $0.failing[shard] ?? .now() } }

    /// Sends the next request if it is due, and does not wait for it.
    func tick(warn: @escaping @Sendable ([String]) -> Void) {
        let shard = state.withLock { state -> Int? in
            guard state.nextAt <= .now(), state.inFlight < Self.inFlightMax else { return nil }
            state.nextAt = LoopInstant.now().advanced(byMs: leaseMs / 8)
            state.silentSince = state.silentSince ?? .now()
            state.turn += 1
            state.inFlight += 1
            let (round, suspects) = (state.turn / 2, state.failing.keys.sorted())
            if suspects.isEmpty { return state.turn % shards }
            return state.turn.isMultiple(of: 2) ? suspects[round % suspects.count] : round % shards
        }
        guard let shard else { return }
        Task {
            let responds = await BlockingCall.complete { [broker] in broker.responds(for: shard, warn: warn) }
            state.withLock { state in
                state.inFlight -= 1
                guard responds else { return }
                // After a cut, asking about every suspect again would take long. Their owners report them.
                if state.silentSince?.milliseconds(to: .now()) ?? 0 > leaseMs { state.failing = [:] }
                (state.silentSince, state.failing[shard]) = (nil, nil)
            }
        }
    }
}

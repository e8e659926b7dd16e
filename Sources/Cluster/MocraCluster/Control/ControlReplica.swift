import MocraEngine
import MocraFastPath
import Synchronization

/// This member's copy of the control state and the shared cache.
///
/// Isolation: the Raft thread applies entries; any thread reads.
package final class ControlReplica: ReplicatedState {
    private struct State {
        var control = ControlMachine()
        var cache = CacheMachine()
        /// Cluster time minus this machine's monotonic clock. Within a term it only grows, so the
        /// estimate does not lose the commit latency at every entry.
        var clockOffsetMs = -ControlReplica.monotonicMs

        mutating func advance(by entry: ControlCodec.Entry) {
            let term = control.clockTerm
            control.advance(toMs: entry.timeMs, term: entry.term, generation: entry.generation)
            let offsetMs = control.nowMs - ControlReplica.monotonicMs
            clockOffsetMs = control.clockTerm == term ? max(clockOffsetMs, offsetMs) : offsetMs
        }
    }

    private let state = Mutex(State())
    private let onChange: @Sendable () -> Void

    /// - Parameter onChange: Called on the Raft thread after the control state has changed. Must not block.
    package init(onChange: @escaping @Sendable () -> Void) { self.onChange = onChange }

    private static var monotonicMs: Int64 { Int64(LoopInstant.now().nanoseconds / 1_000_000) }

    /// An estimate of the current cluster time.
    package var clusterTimeMs: Int64 { state.withLock { $0.clockOffsetMs } + Self.monotonicMs }

    /// The time for a new entry; 0 until this member's estimate has restarted in the term.
    func timestampMs(term: UInt64) -> Int64 {
        state.withLock { $0.control.clockTerm == term ? $0.clockOffsetMs + Self.monotonicMs : 0 }
    }

    /// Reads the local copy, which may be behind the leader's. `body` blocks the Raft thread.
    package func read<Value: Sendable>(_ body: (ControlMachine) -> Value) -> Value {
        state.withLock { body($0.control) }
    }

    /// The ids of the runs that changed since the last call.
    package func takeChangedRuns() -> Set<String> { state.withLock { $0.control.takeChangedRuns() } }

    /// The result of a cache read; nil if the key has expired by this member's clock but not yet in the log.
    func readCache(_ operation: CacheOperation) -> CacheResult? {
        let nowMs = clusterTimeMs
        return state.withLock { state in
            let result = state.cache.read(operation, atMs: state.control.nowMs)
            return result == state.cache.read(operation, atMs: nowMs) ? result : nil
        }
    }

    func cacheKeys(withPrefix prefix: String) -> [String] {
        state.withLock { $0.cache.keys(withPrefix: prefix) }
    }

    func cacheUsage(of operation: CacheOperation) -> AccountCacheUsage {
        state.withLock { $0.cache.usage(of: operation) }
    }

    package func apply(_ command: [UInt8], index: UInt64) throws(ClusterError) -> [UInt8] {
        let entry = try ControlCodec.entry(from: command)
        switch entry.kind {
        case .control:
            let command: ControlCommand = try ControlCodec.decode(entry.payload)
            let result = state.withLock { state in
                state.advance(by: entry)
                state.cache.expire(atMs: state.control.nowMs)
                return state.control.apply(command)
            }
            onChange()
            return ControlCodec.json(result)
        case .cache:
            guard let operation = CacheOperation(bytes: entry.payload) else { throw ControlCodec.malformed }
            return state.withLock { state in
                state.advance(by: entry)
                let (nowMs, generation) = (state.control.nowMs, state.control.generation)
                return state.cache.apply(operation, atMs: nowMs, generation: generation).bytes
            }
        }
    }

    package func snapshot() -> @Sendable () -> [UInt8] {
        let (control, cache) = state.withLock { ($0.control, $0.cache) }
        return { ControlCodec.snapshot(control, cache) }
    }

    package func restore(_ snapshot: [UInt8]) throws(ClusterError) {
        let (control, cache) = try ControlCodec.state(from: snapshot)
        state.withLock { state in
            (state.control, state.cache) = (control, cache)
            state.clockOffsetMs = control.nowMs - Self.monotonicMs
        }
        onChange()
    }
}

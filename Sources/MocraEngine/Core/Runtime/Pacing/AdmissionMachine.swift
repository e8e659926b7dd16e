import MocraFastPath

/// Why a lane may start no job, and until when.
struct LaneHold: Equatable {
    enum Reason { case suspended, sink, store, stage, load, outage, window }

    let reason: Reason
    /// Nil if an event ends it.
    var until: LoopInstant?
}

/// Decides whether a lane may start a job, by asking the process and then the path. If both agree, the
/// frontier chooses a host that its site allows.
struct AdmissionMachine {
    /// What the lane's other parts know at the moment of the question.
    struct Facts {
        /// The run is paused or stopping.
        var isSuspended: Bool = false
        /// Without the worker that asks.
        var busyWorkers: Int
        /// The end of the last handover of a shard.
        var handoverEnd: LoopInstant?
        var isPathDown: Bool = false
        var hasWindowQueue: Bool = false
    }

    /// What the lane has measured over the last second.
    struct Sample {
        var inFlight: Int
        var queued: Int
        /// What the window, the resolver or the proxies are short of.
        var pathLimit: Bottleneck?
        var isLoopBusy: Bool = false
        /// Whether the loops and the store's threads together fill their cores.
        var isProcessBusy: Bool = false
        /// Whether the working set stays small because its pages wait for the store.
        var isHeldByStore: Bool = false
    }

    var process: ProcessMachine
    var path: PathMachine = PathMachine()

    /// Nil if a job may start.
    func hold(_ facts: Facts, at now: @autoclosure () -> LoopInstant) -> LaneHold? {
        process.hold(facts, at: now()) ?? path.hold(facts)
    }

    /// Names the hold. Without one, the limit is where the lane's leased pages wait, or else its hosts.
    func limit(_ facts: Facts, _ sample: Sample, hosts: Bottleneck?, at now: LoopInstant) -> Bottleneck? {
        let store: Bottleneck = sample.isProcessBusy ? .cpu : .store
        let shortage = sample.pathLimit ?? (sample.isLoopBusy ? .cpu : nil)
        switch hold(facts, at: now)?.reason {
        case .suspended?: return nil
        case .sink?: return .sink
        case .store?: return store
        case .stage?: return .cpu
        case .load?: return shortage ?? process.load.cause
        // A window that is still growing has no limit to name.
        case .outage?, .window?: return shortage
        case nil: break
        }
        if process.sinkWaits > sample.inFlight { return .sink }
        if let shortage { return shortage }
        if sample.isHeldByStore { return store }
        let isExhausted = facts.busyWorkers >= process.load.limitMax
        if isExhausted || sample.queued == 0, 2 * process.commitWaits > facts.busyWorkers { return store }
        // The other workers without a fetch are parsing.
        if isExhausted { return 2 * sample.inFlight >= facts.busyWorkers ? .connections : .cpu }
        return hosts
    }
}

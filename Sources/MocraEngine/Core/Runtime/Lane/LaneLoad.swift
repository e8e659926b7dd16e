import MocraFastPath

/// A lane's workers, and what decides whether one may start a job.
///
/// Isolation: the lane that owns it.
final class LaneLoad {
    var admission: AdmissionMachine
    var workers: WorkerPool
    /// Nil for a downloader that has no network of ours.
    let loop: RingLoop?

    private let ordersHosts: Bool

    init(_ context: RunContext, _ lane: any DownloadLane) {
        let limits: RunLimits = context.limits
        let load = LoadLimitMachine(
            limitMax: limits.workersMax,
            context.lifeCycle.handover == nil ? .run(lanes: limits.laneCount) : .shard)
        admission = AdmissionMachine(
            process: ProcessMachine(
                load, sinkBytesMax: limits.sinkBytesMax, outputMemory: context.durable?.outbox.memory))
        workers = WorkerPool(limit: limits.workersMax)
        loop = (lane as? any NetworkLane)?.ringLoop
        ordersHosts = context.politeness.weights != nil
    }

    func mayWaitForWindow(inFlight: Int) -> Bool {
        loop?.hasWindowQueue == true
            || loop?.windowState.map { $0.limit != nil || 2 * inFlight > $0.share } ?? false
    }

    /// Looks for a queue that all responses share, which matters only if hosts have an order.
    func noteResponseTime(of download: borrowing Download, at now: LoopInstant) {
        let timing = download.timing
        guard ordersHosts, download.origin != .cache, timing.totalUs > 0 else { return }
        admission.process.load.responded(
            firstByteMs: timing.firstByteUs / 1_000, running: workers.busyCount, at: now)
    }
}

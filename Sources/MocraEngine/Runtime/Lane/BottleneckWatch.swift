import MocraFastPath
import Synchronization

/// A run's `LinkUseMachine`, which its lanes share.
final class LinkUseRecord: Sendable {
    fileprivate let machine: Mutex<LinkUseMachine> = Mutex(LinkUseMachine())
}

/// Finds out once a second what limits a lane, for as long as the lane has URLs.
///
/// Isolation: the lane that owns it.
final class BottleneckWatch {
    private static let intervalMs: Int = 1_000
    /// A loop that works for more than this share of the time has no CPU to spare.
    private static let busyShareMax: Double = 0.85

    /// Its action must call `sample`.
    var alarm: LaneAlarm
    private(set) var samples: BottleneckHistory = BottleneckHistory()

    private let loop: RingLoop?
    private var pages: Int = 0
    private var transfers: LinkUseMachine.Transfers = LinkUseMachine.Transfers()
    private var sampledAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var busyUs: Int = 0

    init(_ lane: any DownloadLane) {
        alarm = LaneAlarm(lane)
        loop = (lane as? any NetworkLane)?.ringLoop
    }

    func jobStarted() {
        if !alarm.isSet { beginInterval() }
    }

    /// - Parameter delayMs: The politeness delay of the page's host.
    func pageArrived(_ timing: DownloadTiming, bytes: Int, delayMs: Int) {
        pages += 1
        transfers.add(timing, bytes: bytes, delayMs: delayMs)
    }

    func sample(on lane: isolated CrawlLane) {
        alarm.fired()
        let hasWork = !lane.isStopping && lane.frontier.ledger.queued + lane.frontier.ledger.leased > 0
        let (ended, since) = (exchange(&transfers, with: LinkUseMachine.Transfers()), sampledAt)
        let isLinkBusy = lane.context.linkUse.machine.withLock { $0.sampled(ended, since: since, at: .now()) }
        samples.record(
            hasWork ? find(isLinkBusy: isLinkBusy, on: lane) : nil, pages: exchange(&pages, with: 0))
        lane.frontier.workingSet.sample(isLimitedByCPU: samples.current == .cpu)
        if hasWork { beginInterval() }
    }

    private func beginInterval() {
        sampledAt = .now()
        busyUs = loop?.busyUs ?? 0
        alarm.set(at: sampledAt.advanced(byMs: Self.intervalMs))
    }

    private func find(isLinkBusy: Bool, on lane: isolated CrawlLane) -> Bottleneck? {
        switch lane.reachability.outage?.part {
        case .resolver?: return .resolver
        case .network?: return .link
        case .proxy?: return .proxy
        case nil: if lane.context.isPaused { return nil }
        }
        let inFlight = lane.statistics.inFlight
        if lane.sinkGate.waitingCount > inFlight || !lane.sinkGate.isOpen { return .sink }
        switch loop?.windowState?.limit {
        case .link?: return .link
        case .bandwidth?: return .bandwidth
        case .connections?: return .connections
        case .memory?: return .memory
        case nil: break
        }
        let busyMs = Double((loop?.busyUs ?? 0) - busyUs) / 1_000
        if busyMs > Self.busyShareMax * Double(sampledAt.milliseconds(to: .now())) || lane.saturatedStages > 0
        {
            return .cpu
        }
        if lane.context.fetchRouter.proxies(of: nil)?.isExhausted == true { return .proxy }
        if lane.frontier.lookups.isBackedUp { return .resolver }
        // A worker without a fetch is parsing or committing.
        if lane.workers.isExhausted { return 2 * inFlight >= lane.workers.busyCount ? .connections : .cpu }
        // A window that is still growing limits nothing for long.
        guard lane.frontier.ledger.queued > 0, loop?.hasWindowQueue != true else { return nil }
        return isLinkBusy ? .link : .politeness
    }
}

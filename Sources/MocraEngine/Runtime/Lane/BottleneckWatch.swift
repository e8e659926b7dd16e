import Glibc
import MocraFastPath
import Synchronization

/// A run's `LinkUseMachine`, which its lanes share.
final class LinkUseRecord: Sendable {
    fileprivate let machine: Mutex<LinkUseMachine> = Mutex(LinkUseMachine())
}

/// Records once a second what limits a lane, for as long as the lane has URLs.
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
    private var processUs: Int = 0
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
        transfers.add(timing, bytes: bytes, delayMs: delayMs)
    }

    func sample(on lane: isolated CrawlLane) {
        alarm.fired()
        let hasWork = !lane.isStopping && lane.frontier.ledger.queued + lane.frontier.ledger.leased > 0
        let (ended, since) = (exchange(&transfers, with: LinkUseMachine.Transfers()), sampledAt)
        let isLinkBusy = lane.context.linkUse.machine.withLock { $0.sampled(ended, since: since, at: .now()) }
        samples.record(hasWork ? reason(isLinkBusy: isLinkBusy, on: lane) : nil)
        lane.frontier.workingSet.sample(isLimitedByCPU: samples.current == .cpu || samples.current == .store)
        if hasWork { beginInterval() }
    }

    private func beginInterval() {
        sampledAt = .now()
        busyUs = loop?.busyUs ?? 0
        processUs = clock()
        alarm.set(at: sampledAt.advanced(byMs: Self.intervalMs))
    }

    private func reason(isLinkBusy: Bool, on lane: isolated CrawlLane) -> Bottleneck? {
        switch lane.reachability.outage?.part {
        case .resolver?: return .resolver
        case .network?: return .link
        case .proxy?: return .proxy
        case nil: break
        }
        switch lane.currentHold {
        case .paused?, .stopping?, .outage?: return nil
        case .sink?: return .sink
        case .store?: return storeLimit(on: lane)
        case .stage?: return .cpu
        // A window that is still growing limits nothing for long.
        case .window?: return windowLimit ?? (isLoopBusy ? .cpu : nil)
        case .sharedQueue?: return windowLimit ?? (isLoopBusy ? .cpu : .link)
        case nil: return waitOfPages(isLinkBusy: isLinkBusy, on: lane)
        }
    }

    /// The lane may start jobs, so the limit is where its leased pages wait, or else its queued ones.
    private func waitOfPages(isLinkBusy: Bool, on lane: isolated CrawlLane) -> Bottleneck? {
        let (inFlight, queued) = (lane.statistics.inFlight, lane.frontier.ledger.queued)
        if lane.sinkGate.waitingCount > inFlight { return .sink }
        if let windowLimit { return windowLimit }
        if isLoopBusy { return .cpu }
        if lane.context.fetchRouter.proxies(of: nil)?.isExhausted == true { return .proxy }
        if lane.frontier.lookups.isBackedUp { return .resolver }
        if lane.workers.isExhausted || queued == 0, 2 * lane.storeWaits.commits > lane.workers.busyCount {
            return storeLimit(on: lane)
        }
        // The other workers without a fetch are parsing.
        if lane.workers.isExhausted { return 2 * inFlight >= lane.workers.busyCount ? .connections : .cpu }
        if isLinkBusy { return .link }
        let limit = lane.frontier.siteLimit(at: .now())
        // A module's rate postpones requests as a retry does.
        return limit == .backoff && lane.context.politeness.hasModuleRates ? .politeness : limit
    }

    private var windowLimit: Bottleneck? {
        switch loop?.windowState?.limit {
        case .link?: .link
        case .bandwidth?: .bandwidth
        case .connections?: .connections
        case .memory?: .memory
        case nil: nil
        }
    }

    private var isLoopBusy: Bool { isBusy(us: (loop?.busyUs ?? 0) - busyUs) }

    /// The store's threads share the cores of the loops.
    private func storeLimit(on lane: isolated CrawlLane) -> Bottleneck {
        isBusy(us: (clock() - processUs) / lane.context.limits.laneCount) ? .cpu : .store
    }

    private func isBusy(us: Int) -> Bool {
        Double(us) / 1_000 > Self.busyShareMax * Double(sampledAt.milliseconds(to: .now()))
    }
}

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
        let now = LoopInstant.now()
        var sample = AdmissionMachine.Sample(
            inFlight: lane.statistics.inFlight, queued: lane.frontier.ledger.queued, pathLimit: windowLimit,
            isLoopBusy: isBusy(us: (loop?.busyUs ?? 0) - busyUs),
            isProcessBusy: isBusy(us: (clock() - processUs) / lane.context.limits.laneCount),
            isHeldByStore: lane.frontier.workingSet.isHeldByStore)
        if sample.pathLimit == nil, !sample.isLoopBusy {
            if lane.frontier.lookups.isBackedUp, loop?.hasWindowQueue != true { sample.pathLimit = .resolver }
            if lane.context.fetchRouter.proxies(of: nil)?.isExhausted == true { sample.pathLimit = .proxy }
        }
        let limit = lane.admission.limit(lane.facts, sample, at: now) {
            isLinkBusy ? .link : SiteMachine.limit(of: lane.frontier.hosts, lane.frontier.workingSet, at: now)
        }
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

    private func isBusy(us: Int) -> Bool {
        Double(us) / 1_000 > Self.busyShareMax * Double(sampledAt.milliseconds(to: .now()))
    }
}

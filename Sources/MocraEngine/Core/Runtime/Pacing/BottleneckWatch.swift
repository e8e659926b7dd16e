import Glibc
import MocraFastPath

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

    private let context: RunContext
    private let queue: LaneQueue
    private let statistics: LaneStatistics
    private let load: LaneLoad
    private let control: LaneControl
    private let reachability: Reachability
    private let loop: RingLoop?
    private var processUs: Int = 0
    private var sampledAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var busyUs: Int = 0
    private var starvation: ThreadStarvation = ThreadStarvation()

    init(_ parts: LaneParts, _ reachability: Reachability) {
        alarm = LaneAlarm(parts.lane)
        context = parts.context
        queue = parts.queue
        statistics = parts.statistics
        load = parts.load
        control = parts.control
        self.reachability = reachability
        loop = parts.load.loop
    }

    /// Call it when the lane begins a job, or waits for a host.
    func start() {
        if !alarm.isSet { beginInterval() }
    }

    /// - Parameter hosts: What the lane's hosts have waited for since the last call.
    func sample(hosts: Bottleneck?, _ facts: AdmissionMachine.Facts) {
        alarm.fired()
        let urls = queue.frontier.ledger.queued + queue.frontier.ledger.leased
        // A lane without URLs can have a robots.txt that another lane's host has redirected to.
        let hasWork = !control.isStopping && (urls > 0 || queue.frontier.robotsQueue.first != nil)
        samples.record(hasWork ? reason(hosts: hosts, facts) : nil)
        queue.frontier.workingSet.sample(isLimitedByCPU: samples.current == .cpu || samples.current == .store)
        if hasWork { beginInterval() }
    }

    private func beginInterval() {
        sampledAt = .now()
        busyUs = loop?.busyUs ?? 0
        processUs = clock()
        alarm.set(at: sampledAt.advanced(byMs: Self.intervalMs))
    }

    private func reason(hosts: Bottleneck?, _ facts: AdmissionMachine.Facts) -> Bottleneck? {
        switch reachability.outage?.part {
        case .resolver?: return .resolver
        case .network?: return .link
        case .proxy?: return .proxy
        case nil: break
        }
        let now = LoopInstant.now()
        var sample = AdmissionMachine.Sample(
            inFlight: statistics.inFlight, queued: queue.frontier.ledger.queued, pathLimit: windowLimit,
            isLoopBusy: isBusy(us: (loop?.busyUs ?? 0) - busyUs),
            isProcessBusy: isBusy(us: (clock() - processUs) / context.limits.laneCount),
            isHeldByStore: queue.frontier.workingSet.isHeldByStore)
        if sample.pathLimit == nil, !sample.isLoopBusy {
            if queue.frontier.lookups.isBackedUp, loop?.hasWindowQueue != true {
                sample.pathLimit = .resolver
            }
            if context.network.router.proxies(of: nil)?.isExhausted == true { sample.pathLimit = .proxy }
        }
        let limit = load.admission.limit(facts, sample, hosts: hosts, at: now)
        guard limit == .link else { return limit }
        // The link is inferred from delays, which busy cores cause too.
        let isStarved = starvation.isStarved(at: now)
        if isStarved || sample.isLoopBusy || sample.isProcessBusy { return .cpu }
        // Slow first bytes alone may come from a proxy, or from a server that the sites share.
        guard sample.pathLimit != .link else { return .link }
        return context.network.router.proxies(of: nil) == nil ? .sites : .proxy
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

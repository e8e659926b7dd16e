import MocraFastPath
import TestSupport
import Testing

@testable import MocraEngine
@testable import MocraModel

/// Crawls a planted web in virtual time. The frontiers, rate groups and retry policy make every decision.
struct SimulatedCrawl {
    private struct Event: Comparable, Sendable {
        enum Kind: Equatable {
            case wake, tick
            case response(RequestID, status: Int, retryAfterMs: Int?, startedAt: LoopInstant)
            case failure(RequestID, FetchFailure)
        }

        let at: LoopInstant
        let sequence: Int
        let lane: Int
        let kind: Kind

        static func < (left: Event, right: Event) -> Bool {
            (left.at, left.sequence) < (right.at, right.sequence)
        }
    }

    /// When each healthy page arrived.
    private(set) var arrivalsMs: [Int] = []
    private(set) var wrongErrors = 0
    private(set) var earlyRequests = 0
    /// The responses of rate-limited sites after the first minute.
    private(set) var limited = (served: 0, refused: 0)
    private(set) var web: PlantedWeb
    private var frontiers: [FrontierMachine<Int>] = []
    private var classifiers: [ResponseClassifier] = []
    private var alarms: [LoopInstant?]
    private var allowedAtMs: [Int]
    private var events = MinHeap<Event>()
    private var sequence = 0
    private var pagesLeft = 0
    private var random: SeededRandom
    private let start = LoopInstant(nanoseconds: 1_000_000_000_000)
    private var now: LoopInstant

    var elapsedMs: Int { start.milliseconds(to: now) }

    /// The ideal time over the time until 99% of the healthy pages had arrived.
    var efficiency: Double {
        let index = (web.sites.filter(\.isHealthy).map(\.pages).reduce(0, +) - 1) * 99 / 100
        return index < arrivalsMs.count ? Double(web.idealMs) / Double(arrivalsMs[index]) : 0
    }

    /// Runs until every page has ended, or for two hours.
    init(_ web: PlantedWeb, seed: UInt64 = 1) throws {
        self.web = web
        now = start
        random = SeededRandom(seed: seed)
        alarms = Array(repeating: nil, count: web.lanes)
        allowedAtMs = Array(repeating: 0, count: web.sites.count)
        let limits = FrontierLimits(
            delayMs: web.delayMs, perHostConcurrency: web.concurrency, obeysRobots: false, guardsTraps: false)
        let (groups, addresses) = (RateGroups(), AddressLimiters(fetchesMax: 1_000))
        let budget = FailureBudget()
        for lane in 0..<web.lanes {
            frontiers.append(FrontierMachine(limits, places: addresses, lane: lane))
            frontiers[lane].rateGroups = groups
            frontiers[lane].failureBudget = budget
            let errors = ErrorPolicyMachine(ErrorPolicy(requestMaxRetries: 3), budget: RunContext.retryBudget)
            classifiers.append(ResponseClassifier(errors: errors, maxRedirects: 5))
            schedule(.tick, lane: lane, at: now)
        }
        for (index, site) in web.sites.enumerated() {
            for page in 0..<site.pages {
                let url = try WebURL("http://\(site.name)/\(page)")
                _ = frontiers[index % web.lanes].discover(
                    FrontierCandidate(url: url, identity: nil, depth: page / 10, priority: 0, payload: index))
            }
            pagesLeft += site.pages
        }
        while pagesLeft > 0, elapsedMs < 7_200_000, let event = events.first {
            _ = events.removeFirst()
            now = event.at
            handle(event.kind, event.lane)
            pump(event.lane)
        }
    }

    private mutating func schedule(_ kind: Event.Kind, lane: Int, at instant: LoopInstant) {
        sequence += 1
        events.insert(Event(at: instant, sequence: sequence, lane: lane, kind: kind))
    }

    private mutating func pump(_ lane: Int) {
        while true {
            switch frontiers[lane].next(at: now) {
            case .fetch(let id): send(id, lane)
            case .fail(let id, _, _): end(id, lane, hasArrived: false)
            case .lookup(let url, let host):
                let number = web.sites.first { $0.name == url.host }?.address ?? 0
                frontiers[lane].found(host, at: InternetAddress("11.0.\(number / 256).\(number % 256)"))
            case .wait(let instant):
                guard alarms[lane].map({ $0 <= now || instant < $0 }) ?? true else { return }
                alarms[lane] = instant
                return schedule(.wake, lane: lane, at: instant)
            case .idle: return
            case .fetchRobots, .skip, .setAside: preconditionFailure("nothing here asks for that")
            }
        }
    }

    private mutating func send(_ id: RequestID, _ lane: Int) {
        let entry = frontiers[lane].entry(id)
        let (site, nowMs) = (web.sites[entry.payload], elapsedMs)
        if entry.starts == 1 { classifiers[lane].errors.began(at: now) }
        frontiers[lane].requestLeft(id, at: now)
        if nowMs < allowedAtMs[entry.payload] { earlyRequests += 1 }
        allowedAtMs[entry.payload] = nowMs + web.delayMs
        var status = 200
        var retryAfterMs: Int?
        switch site.fault {
        case .hangs, .resets:
            let failure = FetchFailure(
                kind: site.fault == .hangs ? .timeoutFirstByte : .reset, message: "", isRetryable: true)
            let waitMs = site.fault == .hangs ? 15_000 : site.latencyMs
            return schedule(.failure(id, failure), lane: lane, at: now.advanced(byMs: waitMs))
        case .always(let refusal): status = refusal
        case .random(let refusal, let share):
            if Double.random(in: 0..<1, using: &random) < share { status = refusal }
        case .outage(let range): if range.contains(nowMs) { status = 503 }
        case nil: break
        }
        if let limit = site.limit {
            if !web.limits[limit].allows(atMs: nowMs) {
                (status, retryAfterMs) = (429, web.limits[limit].retryAfterMs)
            }
            if nowMs >= 60_000 { if status == 200 { limited.served += 1 } else { limited.refused += 1 } }
        }
        let latencyMs = site.latencyMs * Int.random(in: 90...110, using: &random) / 100
        schedule(
            .response(id, status: status, retryAfterMs: retryAfterMs, startedAt: now), lane: lane,
            at: now.advanced(byMs: latencyMs))
    }

    private mutating func handle(_ kind: Event.Kind, _ lane: Int) {
        switch kind {
        case .wake: break
        case .tick:
            _ = frontiers[lane].abandonExpiredHosts(at: now)
            if frontiers[lane].requestsHeld > 0 { schedule(.tick, lane: lane, at: now.advanced(byMs: 1_000)) }
        case .failure(let id, let failure):
            frontiers[lane].fetchEnded(id, sentAt: now, HostReport(failure, at: now))
            let (progress, jitter) = (progress(id, lane), random.next())
            follow(classifiers[lane].failed(failure, progress, random: jitter, at: now).step, id, lane)
        case .response(let id, let status, let retryAfterMs, let startedAt):
            let report = HostReport(status: status, afterMs: Double(startedAt.milliseconds(to: now)), at: now)
            frontiers[lane].fetchEnded(id, sentAt: nil, report)
            if let retryAfterMs {
                let site = frontiers[lane].entry(id).payload
                allowedAtMs[site] = max(allowedAtMs[site], elapsedMs + retryAfterMs)
            }
            let (progress, jitter) = (progress(id, lane), random.next())
            let verdict = classifiers[lane].answered(
                status, redirectTarget: nil, retryAfterMs: retryAfterMs, progress, random: jitter, at: now)
            let response = SiteResponse(status: status, retryAfterMs: retryAfterMs, startedAt: startedAt)
            let (step, pauseMs) = frontiers[lane].amend(verdict.step, of: id, after: response, at: now)
            for case let ms? in [retryAfterMs, pauseMs] { hold(id, lane, forMs: ms) }
            follow(step, id, lane)
        }
    }

    private func progress(_ id: RequestID, _ lane: Int) -> ResponseClassifier.Progress {
        let entry = frontiers[lane].entry(id)
        return .init(host: entry.url.host, retries: entry.retries, localRetries: entry.localRetries)
    }

    private mutating func follow(_ step: ResponseClassifier.Step, _ id: RequestID, _ lane: Int) {
        switch step {
        case .retry(let afterMs, let blocksHost):
            if blocksHost { hold(id, lane, forMs: afterMs) }
            frontiers[lane].retry(id, notBefore: now.advanced(byMs: afterMs))
        case .retryLocally(let afterMs):
            frontiers[lane].retry(id, notBefore: now.advanced(byMs: afterMs), after: .machine)
        default: end(id, lane, hasArrived: step == .parse)
        }
    }

    private mutating func hold(_ id: RequestID, _ lane: Int, forMs ms: Int) {
        let url = frontiers[lane].entry(id).url
        frontiers[lane].block(hostOf: url, until: now.advanced(byMs: ms))
    }

    private mutating func end(_ id: RequestID, _ lane: Int, hasArrived: Bool) {
        if hasArrived {
            arrivalsMs.append(elapsedMs)
        } else if web.sites[frontiers[lane].entry(id).payload].isHealthy {
            wrongErrors += 1
        }
        frontiers[lane].finish(id)
        pagesLeft -= 1
    }
}

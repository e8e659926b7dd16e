import CMocraIO
import HeapModule
import MocraFastPath
import TestSupport

@testable import MocraCore
@testable import MocraEngine
@testable import MocraModel

/// Crawls a planted web in virtual time. The product's machines make every decision.
final class SimulatedCrawl {
    private final class Lane {
        var frontier: FrontierMachine<Int>
        var admission: AdmissionMachine
        var classifier = ResponseClassifier(
            errors: ErrorPolicyMachine(ErrorPolicy(requestMaxRetries: 3), budget: RunRetries.budget),
            maxRedirects: 5)
        var backlog = CommitBacklog<Fetch>()
        var facts = AdmissionMachine.Facts(busyWorkers: 0)
        var history = BottleneckHistory()
        var inFlight = 0
        var hadWork = true
        var alarm: LoopInstant?

        init(_ frontier: FrontierMachine<Int>, of lanes: Int) {
            self.frontier = frontier
            admission = AdmissionMachine(
                process: ProcessMachine(
                    LoadLimitMachine(limitMax: RunContext.workersLimit, .run(lanes: lanes))))
        }
    }

    private struct Fetch {
        let lane: Lane
        let id: RequestID
        let entry: RequestEntry<Int>
        var startedAt: LoopInstant
        var isNewConnection = false
        var firstByteMs = 0
    }

    private static let linksPerPage = 400

    /// When each healthy page reached the sink.
    private(set) var arrivalsMs: [Int] = []
    private(set) var wrongErrors = 0
    private(set) var earlyRequests = 0
    /// When each site got its requests for pages.
    private(set) var requestsMs: [[Int]]
    private(set) var abandoned: [AbandonedHost] = []
    /// The responses of rate-limited sites after the first two minutes.
    private(set) var limited = (served: 0, refused: 0)
    private(set) var elapsedMs = 0
    private var web: PlantedWeb
    private var lanes: [Lane] = []
    private var link: SimulatedLink<Fetch>
    private var windowQueue: ArraySlice<Fetch> = []
    private var confirmation = ConfirmationMachine()
    private var failed: [WebURL: (count: Int, at: LoopInstant)] = [:]
    private var sinkLag = SinkLagMachine()
    private var sinkWaiters: [Lane] = []
    private var freeAtMs = (disk: 0.0, sink: 0.0)
    private var allowedAtMs: [Int]
    private var connectedUntilMs: [Int]
    private var indices: [Substring: Int] = [:]
    private var events: [Int: [() -> Void]] = [:]
    private var dueMs = Heap<Int>()
    private var pagesLeft = 0
    private var random: SeededRandom
    private let start = LoopInstant(nanoseconds: 1_000_000_000_000)

    private var now: LoopInstant { start.advanced(byMs: elapsedMs) }

    /// The ideal time over the time until 99% of the healthy pages had arrived.
    var efficiency: Double {
        let index = (web.sites.filter(\.isHealthy).map(\.pages).reduce(0, +) - 1) * 99 / 100
        return index < arrivalsMs.count ? Double(web.idealMs) / Double(arrivalsMs[index]) : 0
    }

    var limitedBy: Bottleneck? { lanes.reduce(into: BottleneckHistory()) { $0.add($1.history) }.main }

    /// Runs until every page has ended, or for two hours.
    init(_ web: PlantedWeb, seed: UInt64 = 1, patienceMs: Int? = nil) throws {
        self.web = web
        random = SeededRandom(seed: seed)
        link = SimulatedLink(web, at: start)
        allowedAtMs = Array(repeating: 0, count: web.sites.count)
        connectedUntilMs = allowedAtMs
        requestsMs = Array(repeating: [], count: web.sites.count)
        let limits = FrontierLimits(
            delayMs: web.delayMs, perHostConcurrency: web.concurrency, adaptsDelay: web.adapts,
            obeysRobots: web.obeysRobots, guardsTraps: false,
            poolSize: 8_192)
        let places = AddressLimiters(fetchesMax: .max)
        var sites = SiteMachine(limits)
        sites.rateGroups = web.adapts ? RateGroups() : nil
        sites.failureBudget = FailureBudget(patienceMs: patienceMs)
        lanes = (0..<web.lanes).map { Lane(FrontierMachine(limits, places: places, lane: $0), of: web.lanes) }
        for lane in lanes { lane.frontier.sites = sites }
        for (index, site) in web.sites.enumerated() {
            indices[site.name[...]] = index
            for page in 0..<site.pages {
                let url = try WebURL("http://\(site.name)/\(page)")
                _ = lanes[index % web.lanes].frontier.discover(
                    FrontierCandidate(url: url, identity: nil, depth: page / 10, priority: 0, payload: index))
            }
            pagesLeft += site.pages
        }
        for lane in lanes { pump(lane) }
        while pagesLeft > 0, elapsedMs < 7_200_000 {
            let tickMs = SimulatedLink<Fetch>.tickMs
            elapsedMs = min(dueMs.min ?? .max, (elapsedMs / tickMs + 1) * tickMs)
            while dueMs.min == elapsedMs { _ = dueMs.popMin() }
            while let due = events.removeValue(forKey: elapsedMs) { for event in due { event() } }
            guard elapsedMs % tickMs == 0 else { continue }
            for fetch in link.tick(at: now) { responded(fetch, status: 200) }
            continueWindow()
            if elapsedMs % 1_000 == 0 {
                for lane in lanes where exchange(&lane.hadWork, with: lane.frontier.requestsHeld > 0) {
                    tick(lane)
                }
            }
        }
        events = [:]
    }

    private func after(ms: Int, _ event: @escaping () -> Void) {
        let atMs = elapsedMs + max(1, ms)
        if events[atMs] == nil { dueMs.insert(atMs) }
        events[atMs, default: []].append(event)
    }

    // MARK: Lanes

    private func tick(_ lane: Lane) {
        let sample = AdmissionMachine.Sample(
            inFlight: lane.inFlight, queued: lane.frontier.ledger.queued, pathLimit: link.limit(at: now))
        let (reason, hasWorkingHost) = lane.frontier.takeWaits(at: now)
        lane.history.record(lane.admission.limit(lane.facts, sample, hosts: reason, at: now))
        let isBusy = hasWorkingHost || lane.admission.hold(lane.facts, at: now) != nil
        let hosts = lane.frontier.abandonExpiredHosts(isBusy: isBusy, at: now)
        for ticket in hosts.flatMap(\.tickets) {
            lane.frontier.robotsKnown(.disallowAll, of: ticket.home, at: now)
        }
        abandoned += hosts
        if !hosts.isEmpty { pump(lane) }
    }

    private func pump(_ lane: Lane) {
        while lane.facts.busyWorkers < RunContext.workersLimit {
            if let hold = lane.admission.hold(lane.facts, at: now) { return wake(lane, at: hold.until) }
            switch lane.frontier.next(at: now) {
            case .fetch(let id):
                let fetch = Fetch(lane: lane, id: id, entry: lane.frontier.entry(id), startedAt: now)
                if fetch.entry.starts == 1 { lane.classifier.errors.began(at: now) }
                lane.facts.busyWorkers += 1
                lane.inFlight += 1
                lane.facts.hasWindowQueue = !link.hasPlace || !windowQueue.isEmpty
                if lane.facts.hasWindowQueue { windowQueue.append(fetch) } else { send(fetch) }
            case .fail(let id, _, _), .skip(let id, _): giveUp(id, lane)
            case .fetchRobots(let ticket): fetchRobots(ticket, lane)
            case .lookup(let url, let host):
                let number = web.sites[indices[url.host] ?? 0].address
                lane.frontier.found(host, at: InternetAddress("11.0.\(number / 256).\(number % 256)"))
            case .wait(let instant): return wake(lane, at: instant)
            case .idle: return
            case .setAside: preconditionFailure("nothing here asks for that")
            }
        }
    }

    private func wake(_ lane: Lane, at instant: LoopInstant?) {
        guard let instant, lane.alarm.map({ $0 <= now || instant < $0 }) ?? true else { return }
        lane.alarm = instant
        after(ms: now.milliseconds(to: instant)) { self.pump(lane) }
    }

    private func continueWindow() {
        while link.hasPlace, let fetch = windowQueue.popFirst() {
            if fetch.lane.frontier.maySend(fetch.id, at: now) { send(fetch) } else { putBack(fetch) }
            fetch.lane.facts.hasWindowQueue = false
            pump(fetch.lane)
        }
        if !windowQueue.isEmpty { link.sample.is_full = true }
    }

    private func putBack(_ fetch: Fetch) {
        fetch.lane.frontier.fetchEnded(fetch.id, sentAt: now)
        fetch.lane.frontier.retry(
            fetch.id, notBefore: now.advanced(byMs: ResponseClassifier.localRetryMs), after: .machine)
        fetch.lane.inFlight -= 1
        fetch.lane.facts.busyWorkers -= 1
    }

    // MARK: Sites

    private func countRequest(to site: Int) {
        if elapsedMs < allowedAtMs[site] { earlyRequests += 1 }
        allowedAtMs[site] = elapsedMs + web.delayMs
    }

    private func fetchRobots(_ ticket: RobotsTicket, _ lane: Lane) {
        let index = indices[ticket.url.host] ?? 0
        countRequest(to: index)
        lane.frontier.robotsRequestLeft(ticket, at: now)
        var (status, retryAfterMs): (Int, Int?) = (404, nil)
        switch web.sites[index].fault {
        case .outage(let range, let error) where range.contains(elapsedMs): status = error
        case .maintenance(ofRobots: true): (status, retryAfterMs) = (503, 3_600_000)
        default: break
        }
        let response = SiteResponse(status: status, retryAfterMs: retryAfterMs, startedAt: now)
        after(ms: web.sites[index].latencyMs) { self.robotsResponded(response, ticket, lane) }
    }

    private func robotsResponded(_ response: SiteResponse, _ ticket: RobotsTicket, _ lane: Lane) {
        lane.frontier.robotsFetchEnded(ticket, sentAt: nil)
        obey(response.retryAfterMs, ticket.url, lane)
        var step = OriginRobotsMachine(policy: ErrorPolicy()).step(
            ticket, .status(response.status, location: nil, retryAfterMs: response.retryAfterMs),
            random: random.next())
        _ = lane.frontier.robotsResponded(response, to: ticket, at: now)
        if step == .disallowAll, lane.frontier.sites.failureBudget?.applies == true {
            step = lane.frontier.furtherRobotsRetry(ticket, at: now) ?? step
        }
        if case .fetch(let next, let afterMs, _) = step {
            lane.frontier.enqueue(next, notBefore: now.advanced(byMs: afterMs))
        } else {
            lane.frontier.robotsKnown(step == .allowAll ? .allowAll : .disallowAll, of: ticket.home, at: now)
        }
        pump(lane)
    }

    private func obey(_ retryAfterMs: Int?, _ url: WebURL, _ lane: Lane) {
        guard let retryAfterMs, let site = indices[url.host] else { return }
        allowedAtMs[site] = max(allowedAtMs[site], elapsedMs + retryAfterMs)
        lane.frontier.block(hostOf: url, until: now.advanced(byMs: retryAfterMs))
    }

    private func send(_ leased: Fetch) {
        var fetch = leased
        let index = fetch.entry.payload
        let site = web.sites[index]
        link.inFlight += 1
        fetch.lane.frontier.requestLeft(fetch.id, at: now)
        countRequest(to: index)
        requestsMs[index].append(elapsedMs)
        fetch.firstByteMs = site.latencyMs * Int.random(in: 90...110, using: &random) / 100 + link.queueMs
        fetch.isNewConnection = elapsedMs >= connectedUntilMs[index]
        if fetch.isNewConnection, site.fault != .dropsSYNs { link.connected(to: site) }
        let chance = Double.random(in: 0..<1, using: &random)
        var status = 200
        var retryAfterMs: Int?
        switch site.fault {
        case .hangs: return after(ms: 15_000) { self.fail(fetch, .timeoutFirstByte) }
        case .dropsSYNs: return after(ms: 5_000) { self.fail(fetch, .timeoutConnect) }
        case .lossy(let share) where chance >= share: break
        case .resets, .lossy: return after(ms: fetch.firstByteMs) { self.fail(fetch, .reset) }
        case .always(let refusal): status = refusal
        case .random(let refusal, let share): if chance < share { status = refusal }
        case .outage(let range, let error): if range.contains(elapsedMs) { status = error }
        case .maintenance:
            status = 503
            retryAfterMs = 3_600_000
        case .pauses(let range):
            guard range.contains(elapsedMs) else { break }
            status = 429
            retryAfterMs = range.upperBound - elapsedMs
        case .unreachable(let range):
            if range.contains(elapsedMs) { return after(ms: 5_000) { self.fail(fetch, .timeoutConnect) } }
        case .refusesSomePages: if Int(fetch.entry.url.path.dropFirst()) == 1 + index % 8 { status = 429 }
        case .timesOut(let share):
            if chance < share { return after(ms: 15_000) { self.fail(fetch, .timeoutFirstByte) } }
        case .slows(let range): if range.contains(elapsedMs) { fetch.firstByteMs *= 10 }
        case nil: break
        }
        if let limit = site.limit {
            if !web.limits[limit].allows(atMs: elapsedMs) {
                status = 429
                retryAfterMs = web.limits[limit].retryAfterMs
            }
            if elapsedMs >= 120_000 { if status == 200 { limited.served += 1 } else { limited.refused += 1 } }
        }
        after(ms: fetch.firstByteMs) { [self] in
            if status == 200, link.carries(fetch, from: site) { return }
            responded(fetch, status: status, retryAfterMs: retryAfterMs)
        }
    }

    private func responded(_ fetch: Fetch, status: Int, retryAfterMs: Int? = nil) {
        let (lane, site) = (fetch.lane, fetch.entry.payload)
        connectedUntilMs[site] = elapsedMs + 5_000
        if fetch.isNewConnection {
            link.sample.responses += 1
            confirmation.responded(startedAt: fetch.startedAt, at: now)
        }
        if let earlier = failed.removeValue(forKey: fetch.entry.url),
            confirmation.recovered(site: site, failures: earlier.count),
            earlier.at.nanoseconds >= link.window.cut_ns
        {
            link.sample.recoveries += 1
        }
        lane.frontier.fetchEnded(
            fetch.id, sentAt: nil, HostReport(status: status, afterMs: Double(fetch.firstByteMs), at: now))
        obey(retryAfterMs, fetch.entry.url, lane)
        let verdict = lane.classifier.answered(
            status, redirectTarget: nil, retryAfterMs: retryAfterMs, progress(fetch), random: random.next(),
            at: now)
        let response = SiteResponse(status: status, retryAfterMs: retryAfterMs, startedAt: fetch.startedAt)
        follow(lane.frontier.amend(verdict.step, of: fetch.id, after: response, at: now), fetch)
    }

    private func fail(_ fetch: Fetch, _ kind: ErrorKind) {
        let (lane, entry) = (fetch.lane, fetch.entry)
        connectedUntilMs[entry.payload] = 0
        let failure = FetchFailure(kind: kind, message: "", isRetryable: true)
        let isExcused = link.window.troubled_ns >= fetch.startedAt.nanoseconds
        if !isExcused { failed[entry.url] = (1 + (failed[entry.url]?.count ?? 0), fetch.startedAt) }
        let provisional = ProvisionalFailure(
            startedAt: fetch.startedAt, isExcused: isExcused,
            isInCluster: !isExcused
                && confirmation.failed(site: entry.payload, startedAt: fetch.startedAt, at: now),
            isConnectFailure: failure.isConnectFailure)
        lane.frontier.fetchEnded(
            fetch.id, sentAt: now, provisional.concernsHost ? HostReport(failure, at: now) : nil)
        if let ms = provisional.freeRetryMs(freeAttemptsUsed: entry.localRetries) {
            return follow(.retryLocally(afterMs: ms), fetch)
        }
        var step = lane.classifier.failed(failure, progress(fetch), random: random.next(), at: now).step
        if case .fail = step,
            case .retry(let ms) = provisional.verdict(
                &confirmation, retries: entry.retries, freeAttemptsUsed: entry.localRetries, at: now)
        {
            step = .retryLocally(afterMs: ms)
        }
        follow(step, fetch)
    }

    private func progress(_ fetch: Fetch) -> ResponseClassifier.Progress {
        .init(
            host: fetch.entry.url.host, retries: fetch.entry.retries, localRetries: fetch.entry.localRetries)
    }

    private func follow(_ step: ResponseClassifier.Step, _ fetch: Fetch) {
        let lane = fetch.lane
        link.inFlight -= 1
        lane.inFlight -= 1
        switch step {
        case .retry(let ms, let blocksHost):
            if blocksHost {
                lane.frontier.block(hostOf: fetch.entry.url, until: now.advanced(byMs: ms), for: .backoff)
            }
            let (waitMs, cause) = lane.frontier.planRetry(of: fetch.id, afterMs: ms, at: now)
            lane.frontier.retry(fetch.id, notBefore: now.advanced(byMs: waitMs), after: cause)
        case .retryLocally(let ms):
            lane.frontier.retry(fetch.id, notBefore: now.advanced(byMs: ms), after: .machine)
        case .parse:
            lane.admission.process.backlogWaits += 1
            if lane.backlog.isFull { lane.backlog.wait(fetch) } else { commit(fetch) }
        default: giveUp(fetch.id, lane)
        }
        if step != .parse { lane.facts.busyWorkers -= 1 }
        continueWindow()
        pump(lane)
    }

    private func giveUp(_ id: RequestID, _ lane: Lane) {
        if web.sites[lane.frontier.entry(id).payload].isHealthy { wrongErrors += 1 }
        lane.frontier.bury(id)
        pagesLeft -= 1
    }

    // MARK: The disk and the sink

    private func commit(_ fetch: Fetch?) {
        guard let fetch, case let lane = fetch.lane else { return }
        lane.admission.process.backlogWaits -= 1
        lane.admission.process.commitWaits += 1
        freeAtMs.disk = max(freeAtMs.disk, Double(elapsedMs)) + 1_000 / web.diskRate
        after(ms: Int(freeAtMs.disk) - elapsedMs) { [self] in
            lane.admission.process.commitWaits -= 1
            commit(lane.backlog.add(-Self.linksPerPage))
            lane.frontier.finish(fetch.id)
            deliver(from: lane)
            pump(lane)
        }
        commit(lane.backlog.add(Self.linksPerPage))
    }

    private func deliver(from lane: Lane) {
        sinkLag.queued()
        if sinkLag.isFull {
            lane.admission.process.beginSinkWait()
            sinkWaiters.append(lane)
        } else {
            lane.facts.busyWorkers -= 1
        }
        freeAtMs.sink = max(freeAtMs.sink, Double(elapsedMs)) + 1_000 / web.sinkRate
        after(ms: Int(freeAtMs.sink) - elapsedMs) { [self, queuedAt = now] in
            arrivalsMs.append(elapsedMs)
            pagesLeft -= 1
            sinkLag.written(queuedAt: queuedAt, at: now)
            while !sinkLag.isFull, let waiter = sinkWaiters.popLast() {
                waiter.admission.process.endSinkWait(&waiter.frontier.workingSet, at: now)
                waiter.facts.busyWorkers -= 1
                pump(waiter)
            }
        }
    }
}

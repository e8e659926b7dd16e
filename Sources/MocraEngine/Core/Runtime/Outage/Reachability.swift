import MocraFastPath

/// Tells a lane whose fault a failed fetch is, pauses it during an outage, and keeps it from dead addresses.
///
/// Isolation: the lane that owns it.
final class Reachability {
    /// Whose fault a failed fetch is.
    enum Finding {
        /// No fault of ours could have caused it.
        case site
        /// The caller queues the work again, at no cost and as often as it takes.
        case outage
        case provisional(ProvisionalFailure)
        /// A bare domain refuses HTTPS and accepts HTTP. The failure is final, so that the fallback follows.
        case onlyHTTP

        var provisional: ProvisionalFailure? {
            if case .provisional(let failure) = self { failure } else { nil }
        }
    }

    /// Responses are reported at most this often, except for the first few, which may be all there are.
    private static let reportIntervalMs: Int = 20
    private static let reportsUnthrottled: Int = 32
    /// During an outage, one trial job may start this often. Its success ends the outage even if the
    /// witnesses are gone for good.
    private static let trialMs: Int = 3_000
    private static let pollMs: (first: Int, last: Int) = (20, 200)

    let confirmer: FailureConfirmer
    private let context: RunContext
    private let lane: any DownloadLane
    private let pipeline: Pipeline
    private let queue: LaneQueue
    private let control: LaneControl
    private let statistics: LaneStatistics
    /// Nil for a downloader that has no network of ours.
    private let loop: RingLoop?
    private var reports: Int = 0
    private var reportsAgainAt: LoopInstant = LoopInstant(nanoseconds: 0)
    /// The paths whose outages pause the lane.
    private var paused: Set<OutageWatch.Path> = []
    /// The failures of paused paths that no worker waits for yet.
    private var unattended: [OutageWatch.Failure] = []
    /// The jobs that may start despite an outage.
    private var trials: Int = 0
    /// When the lane last got a response during an outage.
    private var respondedAt: LoopInstant = LoopInstant(nanoseconds: 0)

    init(_ parts: LaneParts) {
        context = parts.context
        lane = parts.lane
        pipeline = parts.pipeline
        queue = parts.queue
        control = parts.control
        statistics = parts.statistics
        loop = parts.load.loop
        confirmer = FailureConfirmer(context.network.confirmation, loop: loop)
    }

    /// Whether the lane must start no job.
    var holdsBack: Bool { holdsNewHosts && paused.contains { $0.part != .resolver } }
    /// Whether the lane must start no job that needs a DNS lookup. Hosts with a known address can still be
    /// fetched while the resolver is down.
    var holdsNewHosts: Bool { !paused.isEmpty && trials == 0 }
    /// Whether a worker must call `waitForRecovery` after its job.
    var needsWatcher: Bool { !unattended.isEmpty }
    var outage: Outage? { paused.lazy.compactMap(context.network.outages.outage).first }

    /// When work that an outage has interrupted may start again.
    static func retryTime() -> LoopInstant { LoopInstant.now().advanced(byMs: OutageMachine.aftermathMs) }

    func jobStarted() { trials = max(0, trials - 1) }

    // MARK: Fetches

    /// Looks a new host up, and sizes the lane's lookups to the resolver's window.
    @inline(never)
    func lookUp(_ url: WebURL, host: Int) async {
        // With a proxy pool, the lookup is left to the proxy or to the fetch.
        let module = queue.frontier.firstPayload(ofHost: host)?.moduleIndex
        guard context.network.router.proxies(of: module) == nil else {
            return queue.frontier.found(host, at: nil)
        }
        guard let loop else { return queue.frontier.found(host, at: await lane.address(of: url)) }
        defer {
            queue.frontier.lookups.runningMax = max(4, loop.resolverWindow / context.limits.laneCount)
        }
        let startedAt = LoopInstant.now()
        do throws(FetchError) {
            defer { countLookup(of: url, since: startedAt) }
            queue.frontier.found(host, at: try await loop.address(of: url))
            if !paused.isEmpty { trials += 1 }
        } catch {
            if error.kind == .dns, error.source == .process {
                // The resolver was overloaded.
                return queue.frontier.postponeLookup(host, until: Self.retryTime())
            }
            let place = queue.frontier.hosts[host].address.place
            guard let failure = suspect(error, url, at: place?.address, module: module),
                await isOutage(failure, startedAt: startedAt, loop)
            else {
                // The host's fetch will meet the same error, and report it.
                return queue.frontier.found(host, at: nil)
            }
            queue.frontier.postponeLookup(host, until: Self.retryTime())
        }
    }

    private func countLookup(of url: WebURL, since start: LoopInstant) {
        guard !url.hostIsAddress else { return }
        var timing = DownloadTiming()
        timing.dnsUs = max(1, Int((LoopInstant.now().nanoseconds - start.nanoseconds) / 1_000))
        statistics.meter.connected(timing)
    }

    /// Throws in place of a fetch if the breaker of the host's address is open.
    @inline(never)
    func checkAddress(of url: WebURL, host: Int) throws(FetchError) {
        guard let place = queue.frontier.hosts[host].address.place, place.refuses(url) else { return }
        throw FetchError(
            kind: .timeoutConnect, code: "ADDRESS_DOWN",
            message: "no host at \(place.address) has accepted a connection on port \(url.effectivePort) for"
                + " \(AddressBreakerMachine.openAfterMs / 1_000) s", isRetryable: false)
    }

    /// Records a response to the run's own client as evidence that its address and its path work.
    @inline(never)
    func responded(
        _ download: borrowing Download, _ url: WebURL, host: Int, module: Int?, startedAt: LoopInstant,
        at now: LoopInstant
    ) {
        guard loop != nil, download.origin == .network else { return }
        queue.frontier.hosts[host].address.place?.responded(url)
        confirmer.responded(
            url, isNewConnection: download.timing.connectUs > 0, startedAt: startedAt, at: now)
        if !paused.isEmpty {
            // Hosts on another path still work, and so keep the lane going.
            if paused.contains(where: { $0.part != .resolver }) { trials += 2 }
            respondedAt = now
        }
        guard reports < Self.reportsUnthrottled || now >= reportsAgainAt else { return }
        (reports, reportsAgainAt) = (reports + 1, now.advanced(byMs: Self.reportIntervalMs))
        let address = download.remoteAddress
        let path = path(to: url, at: address, module: module)
        let witness = OutageMachine.Witness(url: url, address: path.part == .proxy ? nil : address, at: now)
        context.network.outages.worked(path, startedAt: startedAt, witness: witness)
    }

    /// Judges the failure of a fetch by the run's own client, which may take a check of its path.
    ///
    /// - Parameter page: The page that the fetch is for, or that waits for it.
    @inline(never)
    func examine(
        _ error: FetchError, _ url: WebURL, for page: PendingRequest?, host: Int, module: Int?,
        startedAt: LoopInstant
    ) async -> Finding {
        let place = queue.frontier.hosts[host].address.place
        guard let loop else { return .site }
        let failure = suspect(error, url, at: place?.address, module: module)
        let failedAt = LoopInstant.now()
        if let failure, await isOutage(failure, startedAt: startedAt, loop) { return .outage }
        if error.cause == .refused, let page, url.origin == page.request.url.origin,
            pipeline.giveUp.contains(where: { $0.fallsBackToHTTP(page) }),
            path(to: url, at: place?.address, module: module).part == .network,
            await PathCheck.acceptsOnlyHTTP(url, at: place?.address, on: loop)
        {
            return .onlyHTTP
        }
        guard let failure, error.kind != .internal else { return .site }
        let provisional = confirmer.failed(error, url, at: place?.address, startedAt: startedAt)
        if provisional.concernsHost, !failure.isRefusal, FetchFailure(error).isConnectFailure {
            place?.connectFailed(url, startedAt: startedAt, at: failedAt)
        }
        return .provisional(provisional)
    }

    /// Waits until it is known whether the path of a failure is down. Also true if the lane stops first.
    private func isOutage(
        _ failure: OutageWatch.Failure, startedAt: LoopInstant, _ loop: RingLoop
    ) async -> Bool {
        let failedAt = LoopInstant.now()
        // The verdict needs another fetch, which is unlikely to be faster than this one was.
        var waitMs = min(max(startedAt.milliseconds(to: failedAt), Self.pollMs.first), Self.pollMs.last)
        while !control.isClosing {
            control.preconditionIsolated()
            switch await context.network.outages.isOurs(
                failure, startedAt: startedAt, failedAt: failedAt, on: loop)
            {
            case true?:
                let isOver = context.network.outages.outage(of: failure.path) == nil
                if !isOver, paused.insert(failure.path).inserted { unattended.append(failure) }
                return true
            case false?: return false
            case nil:
                guard (try? await Task.sleep(for: .milliseconds(waitMs))) != nil else { return true }
                waitMs = min(2 * waitMs, Self.pollMs.last)
            }
        }
        return true
    }

    /// Keeps the lane paused until an outage is over or the lane stops.
    @inline(never)
    func waitForRecovery() async {
        guard let loop, let failure = unattended.popLast() else { return }
        let limitMs = context.network.outageMaxMs
        var trialAt = LoopInstant.now().advanced(byMs: Self.trialMs)
        while !control.isStopping, let outage = context.network.outages.outage(of: failure.path) {
            control.preconditionIsolated()
            if let limitMs, min(outage.durationMs, respondedAt.milliseconds(to: .now())) >= limitMs {
                control.stopRun(.outage(outage))
                break
            }
            if LoopInstant.now() >= trialAt {
                trials = max(trials, 1)
                trialAt = LoopInstant.now().advanced(byMs: Self.trialMs)
                control.pump()
            }
            await context.network.outages.recheck(failure, on: loop)
            // Only a closing lane cancels the sleep, and it is stopping then.
            try? await Task.sleep(for: .milliseconds(Self.pollMs.last))
        }
        paused.remove(failure.path)
        trials = 0
        control.pump()
    }

    // MARK: Paths

    /// Describes a failed fetch for the outage check. Nil for an error that no outage could have caused.
    private func suspect(_ error: FetchError, _ url: WebURL, at address: InternetAddress?, module: Int?)
        -> OutageWatch.Failure?
    {
        guard error.isRetryable, context.network.waitsForOutages else { return nil }
        var path = path(to: url, at: address, module: module)
        // Without an address, the host may be public or private, so the witnesses of both paths are used.
        var witnessPaths = path.part == .network && address == nil ? [false, true].map(directPath) : [path]
        switch FetchFailure(error).kind {
        case .dns:
            path = OutageWatch.Path(part: .resolver, identity: context.limits.fetch.dnsServers.hashValue)
            witnessPaths = [false, true].map(directPath)
        case .connect, .reset, .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal, .slow: break
        case .proxy where error.cause != .proxyAuthentication, .internal where error.cause == .noProxy: break
        default: return nil
        }
        return OutageWatch.Failure(
            path: path, url: url, address: address,
            isRefusal: error.kind == .reset || error.cause == .refused,
            proxyPool: context.network.router.proxies(of: module), witnessPaths: witnessPaths,
            loops: context.network.loopSettings)
    }

    private func path(to url: WebURL, at address: InternetAddress?, module: Int?) -> OutageWatch.Path {
        if let pool = context.network.router.proxies(of: module) {
            return OutageWatch.Path(part: .proxy, identity: pool.id)
        }
        if let proxy = context.limits.fetch.proxy?.proxy(for: url) {
            return OutageWatch.Path(part: .proxy, identity: proxy.hashValue)
        }
        return directPath(isPrivate: address?.isPublic == false)
    }

    private func directPath(isPrivate: Bool) -> OutageWatch.Path {
        OutageWatch.Path(
            part: .network, identity: context.limits.fetch.bindAddress?.hashValue ?? 0, isPrivate: isPrivate)
    }
}

import MocraFastPath

/// Tells a lane whose fault a failed fetch is, pauses it during an outage, and keeps it from dead addresses.
///
/// Isolation: the lane that owns it.
final class Reachability {
    /// Responses are reported at most this often, except for the first few, which may be all there are.
    private static let reportIntervalMs: Int = 20
    private static let reportsUnthrottled: Int = 32
    /// In an outage one job may start this often. If the witnesses are gone for good, its success ends it.
    private static let trialMs: Int = 3_000
    private static let pollMs: (first: Int, last: Int) = (20, 200)

    private let context: RunContext
    /// Nil for a downloader that has no network of ours.
    private let loop: RingLoop?
    private var reports: Int = 0
    private var reportsAgainAt: LoopInstant = LoopInstant(nanoseconds: 0)
    /// The paths whose outages pause the lane.
    private var paused: Set<OutageWatch.Path> = []
    /// Those of them that no worker waits for yet.
    private var unattended: [OutageWatch.Failure] = []
    private var allowsTrial: Bool = false

    init(_ context: RunContext, _ lane: any DownloadLane) {
        self.context = context
        loop = (lane as? any NetworkLane)?.ringLoop
    }

    /// Whether the lane must start no job.
    var holdsBack: Bool { !paused.isEmpty && !allowsTrial }
    /// Whether a worker must call `waitForRecovery` after its job.
    var needsWatcher: Bool { !unattended.isEmpty }
    var outage: Outage? { paused.lazy.compactMap(context.outages.outage).first }

    /// When work that an outage has interrupted may start again.
    static func retryTime() -> LoopInstant { LoopInstant.now().advanced(byMs: OutageMachine.aftermathMs) }

    func jobStarted() { allowsTrial = false }

    // MARK: Fetches

    /// Looks a new host up, and sizes the lane's lookups to the resolver's window.
    @inline(never)
    func lookUp(_ url: WebURL, host: Int, on lane: isolated CrawlLane) async {
        // A proxy looks it up, or its fetch does.
        let module = lane.frontier.firstPayload(ofHost: host)?.moduleIndex
        guard context.fetchRouter.proxies(of: module) == nil else {
            return lane.frontier.found(host, at: nil)
        }
        guard let loop else { return lane.frontier.found(host, at: await lane.lane.address(of: url)) }
        defer {
            lane.frontier.lookups.runningMax = max(4, loop.resolverState.window / context.limits.laneCount)
        }
        let startedAt = LoopInstant.now()
        do throws(FetchError) {
            lane.frontier.found(host, at: try await loop.address(of: url))
        } catch {
            if error.kind == .dns, FetchFailure(error).kind == .internal {
                // The resolver was overloaded.
                return lane.frontier.postponeLookup(host, until: Self.retryTime())
            }
            guard await isOurFault(error, url, host: host, module: module, startedAt: startedAt, on: lane)
            else {
                // The host's fetch will meet the same error, and report it.
                return lane.frontier.found(host, at: nil)
            }
            lane.frontier.postponeLookup(host, until: Self.retryTime())
        }
    }

    /// Throws in place of a fetch if the breaker of the host's address is open.
    @inline(never)
    func checkAddress(of url: WebURL, host: Int, on lane: isolated CrawlLane) throws(FetchError) {
        guard let place = lane.frontier.hosts[host].address.place, place.refuses(url) else { return }
        throw FetchError(
            kind: .timeoutConnect, code: "ADDRESS_DOWN",
            message: "no host at \(place.address) has accepted a connection on port \(url.effectivePort) for"
                + " \(AddressBreakerMachine.openAfterMs / 1_000) s", isRetryable: false)
    }

    /// A fetch by the run's own client has got a response.
    @inline(never)
    func responded(
        _ download: borrowing Download, _ url: WebURL, host: Int, module: Int?, startedAt: LoopInstant,
        at now: LoopInstant, on lane: isolated CrawlLane
    ) {
        guard loop != nil, download.origin == .network else { return }
        lane.frontier.hosts[host].address.place?.responded(url)
        guard reports < Self.reportsUnthrottled || now >= reportsAgainAt else { return }
        (reports, reportsAgainAt) = (reports + 1, now.advanced(byMs: Self.reportIntervalMs))
        let address = download.remoteAddress
        let path = path(to: url, at: address, module: module)
        let witness = OutageMachine.Witness(url: url, address: path.part == .proxy ? nil : address, at: now)
        context.outages.worked(path, startedAt: startedAt, witness: witness)
    }

    /// Waits until it is known whose fault the failure of a fetch by the run's own client is. If it is ours,
    /// the caller queues the work again at no cost. So it does if the lane stops first.
    @inline(never)
    func isOurFault(
        _ error: FetchError, _ url: WebURL, host: Int, module: Int?, startedAt: LoopInstant,
        on lane: isolated CrawlLane
    ) async -> Bool {
        let place = lane.frontier.hosts[host].address.place
        guard let loop, let failure = suspect(error, url, at: place?.address, module: module) else {
            return false
        }
        let failedAt = LoopInstant.now()
        // The verdict needs another fetch, which is unlikely to be faster than this one was.
        var waitMs = min(max(startedAt.milliseconds(to: failedAt), Self.pollMs.first), Self.pollMs.last)
        while !lane.isClosing {
            lane.preconditionIsolated()
            noteResolver(failure.path, loop)
            switch await context.outages.isOurs(failure, startedAt: startedAt, failedAt: failedAt, on: loop) {
            case true?:
                let isOver = context.outages.outage(of: failure.path) == nil
                if !isOver, paused.insert(failure.path).inserted { unattended.append(failure) }
                return true
            case false?:
                if !failure.isRefusal, FetchFailure(error).isConnectFailure {
                    place?.connectFailed(url, startedAt: startedAt, at: failedAt)
                }
                return false
            case nil:
                guard (try? await Task.sleep(for: .milliseconds(waitMs))) != nil else { return true }
                waitMs = min(2 * waitMs, Self.pollMs.last)
            }
        }
        return true
    }

    /// Keeps the lane paused until an outage is over or the lane stops.
    @inline(never)
    func waitForRecovery(on lane: isolated CrawlLane) async {
        guard let loop, let failure = unattended.popLast() else { return }
        let limitMs = context.outageMaxMs
        var trialAt = LoopInstant.now().advanced(byMs: Self.trialMs)
        while !lane.isStopping, let outage = context.outages.outage(of: failure.path) {
            lane.preconditionIsolated()
            if let limitMs, outage.durationMs >= limitMs {
                lane.stopRun(.outage(outage))
                break
            }
            if LoopInstant.now() >= trialAt {
                (allowsTrial, trialAt) = (true, LoopInstant.now().advanced(byMs: Self.trialMs))
                lane.pump()
            }
            await context.outages.recheck(failure, on: loop)
            // Only a closing lane cancels the sleep, and it is stopping then.
            try? await Task.sleep(for: .milliseconds(Self.pollMs.last))
            noteResolver(failure.path, loop)
        }
        paused.remove(failure.path)
        lane.pump()
    }

    // MARK: Paths

    /// The fetch client knows when the resolver last answered, whichever loop or run had asked.
    private func noteResolver(_ path: OutageWatch.Path, _ loop: RingLoop) {
        if path.part == .resolver { context.outages.worked(path, startedAt: loop.resolverState.answeredAt) }
    }

    /// Nil for an error that no outage could have caused.
    private func suspect(_ error: FetchError, _ url: WebURL, at address: InternetAddress?, module: Int?)
        -> OutageWatch.Failure?
    {
        guard error.isRetryable else { return nil }
        var path = path(to: url, at: address, module: module)
        // Without an address, the host may be on either side.
        var witnessPaths = path.part == .network && address == nil ? [false, true].map(directPath) : [path]
        switch FetchFailure(error).kind {
        case .dns:
            path = OutageWatch.Path(part: .resolver, identity: context.limits.fetch.dnsServers.hashValue)
            witnessPaths = [false, true].map(directPath)
        case .connect, .reset, .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal, .slow: break
        case .proxy where error.code != "PROXY_AUTH", .internal where error.code == "NO_PROXY": break
        default: return nil
        }
        return OutageWatch.Failure(
            path: path, url: url, address: address,
            isRefusal: error.kind == .reset || error.code == "CONNECT_REFUSED",
            proxyPool: context.fetchRouter.proxies(of: module), witnessPaths: witnessPaths,
            loops: context.loopSettings)
    }

    private func path(to url: WebURL, at address: InternetAddress?, module: Int?) -> OutageWatch.Path {
        if let pool = context.fetchRouter.proxies(of: module) {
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

package import MocraFastPath

/// Sends a lane's requests once the other runs of the process, and the node's cluster lease, allow it.
///
/// Isolation: the lane that owns it.
final class LaneFetcher {
    private let context: RunContext
    private let index: Int
    private let lane: any DownloadLane
    private let queue: LaneQueue
    private let control: LaneControl
    private let calls: ModuleCalls
    private let slots: HostSlots
    private let gate: RequestGate
    private let statistics: LaneStatistics
    /// The number of fetches that wait for other runs, by IP address.
    private var awaitedAddresses: [InternetAddress: Int] = [:]

    init(_ parts: LaneParts, _ slots: HostSlots) {
        context = parts.context
        index = parts.index
        lane = parts.lane
        queue = parts.queue
        control = parts.control
        calls = parts.calls
        statistics = parts.statistics
        self.slots = slots
        gate = RequestGate(parts.context, parts.queue)
    }

    /// Fetches a page. If the cached response originally set a cookie that the session needs, fetches the
    /// page again without the cache, which does not store cookies.
    func fetchPage(
        _ request: FetchRequest, for pending: PendingRequest, as subject: RequestGate.Subject,
        saver: BodySaver?, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        // A downloader's own requests would otherwise wait for the slot that their page holds.
        let lendsSlot = pending.request.downloader != nil
        if lendsSlot { slots.use(-1, of: pending.request.url.host) }
        defer { if lendsSlot { slots.use(1, of: pending.request.url.host) } }
        let module = pending.moduleIndex
        let download = try await fetch(
            request, for: pending.request, as: subject, of: module, saver: saver, requested: requested)
        guard download.origin == .cache, download.header(CacheRules.cookieMark) != nil,
            context.sessions.cookies?.applies(to: request.url, module: module) == true
        else { return download }
        var page = pending.request
        page.responseCache = .never
        return try await fetch(
            request, for: page, as: subject, of: module, saver: saver, requested: requested)
    }

    /// Fetches once no other run of the process keeps the host busy.
    ///
    /// - Parameters:
    ///   - page: Nil for a login or a robots.txt.
    ///   - module: Nil for a robots.txt.
    ///   - seat: The handle that takes turns at the host. Nil for the run's own handle.
    func fetch(
        _ request: FetchRequest, for page: Request? = nil, as subject: RequestGate.Subject = .exempt,
        of module: Int?, seat: SharedHostsHandle? = nil, saver: BodySaver? = nil,
        requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        let seat = seat ?? context.politeness.sharedHosts
        guard seat != nil || context.fence != nil || !context.network.slots.isEmpty else {
            let download = try await context.network.router.fetch(
                request, for: page, of: module, on: lane, services: control.services, saver: saver,
                requested: requested
            ) { () throws(FetchError) in try gate.check(subject, to: request.url) }
            statistics.meter.connected(download.timing)
            return download
        }
        do throws(FetchError) {
            let download = try await waitAndFetch(
                request, for: page, as: subject, of: module, seat: seat, saver: saver, requested: requested)
            statistics.meter.connected(download.timing)
            return download
        } catch {
            try checkLease()
            throw error
        }
    }

    @inline(never)
    private func waitAndFetch(
        _ request: FetchRequest, for page: Request?, as subject: RequestGate.Subject, of module: Int?,
        seat: SharedHostsHandle?, saver: BodySaver?, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        var request = request
        // The lease can also expire while the fetch resolves its host or connects.
        if let fence = context.fence {
            request.maySend = { [other = request.maySend] in fence.holdsLease() && other?() != false }
        }
        let host = String(request.url.host)
        // The wait must not count towards the time of a module's login.
        let call = calls.deadlines.end()
        var answer = SharedHosts.Answer.begins
        if let seat {
            answer = await seat.hosts.begin(
                host, for: seat.run, delayMs: delayMs(of: request.url),
                waitMsMax: page == nil && module != nil ? SharedHosts.loginMsMax : SharedHosts.blockMsMax)
        }
        var poolSlots: FetchSlots?
        var permit: AddressLimiter.Permit?
        if answer == .begins {
            // The address comes last, because its delay counts from the permit.
            if page?.downloader == nil { poolSlots = await poolSlot() }
            permit = await addressPermit(for: request.url, isPage: page != nil)
        }
        defer {
            permit?.release()
            poolSlots?.release()
        }
        if let call { calls.deadlines.begin(call) }
        switch answer {
        case .begins: break
        case .cancelled: throw .cancellation
        case .blocked(let until): throw postpone(request.url, until: until)
        }
        let url = request.url
        defer { seat?.hosts.ended(host, delayMs: owedMs(after: url)) }
        return try await context.network.router.fetch(
            request, for: page, of: module, on: lane, services: control.services, saver: saver,
            requested: requested
        ) { () throws(FetchError) in
            try checkAfterWaiting(url, host: host, isPage: page != nil)
            try gate.check(subject, to: url)
        }
    }

    /// Throws if the run stopped, the host was paused or the lease expired while the fetch waited.
    @inline(never)
    private func checkAfterWaiting(_ url: WebURL, host: String, isPage: Bool) throws(FetchError) {
        if isPage, control.dismissesWaitingPages { throw .cancellation }
        if let until = context.politeness.sharedHosts?.hosts.blockedUntil(host) {
            throw backOff(from: url, until: until)
        }
        // An operator's block does not apply to robots.txt and logins: other hosts wait for them.
        let index = queue.frontier.hostIndex(of: url)
        guard !isPage || !queue.frontier.hosts[index].politeness.isHeld(at: .now()) else {
            throw FetchError(
                kind: .internal, code: "HOST_HELD", message: "an operator blocked the host", isRetryable: true
            )
        }
        try checkLease()
    }

    /// Waits for the run's share of a borrowed loop's connections, before the fetch's timeouts start. A
    /// cancelled task gets no slot, and its fetch fails.
    private func poolSlot() async -> FetchSlots? {
        guard !context.network.slots.isEmpty else { return nil }
        let slots = context.network.slots[index]
        return await slots.acquire() ? slots : nil
    }

    /// The addresses whose concurrency other runs keep this lane's fetches waiting for.
    var fullAddresses: Set<InternetAddress> {
        context.politeness.addressLimits.delayMs == 0 ? Set(awaitedAddresses.keys) : []
    }

    /// Ends the waits of pages for their IP address, which leaves them queued. Call it when the lane stops.
    func dismissWaitingPages() {
        guard control.dismissesWaitingPages else { return }
        for address in awaitedAddresses.keys {
            context.politeness.addressLimiter?.dismissWaiters(of: ObjectIdentifier(self), at: address)
        }
    }

    /// Blocks the host.
    @inline(never)
    private func backOff(from url: WebURL, until: LoopInstant) -> FetchError {
        queue.frontier.block(hostOf: url, until: until, for: .backoff)
        return .hostBlocked
    }

    /// As `backOff`, except that the wait for an operator's delay counts from now, and ends with that delay.
    @inline(never)
    private func postpone(_ url: WebURL, until: LoopInstant) -> FetchError {
        guard until > .now(), owedMs(after: url) < delayMs(of: url),
            context.politeness.sharedHosts?.hosts.blockedUntil(String(url.host)) == nil
        else { return backOff(from: url, until: until) }
        queue.frontier.noteNavigation(to: url, at: .now())
        return .hostBlocked
    }

    /// Waits for other runs at the host's IP address. A cancelled task gets no permit, and its fetch fails.
    @inline(never)
    private func addressPermit(for url: WebURL, isPage: Bool) async -> AddressLimiter.Permit? {
        let index = queue.frontier.hostIndex(of: url)
        guard let address = queue.frontier.hosts[index].address.value,
            let limiter = context.politeness.addressLimiter, !(isPage && control.dismissesWaitingPages)
        else { return nil }
        awaitedAddresses[address, default: 0] += 1
        defer { awaitedAddresses[address] = awaitedAddresses[address].flatMap { $0 > 1 ? $0 - 1 : nil } }
        return await limiter.acquire(
            address, context.politeness.addressLimits, owner: isPage ? ObjectIdentifier(self) : nil)
    }

    /// The host's politeness delay. It looks the host up each time, because a login's host can be evicted
    /// while the login waits.
    @inline(never)
    private func delayMs(of url: WebURL) -> Int {
        let index = queue.frontier.hostIndex(of: url)
        // A delay that came with a moved crawl must not slow other runs down.
        if let sharedMs = context.politeness.sharedDelayMs,
            context.plan.movedOverrides?.setsDelay(of: url.host) == true
        {
            let crawlDelayMs = queue.frontier.hosts[index].politeness.crawlDelayMs
            return max(sharedMs, crawlDelayMs)
        }
        return queue.frontier.hosts[index].politeness.distanceMs(withDelay: context.politeness.sharedDelayMs)
    }

    /// What other runs must wait after a fetch. Each adds an operator's delay itself, while it is set.
    @inline(never)
    private func owedMs(after url: WebURL) -> Int {
        let delayMs = delayMs(of: url)
        let host = queue.frontier.hosts[queue.frontier.hostIndex(of: url)].politeness
        guard host.askedMs > max(host.delayMs, host.crawlDelayMs) else { return delayMs }
        return min(delayMs, max(context.politeness.sharedDelayMs ?? host.delayMs, host.crawlDelayMs))
    }

    /// Fails the fetch as a cancellation, which costs no retry, if the node's lease has expired.
    private func checkLease() throws(FetchError) {
        guard let fence = context.fence, !fence.permitsSending() else { return }
        // The lane would otherwise lease the same page again without yielding.
        control.stopRun()
        throw FetchError(
            kind: .cancelled, code: "CANCELLED", message: "the node's cluster lease has expired",
            isRetryable: false)
    }
}

extension FetchError {
    /// A local error, which costs the page no attempt.
    static var hostBlocked: FetchError {
        FetchError(
            kind: .internal, code: "HOST_BLOCKED", message: "the host told another fetch to back off",
            isRetryable: true)
    }

    /// For a fetch that was not sent, because its task was cancelled or its lane has stopped.
    package static var cancellation: FetchError {
        FetchError(
            kind: .cancelled, code: "CANCELLED", message: "the fetch was cancelled", isRetryable: false)
    }
}

// Every fetch of a lane: through a proxy of the pool, where the run has one, or by a downloader with a name.

import MocraFastPath

extension CrawlLane {
    /// As the lane's own `fetch`. A proxy that the request names goes before the pool's.
    ///
    /// - Parameters:
    ///   - page: What the fetch is for. It may name another downloader, which goes its own ways, and a
    ///     session, which keeps its proxy.
    ///   - module: Whose it is; nil: nobody's, a robots.txt.
    func fetch(
        _ request: FetchRequest, for page: Request? = nil, of module: Int?,
        requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        guard let seat = context.sharedHosts else {
            return try await fetchAlone(request, for: page, of: module, requested: requested)
        }
        let host = String(request.url.host)
        // A login waits in its module's time otherwise.
        let work = turns.ended(worker: LaneWorker.number)
        let answer = await seat.hosts.begin(
            host, for: seat.run, delayMs: politeness(of: request.url).distanceMs,
            waitMsMax: page == nil && module != nil ? SharedHosts.loginMsMax : SharedHosts.blockMsMax)
        let permit = answer == .begins ? await addressPermit(for: request.url) : nil
        defer { permit?.release() }
        if let work { beginTurn(work) }
        switch answer {
        case .begins: break
        case .cancelled:
            throw FetchError(
                kind: .cancelled, code: "CANCELLED", message: "the fetch was cancelled", isRetryable: false)
        case .blocked(let until):
            frontier.block(hostOf: request.url, until: until)
            // Of this machine, which costs the page no try.
            throw FetchError(
                kind: .internal, code: "HOST_BLOCKED",
                message: "the host told another run to back off", isRetryable: true)
        }
        defer {
            seat.hosts.ended(host, delayMs: politeness(of: request.url).distanceMs)
        }
        // An operator may have spoken while a page waited. Rules and logins go on: other hosts wait for them.
        let index = frontier.hostIndex(of: request.url)
        let isHeld = frontier.hosts[index].isDropped || frontier.hosts[index].politeness.isHeld(at: .now())
        guard page == nil || !isHeld else {
            throw FetchError(
                kind: .internal, code: "HOST_HELD", message: "an operator blocked the host", isRetryable: true
            )
        }
        return try await fetchAlone(request, for: page, of: module, requested: requested)
    }

    /// Waits for other runs at the host's IP address. A cancelled task gets no permit, and its fetch fails.
    private func addressPermit(for url: WebURL) async -> AddressLimiter.Permit? {
        let index = frontier.hostIndex(of: url)
        guard let address = frontier.hosts[index].address.value else { return nil }
        return await context.addressLimiter?.acquire(address, context.addressPlaces.limits)
    }

    /// Looks the host up each time, because that of a login can be evicted while the login waits.
    private func politeness(of url: WebURL) -> HostPoliteness {
        let index = frontier.hostIndex(of: url)
        return frontier.hosts[index].politeness
    }

    /// Fails the fetch as a cancellation, which costs no retry, if the node's lease has expired.
    private func checkLease() throws(FetchError) {
        guard let fence = context.fence, !fence.permitsSending() else { return }
        // The lane would otherwise lease the same page again without yielding.
        stopRun()
        throw FetchError(
            kind: .cancelled, code: "CANCELLED", message: "the node's cluster lease has expired",
            isRetryable: false)
    }

    /// As above, where the host is this run's.
    private func fetchAlone(
        _ request: FetchRequest, for page: Request?, of module: Int?, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        try checkLease()
        if let name = page?.downloader {
            guard let answer = context.downloaders[name] else {
                throw FetchError(
                    kind: .config, code: "NO_DOWNLOADER",
                    message: "no downloader is named \"\(name)\": register it with use(_:named:)",
                    isRetryable: false)
            }
            requested?()
            return try await FunctionLane.fetch(
                request, within: request.timeoutMs ?? context.fetchTimeoutMs, answer)
        }
        let cache = page?.responseCache ?? module.flatMap { context.modules[$0].responseCache }
        guard let pool = context.proxies(of: module), request.proxy == .asConfigured else {
            return try await lane.fetch(request, cache: cache, requested: requested)
        }
        let host = request.url.host
        guard let turn = await pool.take(for: page?.session.map { "\(host) \($0)" } ?? host) else {
            // Never without one: who uses a pool does not want to be seen. The page is not to blame, so it is
            // tried again for as long as where this machine is at fault.
            throw FetchError(
                kind: .internal, code: "NO_PROXY", message: "no proxy in the pool works", isRetryable: true)
        }
        var request = request
        request.proxy = .through(turn.proxy)
        do throws(FetchError) {
            // Taking a proxy may have waited for its rate limit.
            try checkLease()
            let download = try await lane.fetch(request, cache: cache, requested: requested)
            pool.answered(turn, status: download.status, isKept: download.origin == .cache)
            return download
        } catch {
            pool.failed(turn, error)
            throw error
        }
    }
}

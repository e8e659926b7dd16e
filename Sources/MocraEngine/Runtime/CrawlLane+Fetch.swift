// What every fetch of a lane waits for: other runs, and the node's cluster lease.

import MocraFastPath

extension CrawlLane {
    /// Fetches once no other run of the process keeps the host busy.
    ///
    /// - Parameters:
    ///   - page: Nil for a login or a robots.txt.
    ///   - module: Nil for a robots.txt.
    ///   - seat: Nil for the run's own.
    func fetch(
        _ request: FetchRequest, for page: Request? = nil, of module: Int?, seat: SharedHostsSeat? = nil,
        saver: BodySaver? = nil,
        requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        guard let fence = context.fence else {
            return try await waitAndFetch(
                request, for: page, of: module, seat: seat, saver: saver, requested: requested)
        }
        // The lease can also expire while the fetch resolves its host or connects.
        var request = request
        request.maySend = { fence.holdsLease() }
        do throws(FetchError) {
            return try await waitAndFetch(
                request, for: page, of: module, seat: seat, saver: saver, requested: requested)
        } catch {
            try checkLease()
            throw error
        }
    }

    private func waitAndFetch(
        _ request: FetchRequest, for page: Request?, of module: Int?, seat: SharedHostsSeat?,
        saver: BodySaver?,
        requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        let seat = seat ?? context.politeness.sharedHosts
        guard seat != nil || !context.fetchSlots.isEmpty else {
            return try await context.fetchRouter.fetch(
                request, for: page, of: module, on: self, saver: saver, requested: requested
            ) { () throws(FetchError) in try checkLease() }
        }
        let host = String(request.url.host)
        // A login waits in its module's time otherwise.
        let call = deadlines.end()
        var answer = SharedHosts.Answer.begins
        if let seat {
            answer = await seat.hosts.begin(
                host, for: seat.run, delayMs: politeness(of: request.url).distanceMs,
                waitMsMax: page == nil && module != nil ? SharedHosts.loginMsMax : SharedHosts.blockMsMax)
        }
        var slots: FetchSlots?
        var permit: AddressLimiter.Permit?
        if answer == .begins {
            // The address comes last, because its delay counts from the permit.
            if page?.downloader == nil { slots = await poolSlot() }
            permit = await addressPermit(for: request.url, isPage: page != nil)
        }
        defer {
            permit?.release()
            slots?.release()
        }
        if let call { deadlines.begin(call) }
        switch answer {
        case .begins: break
        case .cancelled: throw Self.cancellation
        case .blocked(let until): throw backOff(from: request.url, until: until)
        }
        defer { seat?.hosts.ended(host, delayMs: politeness(of: request.url).distanceMs) }
        return try await context.fetchRouter.fetch(
            request, for: page, of: module, on: self, saver: saver, requested: requested
        ) { () throws(FetchError) in try checkAfterWaiting(request.url, host: host, isPage: page != nil) }
    }

    /// The run may have stopped, or the host have been blocked, while a fetch waited.
    private func checkAfterWaiting(_ url: WebURL, host: String, isPage: Bool) throws(FetchError) {
        if isPage, dismissesWaitingPages { throw Self.cancellation }
        if let until = context.politeness.sharedHosts?.hosts.blockedUntil(host) {
            throw backOff(from: url, until: until)
        }
        // An operator's block does not apply to robots.txt and logins: other hosts wait for them.
        let index = frontier.hostIndex(of: url)
        let isHeld = frontier.hosts[index].isDropped || frontier.hosts[index].politeness.isHeld(at: .now())
        guard !isPage || !isHeld else {
            throw FetchError(
                kind: .internal, code: "HOST_HELD", message: "an operator blocked the host", isRetryable: true
            )
        }
        try checkLease()
    }

    /// Waits for the run's share of a borrowed loop's connections, before the fetch's timeouts start. A
    /// cancelled task gets no slot, and its fetch fails.
    private func poolSlot() async -> FetchSlots? {
        guard !context.fetchSlots.isEmpty else { return nil }
        let slots = context.fetchSlots[index]
        return await slots.acquire() ? slots : nil
    }

    /// Ends the waits of pages for their IP address, which leaves them queued. Call it when the lane stops.
    func dismissWaitingPages() {
        guard dismissesWaitingPages else { return }
        for address in awaitedAddresses.keys {
            context.politeness.addressLimiter?.dismissWaiters(of: ObjectIdentifier(self), at: address)
        }
    }

    /// The last pages of a page budget are still fetched.
    var dismissesWaitingPages: Bool { isStopping && context.coordinator.stopCause != .maxPages }

    static var cancellation: FetchError {
        FetchError(
            kind: .cancelled, code: "CANCELLED", message: "the fetch was cancelled", isRetryable: false)
    }

    /// Blocks the host. The error is a local one, which costs the page no attempt.
    private func backOff(from url: WebURL, until: LoopInstant) -> FetchError {
        frontier.block(hostOf: url, until: until)
        return FetchError(
            kind: .internal, code: "HOST_BLOCKED", message: "the host told another fetch to back off",
            isRetryable: true)
    }

    /// Waits for other runs at the host's IP address. A cancelled task gets no permit, and its fetch fails.
    private func addressPermit(for url: WebURL, isPage: Bool) async -> AddressLimiter.Permit? {
        let index = frontier.hostIndex(of: url)
        guard let address = frontier.hosts[index].address.value,
            let limiter = context.politeness.addressLimiter, !(isPage && dismissesWaitingPages)
        else { return nil }
        awaitedAddresses[address, default: 0] += 1
        defer { awaitedAddresses[address] = awaitedAddresses[address].flatMap { $0 > 1 ? $0 - 1 : nil } }
        return await limiter.acquire(
            address, context.politeness.addressLimits, owner: isPage ? ObjectIdentifier(self) : nil)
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
}

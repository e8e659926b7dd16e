import MocraFastPath

/// Tests the path of a failed fetch against the configured resolver or proxy, and against hosts that have
/// responded recently. It looks names up and opens connections, but sends no request.
struct PathCheck: Sendable {
    /// A witness counts as recent for this long. If only one or two older ones fail, they may simply be gone.
    private static let fewWitnessesMsMax: Int = 900_000
    /// The next host is tried only if the one before has not responded by then.
    private static let staggerMs: Int = 300
    private static let proxiesMax: Int = 8

    let failure: OutageWatch.Failure
    let witnesses: [OutageMachine.Witness]
    let loop: RingLoop

    func works() async -> Bool {
        switch failure.path.part {
        case .resolver: await resolverWorks(asking: witnesses.map(\.url))
        case .network: await networkWorks()
        case .proxy: await proxyWorks()
        }
    }

    /// Whether it is the host that refuses port 443, and not a local firewall that rejects everything. The
    /// host must accept a connection on port 80 and then refuse again, in case a fault has just ended.
    static func acceptsOnlyHTTP(_ url: WebURL, at address: InternetAddress?, on loop: RingLoop) async -> Bool
    {
        let host = address.map { $0.isIPv4 ? "\($0)" : "[\($0)]" } ?? String(url.host)
        // The host is from a URL or an address, so both parse. Without a check, the usual retries apply.
        guard let plain = try? WebURL("http://\(host)/"), let secure = try? WebURL("http://\(host):443/")
        else { return false }
        let plainErrors = await failures(of: 1, staggerMs: 0) { _ throws(FetchError) in
            try await loop.checkConnection(to: plain, proxy: .direct)
        }
        guard case .none = plainErrors else { return false }
        let secureErrors = await failures(of: 1, staggerMs: 0) { _ throws(FetchError) in
            try await loop.checkConnection(to: secure, proxy: .direct)
        }
        return secureErrors?.first?.cause == .refused
    }

    /// A resolver works if it answers for at least half of a few random names: one in the top-level domain
    /// of the failed host, and one beside each of these hosts. It needs its upstream servers for those. A
    /// single answer is not enough, since it can derive some from cached DNSSEC records (RFC 8198).
    private func resolverWorks(asking urls: [WebURL]) async -> Bool {
        await withTaskGroup(of: FetchError?.self) { group in
            for (index, url) in ([failure.url] + urls).enumerated() {
                group.addTask {
                    do throws(FetchError) {
                        try await loop.checkResolver(near: url, isTopLevel: index == 0)
                        return nil
                    } catch {
                        return error.cause == .unknownName ? nil : error
                    }
                }
            }
            defer { group.cancelAll() }
            var asked = urls.count + 1
            var answered = 0
            for await error in group {
                if error == nil { answered += 1 }
                // The host needs no resolver, or this process lacks something else.
                if let error, error.kind != .dns { asked -= 1 }
                if 2 * answered >= asked { return true }
            }
            return false
        }
    }

    private func networkWorks() async -> Bool {
        // An address needs no resolver, and without TLS the host spends nothing on the check.
        let urls = witnesses.compactMap { witness -> WebURL? in
            guard let address = witness.address else { return nil }
            return try? WebURL(
                "http://\(address.isIPv4 ? "\(address)" : "[\(address)]"):\(witness.url.effectivePort)/")
        }
        let errors = await Self.failures(of: urls.count, staggerMs: Self.staggerMs) {
            index throws(FetchError) in
            try await loop.checkConnection(to: urls[index], proxy: .direct)
        }
        guard let errors, errors.allSatisfy({ FetchFailure($0).isConnectFailure }) else { return true }
        if errors.count >= 3 { return false }
        // A refusal normally shows that the network works. Only three or more failing witnesses, as tested
        // above, point to a local firewall.
        if failure.isRefusal || errors.contains(where: { $0.cause == .refused }) { return true }
        return recentCount > 0 ? false : await resolverWorks(asking: [])
    }

    private func proxyWorks() async -> Bool {
        let urls = witnesses.isEmpty ? [failure.url] : witnesses.map(\.url)
        let proxies: [FetchProxyChoice] =
            failure.proxyPool?.proxies.shuffled().prefix(Self.proxiesMax).map { .through($0) } ?? [
                .asConfigured
            ]
        guard !proxies.isEmpty else { return true }
        let errors = await Self.failures(of: max(urls.count, proxies.count), staggerMs: Self.staggerMs) {
            index throws(FetchError) in
            try await loop.checkConnection(
                to: urls[index % urls.count], proxy: proxies[index % proxies.count])
        }
        guard let errors, errors.allSatisfy({ $0.source == .proxy }) else { return true }
        let isUnreachable = errors.allSatisfy { $0.phase == .connect }
        // Otherwise the proxy accepts connections, and may only be reporting hosts that are gone.
        return !isUnreachable && witnesses.count < 3 && recentCount < 2
    }

    private var recentCount: Int {
        let now = LoopInstant.now()
        return witnesses.count { $0.at.milliseconds(to: now) < Self.fewWitnessesMsMax }
    }

    /// Runs attempts side by side, and returns their errors in order. Nil as soon as one has succeeded.
    private static func failures(
        of count: Int, staggerMs: Int, _ attempt: @escaping @Sendable (Int) async throws(FetchError) -> Void
    ) async -> [FetchError]? {
        await withTaskGroup(of: (index: Int, error: FetchError?).self) { group in
            for index in 0..<count {
                group.addTask {
                    do {
                        try await Task.sleep(for: .milliseconds(index * staggerMs))
                        try await attempt(index)
                        return (index, nil)
                    } catch {
                        return (index, error as? FetchError ?? .cancellation)
                    }
                }
            }
            var errors = [FetchError](repeating: .cancellation, count: count)
            for await (index, error) in group {
                guard let error else {
                    group.cancelAll()
                    return nil
                }
                errors[index] = error
            }
            return errors
        }
    }
}

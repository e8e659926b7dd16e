internal import FoundationEssentials
internal import Glibc
internal import MocraEngine

/// One run on the broad benchmark's uniform web, spread over the nodes of a cluster.
struct ClusterBench {
    private struct Run: Decodable {
        struct Figures: Decodable { var ledger: LinkAudit.Ledger }
        var figures: Figures
    }

    /// A crawl that has been dispatched.
    private struct Turn {
        let cluster: CrawlCluster
        let origin: NginxProcess
        let folder: String
        let ledger: @Sendable () async throws -> LinkAudit.Ledger
    }

    private static let seeds: Int = 1_000
    private static let nodeShare: Double = 0.2

    let options: CrawlBenchOptions
    let shards: Int
    /// The number of pages in a measurement of `overhead`.
    let pages: Int
    /// The number of queued URLs at which a node is killed.
    let queued: Int
    let web: BroadWeb = BroadWeb(slowPercent: 0, deadPercent: 0, isUniform: true)

    var overhead: CrawlWorkload {
        CrawlWorkload(
            name: "cluster-cpu",
            clients: [
                client("3 nodes", nodes: 3) { try await measureRate($0) },
                client("standalone", nodes: 1, isStandalone: true) { try await measureRate($0) },
            ])
    }

    var scaling: CrawlWorkload {
        CrawlWorkload(
            name: "cluster-scaling",
            clients: [(name: "4 nodes", nodes: 4), ("1 node", 1)].map { name, nodes in
                client(name, nodes: nodes) { try await measureRate($0, share: Self.nodeShare) }
            })
    }

    /// The failover workload. It has five nodes, so that a majority remains after two are stopped.
    var failover: CrawlWorkload {
        CrawlWorkload(
            name: "cluster-failover", clients: [client("5 nodes", nodes: 5) { try await measurePauses($0) }])
    }

    private func client(
        _ name: String, nodes: Int, isStandalone: Bool = false,
        _ measure: @escaping (Turn) async throws -> CrawlSample
    ) -> CrawlWorkload.Client {
        CrawlWorkload.Client(name: name) {
            let folder = try TemporaryFolder.make()
            defer { TemporaryFolder.remove(folder) }
            let origin = try BroadOrigin.start(web, core: options.serverCore, folder: folder)
            let resolver = try BroadResolver(web)
            defer { withExtendedLifetime((origin, resolver)) {} }
            return try await NodeAPI.with(connections: 2) { api in
                let cluster = try CrawlCluster(
                    CrawlBenchOptions.absolute(options.program), nodes: nodes,
                    shards: isStandalone ? 0 : shards,
                    configuration: configuration(dnsPort: resolver.port), api, folder: folder, options)
                try await cluster.waitUntilBalanced()
                let run = try await api.dispatch("broad")
                return try await measure(
                    Turn(cluster: cluster, origin: origin, folder: folder) {
                        try await api.get("/runs/\(run)", as: Run.self).figures.ledger
                    })
            }
        }
    }

    private func configuration(dnsPort: UInt16) -> String {
        """
        name = "bench"
        download_config = { address_policy = "any", dns_servers = ["127.0.0.1:\(dnsPort)"] }

        [[modules]]
        name = "broad"
        start = \((0..<Self.seeds).map(web.rootURL))
        options.hosts = ["*.test"]
        nodes = [{ key = "page", follow = ["css:a"], fields = { title = "css:title::text" } }]

        """
    }

    private static var nowMs: Int { Int(Date().timeIntervalSince1970 * 1_000) }

    /// Measures the rate over `pages` committed pages, after a warm-up of a third as many. A page yields
    /// fewer new URLs as the crawl goes on, so a fixed duration would give the slower cluster costlier pages.
    private func measureRate(_ turn: Turn, share: Double? = nil) async throws -> CrawlSample {
        let cluster = turn.cluster
        func counters() async throws -> [Double] {
            [
                cluster.cpuSeconds * 1e6, MeasuredProcess.cpuSeconds(of: cluster.broker?.pid) * 1e6,
                Double(try await cluster.brokerBytes()), MeasuredProcess.cpuSeconds(of: turn.origin.server),
                Double(try await turn.ledger().discovered),
            ]
        }
        let commits = CommitWatcher { [ledger = turn.ledger] in try await ledger().done }
        defer { commits.stop() }
        // A limited cluster warms up at full speed, and then again under its limit.
        try await cluster.run { try commits.hasReached(self.pages / 3) }
        let first = self.pages / 3 + (share == nil ? 0 : self.pages / 30)
        try await cluster.run(share: share) { try commits.hasReached(first) }
        let start = commits.latest
        let before = try await counters()
        try await cluster.run(share: share) { try commits.hasReached(start.pages + self.pages) }
        let end = commits.latest
        let used = zip(try await counters(), before).map(-)
        let urls = Double(try await turn.ledger().discovered)
        let stored = try cluster.storedBytes()
        commits.stop()

        var sample = audit(turn) { _ in }
        let pages = Double(end.pages - start.pages)
        let elapsed = (end.time - start.time) / .seconds(1)
        sample.samples[.pagesPerSecond] = commits.rates(from: start, to: end)
        sample.figures[.pagesPerSecond] = pages / elapsed
        sample.figures[.cpuUsPerPage] = used[0] / pages
        sample.figures[.peakMiB] = cluster.nodes.values.map(\.peakMiB).max()
        sample.figures[.originBusy] = used[3] / elapsed
        sample.figures[.urlsPerPage] = used[4] / pages
        guard cluster.broker != nil, share == nil else { return sample }
        sample.figures[.brokerCPUUsPerPage] = used[1] / pages
        sample.figures[.brokerBytesPerPage] = used[2] / pages
        sample.figures[.brokerDiskBytesPerURL] = stored.broker / urls
        sample.figures[.nodeDiskBytesPerURL] = stored.nodes / urls
        return sample
    }

    /// Measures how long shards pause when a node is killed for good, and when another gets SIGTERM.
    private func measurePauses(_ turn: Turn) async throws -> CrawlSample {
        let cluster = turn.cluster
        var queuedURLs = 0
        try await cluster.wait(for: "queue \(queued) URLs") {
            queuedURLs = try await turn.ledger().queued
            return queuedURLs >= queued
        }
        var events: [(metric: CrawlMetric, shards: Set<Int>, window: Range<Int>)] = []
        for (metric, node, signal): (CrawlMetric, Int, Int32) in [
            (.failoverSeconds, 2, SIGKILL), (.handoverSeconds, 3, SIGTERM),
        ] {
            let owned = try await cluster.shards().enumerated().filter { $0.element.node == "n\(node)" }
            let startMs = Self.nowMs
            try cluster.stop(node, signal: signal)
            try await cluster.waitUntilBalanced()
            let end = ContinuousClock.now + .seconds(5)
            try await cluster.run { .now >= end }
            events.append((metric, Set(owned.map(\.offset)), startMs..<Self.nowMs))
        }

        var times: [[Int]] = Array(repeating: [], count: shards)
        var sample = audit(turn) { request in
            let host = web.rootURL(of: request.host).split(separator: "/")[1]
            times[ShardMap.shard(ofHost: host, count: shards)].append(request.latestMs)
        }
        sample.figures[.queuedURLs] = Double(queuedURLs)
        for (metric, moved, window) in events {
            let pauses = moved.flatMap { shard -> [Int] in
                let points = [window.lowerBound] + times[shard].filter(window.contains) + [window.upperBound]
                return zip(points.dropFirst(), points).map(-)
            }
            sample.figures[metric] = pauses.max().map { Double($0) / 1_000 }
        }
        return sample
    }

    /// Suspends the nodes, stops the origin, and checks its log for early requests. Visits each page request.
    private func audit(_ turn: Turn, _ visit: (BroadOrigin.Request) -> Void) -> CrawlSample {
        for node in turn.cluster.nodes.values { kill(node.pid, SIGSTOP) }
        turn.origin.stop()
        var requests = RequestAudit(web, seeds: Self.seeds)
        BroadOrigin.forEachRequest(in: turn.folder) { request in
            requests.add(request)
            if request.page >= 0 { visit(request) }
        }
        return CrawlSample(
            figures: [.earlyRequests: Double(requests.early)],
            failures: requests.firstEarly.map { ["early requests: \(requests.early), the first to \($0)"] }
                ?? [])
    }
}

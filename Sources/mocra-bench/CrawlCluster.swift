internal import Glibc

/// The nodes and the NATS server of one turn of `ClusterBench`. They are killed when the object ends.
final class CrawlCluster {
    struct Shard: Decodable {
        var state: String
        var node: String?
    }

    private struct Shards: Decodable {
        var shards: [Shard]
    }

    /// A part of the server's `/varz`.
    private struct BrokerTraffic: Decodable {
        var inBytes: Int
    }

    private static let monitorPort: Int = 8_222
    private static let raftPort: Int = 7_000

    /// Node N is named nN. The first one is never stopped, and serves the benchmark's API calls.
    private(set) var nodes: [Int: MeasuredProcess] = [:]
    /// Nil for a standalone node.
    let broker: MeasuredProcess?
    private let api: NodeAPI
    private let folder: String

    /// - Parameters:
    ///   - shards: With 0, a single node is standalone.
    ///   - configuration: The keys that all nodes share.
    init(
        _ mocra: String, nodes count: Int, shards: Int, configuration: String, _ api: NodeAPI, folder: String,
        _ options: CrawlBenchOptions
    ) throws {
        (self.api, self.folder) = (api, folder)
        func start(_ name: String, _ command: [String], cores: String) throws -> MeasuredProcess {
            try ChildProcess.check(["mkdir", "\(folder)/\(name)"])
            return try MeasuredProcess(
                command, in: "\(folder)/\(name)", cores: cores, memoryLimitMiB: options.memoryLimit)
        }
        let server = [
            try ChildProcess.require("nats-server", package: "nats-server"), "-js", "-sd", ".", "-a",
            "127.0.0.1", "-m", "\(Self.monitorPort)",
        ]
        broker = shards > 0 ? try start("nats", server, cores: "\(options.serverCore)") : nil
        for number in 0..<count {
            let cluster = """
                \(shards > 0 ? "channel_config.nats.url = 'nats://127.0.0.1:4222'" : "")
                raft.addr = "127.0.0.1:\(Self.raftPort + number)"
                raft.peers = [\(number == 0 ? "" : "'127.0.0.1:\(Self.raftPort)'")]
                raft.shards = \(shards)
                raft.voters = \(count < 5 ? 3 : 5)
                """
            let own = """
                crawler.node_id = "n\(number)"
                api = { port = \(api.port + number), api_key = "\(NodeAPI.key)", rate_limit = 1000000 }
                """
            let path = "\(folder)/n\(number).toml"
            try TemporaryFolder.write(
                [own, shards > 0 || count > 1 ? cluster : "", configuration].joined(separator: "\n"), to: path
            )
            nodes[number] = try start(
                "n\(number)", [mocra, "run", path, "--data-dir", "data"], cores: options.crawlerCore)
        }
    }

    var cpuSeconds: Double { nodes.values.reduce(0) { $0 + MeasuredProcess.cpuSeconds(of: $1.pid) } }

    /// What the nodes have sent to the broker so far.
    func brokerBytes() async throws -> Int {
        guard broker != nil else { return 0 }
        let monitor = NodeAPI(fetcher: api.fetcher, port: Self.monitorPort)
        return try await monitor.get("/varz", as: BrokerTraffic.self).inBytes
    }

    func shards() async throws -> [Shard] { try await api.get("/cluster/shards", as: Shards.self).shards }

    /// Waits until every shard is open and every node has its share of them.
    func waitUntilBalanced() async throws {
        try await wait(for: "open and balance its shards") {
            guard await api.isReady else { return false }
            guard broker != nil else { return true }
            let shards = try await shards()
            let counts = nodes.keys.map { number in
                shards.count { $0.state == "open" && $0.node == "n\(number)" }
            }
            return !shards.isEmpty && counts.reduce(0, +) == shards.count
                && counts.allSatisfy { $0 >= shards.count / nodes.count }
        }
    }

    func wait(for goal: String, until isMet: () async throws -> Bool) async throws {
        let deadline = ContinuousClock.now + .seconds(300)
        while try await !isMet() {
            try checkNodes()
            guard ContinuousClock.now < deadline else { throw BenchFailure("the cluster did not \(goal)") }
            try await Task.sleep(for: .milliseconds(250))
        }
    }

    /// Lets the nodes work until a condition is met.
    ///
    /// - Parameter share: Limits each node to this part of a core. It is suspended whenever it has used more.
    func run(share: Double? = nil, until isMet: () throws -> Bool) async throws {
        let pids = nodes.values.map(\.pid)
        defer { for pid in pids { kill(pid, SIGCONT) } }
        var allowed = pids.map(Self.preciseCPUSeconds)
        var isSuspended = pids.map { _ in false }
        var last = ContinuousClock.now
        while try !isMet() {
            try checkNodes()
            try await Task.sleep(for: .milliseconds(share == nil ? 50 : 10))
            let now = ContinuousClock.now
            defer { last = now }
            guard let share else { continue }
            for (index, pid) in pids.enumerated() {
                let used = Self.preciseCPUSeconds(of: pid)
                // As with a cgroup quota, an idle node saves up for at most 100 ms.
                allowed[index] = min(allowed[index] + share * ((now - last) / .seconds(1)), used + share / 10)
                guard isSuspended[index] != (used > allowed[index]) else { continue }
                isSuspended[index].toggle()
                kill(pid, isSuspended[index] ? SIGSTOP : SIGCONT)
            }
        }
    }

    /// Sends a signal to a node, and waits for its exit.
    func stop(_ number: Int, signal: Int32) throws {
        guard let node = nodes.removeValue(forKey: number) else { return }
        kill(node.pid, signal)
        _ = try node.wait(seconds: 120)
    }

    /// The size of the nodes' stores without their write-ahead logs, and that of the broker's files.
    func storedBytes() throws -> (nodes: Double, broker: Double) {
        func size(_ arguments: [String]) throws -> Double {
            let lines = try ChildProcess.run(["du", "-scB1"] + arguments).output.split(separator: "\n")
            return String(lines.last ?? "").number(before: "\t") ?? 0
        }
        let stores = nodes.keys.map { "\(folder)/n\($0)/data/shard-cache" }
        return (try size(["--exclude=*.log"] + stores), try size(["\(folder)/nats"]))
    }

    private func checkNodes() throws {
        for (number, node) in nodes {
            if let exit = try node.poll() { throw node.failure("node n\(number) exited with \(exit.code)") }
        }
    }

    /// A process's CPU time from its CPU clock. /proc counts in ticks of 10 ms, too coarse for a quota.
    private static func preciseCPUSeconds(of pid: pid_t) -> Double {
        var (clock, time): (clockid_t, timespec) = (0, timespec())
        guard unsafe clock_getcpuclockid(pid, &clock) == 0, unsafe clock_gettime(clock, &time) == 0 else {
            return 0
        }
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }
}

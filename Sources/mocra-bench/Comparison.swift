// Runs mocra-bench and its peers in turn on one URL, as separate processes, and compares CPU per request.
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

struct Comparison {
    private let plan: FetchPlan
    private let seconds: Int
    private let own: [String]
    private let peers: [(peer: Peer, program: String)]
    private let compiled: CompiledPeer?

    /// Looks for all programs before any of them runs.
    init(plan: FetchPlan, mode: String, seconds: Double, peers: [Peer], peerFolder: String?) throws {
        self.plan = plan
        // wrk and h2load accept only whole seconds.
        self.seconds = max(1, Int(seconds.rounded()))
        own = Self.ownCommand(plan, mode: mode, seconds: self.seconds)
        var compiled: CompiledPeer?
        var found: [(Peer, String)] = []
        for peer in peers {
            if peer == .curl {
                let curl = try CompiledPeer(.curl, in: peerFolder)
                compiled = curl
                found.append((peer, curl.program))
            } else if let program = ChildProcess.find(peer.rawValue) {
                found.append((peer, program))
            } else {
                throw BenchFailure("\(peer.rawValue) is missing: install Debian's package \(peer.package)")
            }
        }
        self.peers = found
        self.compiled = compiled
    }

    private static func ownCommand(_ plan: FetchPlan, mode: String, seconds: Int) -> [String] {
        // No warm-up: as with the peers, the process's CPU time must cover only the counted requests.
        var own = [
            "/proc/self/exe", "fetch", "--url", plan.target.description, "--connections",
            "\(plan.connections)", "--streams", "\(plan.streams)", "--warmup", "0", "--seconds", "\(seconds)",
            "--mode", mode, "--json",
        ]
        if let version = plan.version { own.append("--\(version.rawValue)") }
        if plan.gzip { own.append("--gzip") }
        if let caFile = plan.caFile { own += ["--ca-file", caFile] }
        return own
    }

    func run(rounds: Int) throws -> ComparisonResult {
        var result = ComparisonResult(plan: plan, rounds: rounds, peers: peers.map { ($0.peer, []) })
        for _ in 0..<rounds {
            result.mocra.append(try ownTurn())
            for index in peers.indices { result.peers[index].turns.append(try turn(peers[index])) }
        }
        return result
    }

    private func ownTurn() throws -> PeerTurn {
        let run = try ChildProcess.run(own)
        guard run.code == 0, let requests = run.output.number(after: "\"requests\":"), requests > 0,
            let errors = run.output.number(after: "\"errors\":"), errors == 0
        else { throw Self.failure("mocra-bench", run) }
        return PeerTurn(requests: Int(requests), errors: 0, seconds: Double(seconds), cpuUs: run.cpuUs)
    }

    private func turn(_ client: (peer: Peer, program: String)) throws -> PeerTurn {
        let command = client.peer.command(client.program, plan, seconds: seconds)
        let run = try ChildProcess.run(command)
        guard run.code == 0, let turn = client.peer.read(run, seconds: seconds), turn.requests > 0,
            turn.errors == 0
        else { throw Self.failure(command.joined(separator: " "), run) }
        return turn
    }

    private static func failure(_ command: String, _ run: ChildProcess) -> BenchFailure {
        BenchFailure(
            "\(command) exited with \(run.code) or had failed requests; cannot compare: \(run.output)"
        )
    }
}

struct ComparisonResult {
    let plan: FetchPlan
    let rounds: Int
    var mocra: [PeerTurn] = []
    var peers: [(peer: Peer, turns: [PeerTurn])]

    init(plan: FetchPlan, rounds: Int, peers: [(Peer, [PeerTurn])]) {
        self.plan = plan
        self.rounds = rounds
        self.peers = peers.map { (peer: $0.0, turns: $0.1) }
    }

    /// mocra's CPU time per request divided by the peer's in the same round.
    private func ratios(_ turns: [PeerTurn]) -> RoundFigures {
        RoundFigures(zip(mocra, turns).map { $0.cpuUsPerRequest / $1.cpuUsPerRequest })
    }

    private static func cpu(_ turns: [PeerTurn]) -> String {
        RoundFigures(turns.map(\.cpuUsPerRequest)).median(2)
    }

    private static func rate(_ turns: [PeerTurn]) -> String {
        RoundFigures(turns.map(\.requestsPerSecond)).median(0)
    }

    var text: String {
        var lines = ["mocra           \(Self.cpu(mocra)) µs CPU per request, \(Self.rate(mocra))/s"]
        for (peer, turns) in peers {
            let ratio = ratios(turns)
            let name = TextTable.left(peer.rawValue, 16)
            lines.append(
                "\(name)\(Self.cpu(turns)) µs CPU per request, \(Self.rate(turns))/s; mocra takes"
                    + " \(ratio.median(3)) of it (\(round(ratio.low, 3)) to \(round(ratio.high, 3)))")
        }
        lines.append("\(rounds) interleaved rounds; median and range of the ratio")
        return lines.joined(separator: "\n")
    }

    var series: [Series] {
        func measures(_ turns: [PeerTurn]) -> [Measure] {
            [
                Measure(
                    "succeeded_per_second", "Throughput", "requests/s", .higher,
                    turns.map(\.requestsPerSecond)),
                Measure("cpu_us_per_request", "CPU per request", "µs", .lower, turns.map(\.cpuUsPerRequest)),
            ]
        }
        return [Series("mocra", measures(mocra))]
            + peers.map { Series($0.peer.rawValue, measures($0.turns).map(\.unjudged)) }
    }

    var json: String {
        let rows: [String] = peers.map { peer, turns in
            jsonObject(
                name: peer.rawValue.quoted, cpu_us_per_request: Self.cpu(turns),
                requests_per_second: Self.rate(turns), ratios(turns).json("ratio", 4))
        }
        return jsonObject(
            connections: plan.connections, streams: plan.streams, rounds: rounds,
            cpu_us_per_request: Self.cpu(mocra), requests_per_second: Self.rate(mocra), peers: rows)
    }
}

internal import Glibc

/// Three member processes of mocra or etcd on loopback, and the client runs against them.
final class RaftGroup {
    enum System: String { case mocra, etcd }

    /// The loopback address on which `NginxProcess.freePort` finds free ports.
    static let host = "127.0.1.1"

    private let system: System
    private let electionTimeoutMs: Int
    private let folder: String
    private let clientPorts: [UInt16]
    private let peerAddresses: [String]
    private var processes: [pid_t] = []

    init(_ system: System, electionTimeoutMs: Int, parent: String) throws {
        guard let setpriv = ChildProcess.find("setpriv") else {
            throw BenchFailure("setpriv is missing: install Debian's package util-linux")
        }
        var ports: Set<UInt16> = []
        while ports.count < 6 { ports.insert(try NginxProcess.freePort()) }
        self.system = system
        self.electionTimeoutMs = electionTimeoutMs
        clientPorts = Array(ports.prefix(3))
        peerAddresses = ports.dropFirst(3).map { "\(Self.host):\($0)" }
        folder = try TemporaryFolder.make(in: parent)
        do {
            for member in 0..<3 {
                let command = system == .mocra ? mocraCommand(member) : etcdCommand(member)
                // The members must not outlive a benchmark that is killed.
                let guarded = [setpriv, "--pdeathsig", "KILL"] + command
                processes.append(try ChildProcess.start(guarded, output: "\(folder)/\(member).log"))
            }
        } catch {
            stop()
            throw error
        }
    }

    /// Kills the members and removes their data.
    func stop() {
        for process in processes {
            kill(process, SIGKILL)
            while waitpid(process, nil, 0) < 0, errno == EINTR {}
        }
        processes = []
        TemporaryFolder.remove(folder)
    }

    /// Runs each workload. The failover comes last, because it kills a member.
    func measure(_ client: CompiledPeer, seconds: Double) throws -> RaftResult.Round {
        let members = [Self.host] + clientPorts.map { "\($0)" }
        let loads = try RaftResult.workloads.map { workload in
            let arguments = [workload.operation, "\(workload.inFlight)", "\(seconds)"] + members
            let figures = try run(client, arguments, reading: ["per_second", "p50_ms", "p99_ms"])
            return RaftResult.Load(perSecond: figures[0], p50Ms: figures[1], p99Ms: figures[2])
        }
        let arguments = ["failover"] + members + processes.map { "\($0)" }
        let failoverMs = try run(client, arguments, reading: ["failover_ms"])[0]
        return RaftResult.Round(loads: loads, failoverMs: failoverMs)
    }

    private func run(_ client: CompiledPeer, _ arguments: [String], reading keys: [String]) throws -> [Double]
    {
        let run = try ChildProcess.run([client.program, system.rawValue] + arguments)
        let figures = keys.compactMap { run.output.number(after: "\"\($0)\":") }
        guard run.code == 0, figures.count == keys.count else {
            let logs = (0..<3).map { TemporaryFolder.read("\(folder)/\($0).log").suffix(500) }
            throw BenchFailure(
                "the \(arguments[0]) workload failed on \(system): \(run.output)\(logs.joined())")
        }
        return figures
    }

    private func mocraCommand(_ member: Int) -> [String] {
        [
            ProcessFacts.programs + "/mocra-bench", "raft-member", "--name", "n\(member)",
            "--address", peerAddresses[member], "--client-port", "\(clientPorts[member])",
            "--directory", "\(folder)/\(member)", "--election-timeout", "\(electionTimeoutMs)",
        ] + (member == 0 ? [] : ["--peer", peerAddresses[0]])
    }

    private func etcdCommand(_ member: Int) -> [String] {
        let (peer, client) = ("http://\(peerAddresses[member])", "http://\(Self.host):\(clientPorts[member])")
        let cluster = peerAddresses.enumerated().map { "n\($0)=http://\($1)" }.joined(separator: ",")
        return [
            "etcd", "--name", "n\(member)", "--data-dir", "\(folder)/\(member)", "--initial-cluster", cluster,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--listen-client-urls", client, "--advertise-client-urls", client,
            "--election-timeout", "\(electionTimeoutMs)", "--heartbeat-interval", "\(electionTimeoutMs / 10)",
            "--pre-vote", "--logger", "zap", "--log-level", "error",
        ]
    }
}

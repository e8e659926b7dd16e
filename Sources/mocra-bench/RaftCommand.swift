import ArgumentParser

/// `mocra-bench raft`: writes, reads and failover of a three-member Raft group, beside etcd.
struct RaftCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "raft",
        abstract: "Benchmark Raft against etcd.",
        discussion: """
            Each round starts three mocra members and then three etcd members on loopback, or the reverse. \
            Both sync their logs to disk. A compiled client sends the leader 128-byte writes with 1 and 64 \
            in flight, and linearizable reads with 64 in flight. It then kills the leader and times the \
            first write that succeeds. The client uses gRPC for etcd and a small binary protocol for mocra.

            Needs Debian's etcd-server, libnghttp2-dev and gcc. Put --directory on a real disk: tmpfs makes \
            fsync free.

            Examples:
              mocra-bench raft
              mocra-bench raft --seconds 10 --rounds 5 --directory /var/tmp --json
            """)

    @Option(help: "Seconds per workload.")
    var seconds = 5.0
    @Option(help: "Rounds.")
    var rounds = 3
    @Option(help: "Election timeout of both systems, in milliseconds. The heartbeat interval is a tenth.")
    var electionTimeout = 1_000
    @Option(help: "Parent of the temporary data directories.")
    var directory = "/tmp"
    @Option(help: "Directory that contains raft_client.c.")
    var peerFolder: String?
    @Flag(help: "Measure mocra only.")
    var skipEtcd = false
    @Flag(help: "Print one JSON object.")
    var json = false
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        guard (0.1...3_600).contains(seconds) else {
            throw ValidationError("--seconds is \(seconds); expected 0.1 to 3600.")
        }
        guard (1...99).contains(rounds) else {
            throw ValidationError("--rounds is \(rounds); expected 1 to 99.")
        }
        guard (100...10_000).contains(electionTimeout) else {
            throw ValidationError("--election-timeout is \(electionTimeout); expected 100 to 10000.")
        }
    }

    func measure() throws -> Measurements {
        guard skipEtcd || ChildProcess.find("etcd") != nil else {
            throw BenchFailure("etcd is missing: install Debian's package etcd-server, or pass --skip-etcd")
        }
        let source = CompiledPeer.Source(
            file: "raft_client.c", library: "nghttp2", name: "libnghttp2", header: "nghttp2/nghttp2.h",
            package: "libnghttp2-dev")
        let client = try CompiledPeer(source, in: peerFolder)
        let systems: [RaftGroup.System] = skipEtcd ? [.mocra] : [.mocra, .etcd]
        var result = RaftResult(electionTimeoutMs: electionTimeout, load: ProcessFacts.loadAverage)
        for round in 0..<rounds {
            for system in round.isMultiple(of: 2) ? systems : systems.reversed() {
                let group = try RaftGroup(system, electionTimeoutMs: electionTimeout, parent: directory)
                defer { group.stop() }
                result.rounds[system, default: []].append(try group.measure(client, seconds: seconds))
            }
        }
        print(json ? result.json : result.text)
        return Measurements(series: result.series)
    }
}

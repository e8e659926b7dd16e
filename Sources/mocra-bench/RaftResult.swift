internal import MocraEngine

/// The figures of `mocra-bench raft`, as text and as JSON.
struct RaftResult {
    struct Load {
        var perSecond: Double
        var p50Ms: Double
        var p99Ms: Double
    }

    struct Round {
        /// One for each of `workloads`.
        var loads: [Load]
        var failoverMs: Double
    }

    static let workloads: [(operation: String, inFlight: Int)] = [("write", 1), ("write", 64), ("read", 64)]

    let electionTimeoutMs: Int
    let load: Double
    var rounds: [RaftGroup.System: [Round]] = [:]

    private var systems: [RaftGroup.System] { [.mocra, .etcd].filter { rounds[$0] != nil } }

    var text: String {
        var lines: [String] = []
        for (at, workload) in Self.workloads.enumerated() {
            lines.append("\(workload.operation)s, \(workload.inFlight) in flight")
            for system in systems {
                lines.append(
                    label(system.rawValue)
                        + "\(figures(system) { $0.loads[at].perSecond }.text(0)) per second,"
                        + " p50 \(figures(system) { $0.loads[at].p50Ms }.median(2)) ms,"
                        + " p99 \(figures(system) { $0.loads[at].p99Ms }.median(2)) ms")
            }
            if let ratio = ratio(at) { lines.append(label("ratio") + ratio.text(2)) }
        }
        lines.append("leader killed, election timeout \(electionTimeoutMs) ms")
        for system in systems {
            lines.append(label(system.rawValue) + "\(figures(system, \.failoverMs).text(0)) ms until a write")
        }
        lines.append("median and range of \(rounds[.mocra, default: []].count) interleaved rounds")
        return lines.joined(separator: "\n")
    }

    var series: [Series] {
        systems.flatMap { system -> [Series] in
            let turns = rounds[system, default: []]
            func series(_ name: String, _ measures: [Measure]) -> Series {
                Series("\(system.rawValue), \(name)", system == .mocra ? measures : measures.map(\.unjudged))
            }
            let loads = Self.workloads.enumerated().map { index, workload in
                let loads = turns.map { $0.loads[index] }
                return series(
                    "\(workload.operation)s, \(workload.inFlight) in flight",
                    [
                        Measure("per_second", "Throughput", "operations/s", .higher, loads.map(\.perSecond)),
                        Measure("p50_ms", "Latency p50", "ms", .lower, loads.map(\.p50Ms)),
                        Measure("p99_ms", "Latency p99", "ms", .lower, loads.map(\.p99Ms)),
                    ])
            }
            let pause = Measure(
                "failover_ms", "Time to the next write", "ms", .lower, turns.map(\.failoverMs))
            return loads + [series("leader killed", [pause])]
        }
    }

    var json: String {
        let rows: [String] = Self.workloads.enumerated().map { at, workload in
            var fields: [String] = systems.map { system in
                let object: String = jsonObject(
                    figures(system) { $0.loads[at].perSecond }.json("per_second", 1),
                    p50_ms: figures(system) { $0.loads[at].p50Ms }.median(3),
                    p99_ms: figures(system) { $0.loads[at].p99Ms }.median(3))
                return "\(system.rawValue.quoted):\(object)"
            }
            if let ratio = ratio(at) { fields.append(ratio.json("ratio", 3)) }
            return jsonObject(operation: workload.operation.quoted, in_flight: workload.inFlight, fields)
        }
        let failover = systems.map { figures($0, \.failoverMs).json("\($0)_ms", 1) }
        return jsonObject(
            rounds: rounds[.mocra, default: []].count, election_timeout_ms: electionTimeoutMs, rows: rows,
            failover: jsonObject(failover), load_before: round(load, 2))
    }

    private func figures(_ system: RaftGroup.System, _ value: (Round) -> Double) -> RoundFigures {
        RoundFigures(rounds[system, default: []].map(value))
    }

    /// mocra's rate divided by etcd's in the same round.
    private func ratio(_ at: Int) -> RoundFigures? {
        guard let own = rounds[.mocra], let peer = rounds[.etcd] else { return nil }
        return RoundFigures(zip(own, peer).map { $0.loads[at].perSecond / $1.loads[at].perSecond })
    }

    private func label(_ name: String) -> String {
        "  " + TextTable.left(name, 7)
    }
}

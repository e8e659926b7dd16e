internal import FoundationEssentials
internal import MocraFastPath

/// The origin that the capacity benchmark crawls, in this process or on another machine.
struct CapacityOrigin {
    let fetcher: Fetcher
    /// IPv4, in host byte order.
    let address: UInt32
    let port: UInt16
    let isLocal: Bool

    func status() async throws -> OriginStatus {
        let host = [24, 16, 8, 0].map { (shift: UInt32) in "\(address >> shift & 0xFF)" }.joined(
            separator: ".")
        let request = FetchRequest(try WebURL("http://\(host):\(port)/_status"))
        let body: [UInt8]
        do {
            body = try await fetcher.fetch(request).bodyCopy()
        } catch {
            throw BenchFailure(
                "the origin at \(host):\(port) did not respond: \(error.message); start it there with"
                    + " mocra-bench origin --listen 0.0.0.0:\(port)")
        }
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        guard let status = try? decoder.decode(OriginStatus.self, from: Data(body)) else {
            throw BenchFailure("the server at \(host):\(port) is not a mocra-bench origin")
        }
        return status
    }
}

/// Runs every workload at every number of loops. The rounds are interleaved, so drift affects all alike.
struct CapacityBench {
    let program: String
    let disk: MeasuredDisk
    let origin: CapacityOrigin
    let dnsPort: UInt16
    let warmupSeconds: Double
    let seconds: Double

    func run(_ workloads: [CapacityTurn.Workload], loops: [Int], rounds: Int) async throws -> [CapacityRow] {
        var rows = workloads.flatMap { workload in loops.map { CapacityRow(workload: workload, loops: $0) } }
        let total = rounds * rows.count
        let started = ContinuousClock.now
        for turn in 0..<total {
            let index = turn % rows.count
            let row = rows[index]
            let outcome: CapacityTurn.Outcome
            do {
                outcome = try await CapacityTurn(setup: self, workload: row.workload, loops: row.loops).run()
            } catch let failure as BenchFailure {
                // Ctrl-C also reaches the crawler, whose exit is then no failure.
                try Interruption.check()
                throw BenchFailure("\(row.name): \(failure)")
            }
            rows[index].outcomes.append(outcome)
            let rate = Display.number(outcome.sample.figures[.pagesPerSecond] ?? 0)
            let left = started.duration(to: .now) / .seconds(turn + 1) * Double(total - turn - 1)
            Display.status("[\(turn + 1)/\(total)] \(row.name): \(rate) pages/s, \(Int(left)) s left")
        }
        return rows
    }
}

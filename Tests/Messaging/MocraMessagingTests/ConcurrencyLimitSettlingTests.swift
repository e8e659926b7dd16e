// Tests how soon the adaptive limit reaches the best fixed one after a simulated origin's capacity changes.

import MocraMessaging
import TestSupport
import Testing

private typealias Limiter = ConcurrencyLimitMachine
private let second = OriginModel.second

@Suite("Concurrency limit: settling")
struct ConcurrencyLimitSettlingTests {
    struct Origin: Sendable, CustomTestStringConvertible {
        var workers: Int
        var network: UInt64
        var testDescription: String { "\(workers) workers, \(network) s of network" }
    }

    static let origins = [
        Origin(workers: 32, network: 0), Origin(workers: 64, network: 0), Origin(workers: 32, network: 1),
        Origin(workers: 24, network: 3), Origin(workers: 40, network: 1),
    ]

    /// A round trip is the latency without load. The 20 round trips include draining the queue after a drop
    /// in capacity. `OriginModel.bestFixed` finds the best fixed limit by search.
    ///
    /// The limit has settled if it stays within 10% of the best one, or within one request, for 30 more round
    /// trips. That includes its downward probes. Goodput must then be at least 90%, and latency has the same
    /// tolerance as the limit. The change is tried at several phases of the limiter's measuring cycle.
    @Test(
        "the concurrency limit is within 10% of optimal 20 round trips after a capacity change",
        arguments: origins, [4.0, 2.0, 0.5, 0.25])
    func steps(origin: Origin, factor: Double) {
        let network = origin.network * second
        let workers = Int(Double(origin.workers) * factor)
        let best = OriginModel.bestFixed(workers: workers, networkNs: network)
        for phase in [0, 700, 1_900, 3_100, 7_000] as [UInt64] {
            var model = OriginModel(workers: origin.workers, networkNs: network)
            let base = model.baseNs
            let step = 50 * base + phase * base / 1_000
            model.changes = [OriginModel.Change(at: step, workers: workers)]
            var machine = Limiter()
            let end = step + 50 * base
            model.run(&machine, until: end)
            let settled = step + 20 * base
            let most = max(0.1 * Double(best), 1)
            let off = model.limitsInForce(settled, end).filter { abs(Double($0 - best)) > most }
            #expect(off.isEmpty, "phase \(phase): best \(best), then \(off)")
            #expect(model.goodput(settled, end) >= 0.9, "phase \(phase)")
            #expect(
                model.latency(settled, end) <= (1 + most / Double(best)) * Double(base), "phase \(phase)")
        }
    }

    @Test("the best fixed concurrency keeps a simulated origin busy without queueing", arguments: origins)
    func best(origin: Origin) {
        let network = origin.network * second
        let knee = OriginModel(workers: origin.workers, networkNs: network).knee
        let best = Double(OriginModel.bestFixed(workers: origin.workers, networkNs: network))
        #expect(abs(best - knee) <= max(1, 0.02 * knee))
    }

    @Test(
        "the adaptive concurrency limit settles at the server's capacity from any initial value",
        arguments: [1, 2, 5, 20, 100, 500])
    func initial(limit: Int) {
        var model = OriginModel(workers: 32)
        var machine = Limiter(Limiter.Configuration(limitInitial: limit))
        // A high initial limit builds a queue, which takes time to drain.
        let from = UInt64(100 + 3 * limit) * second
        model.run(&machine, until: from + 100 * second)
        for limit in model.limitsInForce(from, from + 100 * second) { #expect(abs(limit - 32) <= 3) }
        #expect(model.goodput(from, from + 100 * second) >= 0.9)
    }

    @Test(
        "the adaptive concurrency limit settles within one request of a small server's capacity",
        arguments: [1, 2, 3, 5, 8])
    func small(workers: Int) {
        var model = OriginModel(workers: workers)
        var machine = Limiter()
        model.run(&machine, until: 400 * second)
        for limit in model.limitsInForce(300 * second, 400 * second) {
            #expect(abs(limit - workers) <= 1)
        }
        #expect(model.goodput(300 * second, 400 * second) >= 0.9)
    }
}

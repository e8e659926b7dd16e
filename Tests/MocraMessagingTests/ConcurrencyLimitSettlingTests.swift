// Whether the adaptive limit finds the best fixed one after the origin's capacity has changed, and how soon.
// The origin is a model in virtual time.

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

    /// The promise: settled within 20 round trips of a step.
    ///
    /// - A round trip is the latency without load, the shortest there is; the queue of a step down, which
    ///   must be worked off first, is paid for in these.
    /// - The best fixed limit is found by trying (`OriginModel.bestFixed`): the one of greatest power.
    /// - Settled means that from then on, for thirty round trips more, *every* limit in force is within 10 %
    ///   of the best fixed one (or one request, where that is more: limits are whole), the looks below the
    ///   knee included; and that goodput in these thirty is at least 90 % of the best fixed limit's, and the
    ///   latency no further above its than the limit may be.
    /// - The step comes at several phases, since rounds of measuring are under way.
    @Test(
        "settles within 20 round trips after a step, within 10 % of the best fixed limit",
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

    @Test("the best fixed limit is where the workers are busy and nothing waits", arguments: origins)
    func best(origin: Origin) {
        let network = origin.network * second
        let knee = OriginModel(workers: origin.workers, networkNs: network).knee
        let best = Double(OriginModel.bestFixed(workers: origin.workers, networkNs: network))
        #expect(abs(best - knee) <= max(1, 0.02 * knee))
    }

    @Test("settles from any initial limit", arguments: [1, 2, 5, 20, 100, 500])
    func initial(limit: Int) {
        var model = OriginModel(workers: 32)
        var machine = Limiter(Limiter.Configuration(limitInitial: limit))
        // What was too much at first is worked off at the pace of the workers.
        let from = UInt64(100 + 3 * limit) * second
        model.run(&machine, until: from + 100 * second)
        for limit in model.limitsInForce(from, from + 100 * second) { #expect(abs(limit - 32) <= 3) }
        #expect(model.goodput(from, from + 100 * second) >= 0.9)
    }

    @Test("small origins are neither starved nor queued in", arguments: [1, 2, 3, 5, 8])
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

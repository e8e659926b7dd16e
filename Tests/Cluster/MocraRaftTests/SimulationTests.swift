import Foundation
import Testing

/// `MOCRA_RAFT_SEEDS` sets the number of seeds, and `MOCRA_RAFT_FIRST_SEED` the first one.
struct SimulationTests {
    static let seedCount = setting("MOCRA_RAFT_SEEDS") ?? 40

    private static func setting(_ name: String) -> UInt64? {
        ProcessInfo.processInfo.environment[name].flatMap { UInt64($0) }
    }

    @Test("a simulated Raft group stays safe under random faults, and then recovers")
    func staysSafeUnderFaultsAndRecovers() {
        let first = Self.setting("MOCRA_RAFT_FIRST_SEED") ?? 0
        let count = Self.seedCount
        var totals: [Simulation.Counter: Int] = [:]
        for seed in first..<first + count {
            let simulation = Simulation(seed: seed)
            do {
                try simulation.run()
            } catch {
                Issue.record("seed \(seed): \(error)")
                return
            }
            totals.merge(simulation.counts, uniquingKeysWith: +)
        }
        guard count >= 40 else { return }
        for counter in Simulation.Counter.allCases { #expect(totals[counter, default: 0] > 10, "\(counter)") }
        if count > 40 { print(Simulation.Counter.allCases.map { "\($0) \(totals[$0, default: 0])" }) }
    }

    @Test("Raft simulations with the same seed give the same result")
    func aSeedDeterminesTheRun() throws {
        let (one, other) = (Simulation(seed: 7), Simulation(seed: 7))
        try one.run()
        try other.run()
        #expect(one.counts == other.counts)
    }
}

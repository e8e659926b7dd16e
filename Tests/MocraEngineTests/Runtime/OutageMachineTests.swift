import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

private func at(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }

/// Fifty workers fetch a list once, with four attempts per host, over a link that is down at some times.
private struct Simulation {
    private enum Worker {
        case idle
        case fetching(host: Int, startedMs: Int, endsMs: Int)
        case failed(host: Int, startedMs: Int, failedMs: Int)
    }

    /// Whether a fetch fails at once while the link is down, or only after its timeout.
    let rejects: Bool
    let isDown: (_ ms: Int) -> Bool
    private(set) var charges: [Int]
    private(set) var isDead: [Bool]
    private(set) var reached = 0
    private(set) var pausedMs = 0
    private(set) var checks = 0

    private var machine = OutageMachine()
    private var random: SeededRandom
    private var queue: [Int]
    private var workers = [Worker](repeating: .idle, count: 50)
    private var check: (startedMs: Int, endsMs: Int)?

    init(seed: UInt64, deadShare: Double, rejects: Bool, isDown: @escaping (Int) -> Bool) {
        var random = SeededRandom(seed: seed)
        isDead = (0..<600).map { _ in Double.random(in: 0..<1, using: &random) < deadShare }
        (self.random, self.rejects, self.isDown) = (random, rejects, isDown)
        (charges, queue) = (isDead.map { _ in 0 }, Array(isDead.indices))
    }

    var chargesOfLiveHosts: [Int] { zip(charges, isDead).filter { !$1 }.map(\.0) }

    /// Returns whether every host has ended within an hour.
    mutating func run() -> Bool {
        for now in stride(from: 100, to: 3_600_000, by: 100) {
            if let (startedMs, endsMs) = check, endsMs <= now {
                machine.checked(works: works(from: startedMs, to: endsMs), at: at(now))
                check = nil
            }
            if machine.beginRecheck(at: at(now)) { beginCheck(now) }
            if machine.downSince != nil { pausedMs += 100 }
            for index in workers.indices { workers[index] = step(workers[index], now) }
            if queue.isEmpty, workers.allSatisfy({ if case .idle = $0 { true } else { false } }) {
                return true
            }
        }
        return false
    }

    private func works(from: Int, to: Int) -> Bool { !isDown(from) && !isDown(to) }

    private mutating func beginCheck(_ now: Int) {
        checks += 1
        check = (now, now + (isDown(now) && !rejects ? 4_000 : 100))
    }

    private mutating func step(_ worker: Worker, _ now: Int) -> Worker {
        switch worker {
        case .idle:
            guard machine.downSince == nil, !queue.isEmpty else { return .idle }
            let host = queue.removeFirst()
            let waitsForTimeout = isDown(now) ? !rejects : isDead[host]
            let ms = waitsForTimeout ? 5_000 : isDown(now) ? 0 : 100 * Int.random(in: 1...9, using: &random)
            return .fetching(host: host, startedMs: now, endsMs: now + ms)
        case .fetching(let host, let startedMs, let endsMs) where endsMs <= now:
            guard !isDead[host], works(from: startedMs, to: endsMs) else {
                return .failed(host: host, startedMs: startedMs, failedMs: endsMs)
            }
            machine.worked(startedAt: at(startedMs), at: at(now))
            machine.add(witness("site\(host).test"))
            reached += 1
            return .idle
        case .fetching: return worker
        case .failed(let host, let startedMs, let failedMs):
            switch machine.verdict(startedAt: at(startedMs), failedAt: at(failedMs), at: at(now)) {
            case .undecided: return worker
            case .check:
                beginCheck(now)
                return worker
            case .theirs: charges[host] += 1
            case .ours: break
            }
            if charges[host] < 4 { queue.append(host) }
            return .idle
        }
    }
}

private func witness(_ host: String, _ address: String? = nil) -> OutageMachine.Witness {
    OutageMachine.Witness(
        url: try! WebURL("http://\(host)/"), address: address.flatMap(InternetAddress.init), at: at(0))
}

@Suite("Outages")
struct OutageMachineTests {
    @Test(arguments: [0, 3_000], [false, true])
    func `fetches that fail during a local network outage are not counted against live hosts`(
        startMs: Int, rejects: Bool
    ) {
        for seed in TestSize.first(1, of: 1...3 as ClosedRange<UInt64>) {
            var simulation = Simulation(seed: seed, deadShare: 0.1, rejects: rejects) {
                (startMs..<startMs + 60_000).contains($0)
            }
            let hasEnded = simulation.run()
            #expect(hasEnded && simulation.chargesOfLiveHosts.allSatisfy { $0 == 0 }, "seed \(seed)")
            #expect(simulation.reached == simulation.chargesOfLiveHosts.count)
            #expect((45_000...70_000).contains(simulation.pausedMs))
        }
    }

    @Test(arguments: [1_500, 7_000, 20_000], [false, true])
    func `every live host is reached although the network keeps going down`(periodMs: Int, rejects: Bool) {
        for seed in TestSize.first(1, of: 1...3 as ClosedRange<UInt64>) {
            var simulation = Simulation(seed: seed, deadShare: 0.1, rejects: rejects) {
                $0 < 120_000 && ($0 + 700 * Int(seed)) / periodMs % 2 == 1
            }
            let hasEnded = simulation.run()
            #expect(hasEnded && simulation.reached == simulation.chargesOfLiveHosts.count, "seed \(seed)")
        }
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a seed list with 90% dead hosts is not taken for a network outage`(seed: UInt64) {
        var simulation = Simulation(seed: seed, deadShare: 0.9, rejects: false) { _ in false }
        let hasEnded = simulation.run()
        #expect(hasEnded && simulation.pausedMs == 0)
        #expect(zip(simulation.charges, simulation.isDead).allSatisfy { $0 == ($1 ? 4 : 0) })
        #expect(simulation.checks * 5 < simulation.charges.reduce(0, +), "failures share their checks")
    }

    @Test func `a failure is blamed on the site, not the network, only once a later fetch succeeds`() {
        var machine = OutageMachine()
        machine.worked(startedAt: at(900), at: at(1_100))
        #expect(machine.verdict(startedAt: at(0), failedAt: at(1_000), at: at(1_100)) == .check)
        #expect(machine.verdict(startedAt: at(0), failedAt: at(1_000), at: at(1_100)) == .undecided)
        machine.worked(startedAt: at(1_200), at: at(1_300))
        machine.checked(works: false, at: at(1_400))
        #expect(machine.verdict(startedAt: at(0), failedAt: at(1_000), at: at(1_400)) == .theirs)
    }

    @Test
    func `network connectivity checks rotate among known sites at other IPs than the one that failed`() throws
    {
        var machine = OutageMachine()
        for number in 1...5 { machine.add(witness("site\(number).test", "192.0.2.\(number)")) }
        machine.add(witness("parked.test", "192.0.2.5"))
        let failed = try WebURL("http://other.test/")
        let rounds = (0..<4).map { _ in machine.chooseWitnesses(for: failed, at: InternetAddress("192.0.2.1"))
        }
        #expect(rounds.allSatisfy { $0.count == 3 })
        #expect(
            Set(rounds.map { String($0[0].url.host) }) == [
                "site2.test", "site3.test", "site4.test", "parked.test",
            ])
    }
}

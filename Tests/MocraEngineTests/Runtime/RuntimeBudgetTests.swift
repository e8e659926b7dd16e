import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("What the runs of a runtime divide")
struct RuntimeBudgetTests {
    @Test func `an I/O thread may use the memory budget that others leave, and always gets an equal share`() {
        let budget = MemoryBudget()
        var (first, second) = (MemoryBudget.Share(budget), MemoryBudget.Share(budget))
        var small = (0..<100).map { _ in MemoryBudget.Share(budget) }
        for index in small.indices { _ = small[index].limit(holding: 10, of: 10_000) }
        #expect(first.limit(holding: 10_000, of: 10_000) == 10_000)
        #expect(second.limit(holding: 0, of: 10_000) == 5_000)
        #expect(second.limit(holding: 1_000, of: 10_000) == 5_000)
        #expect(first.limit(holding: 10_000, of: 10_000) == 9_000)
        _ = second.limit(holding: 6_000, of: 10_000)
        #expect(first.limit(holding: 10_000, of: 10_000) == 5_000)
        second.report(0)
        #expect(first.limit(holding: 10_000, of: 10_000) == 10_000)
    }

    @Test(arguments: 0..<10 as Range<UInt64>)
    func `a freed fetch slot goes to the longest-waiting fetch of the runs with the fewest in flight`(
        seed: UInt64
    ) {
        var (random, machine) = (RandomSource(seed: seed), FetchShareMachine(capacity: 16))
        var inFlight: [Int] = []
        var waiting: [(run: Int, ticket: Int)] = []
        for ticket in 0..<1_000 {
            let run = Int(random.next() % 12)
            if random.next() % 16 < 9 {
                if machine.start(run) {
                    inFlight.append(run)
                } else {
                    machine.wait(run, ticket: ticket)
                    waiting.append((run, ticket))
                }
            } else if random.next() % 8 == 0, !waiting.isEmpty {
                let cancelled = waiting.remove(at: Int(random.next() % UInt64(waiting.count)))
                _ = machine.cancel(cancelled.run, ticket: cancelled.ticket)
            } else if !inFlight.isEmpty {
                let served = machine.end(inFlight.remove(at: Int(random.next() % UInt64(inFlight.count))))
                let counts = waiting.map { waiter in inFlight.count { $0 == waiter.run } }
                guard served != nil, let index = counts.firstIndex(of: counts.min() ?? 0) else {
                    #expect(served == nil && (waiting.isEmpty || inFlight.count >= 16))
                    continue
                }
                #expect(served == waiting[index].ticket)
                inFlight.append(waiting.remove(at: index).run)
            }
        }
    }

    @Test
    func `the timer shared by runs calls a run at its deadline, and again at each new deadline`() async throws
    {
        let (ticker, calls) = (RunTicker(), Locked<[Bool]>([]))
        let idle = ticker.add(deadline: nil) { _, _ in nil }
        let busy = ticker.add(deadline: .now()) { now, isPeriodic in
            calls.update { $0.append(isPeriodic) }
            return now.advanced(byMs: 5)
        }
        #expect(try await eventually { calls.value.contains(true) && calls.value.count { !$0 } >= 3 })
        for id in [idle, busy] { ticker.remove(id) }
    }
}

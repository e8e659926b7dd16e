import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct SieveMachineTests {
    private let start = LoopInstant(nanoseconds: 1)

    private func machine(_ lanes: [SieveMachine.Supply], links: Int, areRefused: Bool = false) -> SieveMachine
    {
        var machine = SieveMachine(laneCount: lanes.count, bytesMax: 1_000_000)
        for supply in lanes { machine.supplyChanged(from: .short, to: supply) }
        machine.add(links: links, bytes: 100 * links, areAllRefused: areRefused, at: start)
        return machine
    }

    private func begins(_ machine: SieveMachine, queued: Int = 1_000_000, afterMs: Int = 0) -> Bool {
        var machine = machine
        return machine.beginsBatch(queued: queued, at: start.advanced(byMs: afterMs))
    }

    @Test func `links do not wait while any lane could fetch them`() {
        #expect(!begins(machine([.overfull, .overfull], links: 1)))
        #expect(begins(machine([.overfull, .ample], links: 1)))
        #expect(begins(machine([.overfull, .short], links: 1)))
    }

    @Test func `refused links wait until no lane is busy`() {
        #expect(!begins(machine([.ample, .short], links: 1, areRefused: true)))
        #expect(begins(machine([.short, .short], links: 1, areRefused: true)))
    }

    @Test func `a batch begins when it is old, large for its queue, or out of memory`() {
        #expect(!begins(machine([.overfull], links: 5_000), afterMs: 14_000))
        #expect(begins(machine([.overfull], links: 1), afterMs: 15_000))
        #expect(begins(machine([.overfull], links: 5_000), queued: 50_000))
        #expect(begins(machine([.overfull], links: 10_000)))
    }

    @Test(arguments: [(200, true), (100_000, false)])
    func `the votes of a hundred pages wait only in a long crawl`(earlierPages: Int, isDue: Bool) {
        var machine = SieveMachine(laneCount: 1, bytesMax: 1_000_000, earlierPages: earlierPages)
        machine.supplyChanged(from: .short, to: .overfull)
        for _ in 0..<100 { machine.add(links: 1, bytes: 100, areAllRefused: false, at: start) }
        #expect(begins(machine) == isDue)
    }

    @Test func `a full batch behind a running one holds pages back, unless the lanes stop`() {
        var machine = machine([.overfull], links: 10_000)
        _ = machine.beginsBatch(queued: 0, at: start)
        #expect(!machine.holdsPages)
        machine.add(links: 10_000, bytes: 1_000_000, areAllRefused: false, at: start)
        #expect(machine.holdsPages && !begins(machine))
        machine.supplyChanged(from: .overfull, to: .short)
        #expect(!machine.holdsPages)
        machine.batchEnded()
        #expect(begins(machine))
    }
}

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct SpaceWaitMachineTests {
    private var machine: SpaceWaitMachine = SpaceWaitMachine(patienceMs: 20_000)

    private mutating func waits(at seconds: Int, hasProgressed: Bool = false) -> Bool {
        let start = LoopInstant(nanoseconds: 1)
        let now: LoopInstant = start.advanced(byMs: seconds * 1_000)
        return machine.lacksSpace(since: start, hasProgressed: hasProgressed, at: now) != .fail
    }

    @Test mutating func `a body waits while there is other work, and for the patience after it`() {
        for seconds in stride(from: 0, through: 600, by: 5) {
            let isWaiting: Bool = waits(at: seconds, hasProgressed: true)
            #expect(isWaiting)
        }
        let later: [Bool] = [605, 610, 615, 620].map { waits(at: $0) }
        #expect(later == [true, true, true, false])
    }

    @Test mutating func `a pause of the whole run does not use up the patience`() {
        let results: [Bool] = [0, 3_600, 3_605, 3_610].map { waits(at: $0) }
        #expect(results == [true, true, true, false])
    }

    @Test mutating func `bodies that follow a failure closely get no wait of their own`() {
        for seconds in [0, 10, 20] { _ = waits(at: seconds) }
        let later: [Bool] = [21, 80, 141].map { waits(at: $0, hasProgressed: true) }
        #expect(later == [false, false, true])
    }
}

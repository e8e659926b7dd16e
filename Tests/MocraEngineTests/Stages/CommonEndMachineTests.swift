import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct CommonEndMachineTests {
    @Test func `the fifth different input reports all five, and each later one itself`() {
        var machine = CommonEndMachine()
        let reports: [Int] = [1, 1, 2, 3, 2, 4, 5, 6].map { machine.add(input: $0, endingAt: 9) }
        #expect(reports == [0, 0, 0, 0, 0, 0, 5, 1])
    }

    @Test func `a placeholder for one input in a hundred is found in bounded memory`() {
        var machine = CommonEndMachine()
        var reported: Int = 0
        for input in 1...UInt64(50_000) {
            reported += machine.add(input: input, endingAt: input % 100 == 0 ? 0 : input)
        }
        #expect(450...500 ~= reported)
        #expect(machine.endCount <= CommonEndMachine.endsMax)
    }

    @Test func `a few copies late in a long list are not reported`() {
        var machine = CommonEndMachine()
        for input in 1...UInt64(20_000) { _ = machine.add(input: input, endingAt: input) }
        #expect((1...8).allSatisfy { machine.add(input: $0, endingAt: 0) == 0 })
    }
}

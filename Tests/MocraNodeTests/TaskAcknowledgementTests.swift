import MocraBrokers
import MocraEngine
import TestSupport
import Testing

@testable import MocraNode

@Suite struct TaskAcknowledgementTests {
    @Test(arguments: 0..<30 as Range<UInt64>) func onlyDeliveredTasksAreAcknowledged(seed: UInt64) {
        var (random, machine) = (SeededRandom(seed: seed), TaskAcknowledgementMachine())
        var held: [BrokerPosition: TaskKey] = [:]
        // The outbox row of each ended task's result.
        var rows: [TaskKey: UInt64] = [:]
        var delivered: UInt64 = 0
        for step in 0..<Int64(300) {
            let partition = Int32.random(in: 0..<3, using: &random)
            let key = TaskKey(id: "\(Int.random(in: 0..<40, using: &random))")
            switch Int.random(in: 0..<20, using: &random) {
            case 0:
                machine.revoke([partition])
                held = held.filter { $0.key.partition != partition }
            case 1..<9:
                let position = BrokerPosition(partition: partition, offset: step)
                machine.stored(key, at: position)
                held[position] = key
            case 9..<14: rows[key] = rows[key] ?? UInt64(rows.count + 1)
            default: delivered = .random(in: delivered...UInt64(rows.count), using: &random)
            }
            let positions = machine.advance(
                areOpen: machine.unfinishedKeys.map { rows[$0] == nil }, lastSequence: UInt64(rows.count),
                deliveredSequence: delivered)
            for position in positions {
                #expect(held.removeValue(forKey: position).flatMap { rows[$0] } ?? .max <= delivered)
            }
            #expect(machine.count == held.count)
            if delivered == rows.count { #expect(held.values.allSatisfy { rows[$0] == nil }) }
        }
        #expect(Set(machine.finish()) == Set(held.keys))
    }
}

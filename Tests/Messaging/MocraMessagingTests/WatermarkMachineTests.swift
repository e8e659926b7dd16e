// Tests the high and low watermarks for messages and bytes, with scripted and random levels.

import MocraMessaging
import TestSupport
import Testing

@Suite("Watermarks")
struct WatermarkMachineTests {
    private let marks = WatermarkMachine.Configuration(
        messagesHigh: 10, messagesLow: 4, bytesHigh: 1_000, bytesLow: 100)

    @Test("backpressure starts at the high watermark of count or bytes, and ends when both are low")
    func hysteresis() {
        var machine = WatermarkMachine(marks)
        #expect(machine.level(messages: 9, bytes: 999) == nil)
        #expect(machine.level(messages: 10, bytes: 0) == .pressured)
        #expect(machine.level(messages: 50, bytes: 5_000) == nil)
        #expect(machine.level(messages: 5, bytes: 0) == nil)
        #expect(machine.level(messages: 4, bytes: 101) == nil)
        #expect(machine.level(messages: 4, bytes: 100) == .relieved)
        #expect(machine.level(messages: 9, bytes: 999) == nil)
        // Few messages, but large ones.
        #expect(machine.level(messages: 1, bytes: 1_000) == .pressured)
        #expect(machine.level(messages: 0, bytes: 0) == .relieved)
    }

    @Test("backpressure watermarks of 1 and Int.max trigger at exactly those queue depths")
    func extremes() {
        var never = WatermarkMachine(.init(messagesHigh: .max))
        #expect(never.level(messages: .max - 1, bytes: .max - 1) == nil)
        #expect(never.level(messages: .max, bytes: 0) == .pressured)
        var one = WatermarkMachine(.init(messagesHigh: 1))
        #expect(one.configuration.messagesLow == 0)
        #expect(one.level(messages: 1, bytes: 0) == .pressured)
        #expect(one.level(messages: 0, bytes: 0) == .relieved)
    }

    @Test(
        "with random queue depths, backpressure turns on and off alternately, at its watermarks",
        arguments: TestSize.first(3, of: 0..<10 as Range<UInt64>))
    func promises(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let messagesHigh = Int.random(in: 2...50, using: &random)
        let bytesHigh = Int.random(in: 2...50, using: &random)
        var machine = WatermarkMachine(
            .init(
                messagesHigh: messagesHigh, messagesLow: Int.random(in: 0..<messagesHigh, using: &random),
                bytesHigh: bytesHigh, bytesLow: Int.random(in: 0..<bytesHigh, using: &random)))
        let marks = machine.configuration
        var last = WatermarkMachine.Action.relieved
        var actions = 0
        for step in 0..<10_000 {
            let (messages, bytes) = (
                Int.random(in: 0...60, using: &random), Int.random(in: 0...60, using: &random)
            )
            if let action = machine.level(messages: messages, bytes: bytes) {
                guard action != last else {
                    Issue.record("seed \(seed), step \(step): \(action) twice")
                    return
                }
                last = action
                actions += 1
            }
            if messages >= marks.messagesHigh || bytes >= marks.bytesHigh { #expect(machine.isPressured) }
            if messages <= marks.messagesLow, bytes <= marks.bytesLow { #expect(!machine.isPressured) }
            #expect(machine.isPressured == (last == .pressured))
        }
        #expect(actions > 10, "seed \(seed)")
    }
}

// Compares the results and counters of `QueueMachine` with a reference model. Each failure names its seed.

import MocraMessaging
import TestSupport
import Testing

/// An element that cannot be copied.
private struct Token: ~Copyable {
    let number: Int
    let bytes: Int
}

@Suite("Queue machine against a model")
struct QueueModelTests {
    private static let steps = 100_000

    @Test(
        "the bounded queue's state machine matches a simple model under random operations",
        arguments: TestSize.first(3, of: 0..<10 as Range<UInt64>))
    func agrees(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var steps = 0
        var kinds = QueueStatistics()
        while steps < Self.steps {
            var run = Run(limits: Self.limits(&random))
            let length = Int.random(in: 1...2_000, using: &random)
            for _ in 0..<min(length, Self.steps - steps) {
                steps += 1
                if let difference = run.step(&random) {
                    Issue.record("seed \(seed), step \(steps), \(run.model.limits): \(difference)")
                    return
                }
                // A closed queue exercises few rules, so start a new one soon.
                if run.model.isClosed, Int.random(in: 0..<20, using: &random) == 0 { break }
            }
            if let difference = run.end() {
                Issue.record("seed \(seed), step \(steps), at the end, \(run.model.limits): \(difference)")
                return
            }
            kinds.shedCount += run.model.statistics.shedCount
            kinds.pressuredCount += run.model.statistics.pressuredCount
            kinds.receivedCount += run.model.statistics.receivedCount
        }
        // The comparison is meaningful only if the operations exercise each rule.
        #expect(kinds.shedCount > 1_000, "seed \(seed)")
        #expect(kinds.pressuredCount > 1_000, "seed \(seed)")
        #expect(kinds.receivedCount > 10_000, "seed \(seed)")
    }

    private static func limits(_ random: inout SeededRandom) -> QueueLimits {
        // Quarters are exact in binary, so rounding cannot affect the result.
        let high = Double(Int.random(in: 1...4, using: &random)) / 4
        let low = Double(Int.random(in: 0..<Int(high * 4), using: &random)) / 4
        return QueueLimits(
            messagesMax: Int.random(in: 1...16, using: &random),
            bytesMax: Bool.random(using: &random) ? .max : Int.random(in: 1...100, using: &random),
            lanes: Int.random(in: 1...4, using: &random), laneStride: Int.random(in: 2...6, using: &random),
            highWatermark: high, lowWatermark: low)
    }
}

/// A machine and a model that get the same operations.
private struct Run: ~Copyable {
    var model: QueueModel
    private var machine: QueueMachine<Token>
    private var shed = RingBuffer<Token>(capacity: 3)
    private var number = 0

    init(limits: QueueLimits) {
        model = QueueModel(limits)
        machine = QueueMachine(limits)
    }

    /// Applies one random operation to both, and describes any difference.
    mutating func step(_ random: inout SeededRandom) -> String? {
        let lane = Int.random(in: 0..<model.limits.lanes, using: &random)
        let difference: String? =
            switch Int.random(in: 0..<1_000, using: &random) {
            case 0..<300: addOne(lane, &random)
            case 300..<450: addBatch(lane, &random)
            case 450..<600: addShedding(lane, &random)
            case 600..<850: takeOne()
            case 850..<998: takeBatch(Int.random(in: 0...6, using: &random))
            default: close()
            }
        return difference ?? state()
    }

    /// Empties both, and describes any difference.
    mutating func end() -> String? {
        _ = close()
        while model.count > 0 {
            if let difference = takeOne() ?? state() { return difference }
        }
        return takeOne() ?? state()
    }

    private mutating func next(_ random: inout SeededRandom) -> QueueModel.Entry {
        number += 1
        // Most elements are small, some are empty, and some exceed every finite byte limit.
        let bytes = max(0, Int.random(in: -10...60, using: &random)) * (number % 50 == 0 ? 1_000 : 1)
        return QueueModel.Entry(number: number, bytes: bytes)
    }

    private mutating func addOne(_ lane: Int, _ random: inout SeededRandom) -> String? {
        let entry = next(&random)
        var slot: Token? = Token(number: entry.number, bytes: entry.bytes)
        let expected = model.add(entry, lane: lane)
        let found = machine.add(&slot, bytes: entry.bytes, lane: lane)
        let rest = numberOf(slot)
        guard found == expected, rest == (expected == nil ? nil : entry.number) else {
            return "add: \(text(found)), left \(text(rest)); expected \(text(expected))"
        }
        return nil
    }

    private mutating func addBatch(_ lane: Int, _ random: inout SeededRandom) -> String? {
        let entries = (0..<Int.random(in: 0...5, using: &random)).map { _ in next(&random) }
        var ring = RingBuffer<Token>(capacity: 5)
        for entry in entries { ring.append(Token(number: entry.number, bytes: entry.bytes)) }
        var expected = QueueSent(count: 0, refusal: nil)
        for entry in entries {
            expected.refusal = model.add(entry, lane: lane)
            if expected.refusal != nil { break }
            expected.count += 1
        }
        let found = machine.add(from: &ring, lane: lane) { $0.bytes }
        let rest = ring.takeNumbers()
        guard found == expected, rest == entries[expected.count...].map(\.number) else {
            return "batch: \(found), left \(rest); expected \(expected)"
        }
        return nil
    }

    private mutating func addShedding(_ lane: Int, _ random: inout SeededRandom) -> String? {
        let entry = next(&random)
        // Varies the free space in the buffer for shed elements.
        let taken = Int.random(in: 0...1, using: &random)
        for _ in 0..<taken { shed.append(Token(number: 0, bytes: 0)) }
        var slot: Token? = Token(number: entry.number, bytes: entry.bytes)
        let expected = model.add(entry, lane: lane, sheddingAtMost: 3 - taken)
        let found = machine.add(&slot, bytes: entry.bytes, lane: lane, shedding: &shed)
        let rest = numberOf(slot)
        let gone = shed.takeNumbers()
        guard found == expected.refusal, rest == (found == nil ? nil : entry.number),
            gone == Array(repeating: 0, count: taken) + expected.shed.map(\.number)
        else { return "shedding add: \(text(found)), shed \(gone); expected \(expected)" }
        return nil
    }

    private mutating func takeOne() -> String? {
        let expected = model.take()?.number
        let found = numberOf(machine.take())
        return found == expected ? nil : "take: \(text(found)); expected \(text(expected))"
    }

    private mutating func takeBatch(_ room: Int) -> String? {
        var ring = RingBuffer<Token>(capacity: room)
        let count = machine.take(into: &ring)
        var expected: [Int] = []
        while expected.count < room, let entry = model.take() { expected.append(entry.number) }
        let found = ring.takeNumbers()
        guard found == expected, count == expected.count else {
            return "batch: \(count), \(found); expected \(expected)"
        }
        return nil
    }

    private mutating func close() -> String? {
        machine.close()
        model.close()
        return nil
    }

    private mutating func state() -> String? {
        let changed = machine.updatePressure()
        guard changed == model.updatePressure(), machine.isPressured == model.isPressured else {
            return "pressured: \(machine.isPressured); expected \(model.isPressured)"
        }
        guard machine.count == model.count, machine.bytes == model.bytes,
            machine.isClosed == model.isClosed, machine.readyCount == model.count
        else {
            return "\(machine.count) with \(machine.bytes) bytes; expected \(model.count), \(model.bytes)"
        }
        for lane in 0..<model.limits.lanes where machine.count(lane: lane) != model.lanes[lane].count {
            return "lane \(lane): \(machine.count(lane: lane)); expected \(model.lanes[lane].count)"
        }
        guard machine.statistics == model.statistics else {
            return "\(machine.statistics); expected \(model.statistics)"
        }
        let statistics = machine.statistics
        let out = statistics.receivedCount + statistics.shedCount
        return statistics.sentCount == out + machine.count ? nil : "the ledger is off: \(statistics)"
    }

    private func text<Value>(_ value: Value?) -> String { value.map { "\($0)" } ?? "none" }
}

private func numberOf(_ token: consuming Token?) -> Int? {
    guard let token else { return nil }
    return token.number
}

extension RingBuffer where Element == Token {
    fileprivate mutating func append(_ token: consuming Token) {
        let refused = pushLast(token)
        precondition(refused == nil, "the tests' rings have room")
    }

    fileprivate mutating func takeNumbers() -> [Int] {
        var numbers: [Int] = []
        while let token = popFirst() { numbers.append(token.number) }
        return numbers
    }
}

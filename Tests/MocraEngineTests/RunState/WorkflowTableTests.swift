// Tests join and suspension state against a model, in memory and in a store with simulated crashes.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Workflow table")
struct WorkflowTableTests {
    private func part(
        _ value: Int, from: Int = 1, _ rule: JoinRule, senders: [Int] = [1, 2], key: String = "k",
        node: Int = 3
    ) throws -> JoinPart {
        JoinPart(
            node: node, from: from, rule: rule, senders: senders, key: key,
            value: try MessagePackEncoder().encode(value), depth: value, parent: nil)
    }

    private func input(_ step: JoinStep) throws -> Joined<Int>? {
        guard case .opens(let task) = step else { return nil }
        return try MessagePackDecoder().decode(Joined<Int>.self, from: task.input)
    }

    @Test
    func `a workflow's join step runs once, when all, any or a set number of its inputs have arrived`() throws
    {
        var rows = WorkflowMemory()
        #expect(try rows.add(part(1, .all)) == .waits)
        #expect(try rows.add(part(2, .all)) == .waits)
        let opened = try #require(try input(rows.add(part(3, from: 2, .all))))
        #expect(opened.parts == [1, 2, 3] && opened.isComplete && opened.key == "k")
        #expect(try rows.add(part(4, .all)) == .late)

        #expect(try input(rows.add(part(1, .any, key: "any")))?.parts == [1])
        #expect(try rows.add(part(2, .any, key: "any")) == .late)
        #expect(try rows.add(part(1, .count(2), key: "two")) == .waits)
        #expect(try input(rows.add(part(2, .count(2), key: "two")))?.parts == [1, 2])
        #expect(rows.openJoins.isEmpty)
    }

    @Test
    func `a join step that is still waiting when the crawl ends runs with the inputs that it has`() throws {
        var rows = WorkflowMemory()
        #expect(try rows.add(part(1, .all)) == .waits)
        #expect(try rows.add(part(5, .end, key: "all")) == .waits)
        for place in rows.openJoins {
            let rule: JoinRule = place.key == "k" ? .all : .end
            let task = try #require(try rows.openRest(place, rule))
            let joined = try MessagePackDecoder().decode(Joined<Int>.self, from: task.input)
            #expect(joined.isComplete == (rule == .end) && joined.parts.count == 1)
            #expect(try rows.openRest(place, rule) == nil)
        }
        #expect(try rows.add(part(2, .all)) == .late)
        // A join with the rule `.end` accepts further parts after it has fired.
        #expect(try rows.add(part(2, .end, key: "all")) == .waits)
    }

    @Test func `a join step runs early when it has collected the maximum number of inputs`() throws {
        var rows = WorkflowMemory()
        for number in 1..<OpenJoin.partsMax { #expect(try rows.add(part(number, .end)) == .waits) }
        let full = try #require(try input(rows.add(part(0, .end))))
        #expect(full.parts.count == OpenJoin.partsMax && !full.isComplete)
        #expect(try rows.add(part(1, .end)) == .waits)
    }

    @Test func `a workflow step that needs no input is started only once`() throws {
        var rows = WorkflowMemory()
        #expect(try rows.start(1) && rows.start(2))
        #expect(try !rows.start(1) && !rows.start(2))
    }

    /// Sends parts in random order to random joins. Simulated crashes drop unwritten parts, which are then
    /// sent again, just as the engine refetches a page whose commit was lost.
    @Test(arguments: TestSize.first(5, of: 1...20 as ClosedRange<UInt64>))
    func `each input of a join step is used once or counted as late, despite crashes`(seed: UInt64) throws {
        var random = RandomSource(seed: seed)
        let store = MemoryStore()
        var workflow = StoredWorkflow(store)
        var batch = StoreBatch()
        let rules: [JoinRule] = [.all, .any, .count(3), .end]
        var todo = (0..<400).map {
            (value: $0, key: Int(random.next() % 25), from: Int(random.next() % 2) + 1)
        }
        var (written, pending) = (Outcome(), Outcome())
        var sent: [(value: Int, key: Int, from: Int)] = []
        while let next = todo.popLast() {
            let rule = rules[next.key % rules.count]
            let step = try workflow.change(&batch) { rows throws(StoreError) in
                try rows.add(
                    JoinPart(
                        node: 3, from: next.from, rule: rule, senders: [1, 2], key: "\(next.key)",
                        value: [UInt8(0xCD), UInt8(next.value >> 8), UInt8(next.value & 255)], depth: 1,
                        parent: nil))
            }
            sent.append(next)
            try pending.note(step, next)
            switch random.next() % 10 {
            case 0:
                // Commits the batch.
                try store.write(batch, durably: true)
                batch.removeAll()
                written.add(pending)
                (pending, sent) = (Outcome(), [])
            case 1:
                // A crash loses everything since the last write.
                workflow = StoredWorkflow(store)
                batch.removeAll()
                todo += sent.reversed()
                (pending, sent) = (Outcome(), [])
            default: break
            }
        }
        try store.write(batch, durably: true)
        batch.removeAll()
        written.add(pending)
        for place in try workflow.openJoins() {
            let key = try #require(Int(place.key))
            let task = try workflow.change(&batch) { rows throws(StoreError) in
                try rows.openRest(place, rules[key % rules.count])
            }
            if let task { try written.note(.opens(task), (0, key, 0)) }
        }
        #expect((written.parts + written.late).sorted() == Array(0..<400))
        for (key, inputs) in written.inputs where rules[key % rules.count] != .end {
            #expect(inputs == 1, "join \(key) opened \(inputs) times")
        }
    }

    /// Decides suspended inputs at random. Simulated crashes drop unwritten changes.
    @Test(arguments: 1...10)
    func `each input that awaits approval is approved or rejected once, despite crashes`(
        seed: UInt64
    ) throws {
        var random = RandomSource(seed: seed)
        let store = MemoryStore()
        var workflow = StoredWorkflow(store)
        var batch = StoreBatch()
        let now = WallClockInstant(milliseconds: 1_000_000)
        /// The state of each input: 0 is waiting, 1 is started and 2 is dropped.
        var (written, pending): ([Int], [Int]) = ([], [])
        var steps = 0
        while steps < 600 || pending.contains(0) {
            steps += 1
            if steps < 600, random.next() % 3 == 0 {
                let timeout: Duration? = random.next() % 2 == 0 ? .seconds(1) : nil
                let task = StoredStepInput(node: pending.count, depth: 0, parent: nil, input: [])
                let approval = Approval("?", facts: ["a": "b"], timeout: timeout, timeoutDecision: .approve)
                try workflow.change(&batch) { rows throws(StoreError) in
                    try rows.hold(HeldInput(task, approval, since: now))
                }
                pending.append(0)
            } else {
                let numbers = try workflow.heldNumbers()
                #expect(numbers.count == pending.count { $0 == 0 })
                let decision = Decision.allCases[Int(random.next() % 3)]
                let isDue = random.next() % 10 == 0
                let release = try workflow.change(&batch) { rows throws(StoreError) in
                    guard isDue else { return try rows.release(numbers.first ?? 0, decision) }
                    let later = WallClockInstant(milliseconds: 1_001_000)
                    return try rows.releaseDue(at: later, of: numbers) { _ in true }
                }
                for task in release.tasks {
                    #expect(pending[task.node] == 0)
                    pending[task.node] = 1
                }
                // A rejection applies to the oldest waiting input.
                if release.rejected > 0 { pending[try #require(pending.firstIndex(of: 0))] = 2 }
                #expect(numbers.count - release.ended == pending.count { $0 == 0 })
            }
            switch random.next() % 10 {
            case 0:
                try store.write(batch, durably: true)
                batch.removeAll()
                written = pending
            case 1:
                workflow = StoredWorkflow(store)
                batch.removeAll()
                pending = written
            default: break
            }
        }
        #expect(pending.allSatisfy { $0 > 0 })
    }

    private struct Outcome {
        var parts: [Int] = []
        var late: [Int] = []
        /// The number of inputs that each join key produced.
        var inputs: [Int: Int] = [:]

        mutating func note(_ step: JoinStep, _ part: (value: Int, key: Int, from: Int)) throws {
            switch step {
            case .waits: break
            case .late: late.append(part.value)
            case .opens(let task):
                parts += try MessagePackDecoder().decode(Joined<Int>.self, from: task.input).parts
                inputs[part.key, default: 0] += 1
            }
        }

        mutating func add(_ other: Outcome) {
            parts += other.parts
            late += other.late
            inputs.merge(other.inputs) { $0 + $1 }
        }
    }
}

import MocraBrokers
import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@testable import MocraNode

private let stream = NodeStreams.Name(module: "pages", account: "")

private func message(_ value: [UInt8], at offset: Int64, headers: [String: String] = [:]) -> BrokerMessage {
    BrokerMessage(
        BrokerRecord(headers: headers, value: value), position: .init(partition: 0, offset: offset),
        timestampMs: offset)
}

private func single(_ id: String, host: String, module: String = "pages", at offset: Int64) -> BrokerMessage {
    message(Array(#"{"module":"\#(module)","id":"\#(id)","url":"http://\#(host)/"}"#.utf8), at: offset)
}

/// One node, one topic, and hosts that each finish a number of tasks per second.
private struct Simulation {
    var intake: BrokerIntakeMachine
    var paused: NodeStreams.Name?
    var unread: [BrokerMessage] = []
    var postponed: [(message: BrokerMessage, dueTick: Int)] = []
    var unacknowledged: Set<Int64> = []
    var running: [String: [BrokerTask]] = [:]
    var finished: [(id: String, tick: Int)] = []
    var tick = 0
    var offset: Int64 = 0
    var deliveries = 0
    private var parsed: [Int64: StreamMessage] = [:]

    init(intake: BrokerIntakeMachine, paused: NodeStreams.Name? = nil) {
        (self.intake, self.paused) = (intake, paused)
    }

    private mutating func receive(_ message: BrokerMessage, wasParked: Bool, at now: BrokerIntakeMachine.Time)
        throws -> Int?
    {
        let content = try parsed[message.position.offset] ?? StreamMessage(message)
        parsed[message.position.offset] = content
        return intake.receive(content, wasParked: wasParked, at: now)
    }

    mutating func publish(_ make: (Int64) -> BrokerMessage) {
        unread.append(make(offset))
        unacknowledged.insert(offset)
        offset += 1
    }

    mutating func advance(seconds: Int, rate: (String) -> Int) throws {
        for _ in 0..<seconds {
            tick += 1
            let now = BrokerIntakeMachine.Time(
                loop: LoopInstant(nanoseconds: 0).advanced(byMs: tick * 1_000),
                wall: WallClockInstant(milliseconds: Int64(tick) * 1_000))
            for each in intake.advance(to: now) {
                _ = try receive(each, wasParked: true, at: now)
            }
            var arrived: [BrokerMessage] = []
            if !intake.isFull {
                arrived += postponed.filter { $0.dueTick <= tick }.map(\.message) + unread.prefix(5_000)
                deliveries += postponed.count { $0.dueTick <= tick }
                postponed.removeAll { [tick] in $0.dueTick <= tick }
                unread = Array(unread.dropFirst(5_000))
            }
            for each in arrived {
                guard let delayMs = try receive(each, wasParked: false, at: now) else {
                    continue
                }
                postponed.append((each, tick + delayMs / 1_000))
            }
            for name in intake.waitingStreams {
                let tasks = intake.take(for: name, limit: .max, at: now.loop)
                if name == paused {
                    if !tasks.isEmpty { intake.refused(tasks, by: name, at: now) }
                } else {
                    intake.accepted(by: name)
                    for task in tasks { running[task.task.url, default: []].append(task) }
                }
            }
            for (url, tasks) in running {
                let ended = Array(tasks.prefix(rate(url)))
                running[url]?.removeFirst(ended.count)
                intake.left(ended, haveEnded: true, at: now.loop)
                finished += ended.map { [tick] in ($0.task.id, tick) }
                release(ended)
            }
            for deferral in intake.takeExcess(at: now.loop) {
                publish { message(deferral.record.value, at: $0, headers: deferral.record.headers) }
                release(deferral.tasks)
            }
        }
    }

    private mutating func release(_ tasks: [BrokerTask]) {
        for task in tasks {
            if let position = intake.messages.release(task.message) { unacknowledged.remove(position.offset) }
        }
    }
}

// Serialized because these tests never suspend, and would take all threads from tests with deadlines.
@Suite(.serialized) struct BrokerIntakeTests {
    @Test(
        "a slow host's backlog of tasks stays in the broker, and does not block other hosts' tasks",
        arguments: [true, false])
    func aSlowHostsBacklogWaitsInTheBroker(canPostpone: Bool) throws {
        var node = Simulation(intake: BrokerIntakeMachine(canPostpone: canPostpone))
        for number in 0..<11_000 { node.publish { single("\(number)", host: "slow.test", at: $0) } }
        node.publish { single("other", host: "other.test", at: $0) }
        try node.advance(seconds: 10) { _ in 1 }
        #expect(node.finished.contains { $0.id == "other" } && node.unacknowledged.count < 150)

        node.deliveries = 0
        try node.advance(seconds: 100) { _ in 1 }
        #expect(node.finished.count >= 105 && node.deliveries < 600)
        // Older tasks go first, apart from batches that overtake others.
        let early = node.finished.compactMap { Int($0.id) }.filter { $0 < 400 }
        #expect(early.count > node.finished.count * 2 / 3)

        try node.advance(seconds: 250) { _ in 500 }
        #expect(Set(node.finished.map(\.id)).count == 11_001 && node.finished.count == 11_001)
        #expect(node.unacknowledged.isEmpty && node.intake.deferredCount == 0 && !node.intake.isFull)
    }

    @Test(
        "a paused module's backlog of broker tasks does not block another module's tasks",
        arguments: [true, false])
    func aPausedStreamHoldsUpNoOther(canPostpone: Bool) throws {
        var node = Simulation(intake: BrokerIntakeMachine(canPostpone: canPostpone), paused: stream)
        for number in 0..<11_000 {
            node.publish { single("\(number)", host: "h\(number % 900).test", at: $0) }
        }
        node.publish { single("other", host: "other.test", module: "other", at: $0) }
        try node.advance(seconds: 20) { _ in 10 }
        #expect(node.finished.map(\.id) == ["other"])
        node.paused = nil
        try node.advance(seconds: 70) { _ in 10 }
        #expect(Set(node.finished.map(\.id)).count == 11_001 && node.finished.count == 11_001)
        #expect(node.unacknowledged.isEmpty && node.intake.deferredCount == 0)
    }

    @Test("broker tasks that trickle in for a stalled host are set aside in a few messages, and finish later")
    func aTrickleForASlowHostLeavesFewParkedBatches() throws {
        var node = Simulation(intake: BrokerIntakeMachine(canPostpone: false))
        for second in 0..<200 {
            for number in 0..<20 { node.publish { single("\(second)-\(number)", host: "slow.test", at: $0) } }
            try node.advance(seconds: 1) { _ in 0 }
        }
        try node.advance(seconds: 5) { _ in 0 }
        let offset = node.offset
        try node.advance(seconds: 20) { _ in 0 }
        #expect(node.unacknowledged.count < 130 && node.offset == offset)
        try node.advance(seconds: 100) { _ in 500 }
        #expect(node.finished.count == 4_000 && node.unacknowledged.isEmpty)
    }

    @Test("a stalled host's postponed broker tasks finish soon after the host becomes fast")
    func aHostThatBecomesFastGetsItsBacklogSoon() throws {
        var node = Simulation(intake: BrokerIntakeMachine(canPostpone: true))
        for number in 0..<11_000 { node.publish { single("\(number)", host: "slow.test", at: $0) } }
        try node.advance(seconds: 20) { _ in 0 }
        try node.advance(seconds: 110) { _ in 5_000 }
        #expect(node.finished.count == 11_000)
    }

    @Test("a batch of tasks taken from the broker includes tasks of every waiting host")
    func aBatchOfBrokerTasksIncludesTasksOfEveryWaitingHost() throws {
        var intake = BrokerIntakeMachine(canPostpone: true)
        let now = BrokerIntakeMachine.Time(
            loop: LoopInstant(nanoseconds: 0), wall: WallClockInstant(milliseconds: 0))
        for number in 0..<200 as Range<Int64> {
            let content = try StreamMessage(single("\(number)", host: "h\(number % 10).test", at: number))
            _ = intake.receive(content, wasParked: false, at: now)
        }
        let batch = intake.take(for: stream, limit: 50, at: now.loop)
        #expect(batch.count == 50 && Set(batch.map(\.host)).count == 10)
    }

    @Test("broker tasks postponed while hosts were slow finish promptly once the hosts speed up")
    func aSlowStartLeavesNoIdleTime() throws {
        var node = Simulation(intake: BrokerIntakeMachine(canPostpone: true))
        for number in 0..<2_000 { node.publish { single("\(number)", host: "h\(number % 10).test", at: $0) } }
        try node.advance(seconds: 4) { _ in 0 }
        #expect(node.intake.deferredCount > 0)
        try node.advance(seconds: 10) { _ in 40 }
        #expect(node.finished.count == 2_000)
    }

    @Test(
        "a broker task with a notBefore time runs within a few seconds of that time",
        arguments: [true, false])
    func scheduledTasksStartInTime(canPostpone: Bool) throws {
        var node = Simulation(intake: BrokerIntakeMachine(canPostpone: canPostpone))
        var random = SeededRandom(seed: 1)
        let starts = (0..<300).map { _ in Int.random(in: 1..<1_500, using: &random) }
        for (number, second) in starts.enumerated() {
            var task = StreamTask(id: "\(number)", url: "http://h\(number % 7).test/")
            task.notBefore = WallClockInstant(milliseconds: Int64(second) * 1_000)
            node.publish { message(StreamMessage.encode([task], of: stream), at: $0) }
        }
        try node.advance(seconds: 1_500) { _ in 100 }
        #expect(node.finished.count == 300 && node.unacknowledged.isEmpty)
        #expect(node.finished.allSatisfy { -2...10 ~= starts[Int($0.id) ?? 0] - $0.tick })
    }

    @Test(
        "a broker task is acknowledged only after its result is delivered", arguments: 0..<30 as Range<UInt64>
    ) func onlyDeliveredTasksAreReleased(seed: UInt64) throws {
        var (random, machine) = (SeededRandom(seed: seed), TaskAcknowledgementMachine())
        var held: [Int: TaskKey] = [:]
        // The outbox row of each ended task's result.
        var rows: [TaskKey: UInt64] = [:]
        var delivered: UInt64 = 0
        for step in 0..<300 {
            let id = "\(Int.random(in: 0..<40, using: &random))"
            let key = TaskKey(id: id)
            switch Int.random(in: 0..<20, using: &random) {
            case 0:
                let gone = machine.withdraw {
                    $0.message % 3 == 0
                } _: {
                    $0.map { rows[$0] == nil }
                }
                for task in gone { held[task.message] = nil }
                #expect(gone.allSatisfy { !held.values.contains(TaskKey(id: $0.task.id)) })
            case 1..<9:
                let content = try StreamMessage(single(id, host: "a.test", at: 0))
                machine.stored(BrokerTask(content.tasks[0].task, source: nil, of: content, number: step))
                held[step] = key
            case 9..<14: rows[key] = rows[key] ?? UInt64(rows.count + 1)
            default: delivered = .random(in: delivered...UInt64(rows.count), using: &random)
            }
            let (_, released) = machine.advance(
                areOpen: machine.unfinishedKeys.map { rows[$0] == nil }, lastSequence: UInt64(rows.count),
                deliveredSequence: delivered)
            for number in released {
                #expect(held.removeValue(forKey: number).flatMap { rows[$0] } ?? .max <= delivered)
            }
            #expect(machine.count == held.count)
            if delivered == rows.count { #expect(held.values.allSatisfy { rows[$0] == nil }) }
        }
        #expect(Set(machine.finish().delivered) == Set(held.keys))
    }

    @Test("a corrupted broker message of tasks is refused, or survives a round trip")
    func damagedMessagesAreRefusedOrSurviveAnotherEncoding() throws {
        var task = StreamTask(id: "a\"b", url: "http://a.test/", meta: ["k": "v\n"])
        (task.priority, task.notBefore) = (-7, WallClockInstant(milliseconds: 1_900_000_000_123))
        let whole = StreamMessage.encode([task, task], of: stream)
        var random = SeededRandom(seed: 2)
        for round in 0..<3_000 {
            var bytes = whole
            for _ in 0..<round % 3 {
                bytes[Int.random(in: bytes.indices, using: &random)] =
                    whole.randomElement(using: &random) ?? 0
            }
            let valid = (try? StreamMessage(message(bytes, at: 0)))?.tasks.map(\.task).filter {
                $0.problem == nil
            }
            #expect(round % 3 > 0 || valid?.map(\.notBefore) == [task.notBefore, task.notBefore])
            guard let valid, !valid.isEmpty else { continue }
            let encoded = StreamMessage.encode(valid, of: stream)
            let again = try StreamMessage(message(encoded, at: 0)).tasks.map(\.task)
            #expect(StreamMessage.encode(again, of: stream) == encoded)
        }
    }

    @Test("when more accounts have streams of tasks than can run at once, they take turns")
    func busyStreamsTakeTurns() throws {
        var table = RunTableMachine(RunTableLimits(runningMax: 1))
        for number in 0..<10 {
            let name = NodeStreams.Name(module: "pages", account: "\(number)")
            _ = table.admit(RunRecord(name.order, id: UUIDv7(high: 0, low: UInt64(number))))
        }
        var served: Set<String> = []
        for second in [0, 29, 30] {
            let now = WallClockInstant(milliseconds: Int64(second) * 1_000)
            for id in table.endStreamTurns(for: table.readyStreams(at: now) { _ in false }.count, at: now) {
                table.ended(id, .outcome(.stopped), nil, isStopping: false, at: now)
            }
            while let record = table.next(at: now) { served.insert(record.account) }
            #expect(table.runningCount == 8 && served.count == (second < 30 ? 8 : 10))
        }
    }
}

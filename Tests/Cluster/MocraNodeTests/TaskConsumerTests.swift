import MocraEngine
import MocraFastPath
import TestSupport
import Testing

@testable import MocraBrokers
@testable import MocraNode

@Suite("Task consumer")
struct TaskConsumerTests {
    private typealias Machine = TaskConsumerMachine

    /// A machine that is accepting, on a virtual clock. Ticket N is offset N.
    private final class Rig {
        var machine: Machine
        var now = LoopInstant(nanoseconds: 0)

        init(slots: Int = 2, capacity: Int = 100, bytes: Int = 64 << 20, retries: Int = 2) {
            machine = Machine(
                .init(
                    slots: slots, capacity: capacity, capacityBytes: bytes, retriesMax: retries,
                    backoffMs: 500))
            #expect(send(.accepting(true)) == [.setPaused(false)])
        }

        var limit: Int { machine.receiveLimit }
        var count: Int { machine.count }
        var bytes: Int { machine.bytes }
        var isPaused: Bool { machine.isPaused }

        func send(_ event: Machine.Event) -> [Machine.Action] { machine.handle(event, at: now) }

        func receive(_ ticket: Int, partition: Int32 = 0, bytes: Int = 10) -> [Machine.Action] {
            send(.received(ticket, .init(partition: partition, offset: Int64(ticket)), bytes: bytes))
        }

        func wait(ms: Int) -> [Machine.Action] {
            now = now.advanced(byMs: ms)
            return send(.accepting(true))
        }
    }

    private func acknowledged(_ ticket: Int) -> [Machine.Action] {
        [.acknowledge(.init(partition: 0, offset: Int64(ticket))), .release(ticket)]
    }

    @Test("a broker consumer with two run slots prefetches one more task, and then pauses")
    func prefetchesLittleBeyondItsSlots() {
        let rig = Rig()
        #expect(rig.limit == 3)
        #expect(rig.receive(1) + rig.receive(2) == [.attempt(1), .attempt(2)])
        #expect(rig.receive(3) == [.setPaused(true)])
        #expect(rig.send(.ended(2, .done)) == acknowledged(2) + [.attempt(3), .setPaused(false)])
    }

    @Test("a consumer releases a revoked broker partition once its running tasks have ended")
    func aPartitionIsHandedOverOnceItsRunningTasksHaveEnded() {
        let rig = Rig(slots: 4)
        for ticket in 1...3 { _ = rig.receive(ticket) }
        _ = rig.receive(4, partition: 1)
        _ = rig.receive(5)
        #expect(rig.send(.revoking([0])) == [.release(5)])
        #expect(rig.send(.ended(1, .done)) == acknowledged(1))
        // A failed task is left for the next owner to retry, and a paused task does not delay the handover.
        #expect(rig.send(.ended(2, .failed)) == [.release(2)])
        #expect(rig.send(.blocked(3, true)) == [.handOver])
        #expect(rig.send(.revoked([0])) == [])
        #expect(rig.send(.ended(3, .done)) == [.release(3)])
        #expect(rig.receive(6) == [.attempt(6)])
    }

    @Test("a failed broker task is retried with backoff, and then dead-lettered")
    func retriesWithBackoffThenDeadLetters() {
        let rig = Rig(slots: 1)
        _ = rig.receive(1)
        #expect(rig.send(.ended(1, .failed)) == [])
        // The task in backoff blocks neither its slot nor its partition.
        #expect(rig.receive(2) == [.attempt(2)])
        #expect(rig.send(.ended(2, .done)) == acknowledged(2))
        #expect(rig.wait(ms: 499) == [])
        #expect(rig.wait(ms: 1) == [.attempt(1)])
        #expect(rig.send(.ended(1, .failed)) + rig.wait(ms: 999) == [])
        #expect(rig.wait(ms: 1) == [.attempt(1)])
        #expect(rig.send(.ended(1, .failed)) == [.deadLetter(1)])
        #expect(rig.send(.finished(1)) == acknowledged(1))
        #expect(rig.receive(3) + rig.send(.ended(3, .invalid)) == [.attempt(3), .deadLetter(3)])
    }

    @Test("a broker task that an overloaded node refuses keeps its slot and uses up no retry")
    func overloadKeepsTheSlotAndTheRetries() {
        let rig = Rig(slots: 1, retries: 1)
        _ = rig.receive(1) + rig.receive(2)
        for _ in 0..<50 {
            #expect(rig.send(.ended(1, .overloaded)) == [])
            #expect(rig.wait(ms: 5_000) == [.attempt(1)])
        }
        #expect(rig.send(.ended(1, .failed)) == [.attempt(2), .setPaused(false)])
    }

    @Test("a broker task whose run is paused frees its run slot, but counts against the prefetch limit")
    func blockedTasksCountOnlyAgainstTheCapacity() {
        let rig = Rig(slots: 1, capacity: 4)
        for ticket in 1...3 {
            #expect(rig.receive(ticket) + rig.send(.blocked(ticket, true)) == [.attempt(ticket)])
        }
        #expect(rig.receive(4) == [.attempt(4), .setPaused(true)])
        #expect(rig.send(.ended(4, .done)) == acknowledged(4) + [.setPaused(false)])
    }

    @Test("a broker consumer pauses while the tasks that it holds exceed its byte limit")
    func largeTasksPauseTheConsumer() {
        let rig = Rig(slots: 8, bytes: 1 << 20)
        #expect(rig.limit == 1)
        #expect(rig.receive(1, bytes: 600_000) == [.attempt(1)])
        #expect(rig.receive(2, bytes: 500_000) == [.attempt(2), .setPaused(true)])
        #expect(rig.send(.ended(1, .done)) == acknowledged(1) + [.setPaused(false)])
    }

    @Test("a paused node starts no broker task until it is resumed")
    func aPausedNodeStartsNothing() {
        let rig = Rig(slots: 4)
        #expect(rig.send(.accepting(false)) == [.setPaused(true)])
        #expect(rig.receive(1) == [])
        #expect(rig.send(.accepting(true)) == [.attempt(1), .setPaused(false)])
    }

    @Test("tasks from a revoked broker partition are neither acknowledged nor retried")
    func revokedTasksAreNeitherAcknowledgedNorRetried() {
        let rig = Rig()
        _ = rig.receive(1) + rig.receive(2, partition: 1) + rig.receive(3, partition: 1)
        #expect(rig.send(.revoked([1])) == [.release(3), .setPaused(false)])
        #expect(rig.send(.ended(2, .failed)) == [.release(2)])
        #expect(rig.send(.ended(1, .done)) == acknowledged(1))
    }

    @Test(
        "under random events, each broker task is acknowledged once, and only after it ends",
        arguments: 1...20 as ClosedRange<UInt64>)
    func randomHistoriesLoseNothing(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let capacity = Int.random(in: 1...12, using: &random)
        let rig = Rig(slots: .random(in: 1...6, using: &random), capacity: capacity)
        var (last, running, lettering) = (0, Set<Int>(), Set<Int>())
        var (owed, mayAcknowledge) = (Set<Int>(), Set<Int>())
        func apply(_ actions: [Machine.Action]) {
            for action in actions {
                switch action {
                case .attempt(let ticket): #expect(owed.contains(ticket) && running.insert(ticket).inserted)
                case .deadLetter(let ticket): lettering.insert(ticket)
                case .acknowledge(let position):
                    let ticket = Int(position.offset)
                    #expect(mayAcknowledge.contains(ticket) && owed.remove(ticket) != nil)
                case .release(let ticket): #expect(!owed.contains(ticket))
                case .setPaused, .handOver: break
                }
            }
            #expect(rig.count <= capacity)
        }
        func settle(_ outcome: Machine.Outcome) {
            if let ticket = lettering.min() {
                mayAcknowledge.insert(lettering.remove(ticket) ?? 0)
                apply(rig.send(.finished(ticket)))
            }
            guard let ticket = running.sorted().randomElement(using: &random) else { return }
            running.remove(ticket)
            if outcome == .done { mayAcknowledge.insert(ticket) }
            apply(rig.send(.ended(ticket, outcome)))
        }
        let outcomes: [Machine.Outcome] = [
            .done, .failed, .failed, .invalid, .overloaded, .postponed(ms: 700),
        ]
        for _ in 0..<400 {
            switch Int.random(in: 0..<12, using: &random) {
            case 0..<4 where !rig.isPaused:
                for _ in 0..<rig.limit {
                    last += 1
                    owed.insert(last)
                    apply(rig.receive(last, partition: Int32(last % 3)))
                }
            case 4:
                owed = owed.filter { $0 % 3 != 1 }
                apply(rig.send(.revoked([1])))
            case 5: apply(rig.send(.accepting(false)))
            case 6, 7: apply(rig.wait(ms: 400))
            case 8: apply(rig.send(.blocked(running.min() ?? 0, .random(using: &random))))
            default: settle(outcomes.randomElement(using: &random) ?? .done)
            }
        }
        for _ in 0..<50 {
            apply(rig.wait(ms: 5_000))
            settle(.done)
        }
        #expect(last > 10 && owed.isEmpty && rig.count == 0 && rig.bytes == 0 && !rig.isPaused)
    }

    // MARK: The index of dead letters

    private func id(_ number: Int) -> UUIDv7 { UUIDv7(high: UInt64(number) << 16, low: 0) }

    private func letter(_ number: Int) -> TaskDeadLetterMachine.Record {
        let carrier = Envelope(.deadLetter, namespace: "", module: "m", node: "", id: id(number), created: 0)
        return .letter(DeadLetter(carrier: carrier, message: DeadLetterMessage()))
    }

    @Test("a full in-memory index of dead letters loads more from the broker as earlier ones are removed")
    func theIndexIsBoundedAndCatchesUp() {
        var index = TaskDeadLetterMachine(capacity: 2)
        var topic = [letter(1), letter(1), .unknown, letter(2), letter(3), letter(4), letter(5)]
        func open() -> [UUIDv7] {
            repeat {
                while index.next < topic.count { index.apply(topic[Int(index.next)], at: index.next) }
            } while index.rewind()
            return index.list(.init()).map(\.id)
        }
        #expect(open() == [id(2), id(1)])
        #expect(index.unlisted == 3 && index.trimOffset == 0)
        topic += [.tombstone(id(1)), .tombstone(id(2)), .tombstone(id(3))]
        #expect(open() == [id(5), id(4)])
        #expect(index.unlisted == 0 && index.trimOffset == 5)
        // Retention deletes old records, and then the topic is recreated.
        index.observe(stored: 6..<10)
        #expect(open() == [id(5)])
        topic = [letter(9)]
        index.observe(stored: 0..<1)
        #expect(open() == [id(9)])
    }
}

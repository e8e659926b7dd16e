import MocraMessaging
import Testing

@Suite("A bounded queue as an AsyncSequence", .timeLimit(.minutes(10)))
struct QueueSequenceTests {
    @Test("each queued element reaches exactly one of several for-await loops")
    func eachElementGoesToOneLoop() async throws {
        let queue = BoundedQueue<Int>(capacity: 4)
        let loops = (0..<3).map { _ in Task { await queue.reduce(into: [Int]()) { $0.append($1) } } }
        for number in 0..<2_000 { try await queue.send(number) }
        queue.close()
        var all: [Int] = []
        for loop in loops {
            let received = await loop.value
            #expect(received == received.sorted())
            all += received
        }
        #expect(all.sorted() == Array(0..<2_000))
    }

    @Test("leaving a for-await loop leaves the remaining elements in the queue")
    func leavingALoopKeepsTheRest() async throws {
        let queue = BoundedQueue<Int>(capacity: 4)
        for number in 1...3 { try await queue.send(number) }
        for await number in queue where number == 1 { break }
        #expect(!queue.isClosed && queue.count == 2)
    }

    @Test("cancellation ends a for-await loop over a queue even while elements remain")
    func cancellationEndsALoopOnABusyQueue() async throws {
        let queue = BoundedQueue<Int>(capacity: 4)
        for number in 1...3 { try await queue.send(number) }
        await Task {
            for await _ in queue { unsafe withUnsafeCurrentTask { unsafe $0?.cancel() } }
        }.value
        #expect(queue.tryReceive() == 2)
    }

    @Test("cancellation ends an iteration that is waiting on an empty queue")
    func cancellationEndsAWaitingLoop() async throws {
        let queue = BoundedQueue<Int>(capacity: 4)
        let loop = Task { await queue.first { _ in true } }
        #expect(try await queue.hasWaits(receivers: 1))
        loop.cancel()
        #expect(await loop.value == nil)
    }

    @Test("a for-await loop over a queue stays on its actor")
    func aLoopStaysOnItsActor() async throws {
        actor Adder {
            var sum = 0

            func drain(_ queue: BoundedQueue<Int>) async {
                for await number in queue {
                    preconditionIsolated()
                    sum += number
                }
            }
        }
        let (queue, adder) = (BoundedQueue<Int>(capacity: 1), Adder())
        async let drained: Void = adder.drain(queue)
        for number in 1...100 { try await queue.send(number) }
        queue.close()
        await drained
        #expect(await adder.sum == 5_050)
    }
}

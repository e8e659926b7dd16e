import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct TaskWaiterTests {
    @Test("an answer from join ends the wait at once")
    func immediateAnswer() async {
        let answer: Int = await TaskWaiter<Int>.suspend({ _ in 7 }, onCancel: { _ in })
        #expect(answer == 7)
    }

    @Test("a cancelled task reports its ticket, and waits until it is resumed", .timeLimit(.minutes(2)))
    func cancellation() async {
        let (waiters, queue) = AsyncStream<TaskWaiter<Int>>.makeStream()
        let (tickets, cancelled) = AsyncStream<Int>.makeStream()
        let task: Task<Int, Never> = Task {
            await TaskWaiter<Int>.suspend { waiter in
                queue.yield(waiter)
                return nil
            } onCancel: { ticket in
                cancelled.yield(ticket)
            }
        }
        let waiter: TaskWaiter<Int>? = await waiters.first { _ in true }
        task.cancel()
        let ticket: Int? = await tickets.first { _ in true }
        waiter?.resume(returning: 7)
        #expect(ticket == waiter?.ticket)
        #expect(await task.value == 7)
    }
}

import Testing

@testable import MocraCore
@testable import MocraEngine

struct StepInputQueueTests {
    private func input(node: Int, _ value: Int) -> StepInput {
        StepInput(
            hold: RunHold(RunCoordinator(laneCount: 1)), moduleIndex: 0, nodeIndex: node, value: value,
            depth: 0)
    }

    private func drain(_ queue: inout StepInputQueue) -> [Int?] {
        var values: [Int?] = []
        while let input = queue.next() { values.append(input.value as? Int) }
        return values
    }

    @Test("inputs of ordinary workflow steps are dequeued before those of request-generating streams")
    func inputsOfOrdinaryStepsAreDequeuedBeforeThoseOfStreamingSteps() {
        var queue = StepInputQueue()
        queue.add(input(node: 0, 1), isStreaming: false)
        queue.add(input(node: 1, 2), isStreaming: true)
        queue.add(input(node: 0, 3), isStreaming: false)
        #expect(drain(&queue) == [3, 1, 2])
    }

    @Test("a step that generates a stream of requests processes one input at a time")
    func aStreamingStepGetsOneInputAtATime() {
        var queue = StepInputQueue()
        queue.add(input(node: 1, 1), isStreaming: true)
        queue.add(input(node: 1, 2), isStreaming: true)
        #expect(drain(&queue) == [2])
        #expect(!queue.hasNext)

        queue.add(input(node: 2, 3), isStreaming: true)
        #expect(drain(&queue) == [3])

        queue.streamEnded(input(node: 1, 2))
        #expect(queue.hasNext)
        #expect(drain(&queue) == [1])
    }
}

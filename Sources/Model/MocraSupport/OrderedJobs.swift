import DequeModule
internal import Dispatch
import Synchronization

/// Runs CPU-bound jobs on all cores, and returns their results in the order of submission.
///
/// Isolation: any thread. The caller bounds the number of jobs.
package final class OrderedJobs<Value: Sendable>: Sendable {
    private final class Slot: Sendable {
        let value: Mutex<Value?> = Mutex(nil)
        let finished: DispatchSemaphore = DispatchSemaphore(value: 0)

        var isFinished: Bool { value.withLock { $0 != nil } }

        func finish(_ result: Value) {
            value.withLock { $0 = result }
            finished.signal()
        }
    }

    private let slots: Mutex<Deque<Slot>> = Mutex(Deque())

    package init() {}

    /// Jobs whose result has not been taken.
    package var count: Int { slots.withLock { $0.count } }

    /// Whether there are enough jobs to keep every core busy.
    package var isFull: Bool { count >= 2 * ResourcePlan.process.encoders }

    /// Whether `takeFinished` has a result.
    package var hasFinished: Bool { slots.withLock { $0.first?.isFinished ?? false } }

    package func submit(_ job: @escaping @Sendable () -> Value) {
        let slot = Slot()
        slots.withLock { $0.append(slot) }
        BlockingPool.encoding.submit { slot.finish(job()) }
    }

    /// Submits `count` jobs, which begin once `prepare` has returned an input for each.
    ///
    /// - Parameter onFinish: Runs after the last of them, on its thread. Earlier jobs may still be running.
    package func submit<Input: Sendable>(
        count: Int, prepare: @escaping @Sendable () -> [Input], job: @escaping @Sendable (Input) -> Value,
        onFinish: @escaping @Sendable () -> Void
    ) {
        let group = (0..<count).map { _ in Slot() }
        slots.withLock { slots in
            for slot in group { slots.append(slot) }
        }
        let unfinished = Atomic(count)
        let run: @Sendable (Slot, Input) -> Void = { slot, input in
            slot.finish(job(input))
            if unfinished.subtract(1, ordering: .acquiringAndReleasing).newValue == 0 { onFinish() }
        }
        BlockingPool.encoding.submit {
            let inputs = prepare()
            precondition(inputs.count == count && count > 0, "each job needs one input")
            for (slot, input) in zip(group, inputs).dropFirst() {
                BlockingPool.encoding.submit { run(slot, input) }
            }
            run(group[0], inputs[0])
        }
    }

    /// The oldest job's result, if that job has finished.
    package func takeFinished() -> Value? {
        let slot = slots.withLock { $0.first?.isFinished == true ? $0.popFirst() : nil }
        return slot?.value.withLock { $0.take() }
    }

    /// Blocks until the oldest job has finished. Nil if there is none.
    package func waitForNext() -> Value? {
        guard let slot = slots.withLock({ $0.popFirst() }) else { return nil }
        slot.finished.wait()
        return slot.value.withLock { $0.take() }
    }
}

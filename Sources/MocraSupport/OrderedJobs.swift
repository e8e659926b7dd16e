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
    }

    private let slots: Mutex<FirstInFirstOut<Slot>> = Mutex(FirstInFirstOut())

    package init() {}

    /// Jobs whose result has not been taken.
    package var count: Int { slots.withLock { $0.count } }

    /// Whether there are enough jobs to keep every core busy.
    package var isFull: Bool { count >= 2 * ProcessorCount.available }

    /// Whether `takeFinished` has a result.
    package var hasFinished: Bool { slots.withLock { $0.first?.isFinished ?? false } }

    /// - Parameter onFinish: Runs after the job, on its thread. Earlier jobs may still be running.
    package func submit(
        _ job: @escaping @Sendable () -> Value, onFinish: @escaping @Sendable () -> Void = {}
    ) {
        let slot = Slot()
        slots.withLock { $0.append(slot) }
        BlockingPool.encoding.submit {
            let value = job()
            slot.value.withLock { $0 = value }
            slot.finished.signal()
            onFinish()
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

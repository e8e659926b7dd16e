internal import Dispatch
internal import MocraConfiguration

/// Runs requests for a caller that blocks. It has its own thread, because the caller may block the only
/// thread of the shared pool.
final class BlockingCaller: Sendable {
    private let thread = NamedThread(name: "mocra-aws")

    deinit { thread.stop() }

    func wait<Value: Sendable>(_ work: @escaping @Sendable () async throws(AWSError) -> Value)
        throws(AWSError)
        -> Value
    {
        let (done, result) = (DispatchSemaphore(value: 0), CallbackSlot<Result<Value, AWSError>>())
        Task.detached(executorPreference: NamedThreadTasks(thread)) {
            do throws(AWSError) {
                result.callback = .success(try await work())
            } catch {
                result.callback = .failure(error)
            }
            done.signal()
        }
        done.wait()
        guard let outcome = result.callback else { preconditionFailure("the task ended without a result") }
        return try outcome.get()
    }
}

internal import Dispatch

/// Runs the blocking calls for one file in order, away from the loops and the cooperative pool.
struct FileQueue: Sendable {
    private let queue: DispatchQueue = DispatchQueue(label: "mocra.client.files")

    func run<Value: Sendable>(
        _ work: @escaping @Sendable () throws(FetchError) -> Value
    ) async throws(FetchError) -> Value {
        let result: Result<Value, FetchError> = await withCheckedContinuation { continuation in
            queue.async { continuation.resume(returning: Result(catching: work)) }
        }
        return try result.get()
    }
}

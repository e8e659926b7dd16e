/// Swift's shared threads, for the tasks that prefer `APIThread`.
enum GlobalPool {
    /// Runs work that may block or take long.
    static func run<Value: Sendable>(_ body: @concurrent @Sendable () async throws -> Value) async rethrows
        -> Value
    {
        try await withTaskExecutorPreference(globalConcurrentExecutor) { try await body() }
    }
}

extension StoreWriter {
    /// As `commit`, and returns the result of `apply`. A running crawl commits through `DurableRun` instead.
    package func result<Value: Sendable>(
        of apply: @escaping @Sendable (inout StoreBatch) throws(StoreError) -> Value
    )
        async throws(StoreError) -> Value
    {
        let result = Box<Value>()
        try await commit { batch throws(StoreError) in result.value = try apply(&batch) }
        guard let value = result.value else { preconditionFailure("a commit succeeded without its changes") }
        return value
    }
}

/// An HTTP client that returns complete responses. Depend on it so that tests can substitute a mock.
///
/// Each response is copied out of the fetcher's buffers, so it can be kept indefinitely and shared between
/// tasks. That costs one copy of the body and a few allocations for the headers.
///
/// Use `Fetcher.fetch` instead to read a body once in place, or when most responses are discarded by status.
/// Use `Fetcher.stream` for bodies that exceed memory or are forwarded as they arrive. Use
/// `RingLoop.runBatch` to minimize allocations.
public protocol HTTPFetching: Sendable {
    /// Fetches one response and copies it. Redirects are not followed, and error statuses do not throw.
    /// - Errors: `FetchError`; `.cancelled` if the task is cancelled.
    func response(for request: FetchRequest) async throws(FetchError) -> FetchedResponse
}

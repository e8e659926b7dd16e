@_exported public import MocraClient
public import ServiceLifecycle

extension FetchClient: Service {
    /// Waits for a graceful shutdown or for cancellation, and then shuts the client down.
    ///
    /// List the client before the services that use it: a group stops them in reverse order.
    public func run() async throws {
        // It throws only on cancellation.
        try? await gracefulShutdown()
        await shutdown()
    }
}

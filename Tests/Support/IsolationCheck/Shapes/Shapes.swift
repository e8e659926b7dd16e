// Each kind of function that Swift 6.3.1 lets return on the wrong executor, compiled with mocra's settings.

public enum Shapes {
    /// The optimizer rewrites the signature.
    public static func pause(for duration: Duration) async throws { try await wait(duration) }

    public static func generic() async -> Int { await identity(1) }

    public static func closure() async { await call { await leave() } }

    @inline(never) public static func throwing() async throws { try await leaveAndThrow() }

    @inline(never) private static func wait(_ duration: Duration) async throws {
        // tidy: allow sleep because the sleep is what leaves the actor
        try await Task.sleep(for: .nanoseconds(UInt64(duration / .nanoseconds(1))))
    }

    @inline(never) private static func identity<Value>(_ value: Value) async -> Value {
        await leave()
        return value
    }

    @inline(never) private static func call(_ body: () async -> Void) async { await body() }

    @inline(never) @concurrent private static func leave() async { await Task.yield() }

    @inline(never) @concurrent private static func leaveAndThrow() async throws {
        await Task.yield()
        throw CancellationError()
    }
}

import Glibc
import Synchronization

/// Runs the blocking calls of a client library on threads of their own, off the cooperative pool.
///
/// A thread per call costs tens of microseconds. Calls are whole batches or administrative requests, and
/// one that waits for a timeout never delays another.
package enum BlockingCall {
    private final class Body {
        let run: @Sendable () -> Void

        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }

    /// Starts a detached thread.
    package static func detach(_ body: @escaping @Sendable () -> Void) {
        var thread = pthread_t()
        let result = unsafe pthread_create(
            &thread, nil,
            { context in
                if let context = unsafe context {
                    unsafe Unmanaged<Body>.fromOpaque(context).takeRetainedValue().run()
                }
                return nil
            }, unsafe Unmanaged.passRetained(Body(body)).toOpaque())
        precondition(result == 0, "cannot start a thread: raise the thread limit (ulimit -u)")
        pthread_detach(thread)
    }

    /// Waits for `body`, even in a cancelled task.
    package static func complete<Value: Sendable, Failure>(
        _ body: @escaping @Sendable () throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        try await withCheckedContinuation { continuation in
            detach { continuation.resume(returning: Result(catching: body)) }
        }.get()
    }

    /// Waits for `body`. If the task is cancelled, it throws `abandoned()` and lets the thread finish alone.
    package static func run<Value: Sendable>(
        _ body: @escaping @Sendable () throws(BrokerError) -> Value, abandoned: () -> BrokerError
    ) async throws(BrokerError) -> Value {
        let outcome = Outcome<Result<Value, BrokerError>>()
        detach { outcome.set(Result(catching: body)) }
        guard let result = await outcome.value() else { throw abandoned() }
        return try result.get()
    }
}

/// A value that a thread sets once and one task waits for.
final class Outcome<Value: Sendable>: Sendable {
    private let stream: AsyncStream<Value>
    private let continuation: AsyncStream<Value>.Continuation

    init() { (stream, continuation) = AsyncStream.makeStream() }

    func set(_ value: Value) {
        continuation.yield(value)
        continuation.finish()
    }

    /// Nil if the task is cancelled first.
    func value() async -> Value? {
        for await value in stream { return value }
        return nil
    }

    /// Waits for at most `limitMs`, even in a cancelled task, because shutdown code often runs in one.
    func wait(limitMs: Int) async {
        let timer = Task {
            try? await Task.sleep(for: .milliseconds(limitMs))
            continuation.finish()
        }
        _ = await Task { await value() }.value
        timer.cancel()
    }
}

/// Wakes one thread. A signal that arrives before the wait is not lost.
final class Wakeup: Sendable {
    private let descriptors: (read: Int32, write: Int32)
    private let isSignalled = Atomic(false)

    init() throws(BrokerError) {
        var pair: [Int32] = [0, 0]
        let type = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
        guard unsafe socketpair(AF_UNIX, type, 0, &pair) == 0 else {
            throw .unavailable("cannot create a socket pair: raise the limit of open files (ulimit -n)")
        }
        descriptors = (pair[0], pair[1])
    }

    deinit {
        close(descriptors.read)
        close(descriptors.write)
    }

    func signal() {
        guard !isSignalled.exchange(true, ordering: .sequentiallyConsistent) else { return }
        var byte: UInt8 = 1
        _ = unsafe write(descriptors.write, &byte, 1)
    }

    func wait(limitMs: Int32) {
        var request = pollfd(fd: descriptors.read, events: Int16(POLLIN), revents: 0)
        guard unsafe poll(&request, 1, limitMs) > 0 else { return }
        var byte: UInt8 = 0
        _ = unsafe read(descriptors.read, &byte, 1)
        isSignalled.store(false, ordering: .sequentiallyConsistent)
    }
}

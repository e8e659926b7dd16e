import NIOCore
import NIOPosix

/// The thread of the API's sockets. It also runs each connection's task, since every hop to the global pool
/// and back wakes two threads. Work that may block or take long must leave it for `GlobalPool`.
///
/// So must a call of an actor's `async` function. In a task that prefers a custom executor, each `await`
/// inside an actor lets other jobs run, even one between a check and the continuation that waits for it.
final class APIThread: TaskExecutor {
    /// Shared by the process and never shut down: Hummingbird stops a server in a task that cannot be
    /// awaited, and that may still need the loop.
    static let shared: APIThread = APIThread()

    let loop: any EventLoop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}

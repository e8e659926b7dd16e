import DequeModule
import Glibc

/// A serial executor with its own named thread, for work that may block or take long.
///
/// Ownership: the thread retains the object until `stop`. Enqueuing a job after that is a programmer error.
///
/// Unchecked: everything that changes is guarded by `mutex`.
@safe package final class NamedThread: SerialExecutor, @unchecked Sendable {
    fileprivate enum Job {
        case actor(UnownedJob)
        case task(UnownedJob, on: NamedThreadTasks)
        case closure(@Sendable () -> Void)
    }

    let name: String
    private let mutex = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
    private let condition = UnsafeMutablePointer<pthread_cond_t>.allocate(capacity: 1)
    private var thread = pthread_t()
    /// The number of abandoned threads, which is also the current thread's number.
    private var threadsLeft = 0
    private var jobs = Deque<Job>()
    private var isStopping = false

    /// Starts the thread. `name` is cut to the 15 bytes that the kernel keeps.
    package init(name: String) {
        self.name = String(decoding: name.utf8.prefix(15), as: UTF8.self)
        unsafe pthread_mutex_init(mutex, nil)
        unsafe pthread_cond_init(condition, nil)
        unsafe pthread_mutex_lock(mutex)
        start()
        unsafe pthread_mutex_unlock(mutex)
    }

    /// The argument passed to a new thread.
    private final class Start {
        let owner: NamedThread
        let number: Int

        init(_ owner: NamedThread, number: Int) {
            self.owner = owner
            self.number = number
        }
    }

    /// Starts a thread. The caller must hold `mutex`.
    private func start() {
        let context = unsafe Unmanaged.passRetained(Start(self, number: threadsLeft)).toOpaque()
        let result = unsafe pthread_create(
            &thread, nil,
            { context in
                guard let context = unsafe context else { return nil }
                let start = unsafe Unmanaged<Start>.fromOpaque(context).takeRetainedValue()
                start.owner.run(number: start.number)
                return nil
            }, context)
        // Unlike a precondition, this prints its message in a release build too.
        if result != 0 { fatalError("cannot start a thread: raise the limit (ulimit -u, or pids.max)") }
        pthread_detach(thread)
    }

    /// Abandons the thread to a stuck job, and starts a new one for the remaining jobs. Call it from another
    /// thread. The jobs must tolerate the stuck one running concurrently.
    package func leaveThread() {
        unsafe pthread_mutex_lock(mutex)
        threadsLeft += 1
        start()
        // If the old thread is idle after all, wake it so that it exits.
        unsafe pthread_cond_broadcast(condition)
        unsafe pthread_mutex_unlock(mutex)
    }

    deinit {
        unsafe pthread_cond_destroy(condition)
        unsafe pthread_mutex_destroy(mutex)
        unsafe condition.deallocate()
        unsafe mutex.deallocate()
    }

    /// Ends the thread after the queued jobs have run. Callable from any thread.
    package func stop() {
        unsafe pthread_mutex_lock(mutex)
        isStopping = true
        unsafe pthread_cond_signal(condition)
        unsafe pthread_mutex_unlock(mutex)
    }

    /// Queues a closure on the thread. Callable from any thread.
    package func post(_ closure: @escaping @Sendable () -> Void) {
        push(.closure(closure))
    }

    package func enqueue(_ job: consuming ExecutorJob) {
        push(.actor(UnownedJob(job)))
    }

    package func checkIsolated() {
        precondition(isCurrent, "not on the thread \(name)")
    }

    package func isIsolatingCurrentContext() -> Bool? { isCurrent }

    private var isCurrent: Bool {
        unsafe pthread_mutex_lock(mutex)
        defer { unsafe pthread_mutex_unlock(mutex) }
        return pthread_equal(thread, pthread_self()) != 0
    }

    /// Sleeps for `us` microseconds. Must be called on this thread.
    package func pause(us: UInt32) {
        checkIsolated()
        usleep(us)
    }

    fileprivate func push(_ job: Job) {
        // The job may free this object's owner before the signal, and an executor's caller does not hold it.
        let reference = unsafe Unmanaged.passRetained(self)
        defer { unsafe reference.release() }
        unsafe pthread_mutex_lock(mutex)
        jobs.append(job)
        // The thread waits only when the queue is empty, so only the first job must wake it.
        let wakes = jobs.count == 1
        unsafe pthread_mutex_unlock(mutex)
        // A woken thread often preempts its waker. With the mutex still held, it would go back to sleep.
        if wakes { unsafe pthread_cond_signal(condition) }
    }

    private func run(number: Int) {
        setName()
        while let job = nextJob(number) {
            switch job {
            case .actor(let job): unsafe job.runSynchronously(on: asUnownedSerialExecutor())
            case .task(let job, let tasks): unsafe job.runSynchronously(on: tasks.asUnownedTaskExecutor())
            case .closure(let closure): closure()
            }
        }
    }

    /// Waits for a job; nil when the thread is to end.
    private func nextJob(_ number: Int) -> Job? {
        unsafe pthread_mutex_lock(mutex)
        defer { unsafe pthread_mutex_unlock(mutex) }
        while jobs.isEmpty, !isStopping, number == threadsLeft { unsafe pthread_cond_wait(condition, mutex) }
        return number == threadsLeft ? jobs.popFirst() : nil
    }

    /// Sets the thread's name for `top` and debuggers. Failure is harmless.
    private func setName() {
        let descriptor = unsafe open("/proc/thread-self/comm", O_WRONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        _ = unsafe write(descriptor, name, name.utf8.count)
        close(descriptor)
    }
}

/// A task executor that keeps an actor's task on its thread during cancellable waits, which would otherwise
/// hop to the global pool. It is a separate object for the same reason as `RingTaskExecutor`.
package final class NamedThreadTasks: TaskExecutor {
    private let thread: NamedThread

    package init(_ thread: NamedThread) {
        self.thread = thread
    }

    package func enqueue(_ job: consuming ExecutorJob) {
        thread.push(.task(UnownedJob(job), on: self))
    }
}

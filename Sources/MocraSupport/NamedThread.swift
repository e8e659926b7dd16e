// A thread with a name that runs an actor's jobs, for work that may take long or block.
// Must not know what the work is.

import Glibc

/// A serial executor on a thread of its own.
///
/// Ownership: the thread keeps the object until `stop`; jobs that come after it are the programmer's error.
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
    /// How many threads were left to a job before this one.
    private var threadsLeft = 0
    private var jobs = FirstInFirstOut<Job>()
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

    /// What a new thread is told.
    private final class Start {
        let owner: NamedThread
        let number: Int

        init(_ owner: NamedThread, number: Int) {
            self.owner = owner
            self.number = number
        }
    }

    /// Starts a thread. Under the lock.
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
        precondition(
            result == 0, "a thread could not be started: the limit of threads is reached (ulimit -u)")
        pthread_detach(thread)
    }

    /// Leaves the thread to the job that does not give it back; another one goes on with the jobs behind it.
    /// From any other thread. The jobs must bear that the one that is left may still run beside them.
    package func leaveThread() {
        unsafe pthread_mutex_lock(mutex)
        threadsLeft += 1
        start()
        // It may be at rest after all, and ends then.
        unsafe pthread_cond_broadcast(condition)
        unsafe pthread_mutex_unlock(mutex)
    }

    deinit {
        unsafe pthread_cond_destroy(condition)
        unsafe pthread_mutex_destroy(mutex)
        unsafe condition.deallocate()
        unsafe mutex.deallocate()
    }

    /// Ends the thread once the jobs that are there have run. From any thread.
    package func stop() {
        unsafe pthread_mutex_lock(mutex)
        isStopping = true
        unsafe pthread_cond_signal(condition)
        unsafe pthread_mutex_unlock(mutex)
    }

    /// Runs a closure on the thread, in turn. From any thread.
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

    /// Lets the calling thread, which is this one, do nothing for so long.
    package func pause(us: UInt32) {
        checkIsolated()
        usleep(us)
    }

    fileprivate func push(_ job: Job) {
        unsafe pthread_mutex_lock(mutex)
        jobs.append(job)
        // The thread rests only where there is none, so only the first has to wake it.
        if jobs.count == 1 { unsafe pthread_cond_signal(condition) }
        unsafe pthread_mutex_unlock(mutex)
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

    /// Names the calling thread, as `top` and a debugger show it. A kernel that refuses costs only the name.
    private func setName() {
        let descriptor = unsafe open("/proc/thread-self/comm", O_WRONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        _ = unsafe write(descriptor, name, name.utf8.count)
        close(descriptor)
    }
}

/// Keeps a task of an actor on the actor's thread where the library would run a part of it on the shared
/// pool: whatever can be cancelled, such as a wait for a queue. An object of its own, as `RingTaskExecutor`.
package final class NamedThreadTasks: TaskExecutor {
    private let thread: NamedThread

    package init(_ thread: NamedThread) {
        self.thread = thread
    }

    package func enqueue(_ job: consuming ExecutorJob) {
        thread.push(.task(UnownedJob(job), on: self))
    }
}

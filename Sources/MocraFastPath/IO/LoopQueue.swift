// A loop's work queue: executor jobs, posted closures, and tokens released by other threads. The loop's own
// thread uses a plain ring buffer. Other threads use a mailbox, which wakes a sleeping loop once per batch.
internal import CMocraIO
internal import Dispatch
internal import Synchronization

/// One thing to do on the loop's thread.
enum LoopWork {
    case taskJob(UnownedJob)
    case serialJob(UnownedJob)
    case closure(@Sendable () -> Void)
    case release(UInt64)
    case cancel(UInt64)
}

/// Guard of `@unchecked Sendable`: `local` is touched only on the loop's thread (`isCurrent`), the rest is
/// behind a lock, atomic or constant.
final class LoopQueue: @unchecked Sendable {
    private struct Mailbox {
        var work: [LoopWork] = []
        var isClosed = false
    }

    private let mailbox = Guarded(Mailbox())
    /// The loop's address, for wake-ups. Nil before it runs and after it ended. It has its own lock, because
    /// a woken loop often preempts its waker, and would otherwise spin on the mailbox's lock while the waker
    /// holds it.
    private let address = Guarded<UInt?>(nil)
    /// The loop is about to wait and has not been woken since.
    private let isSleeping = Atomic<Bool>(false)
    private let hasMail = Atomic<Bool>(false)
    var local = WorkRing()
    /// Used only on the loop's thread.
    private var lookout = MailboxSpin()
    private var taken: [LoopWork] = []
    /// Runs jobs that arrive after the loop has ended, so that no task hangs.
    private let afterwards = DispatchQueue(label: "mocra.loop.afterwards")

    /// Whether the caller runs on the loop's thread.
    var isCurrent: Bool {
        unsafe mocra_thread_current() == UnsafeRawPointer(Unmanaged.passUnretained(self).toOpaque())
    }

    func adoptThread() {
        unsafe mocra_thread_set_current(UnsafeRawPointer(Unmanaged.passUnretained(self).toOpaque()))
    }

    func open(loop: OpaquePointer) {
        address.withLock { $0 = UInt(bitPattern: loop) }
    }

    /// Closes the mailbox and returns its pending work. Later work does not reach the loop.
    func close() -> [LoopWork] {
        address.withLock { $0 = nil }
        return mailbox.withLock { box in
            box.isClosed = true
            defer { box.work = [] }
            return box.work
        }
    }

    func push(_ work: LoopWork) {
        if isCurrent {
            local.append(work)
        } else {
            mail(work)
        }
    }

    /// Enqueues through the mailbox even on the loop's own thread, so that it runs after the current job.
    func mail(_ work: LoopWork) {
        let isClosed = mailbox.withLock { box in
            if box.isClosed { return true }
            box.work.append(work)
            hasMail.store(true, ordering: .sequentiallyConsistent)
            return false
        }
        if isClosed { return runAfterwards(work) }
        guard isSleeping.load(ordering: .sequentiallyConsistent),
            isSleeping.exchange(false, ordering: .sequentiallyConsistent)
        else { return }
        // Holding the lock keeps the loop from being destroyed during the call.
        address.withLock { if let loop = $0 { unsafe mocra_loop_wake(OpaquePointer(bitPattern: loop)) } }
    }

    /// Marks the loop as about to sleep. Returns false if mail is pending, in which case it must not.
    func fallAsleep() -> Bool {
        isSleeping.store(true, ordering: .sequentiallyConsistent)
        if hasMail.load(ordering: .sequentiallyConsistent) {
            isSleeping.store(false, ordering: .sequentiallyConsistent)
            return false
        }
        return true
    }

    /// Marks the loop as awake. `waited`: it was allowed to block. `isQuiet`: no completion arrived.
    func wakeUp(waited: Bool, isQuiet: Bool) {
        isSleeping.store(false, ordering: .relaxed)
        if waited { lookout.woke(byMail: isQuiet && hasMail.load(ordering: .relaxed)) }
    }

    /// Whether to call `lookOut` before sleeping, because mail ended the loop's recent waits.
    var isLookoutDue: Bool { lookout.isDue }

    /// Spins briefly on the mailbox. Returns whether mail arrived.
    func lookOut() -> Bool {
        let end = LoopInstant.now().nanoseconds + MailboxSpin.nanosecondsMax
        repeat {
            for _ in 0..<16 {
                if hasMail.load(ordering: .relaxed) {
                    lookout.ended(found: true)
                    return true
                }
                mocra_thread_pause()
            }
        } while LoopInstant.now().nanoseconds < end
        lookout.ended(found: false)
        return false
    }

    /// Moves the mail to the local ring.
    func collectMail() {
        guard hasMail.load(ordering: .relaxed) else { return }
        mailbox.withLock { box in
            swap(&box.work, &taken)
            hasMail.store(false, ordering: .sequentiallyConsistent)
        }
        // Uses indices because an iterator allocates per element in debug builds, which count allocations
        // too.
        for index in taken.indices { local.append(taken[index]) }
        taken.removeAll(keepingCapacity: true)
    }

    private func runAfterwards(_ work: LoopWork) {
        if case .release = work { return }
        if case .cancel = work { return }
        afterwards.async { [self] in
            // The queue is serial, so state that was isolated to the loop stays isolated.
            adoptThread()
            defer { mocra_thread_set_current(nil) }
            runLate(work)
            while let next = local.popFirst() { runLate(next) }
        }
    }

    private func runLate(_ work: LoopWork) {
        switch work {
        case .taskJob(let job):
            // The job's unowned reference does not retain the executor.
            let executor = RingTaskExecutor(queue: self)
            withExtendedLifetime(executor) {
                unsafe job.runSynchronously(on: executor.asUnownedTaskExecutor())
            }
        case .serialJob(let job):
            let executor = RingSerialExecutor(queue: self)
            withExtendedLifetime(executor) {
                unsafe job.runSynchronously(on: executor.asUnownedSerialExecutor())
            }
        case .closure(let closure): closure()
        case .release, .cancel: break
        }
    }
}

/// A growable FIFO ring buffer.
struct WorkRing {
    private var storage: [LoopWork?] = Array(repeating: nil, count: 64)
    private var head = 0
    private(set) var count = 0

    mutating func append(_ work: LoopWork) {
        if count == storage.count { grow() }
        storage[(head + count) & (storage.count - 1)] = work
        count += 1
    }

    mutating func popFirst() -> LoopWork? {
        guard count > 0 else { return nil }
        let work = storage[head].take()
        head = (head + 1) & (storage.count - 1)
        count -= 1
        return work
    }

    private mutating func grow() {
        var grown: [LoopWork?] = []
        grown.reserveCapacity(storage.count * 2)
        for index in 0..<count { grown.append(storage[(head + index) & (storage.count - 1)]) }
        grown.append(contentsOf: repeatElement(nil, count: storage.count * 2 - count))
        storage = grown
        head = 0
    }
}

import MocraFastPath
import Synchronization

/// Counts errors across a run's lanes, and says when a module or the run has reached its error limit.
///
/// Isolation: any thread. Without failures, a page costs one atomic load.
final class ErrorWatch: Sendable {
    private let machine: Mutex<ErrorThresholdMachine>
    /// The hosts with a failure since the last success. Nil if every failure counts.
    private let failingHosts: Mutex<Set<Int>?>
    /// Whether a success would reset any count. Written under the lock.
    private let hasFailures = Atomic<Bool>(false)
    /// Why each suspended module was stopped, and how many parser threads each module is blocking.
    private let aside = Mutex<(stops: [Int: ErrorThresholdMachine.Stop], threads: [Int: Int])>(([:], [:]))
    /// Whether there are `stops`. Written under the lock.
    private let hasHeld = Atomic<Bool>(false)
    /// The number of blocked threads that stops a module. Each may use a core until the process ends.
    static let threadsMax = 8

    /// - Parameter countsHosts: Whether each host counts only once, so that one site cannot stop a stream.
    init(_ configuration: CrawlerConfiguration, _ modules: [CompiledModule], countsHosts: Bool = false) {
        failingHosts = Mutex(countsHosts ? [] : nil)
        machine = Mutex(
            ErrorThresholdMachine(
                taskMaxErrors: configuration.taskMaxErrors,
                moduleMaxErrors: modules.map { $0.maxErrors ?? configuration.moduleMaxErrors }))
    }

    /// Records that a module handled a page successfully.
    func succeeded(module: Int) {
        guard hasFailures.load(ordering: .relaxed) else { return }
        machine.withLock { machine in
            machine.succeeded(module: module)
            failingHosts.withLock { $0?.removeAll() }
            hasFailures.store(machine.hasFailures, ordering: .relaxed)
        }
    }

    // MARK: Suspended modules

    /// Suspends a module: its work stays queued, and none is started. False if it already was suspended.
    func hold(_ stop: ErrorThresholdMachine.Stop) -> Bool {
        guard let module = stop.module else { preconditionFailure("a module that nobody named") }
        return aside.withLock { aside in
            guard aside.stops[module] == nil else { return false }
            aside.stops[module] = stop
            hasHeld.store(true, ordering: .relaxed)
            return true
        }
    }

    /// Whether any module is suspended. It costs one atomic load.
    var holdsAny: Bool { hasHeld.load(ordering: .relaxed) }

    func isHeld(_ module: Int) -> Bool { holdsAny && aside.withLock { $0.stops[module] != nil } }

    var heldModules: Set<Int> { holdsAny ? aside.withLock { Set($0.stops.keys) } : [] }

    /// The reasons for the suspensions, in module order.
    var heldStops: [ErrorThresholdMachine.Stop] {
        aside.withLock { aside in aside.stops.sorted { $0.key < $1.key }.map(\.value) }
    }

    /// Counts a parser thread that was abandoned to a hung module. Returns a stop at `threadsMax`.
    func keepsThread(module: Int) -> ErrorThresholdMachine.Stop? {
        let count = aside.withLock { aside in
            aside.threads[module, default: 0] += 1
            return aside.threads[module, default: 0]
        }
        return count >= Self.threadsMax ? .threads(module, count: count) : nil
    }

    /// Stops counting an abandoned parser thread, because its hung call has returned after all.
    func gaveThreadBack(module: Int) { aside.withLock { $0.threads[module, default: 1] -= 1 } }

    /// Counts a final failure. Returns a stop if that reaches an error limit.
    func failed(_ kind: ErrorKind, module: Int, host: Substring? = nil) -> ErrorThresholdMachine.Stop? {
        machine.withLock { machine in
            if let host, ErrorThresholdMachine.counts(kind),
                failingHosts.withLock({ $0?.insert(host.hashValue).inserted }) == false
            {
                return nil
            }
            defer { hasFailures.store(machine.hasFailures, ordering: .relaxed) }
            return machine.failed(kind, module: module)
        }
    }
}

// Counts over all lanes what modules and this node got wrong, and says when the run has to stop.
// Must not know how a run is stopped.

import MocraFastPath
import Synchronization

/// The thresholds of one run.
///
/// Isolation: any thread. While nothing fails a page costs one look at a flag.
final class ErrorWatch: Sendable {
    private let machine: Mutex<ErrorThresholdMachine>
    /// Whether there are failures that a success takes back. Written under the lock.
    private let hasFailures = Atomic<Bool>(false)
    /// Modules that were put aside while others go on, and how often each has kept a thread.
    private let aside = Mutex<(stops: [Int: ErrorThresholdMachine.Stop], threads: [Int: Int])>(([:], [:]))
    /// Whether there are `stops`. Written under the lock.
    private let hasHeld = Atomic<Bool>(false)
    /// Threads that a module may keep. Each may take a core for as long as the process lives.
    static let threadsMax = 8

    init(_ configuration: CrawlerConfiguration, _ modules: [CompiledModule]) {
        machine = Mutex(
            ErrorThresholdMachine(
                taskMaxErrors: configuration.taskMaxErrors,
                moduleMaxErrors: modules.map { $0.maxErrors ?? configuration.moduleMaxErrors }))
    }

    /// A module dealt with a page.
    func succeeded(module: Int) {
        guard hasFailures.load(ordering: .relaxed) else { return }
        machine.withLock { machine in
            machine.succeeded(module: module)
            hasFailures.store(machine.hasFailures, ordering: .relaxed)
        }
    }

    // MARK: Modules that are put aside

    /// Nothing of the module is begun any more; what is queued of it stays there. False: so it was before.
    func hold(_ stop: ErrorThresholdMachine.Stop) -> Bool {
        guard let module = stop.module else { preconditionFailure("a module that nobody named") }
        return aside.withLock { aside in
            guard aside.stops[module] == nil else { return false }
            aside.stops[module] = stop
            hasHeld.store(true, ordering: .relaxed)
            return true
        }
    }

    /// Costs a look at a flag.
    var holdsAny: Bool { hasHeld.load(ordering: .relaxed) }

    func isHeld(_ module: Int) -> Bool { holdsAny && aside.withLock { $0.stops[module] != nil } }

    var heldModules: Set<Int> { holdsAny ? aside.withLock { Set($0.stops.keys) } : [] }

    /// Why, in the order of the modules.
    var heldStops: [ErrorThresholdMachine.Stop] {
        aside.withLock { aside in aside.stops.sorted { $0.key < $1.key }.map(\.value) }
    }

    /// A module does not return from a page, whose thread is written off.
    func keepsThread(module: Int) -> ErrorThresholdMachine.Stop? {
        let count = aside.withLock { aside in
            aside.threads[module, default: 0] += 1
            return aside.threads[module, default: 0]
        }
        return count >= Self.threadsMax ? .threads(module, count: count) : nil
    }

    /// It returned after all.
    func gaveThreadBack(module: Int) { aside.withLock { $0.threads[module, default: 1] -= 1 } }

    /// Something ended with a failure, after its retries.
    func failed(_ kind: ErrorKind, module: Int) -> ErrorThresholdMachine.Stop? {
        machine.withLock { machine in
            defer { hasFailures.store(machine.hasFailures, ordering: .relaxed) }
            return machine.failed(kind, module: module)
        }
    }
}

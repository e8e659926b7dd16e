internal import Glibc
internal import Synchronization

/// Makes new names durable, with one sync of a directory for all the files that wait for it.
///
/// A round syncs, in parallel, the directories that changed before it began. The next one begins when it has
/// ended, so a caller never depends on a folder that another caller has made and not yet synced.
///
/// Isolation: any thread.
final class DirectorySyncs: Sendable {
    typealias Failure = FileDescriptor.Failure

    private struct Waiter: Sendable {
        let directories: [String]
        let awaiter: Awaiter<Failure?>
    }

    private struct State {
        var changed: Set<String> = []
        var waiting: [Waiter] = []
        /// Those of the running round.
        var served: [Waiter] = []
        var syncsLeft: Int = 0
        var failures: [String: Failure] = [:]
    }

    private let pool: BlockingPool
    private let state: Mutex<State> = Mutex(State())

    init(on pool: BlockingPool) { self.pool = pool }

    /// Call it after a directory has got a new name.
    func noteChange(in directory: String) { state.withLock { _ = $0.changed.insert(directory) } }

    /// Waits until a new name in the last directory is durable, and with it all changes noted so far.
    ///
    /// - Parameter directories: Those that lead to the name. A failure elsewhere is not the caller's.
    func sync(_ directories: [String]) async throws(Failure) {
        let failure = await Awaiter<Failure?>.wait { awaiter in
            state.withLock { state in
                state.changed.formUnion(directories.suffix(1))
                state.waiting.append(Waiter(directories: directories, awaiter: awaiter))
                if state.syncsLeft == 0 { beginRound(&state) }
            }
        }
        if let failure { throw failure }
    }

    private func beginRound(_ state: inout State) {
        state.served = exchange(&state.waiting, with: [])
        state.syncsLeft = state.changed.count
        for directory in exchange(&state.changed, with: []) {
            pool.submit { [self] in sync(directory: directory) }
        }
    }

    private func sync(directory: String) {
        var failure: Failure?
        do throws(Failure) {
            try DurableFile.syncDirectory(directory)
        } catch {
            failure = error
        }
        let (served, failures) = state.withLock { state -> ([Waiter], [String: Failure]) in
            state.failures[directory] = failure
            // A file of the next round may be in a folder that this sync was meant for.
            if let failure, failure.code != ENOENT { state.changed.insert(directory) }
            state.syncsLeft -= 1
            guard state.syncsLeft == 0 else { return ([], [:]) }
            let ended = (exchange(&state.served, with: []), exchange(&state.failures, with: [:]))
            if !state.waiting.isEmpty { beginRound(&state) }
            return ended
        }
        for waiter in served { waiter.awaiter.resume(waiter.directories.compactMap { failures[$0] }.first) }
    }
}

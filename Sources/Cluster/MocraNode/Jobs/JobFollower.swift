import MocraBrokers
import MocraEngine
import Synchronization

/// Reads what a job has gained since its engines began, once for all of them.
///
/// Isolation: any thread.
final class JobAdditionCache: Sendable {
    private let base: NodeJob
    private let latest: Mutex<(job: StoredJob, task: Task<JobAdditions?, Never>)?> = Mutex(nil)

    init(_ base: NodeJob) { self.base = base }

    /// Nil if a list cannot be read. The start of the next engine reports why.
    func additions(of job: StoredJob) async -> JobAdditions? {
        await latest.withLock { latest in
            if let latest, latest.job == job { return latest.task }
            let task = Task { [base, previous = latest?.task] () -> JobAdditions? in
                let known = await previous?.value ?? JobAdditions()
                return try? await BlockingCall.complete { try base.additions(of: job, reusing: known) }
            }
            latest = (job, task)
            return task
        }.value
    }
}

/// Gives one running engine the seeds, exclusions and block lists that are added to its job.
///
/// Nothing here needs to be stored: an engine that starts later finds them in the job.
///
/// Isolation: any thread.
final class JobFollower: Sendable {
    private struct State {
        var latestAddition: Int
        var scoped: Int
        var taken: Int
        /// The digests of the seed files that the engine has got.
        var queuedFiles: Set<String> = []
        /// The latest tasks of two queues, so that a block need not wait for a long list of seeds.
        var rules: Task<JobAdditions?, Never>?
        var seeds: Task<Bool, Never>?
    }

    private let cache: JobAdditionCache
    private let queuesSeeds: Bool
    private let state: Mutex<State>

    /// - Parameter queuesSeeds: False for all but one of a run's shards, which only extend their scope.
    init(_ cache: JobAdditionCache, startingAt number: Int = 0, queuesSeeds: Bool = true) {
        self.cache = cache
        self.queuesSeeds = queuesSeeds
        state = Mutex(State(latestAddition: number, scoped: number, taken: number))
    }

    /// The number of the latest addition that `follow` has got.
    var latestAddition: Int { state.withLock { $0.latestAddition } }
    /// That of the latest one whose hosts and blocks are in force.
    var scoped: Int { state.withLock { $0.scoped } }
    /// That of the latest one whose seeds are queued too.
    var taken: Int { state.withLock { $0.taken } }

    /// The task returns false if the engine has not taken it all, and must start again.
    func follow(_ job: StoredJob, number: Int, in engine: Engine) -> Task<Bool, Never> {
        state.withLock { state in
            let rules = Task { [previous = state.rules] () -> JobAdditions? in
                _ = await previous?.value
                guard let additions = await cache.additions(of: job), await engine.apply(additions) else {
                    return nil
                }
                self.state.withLock { $0.scoped = number }
                return additions
            }
            let seeds = Task { [previous = state.seeds] () -> Bool in
                guard await previous?.value != false, let additions = await rules.value,
                    await queue(additions, in: engine)
                else { return false }
                self.state.withLock { $0.taken = number }
                return true
            }
            state.latestAddition = number
            state.rules = rules
            state.seeds = seeds
            return seeds
        }
    }

    private func queue(_ additions: JobAdditions, in engine: Engine) async -> Bool {
        guard queuesSeeds else { return true }
        let files = additions.seeds.map(\.file)
        let known = state.withLock { exchange(&$0.queuedFiles, with: Set(files.map(\.record.digest))) }
        for file in files where !known.contains(file.record.digest) {
            // The next engine reads the file again, and reports its error.
            guard (try? await engine.add(file)) == true else { return false }
        }
        return true
    }
}

import MocraFastPath
import Synchronization

/// The backend `local`: a `CacheMachine` in this process, optionally mirrored to disk.
///
/// A persistent cache responds only after everything that the response depends on is on disk.
final class LocalCache: ListableCacheBackend {
    private typealias Outcome = Result<CacheResult, SharedCacheError>

    private struct State {
        /// Nil until the first operation.
        var machine: CacheMachine?
        var store: CacheStore?
        var opening: Task<StoreError?, Never>?
        var uncommitted = 0
        /// Set on close, and after a failed commit, which leaves the machine ahead of the disk.
        var failure: SharedCacheError?
    }

    private let directory: String?
    private let nowMs: @Sendable () -> Int64
    private let state = Mutex(State())

    /// - Parameter nowMs: Unix time that never decreases.
    init(directory: String?, nowMs: @escaping @Sendable () -> Int64 = LocalCache.steadyClock()) {
        self.directory = directory
        self.nowMs = nowMs
        if directory == nil { state.withLock { $0.machine = resumed(CacheMachine()) } }
    }

    /// Reads the wall clock once, so that lifetimes span restarts but a clock jump does not affect them.
    static func steadyClock() -> @Sendable () -> Int64 {
        let (wallMs, start) = (WallClockInstant.now().milliseconds, LoopInstant.now().nanoseconds)
        return { wallMs + Int64((LoopInstant.now().nanoseconds - start) / 1_000_000) }
    }

    func perform(_ operation: CacheOperation) async throws(SharedCacheError) -> CacheResult {
        if let error = await openIfNeeded()?.value { throw .unavailable(error.description) }
        let outcome = await Awaiter<Outcome>.wait { awaiter in
            state.withLock { apply(operation, &$0, awaiter) }
        }
        return try outcome.get()
    }

    func keys(withPrefix prefix: String) async throws(SharedCacheError) -> [String] {
        if let error = await openIfNeeded()?.value { throw .unavailable(error.description) }
        return state.withLock { $0.machine?.keys(withPrefix: prefix) ?? [] }
    }

    func usage(of operation: CacheOperation) async -> AccountCacheUsage {
        // The operation itself reports a store that cannot be opened.
        _ = await openIfNeeded()?.value
        return state.withLock { $0.machine?.usage(of: operation) ?? AccountCacheUsage() }
    }

    func close() async {
        let opening = state.withLock { state in
            state.failure = .unavailable("it is closed")
            return state.opening
        }
        _ = await opening?.value
        await state.withLock { $0.store.take() }?.close()
    }

    /// Submits under the lock, so that changes reach the disk in the order in which they were applied.
    private func apply(_ operation: CacheOperation, _ state: inout State, _ awaiter: Awaiter<Outcome>) {
        if let failure = state.failure { return awaiter.resume(.failure(failure)) }
        guard var machine = state.machine.take() else { preconditionFailure("the cache is not open") }
        let nowMs = nowMs()
        let key = CacheMachine.key(of: operation)
        let grants = machine.grants
        var changes: [CacheStore.Change] = []
        while let expired = machine.popExpired(atMs: nowMs) { changes.append((expired, nil)) }
        let before = machine.entries[key]
        let result = machine.apply(operation, atMs: nowMs, generation: 0)
        if machine.entries[key] != before { changes.append((key, machine.entries[key])) }
        state.machine = machine
        guard let store = state.store, !changes.isEmpty || state.uncommitted > 0 else {
            return awaiter.resume(.success(result))
        }
        state.uncommitted += 1
        store.commit(changes, grants: machine.grants == grants ? nil : machine.grants) { [self] error in
            let failure = error.map { SharedCacheError.unavailable($0.description) }
            self.state.withLock { state in
                state.uncommitted -= 1
                state.failure = state.failure ?? failure
            }
            awaiter.resume(failure.map { .failure($0) } ?? .success(result))
        }
    }

    /// The task that opens the store; nil if there is nothing to wait for. A failed attempt is repeated.
    private func openIfNeeded() -> Task<StoreError?, Never>? {
        guard let directory else { return nil }
        return state.withLock { state in
            guard state.machine == nil, state.failure == nil else { return nil }
            state.opening = state.opening ?? Task.detached { [self] in await open(directory) }
            return state.opening
        }
    }

    private func open(_ directory: String) async -> StoreError? {
        let thread = NamedThread(name: "mocra-cache")
        defer { thread.stop() }
        let opened = await Awaiter<Result<(CacheStore, CacheMachine), StoreError>>.wait { awaiter in
            thread.post { awaiter.resume(Result { () throws(StoreError) in try CacheStore.open(directory) }) }
        }
        switch opened {
        case .failure(let error):
            state.withLock { $0.opening = nil }
            return error
        case .success(let (store, stored)):
            let machine = resumed(stored)
            state.withLock { ($0.store, $0.machine, $0.opening) = (store, machine, nil) }
            return nil
        }
    }

    /// Starts the token counter at the Unix time in microseconds at least, so that tokens also grow across a
    /// restore from a backup and across the restarts of an in-memory cache.
    private func resumed(_ machine: CacheMachine) -> CacheMachine {
        CacheMachine(entries: machine.entries, grants: max(machine.grants, UInt64(clamping: nowMs()) * 1_000))
    }
}

package import MocraFastPath
import Synchronization

/// Caches responses in a directory, so that unchanged pages are not downloaded again.
///
/// ```swift
/// try engine.use(ResponseCache(path: "cache"))
/// ```
/// It follows RFC 9111: a fresh response is reused, and a stale one is revalidated with `If-None-Match` or
/// `If-Modified-Since`. A fixed `ttl` overrides the servers' headers, so that no page is fetched twice while
/// you develop a module.
///
/// Isolation: any thread. The run closes it, unless several share it.
public final class ResponseCache: Sendable {
    /// The settings of a response cache.
    public struct Options: Sendable, Equatable {
        /// The default policy for requests and modules.
        public var use = CacheUse.asServed
        /// Entries that were not stored or revalidated for this long are dropped when the cache is opened.
        public var keeps: Duration = .seconds(30 * 86_400)

        public init() {}
    }

    /// A change that is not written yet, and that a read of the store would miss.
    private struct Unwritten {
        var answer: CachedResponse?
        var number: Int
    }

    private struct State {
        var unwritten: [[UInt8]: Unwritten] = [:]
        /// The total size of the bodies in `unwritten`.
        var unwrittenBytes = 0
        var changesMade = 0
        var isClosed = false
        /// The latest task that deletes old entries.
        var sweep: Task<Void, Never>?
    }

    /// While this much waits for a slow disk, further responses are not cached.
    private static let unwrittenBytesMax = 64 << 20

    let options: Options
    private let state = Mutex(State())
    private let store: any Store
    private let writer: StoreWriter
    /// Reads run here, because they may block on the disk and a lane must not.
    private let reader: NamedThread
    /// Set in an account's view, which passes each key on to `base` with this prefix.
    private let scope: (base: ResponseCache, prefix: [UInt8])?

    /// Opens the cache in a directory, or creates it.
    ///
    /// Errors: `StoreError`; `locked` while another process has it.
    public convenience init(path: String, options: Options = Options()) throws(EngineError) {
        do throws(StoreError) {
            self.init(try RocksDBStore(path: path), options)
        } catch {
            throw .store(error)
        }
    }

    init(_ store: any Store, _ options: Options, now: WallClockInstant = .now()) {
        self.store = store
        self.options = options
        writer = StoreWriter(store, syncMode: .async)
        (reader, scope) = (NamedThread(name: "cache"), nil)
        sweep(now)
    }

    private init(_ base: ResponseCache, prefix: [UInt8]) {
        store = base.store
        options = base.options
        writer = base.writer
        reader = base.reader
        scope = (base, prefix)
    }

    /// A view with the account's own entries. Do not close it. The empty account has the cache itself.
    package func scoped(to account: String) -> ResponseCache {
        let name = Array(account.utf8)
        return name.isEmpty ? self : ResponseCache(self, prefix: ContentHash(of: name.span).bytes)
    }

    /// Deletes the entries of an account's view.
    package func eraseScope() async throws(StoreError) {
        guard let prefix = scope?.prefix else { return }
        // The bound is longer than any key.
        let end = prefix + [UInt8](repeating: 0xff, count: 32)
        try await writer.commit { batch throws(StoreError) in
            batch.deleteRange(.responses, from: prefix, below: end)
        }
    }

    /// Deletes entries older than `options.keeps`. An owner that keeps the cache open calls it periodically.
    package func sweep(_ now: WallClockInstant = .now()) {
        state.withLock { state in
            if state.isClosed { return }
            state.sweep = Task { [self, before = state.sweep] in
                await before?.value
                // The scan reads every body, so it gets its own thread.
                let thread = NamedThread(name: "cache-sweep")
                await withCheckedContinuation { continuation in
                    thread.post { [self] in
                        dropOld(now)
                        continuation.resume()
                    }
                }
                thread.stop()
            }
        }
    }

    /// The cached response for a request. An unreadable entry counts as a miss.
    func answer(to request: FetchRequest) async -> CachedResponse? {
        await kept(CachedResponse.key(request)).flatMap { $0.fits(request) ? $0 : nil }
    }

    /// The response that was cached for a URL without credentials, ignoring Vary.
    package func answer(of url: WebURL) async -> CachedResponse? {
        await kept(CachedResponse.key(FetchRequest(url)))
    }

    private func kept(_ key: [UInt8]) async -> CachedResponse? {
        if let scope { return await scope.base.kept(scope.prefix + key) }
        return await withCheckedContinuation { (continuation: CheckedContinuation<CachedResponse?, Never>) in
            let known = state.withLock { state -> CachedResponse?? in
                if state.isClosed { return .some(nil) }
                if let change = state.unwritten[key] { return change.answer }
                // Posted under the lock, so that `close` cannot have stopped the thread.
                reader.post { [self] in continuation.resume(returning: read(key)) }
                return nil
            }
            if let known { continuation.resume(returning: known) }
        }
    }

    private func read(_ key: [UInt8]) -> CachedResponse? {
        guard let bytes = try? store.value(.responses, key) else { return nil }
        return unsafe try? CachedResponse(bytes.span.bytes)
    }

    /// Caches a response. Write errors are ignored.
    func keep(_ answer: CachedResponse, to request: FetchRequest) {
        change(CachedResponse.key(request), answer)
    }

    /// Invalidates the entry that an unsafe request may have changed (RFC 9111 §4.4).
    func forget(_ request: FetchRequest) { change(CachedResponse.key(request), nil) }

    private func change(_ key: [UInt8], _ answer: CachedResponse?) {
        if let scope { return scope.base.change(scope.prefix + key, answer) }
        let bytes = answer?.body.count ?? 0
        let number = state.withLock { state -> Int? in
            guard bytes == 0 || state.unwrittenBytes + bytes <= Self.unwrittenBytesMax else { return nil }
            state.changesMade += 1
            state.unwrittenBytes += bytes
            state.unwritten[key] = Unwritten(answer: answer, number: state.changesMade)
            return state.changesMade
        }
        guard let number else { return }
        writer.submit { batch throws(StoreError) in
            if let answer { batch.put(.responses, key, answer.value) } else { batch.delete(.responses, key) }
        } then: { [self] _ in
            state.withLock { state in
                state.unwrittenBytes -= bytes
                if state.unwritten[key]?.number == number { state.unwritten[key] = nil }
            }
        }
    }

    /// Deletes the entries that are older than `options.keeps` or unreadable. Complexity: O(entries).
    private func dropOld(_ now: WallClockInstant) {
        let oldest = now.milliseconds - Int64(clamping: options.keeps.millisecondsRoundedUp)
        var keys: [[UInt8]] = []
        // A read error only ends the sweep.
        try? store.scan(.responses, from: [], below: nil, reversed: false) { key, value in
            var row = RowReader(value)
            if (try? row.byte()) == 1, (try? row.signed()) != nil, let storedAt = try? row.signed(),
                storedAt >= oldest
            {
                return !state.withLock { $0.isClosed }
            }
            keys.append(unsafe key.withUnsafeBytes { unsafe Array($0) })
            return true
        }
        guard !keys.isEmpty else { return }
        writer.submit { [keys] batch throws(StoreError) in
            for key in keys { batch.delete(.responses, key) }
        } then: { _ in
        }
    }

    /// Closes the cache. Later calls do nothing, and later lookups miss.
    package func close() async {
        let (wasClosed, sweep) = state.withLock { state in
            defer { state.isClosed = true }
            return (state.isClosed, state.sweep)
        }
        guard !wasClosed else { return }
        await sweep?.value
        // Lets the queued reads finish first.
        await withCheckedContinuation { continuation in reader.post { continuation.resume() } }
        reader.stop()
        await writer.stop()
        store.close()
    }
}

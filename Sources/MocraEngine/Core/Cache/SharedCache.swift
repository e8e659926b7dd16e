import FoundationEssentials
import MocraFastPath
import Synchronization

/// Small values, counters and locks that modules share across runs and, in a cluster, across nodes.
///
/// ```swift
/// try await context.cache.set("shop:cursor", "page-17", ttl: .never)
/// let calls = try await context.cache.increment("shop:calls", ttl: .after(.seconds(60)))
/// ```
///
/// Every operation is atomic and linearizable, except a read with `allowingStale`. Nothing is evicted before
/// it expires: a write to a full cache fails.
///
/// Errors: `SharedCacheError`. Isolation: any thread.
public final class SharedCache: Sendable {
    /// How long a value lives.
    public enum Lifetime: Sendable, Equatable {
        /// `cache.ttl`.
        case standard
        case never
        case after(Duration)
    }

    /// The limit for a key or lock name, in UTF-8 bytes.
    public static let keyBytesMax = 512
    /// The limit for a value before compression.
    public static let valueBytesMax = 1 << 20
    /// The limit for all keys and values after compression, including 128 bytes of overhead per key.
    public static let totalBytesMax = 64 << 20
    /// The name of a persistent local cache's directory within a data directory.
    package static let directoryName = "cache"
    package static let lifetimeMsMax = 3_650 * 86_400_000

    let backend: any CacheBackend
    let configuration: CacheConfiguration
    let reservations = CacheReservations()
    private let l1: Mutex<L1Cache?>

    package init(_ backend: any CacheBackend, _ configuration: CacheConfiguration) {
        self.backend = backend
        self.configuration = configuration
        l1 = Mutex(
            configuration.enableL1
                ? L1Cache(ttlMs: configuration.l1TtlMs, entriesMax: configuration.l1MaxEntries) : nil)
    }

    /// A cache on this node alone. It creates `directory` on first use; without one it lives in memory.
    ///
    /// Errors: `StoreError` for an invalid path.
    package static func local(_ configuration: CacheConfiguration, directory: String?) throws -> SharedCache {
        SharedCache(LocalCache(directory: try directory.map { try StoreDirectory($0).path }), configuration)
    }

    /// Whether a data directory has a local cache.
    package static func exists(dataDirectory: String) -> Bool {
        FileManager.default.fileExists(atPath: CacheStore.path(in: dataDirectory + "/" + directoryName))
    }

    /// Checks the local cache of a data directory, if it has one, and returns one line per error.
    package static func verify(dataDirectory: String) -> [String] {
        exists(dataDirectory: dataDirectory) ? CacheStore.verify(dataDirectory + "/" + directoryName) : []
    }

    package var isLocal: Bool { backend is LocalCache }

    /// Closes a local backend, after which its operations fail. Any other backend belongs to its creator.
    package func close() async { await (backend as? LocalCache)?.close() }

    // MARK: Values

    /// Returns nil if the key is absent or has expired.
    ///
    /// - Parameter allowingStale: Accept a value that was current up to `cache.l1_ttl_secs` ago.
    public func get(_ key: String, allowingStale: Bool = false) async throws(SharedCacheError) -> [UInt8]? {
        let nowMs = Int64(LoopInstant.now().nanoseconds / 1_000_000)
        if allowingStale, let value = l1.withLock({ $0?.value(of: key, atMs: nowMs) }) { return value }
        guard case .value(let found) = try await perform(.get(key: key)) else { throw Self.unexpected }
        guard let found else { return nil }
        guard let value = found.content else { throw .coding(key: key, reason: "it cannot be decompressed") }
        if allowingStale { l1.withLock { $0?.insert(value, for: key, readAtMs: nowMs) } }
        return value
    }

    /// Creates or replaces a value.
    public func set(_ key: String, _ value: [UInt8], ttl: Lifetime = .standard) async throws(SharedCacheError)
    {
        try await perform(.set(key: key, value: stored(value, key), ttlMs: milliseconds(ttl)))
    }

    /// Returns whether the key existed.
    @discardableResult
    public func delete(_ key: String) async throws(SharedCacheError) -> Bool {
        try await perform(.delete(key: key)) == .applied
    }

    /// Sets the value only if the key holds `expected`, and returns whether it did.
    ///
    /// - Parameter expected: Nil requires that the key is absent.
    public func compareAndSet(
        _ key: String, expected: [UInt8]?, to value: [UInt8], ttl: Lifetime = .standard
    ) async throws(SharedCacheError) -> Bool {
        let old = try expected.map { bytes throws(SharedCacheError) in try stored(bytes, key) }
        return try await perform(
            .compareAndSet(key: key, expected: old, value: stored(value, key), ttlMs: milliseconds(ttl)))
            == .applied
    }

    /// Adds to a counter, which is stored as decimal text, and returns the sum. An absent key counts as 0.
    ///
    /// - Parameter ttl: Applies when the counter is created. Later increments keep its expiry.
    @discardableResult
    public func increment(
        _ key: String, by amount: Int = 1, ttl: Lifetime = .standard
    ) async throws(SharedCacheError) -> Int {
        let result = try await perform(.increment(key: key, by: Int64(amount), ttlMs: milliseconds(ttl)))
        guard case .number(let sum) = result else { throw Self.unexpected }
        return Int(sum)
    }

    // MARK: Locks

    /// Acquires a lock without waiting; returns nil if it is held. Lock names do not collide with keys.
    ///
    /// The lock expires after `ttl` unless it is renewed. It is not reentrant.
    public func lock(_ name: String, ttl: Duration) async throws(SharedCacheError) -> CacheLock? {
        let result = try await perform(.lock(name: name, ttlMs: milliseconds(.after(ttl))))
        guard case .granted(let token) = result else { return nil }
        return CacheLock(name: name, token: token)
    }

    /// Makes the lock expire `ttl` from now. Returns false if it has already expired or was released.
    public func renew(_ lock: CacheLock, ttl: Duration) async throws(SharedCacheError) -> Bool {
        try await perform(.renew(name: lock.name, token: lock.token, ttlMs: milliseconds(.after(ttl))))
            == .applied
    }

    /// Returns false if the lock has already expired or was released. A later holder is not affected.
    @discardableResult
    public func release(_ lock: CacheLock) async throws(SharedCacheError) -> Bool {
        try await perform(.release(name: lock.name, token: lock.token)) == .applied
    }

    // MARK: Helpers

    private static let unexpected = SharedCacheError.unavailable("the backend sent an unexpected response")

    @discardableResult
    private func perform(_ operation: CacheOperation) async throws(SharedCacheError) -> CacheResult {
        let key = operation.key
        guard 1...Self.keyBytesMax ~= key.utf8.count else { throw .invalidKey(bytes: key.utf8.count) }
        // Whatever the outcome, the key's L1 entry may now be out of date.
        defer { l1.withLock { $0?.remove(key) } }
        let result = try await backend.perform(operation)
        switch result {
        case .full: throw .full(key: key)
        case .notAnInteger: throw .notAnInteger(key: key)
        case .overflow: throw .overflow(key: key)
        case .value, .applied, .unchanged, .number, .granted: return result
        }
    }

    private func stored(_ value: [UInt8], _ key: String) throws(SharedCacheError) -> CacheValue {
        guard value.count <= Self.valueBytesMax else { throw .valueTooLarge(key: key, bytes: value.count) }
        return CacheValue(value, compressingFrom: configuration.compressionThresholdBytes)
    }

    private func milliseconds(_ lifetime: Lifetime) throws(SharedCacheError) -> Int {
        switch lifetime {
        case .standard: return configuration.ttlMs
        case .never: return 0
        case .after(let duration):
            guard duration > .zero, duration <= .milliseconds(Self.lifetimeMsMax) else {
                throw .invalidLifetime(duration)
            }
            return duration.millisecondsRoundedUp
        }
    }
}

// MARK: - Strings and JSON

extension SharedCache {
    /// Reads a value as UTF-8.
    public func string(_ key: String, allowingStale: Bool = false) async throws(SharedCacheError) -> String? {
        guard let bytes = try await get(key, allowingStale: allowingStale) else { return nil }
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw .coding(key: key, reason: "it is not UTF-8")
        }
        return text
    }

    /// Stores a string as UTF-8.
    public func set(_ key: String, _ value: String, ttl: Lifetime = .standard) async throws(SharedCacheError)
    {
        try await set(key, Array(value.utf8), ttl: ttl)
    }

    /// Compares and sets the UTF-8 bytes of strings.
    public func compareAndSet(
        _ key: String, expected: String?, to value: String, ttl: Lifetime = .standard
    ) async throws(SharedCacheError) -> Bool {
        try await compareAndSet(
            key, expected: expected.map { Array($0.utf8) }, to: Array(value.utf8), ttl: ttl)
    }

    /// Decodes a value from JSON.
    public func get<Value: Decodable>(
        _ key: String, as type: Value.Type, allowingStale: Bool = false
    ) async throws(SharedCacheError) -> Value? {
        guard let bytes = try await get(key, allowingStale: allowingStale) else { return nil }
        do {
            return try JSONDecoder().decode(type, from: Data(bytes))
        } catch {
            throw .coding(key: key, reason: "\(error)")
        }
    }

    /// Stores a value as JSON, with sorted keys.
    public func set(
        _ key: String, json value: some Encodable, ttl: Lifetime = .standard
    ) async throws(SharedCacheError) {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let bytes: [UInt8]
        do {
            bytes = Array(try encoder.encode(value))
        } catch {
            throw .coding(key: key, reason: "\(error)")
        }
        try await set(key, bytes, ttl: ttl)
    }
}

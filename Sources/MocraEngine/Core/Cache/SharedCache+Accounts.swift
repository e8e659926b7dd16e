import MocraFastPath
import Synchronization

/// A backend whose keys can be listed.
package protocol ListableCacheBackend: CacheBackend {
    /// The keys of the values, not the locks, that begin with `prefix`.
    func keys(withPrefix prefix: String) async throws(SharedCacheError) -> [String]

    /// As `CacheMachine.usage`, from this node's copy.
    func usage(of operation: CacheOperation) async -> AccountCacheUsage
}

/// What an operation's account has in the cache.
package struct AccountCacheUsage: Sendable {
    var bytes: Int = 0
    /// The part of it that the operation would replace.
    var entryBytes: Int = 0
}

/// The bytes of the writes in flight on this node, by the prefix of their account.
final class CacheReservations: Sendable {
    private let bytes = Mutex<[String: Int]>([:])

    /// Returns the account's new total.
    @discardableResult
    func add(_ count: Int, for prefix: String) -> Int {
        bytes.withLock { bytes in
            let total = bytes[prefix, default: 0] + count
            bytes[prefix] = total == 0 ? nil : total
            return total
        }
    }
}

extension SharedCache {
    private static let deletionsInFlightMax: Int = 64

    /// A view with keys and locks of the account's own. The empty account has the cache itself.
    package func scoped(to account: String, limits: [AccountLimit] = []) -> SharedCache {
        guard !account.isEmpty else { return self }
        var view = AccountCacheBackend(backend, account: account)
        if let most = limits.first(where: { $0.matches(account) })?.cacheBytesMax {
            view.limit = (most, reservations)
        }
        return SharedCache(view, configuration)
    }

    /// Deletes an account's values. Its locks expire by themselves.
    package func erase(account: String) async throws {
        guard let backend = backend as? any ListableCacheBackend else {
            throw SharedCacheError.unavailable("its keys cannot be listed")
        }
        let keys = try await backend.keys(withPrefix: AccountCacheBackend(backend, account: account).prefix)
        for start in stride(from: 0, to: keys.count, by: Self.deletionsInFlightMax) {
            try await withThrowingDiscardingTaskGroup { group in
                for key in keys[start...].prefix(Self.deletionsInFlightMax) {
                    group.addTask { _ = try await backend.perform(.delete(key: key)) }
                }
            }
        }
    }
}

extension CacheMachine {
    /// As `ListableCacheBackend.keys`.
    package func keys(withPrefix prefix: String) -> [String] {
        let start = Self.key(of: .get(key: prefix))
        return entries.keys.filter { $0.starts(with: start) }.map {
            String(decoding: $0.dropFirst(), as: UTF8.self)
        }
    }

    /// The bytes that the operation's account uses. Expired entries count until a write frees them.
    package func usage(of operation: CacheOperation) -> AccountCacheUsage {
        let key = Self.key(of: operation)
        return AccountCacheUsage(
            bytes: Self.account(of: key).flatMap { accountBytes[$0] } ?? 0,
            entryBytes: Self.size(key, entries[key]))
    }

    /// The account prefix of a key. Nil for a key that belongs to no account.
    static func account(of key: Key) -> Key? {
        guard key.count > AccountCacheBackend.prefixBytes, key[1] == 1 else { return nil }
        return Array(key[1...AccountCacheBackend.prefixBytes])
    }
}

/// Puts the hash of an account before each key.
private struct AccountCacheBackend: CacheBackend {
    static let prefixBytes: Int = 1 + digest("").utf8.count
    /// The maximum size of a stored counter or lock token.
    private static let numberBytesMax: Int = 20

    let prefix: String
    var limit: (bytesMax: Int, reservations: CacheReservations)?
    private let base: any CacheBackend

    init(_ base: any CacheBackend, account: String) {
        self.base = base
        prefix = "\u{1}" + Self.digest(account)
    }

    func perform(_ operation: CacheOperation) async throws(SharedCacheError) -> CacheResult {
        let plain = prefix + ":" + operation.key
        // A key that the prefix would make too long is hashed, so accounts get the full key length.
        let key =
            plain.utf8.count <= SharedCache.keyBytesMax ? plain : prefix + "#" + Self.digest(operation.key)
        let scoped: CacheOperation =
            switch operation {
            case .get: .get(key: key)
            case .set(_, let value, let ttlMs): .set(key: key, value: value, ttlMs: ttlMs)
            case .delete: .delete(key: key)
            case .compareAndSet(_, let expected, let value, let ttlMs):
                .compareAndSet(key: key, expected: expected, value: value, ttlMs: ttlMs)
            case .increment(_, let amount, let ttlMs): .increment(key: key, by: amount, ttlMs: ttlMs)
            case .lock(_, let ttlMs): .lock(name: key, ttlMs: ttlMs)
            case .renew(_, let token, let ttlMs): .renew(name: key, token: token, ttlMs: ttlMs)
            case .release(_, let token): .release(name: key, token: token)
            }
        guard let limit, let backend = base as? any ListableCacheBackend, let size = Self.size(of: scoped)
        else {
            return try await base.perform(scoped)
        }
        let reserved = limit.reservations.add(size, for: prefix)
        defer { limit.reservations.add(-size, for: prefix) }
        func fits(_ usage: AccountCacheUsage) -> Bool {
            size <= usage.entryBytes || usage.bytes - usage.entryBytes + reserved <= limit.bytesMax
        }
        if !fits(await backend.usage(of: scoped)) {
            // No entry has this key, but any write frees the entries that have expired.
            _ = try await base.perform(.delete(key: prefix))
            guard fits(await backend.usage(of: scoped)) else { return .full }
        }
        return try await base.perform(scoped)
    }

    /// The size of the entry that an operation may add. Nil if it adds none.
    private static func size(of operation: CacheOperation) -> Int? {
        let valueBytes: Int? =
            switch operation {
            case .set(_, let value, _), .compareAndSet(_, _, let value, _): value.stored.count
            case .increment, .lock: numberBytesMax
            case .get, .delete, .renew, .release: nil
            }
        return valueBytes.map { CacheMachine.key(of: operation).count + $0 + CacheMachine.entryOverheadBytes }
    }

    private static func digest(_ text: String) -> String {
        let bytes = Array(text.utf8)
        return "\(ContentHash(of: bytes.span))"
    }
}

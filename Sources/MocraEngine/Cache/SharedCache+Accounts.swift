import MocraFastPath

/// A backend whose keys can be listed.
package protocol ListableCacheBackend: CacheBackend {
    /// The keys of the values, not the locks, that begin with `prefix`.
    func keys(withPrefix prefix: String) async throws(SharedCacheError) -> [String]
}

extension SharedCache {
    private static let deletionsInFlightMax: Int = 64

    /// A view with keys and locks of the account's own. The empty account has the cache itself.
    package func scoped(to account: String) -> SharedCache {
        account.isEmpty ? self : SharedCache(AccountCacheBackend(backend, account: account), configuration)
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
}

/// Puts the hash of an account before each key.
private struct AccountCacheBackend: CacheBackend {
    let prefix: String
    private let base: any CacheBackend

    init(_ base: any CacheBackend, account: String) {
        self.base = base
        prefix = "\u{1}" + Self.digest(account)
    }

    func perform(_ operation: CacheOperation) async throws(SharedCacheError) -> CacheResult {
        let plain = prefix + ":" + operation.key
        // An account's keys may be as long as any other.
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
        return try await base.perform(scoped)
    }

    private static func digest(_ text: String) -> String {
        let bytes = Array(text.utf8)
        return "\(ContentHash(of: bytes.span))"
    }
}

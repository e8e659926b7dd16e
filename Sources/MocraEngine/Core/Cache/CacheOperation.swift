/// Where a `SharedCache` sends its operations. Each one must be linearizable.
package protocol CacheBackend: Sendable {
    func perform(_ operation: CacheOperation) async throws(SharedCacheError) -> CacheResult
}

/// A request to `CacheMachine`. A `ttlMs` of 0 means no expiry.
///
/// Encoding: a version byte, a kind byte, the key, then the other fields in order, as `RowWriter` writes
/// them. Raft logs store these bytes, so a kind's number and fields never change.
package enum CacheOperation: Sendable, Equatable {
    case get(key: String)
    case set(key: String, value: CacheValue, ttlMs: Int)
    case delete(key: String)
    /// An `expected` of nil matches an absent key.
    case compareAndSet(key: String, expected: CacheValue?, value: CacheValue, ttlMs: Int)
    /// `ttlMs` applies only if the key is absent.
    case increment(key: String, by: Int64, ttlMs: Int)
    case lock(name: String, ttlMs: Int)
    case renew(name: String, token: FencingToken, ttlMs: Int)
    case release(name: String, token: FencingToken)

    private static let version: UInt8 = 1

    /// Whether `CacheMachine.read` can answer it.
    package var isRead: Bool { if case .get = self { true } else { false } }

    /// The key, or the name of the lock.
    var key: String {
        switch self {
        case .get(let key), .set(let key, _, _), .delete(let key), .compareAndSet(let key, _, _, _),
            .increment(let key, _, _), .lock(let key, _), .renew(let key, _, _), .release(let key, _):
            key
        }
    }

    package var bytes: [UInt8] {
        var row = RowWriter()
        func begin(_ kind: UInt8) {
            row.byte(Self.version)
            row.byte(kind)
            row.text(key)
        }
        switch self {
        case .get: begin(1)
        case .set(_, let value, let ttlMs):
            begin(2)
            value.encode(to: &row)
            row.number(ttlMs)
        case .delete: begin(3)
        case .compareAndSet(_, let expected, let value, let ttlMs):
            begin(4)
            row.cacheValueIfPresent(expected)
            value.encode(to: &row)
            row.number(ttlMs)
        case .increment(_, let amount, let ttlMs):
            begin(5)
            row.signed(amount)
            row.number(ttlMs)
        case .lock(_, let ttlMs):
            begin(6)
            row.number(ttlMs)
        case .renew(_, let token, let ttlMs):
            begin(7)
            row.fencingToken(token)
            row.number(ttlMs)
        case .release(_, let token):
            begin(8)
            row.fencingToken(token)
        }
        return row.bytes
    }

    /// Returns nil for malformed bytes, an unknown version, or a key or value beyond its limit.
    package init?(bytes: [UInt8]) {
        var row = unsafe RowReader(bytes.span.bytes)
        guard let operation = try? Self.decode(&row), row.isAtEnd else { return nil }
        self = operation
    }

    private static func decode(_ row: inout RowReader) throws(RowError) -> CacheOperation {
        guard try row.byte() == version else { throw row.error("unknown version") }
        let kind = try row.byte()
        let key = try row.text()
        guard 1...SharedCache.keyBytesMax ~= key.utf8.count else { throw row.error("invalid key") }
        switch kind {
        case 1: return .get(key: key)
        case 2: return .set(key: key, value: try CacheValue(&row), ttlMs: try row.count())
        case 3: return .delete(key: key)
        case 4:
            return .compareAndSet(
                key: key, expected: try row.cacheValueIfPresent(), value: try CacheValue(&row),
                ttlMs: try row.count())
        case 5: return .increment(key: key, by: try row.signed(), ttlMs: try row.count())
        case 6: return .lock(name: key, ttlMs: try row.count())
        case 7: return .renew(name: key, token: try row.fencingToken(), ttlMs: try row.count())
        case 8: return .release(name: key, token: try row.fencingToken())
        default: throw row.error("unknown kind")
        }
    }
}

/// The response to a `CacheOperation`. Encoding: a version byte, a kind byte, then the payload.
package enum CacheResult: Sendable, Equatable {
    /// The response to `get`; nil if the key is absent.
    case value(CacheValue?)
    /// The operation changed the cache.
    case applied
    /// Nothing changed: the key is absent, the comparison failed, or the lock is held (for `lock`) or not the
    /// caller's (for `renew` and `release`).
    case unchanged
    /// The value after `increment`.
    case number(Int64)
    case granted(FencingToken)
    case full
    case notAnInteger
    case overflow

    private static let version: UInt8 = 1

    package var bytes: [UInt8] {
        var row = RowWriter()
        row.byte(Self.version)
        switch self {
        case .value(let value):
            row.byte(1)
            row.cacheValueIfPresent(value)
        case .applied: row.byte(2)
        case .unchanged: row.byte(3)
        case .number(let number):
            row.byte(4)
            row.signed(number)
        case .granted(let token):
            row.byte(5)
            row.fencingToken(token)
        case .full: row.byte(6)
        case .notAnInteger: row.byte(7)
        case .overflow: row.byte(8)
        }
        return row.bytes
    }

    /// Returns nil for malformed bytes or an unknown version.
    package init?(bytes: [UInt8]) {
        var row = unsafe RowReader(bytes.span.bytes)
        guard let result = try? Self.decode(&row), row.isAtEnd else { return nil }
        self = result
    }

    private static func decode(_ row: inout RowReader) throws(RowError) -> CacheResult {
        guard try row.byte() == version else { throw row.error("unknown version") }
        switch try row.byte() {
        case 1: return .value(try row.cacheValueIfPresent())
        case 2: return .applied
        case 3: return .unchanged
        case 4: return .number(try row.signed())
        case 5: return .granted(try row.fencingToken())
        case 6: return .full
        case 7: return .notAnInteger
        case 8: return .overflow
        default: throw row.error("unknown kind")
        }
    }
}

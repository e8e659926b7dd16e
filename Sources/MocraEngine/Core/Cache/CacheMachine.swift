import HeapModule

/// The contents of the shared cache. Replicas that apply the same operations at the same times stay equal.
///
/// The limits are constants and not settings, because all replicas must refuse the same writes.
///
/// Complexity: O(log n) per operation, amortised over expiries.
package struct CacheMachine: Sendable {
    /// A prefix that separates values from locks, then the name. `String` would compare by Unicode
    /// equivalence, which can differ between replicas.
    typealias Key = [UInt8]

    struct Entry: Sendable, Equatable {
        /// For a lock, its encoded token.
        var value: CacheValue
        /// The entry is absent from this time on; `Int64.max` means never.
        var expiresAtMs: Int64
    }

    private struct Deadline: Comparable, Sendable {
        var atMs: Int64
        var key: Key

        static func < (left: Deadline, right: Deadline) -> Bool { left.atMs < right.atMs }
    }

    /// What each entry counts towards the total, in addition to its key and value.
    static let entryOverheadBytes = 128
    /// Space beyond the total that only locks may use, so that a cache full of values still grants locks.
    static let lockReserveBytes = 4 << 20
    private static let version: UInt8 = 1

    private(set) var entries: [Key: Entry] = [:]
    /// The counter of the last fencing token.
    private(set) var grants: UInt64 = 0
    private(set) var usedBytes = 0
    /// The accounts' shares of `usedBytes`, by the prefix of their keys.
    private(set) var accountBytes: [Key: Int] = [:]
    /// May hold the deadlines of entries that were since replaced or deleted.
    private var deadlines = Heap<Deadline>()

    package init() {}

    init(entries: [Key: Entry], grants: UInt64) {
        self.grants = grants
        for (key, entry) in entries { store(entry, at: key) }
    }

    // MARK: Events

    /// - Parameter nowMs: Must not decrease between calls.
    package mutating func apply(
        _ operation: CacheOperation, atMs nowMs: Int64, generation: UInt64
    ) -> CacheResult {
        expire(atMs: nowMs)
        let key = Self.key(of: operation)
        let current = entries[key]
        switch operation {
        case .get: return .value(current?.value)
        case .set(_, let value, let ttlMs): return put(value, at: key, until: Self.deadline(nowMs, ttlMs))
        case .delete: return remove(key) ? .applied : .unchanged
        case .compareAndSet(_, let expected, let value, let ttlMs):
            guard Self.matches(current?.value, expected) else { return .unchanged }
            return put(value, at: key, until: Self.deadline(nowMs, ttlMs))
        case .increment(_, let amount, let ttlMs):
            guard let number = current.map({ Self.integer(in: $0.value) }) ?? 0 else { return .notAnInteger }
            let (sum, overflows) = number.addingReportingOverflow(amount)
            guard !overflows else { return .overflow }
            let deadline = current?.expiresAtMs ?? Self.deadline(nowMs, ttlMs)
            let result = put(CacheValue(Array(String(sum).utf8)), at: key, until: deadline)
            return result == .applied ? .number(sum) : result
        case .lock(_, let ttlMs):
            guard current == nil else { return .unchanged }
            guard grants < .max else { return .overflow }
            let token = FencingToken(generation: generation, counter: grants + 1)
            let result = put(
                Self.value(of: token), at: key, until: Self.deadline(nowMs, ttlMs),
                reserveBytes: Self.lockReserveBytes)
            guard result == .applied else { return result }
            grants += 1
            return .granted(token)
        case .renew(_, let token, let ttlMs):
            guard let value = current?.value, value == Self.value(of: token) else { return .unchanged }
            return put(value, at: key, until: Self.deadline(nowMs, ttlMs))
        case .release(_, let token):
            return current?.value == Self.value(of: token) && remove(key) ? .applied : .unchanged
        }
    }

    /// Frees the entries that have expired.
    package mutating func expire(atMs nowMs: Int64) {
        while popExpired(atMs: nowMs) != nil {}
    }

    /// Removes one expired entry and returns its key.
    mutating func popExpired(atMs nowMs: Int64) -> Key? {
        while let next = deadlines.min, next.atMs <= nowMs {
            _ = deadlines.popMin()
            if entries[next.key]?.expiresAtMs == next.atMs, remove(next.key) { return next.key }
        }
        return nil
    }

    // MARK: Queries

    /// Answers an operation for which `isRead` is true. Any other operation yields `unchanged`.
    package func read(_ operation: CacheOperation, atMs nowMs: Int64) -> CacheResult {
        guard operation.isRead else { return .unchanged }
        return .value(entries[Self.key(of: operation)].flatMap { $0.expiresAtMs > nowMs ? $0.value : nil })
    }

    /// The only entry that an operation reads or changes.
    static func key(of operation: CacheOperation) -> Key {
        switch operation {
        case .get, .set, .delete, .compareAndSet, .increment: [UInt8(ascii: "v")] + operation.key.utf8
        case .lock, .renew, .release: [UInt8(ascii: "l")] + operation.key.utf8
        }
    }

    // MARK: Snapshots

    /// A version byte, the token counter, the number of entries, then each key and entry in key order.
    package var bytes: [UInt8] {
        var row = RowWriter(capacity: usedBytes)
        row.byte(Self.version)
        row.number(grants)
        row.number(entries.count)
        for (key, entry) in entries.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            row.blob(key)
            entry.encode(to: &row)
        }
        return row.bytes
    }

    /// Returns nil for malformed bytes or an unknown version.
    package init?(bytes: [UInt8]) {
        var row = unsafe RowReader(bytes.span.bytes)
        do throws(RowError) {
            guard try row.byte() == Self.version else { return nil }
            grants = try row.number()
            for _ in 0..<(try row.count()) {
                let key = try row.blob()
                guard key.count <= SharedCache.keyBytesMax + 1, entries[key] == nil else { return nil }
                store(try Entry(&row), at: key)
                guard usedBytes <= SharedCache.totalBytesMax + Self.lockReserveBytes else { return nil }
            }
            try row.finish()
        } catch {
            return nil
        }
    }

    // MARK: Helpers

    private mutating func put(
        _ value: CacheValue, at key: Key, until deadline: Int64, reserveBytes: Int = 0
    ) -> CacheResult {
        let entry = Entry(value: value, expiresAtMs: deadline)
        let growth = Self.size(key, entry) - Self.size(key, entries[key])
        guard growth <= 0 || usedBytes + growth <= SharedCache.totalBytesMax + reserveBytes else {
            return .full
        }
        store(entry, at: key)
        return .applied
    }

    private mutating func store(_ entry: Entry, at key: Key) {
        let old = entries.updateValue(entry, forKey: key)
        count(Self.size(key, entry) - Self.size(key, old), at: key)
        guard entry.expiresAtMs != .max, entry.expiresAtMs != old?.expiresAtMs else { return }
        deadlines.insert(Deadline(atMs: entry.expiresAtMs, key: key))
        // Without this, rewriting one key with a long lifetime would grow the heap without bound.
        guard deadlines.count > 2 * entries.count + 64 else { return }
        deadlines = Heap()
        for (key, entry) in entries where entry.expiresAtMs != .max {
            deadlines.insert(Deadline(atMs: entry.expiresAtMs, key: key))
        }
    }

    private mutating func remove(_ key: Key) -> Bool {
        let old = entries.removeValue(forKey: key)
        count(-Self.size(key, old), at: key)
        return old != nil
    }

    private mutating func count(_ growth: Int, at key: Key) {
        usedBytes += growth
        guard growth != 0, let account = Self.account(of: key) else { return }
        let total = accountBytes[account, default: 0] + growth
        accountBytes[account] = total == 0 ? nil : total
    }

    static func size(_ key: Key, _ entry: Entry?) -> Int {
        entry.map { key.count + $0.value.stored.count + entryOverheadBytes } ?? 0
    }

    private static func deadline(_ nowMs: Int64, _ ttlMs: Int) -> Int64 {
        let (deadline, overflows) = nowMs.addingReportingOverflow(Int64(ttlMs))
        return ttlMs == 0 || overflows ? .max : deadline
    }

    /// Compares content, because nodes may differ in their compression threshold or zstd version.
    private static func matches(_ found: CacheValue?, _ expected: CacheValue?) -> Bool {
        if found == expected { return true }
        guard let content = found?.content else { return false }
        return content == expected?.content
    }

    private static func integer(in value: CacheValue) -> Int64? {
        value.content.flatMap { Int64(String(decoding: $0, as: UTF8.self)) }
    }

    private static func value(of token: FencingToken) -> CacheValue {
        var row = RowWriter()
        row.fencingToken(token)
        return CacheValue(row.bytes)
    }
}

extension CacheMachine.Entry {
    init(_ row: inout RowReader) throws(RowError) {
        self.init(value: try CacheValue(&row), expiresAtMs: try row.signed())
    }

    func encode(to row: inout RowWriter) {
        value.encode(to: &row)
        row.signed(expiresAtMs)
    }
}

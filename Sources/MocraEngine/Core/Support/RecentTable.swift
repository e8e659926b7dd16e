import MocraFastPath
public import Synchronization

/// A table that forgets the keys that were not used lately. It has two generations, and drops the older when
/// the newer is full.
///
/// It is inlinable, so that the features' module gets specialized code.
@usableFromInline
package struct RecentTable<Value: Sendable>: Sendable {
    @usableFromInline let generationMax: Int
    @usableFromInline var young: [UInt64: Value] = [:]
    @usableFromInline var old: [UInt64: Value] = [:]

    package init(generationMax: Int) { self.generationMax = generationMax }

    /// Reading does not count as a use.
    @inlinable
    package subscript(key: UInt64) -> Value? { young[key] ?? old[key] }

    @inlinable
    package mutating func update<Result>(
        _ key: UInt64, default initial: @autoclosure () -> Value, _ change: (inout Value) -> Result
    ) -> Result {
        if let index = young.index(forKey: key) { return change(&young.values[index]) }
        var value = old.removeValue(forKey: key) ?? initial()
        if young.count >= generationMax { (old, young) = (young, [:]) }
        defer { young[key] = value }
        return change(&value)
    }

    mutating func removeAll() { (young, old) = ([:], [:]) }
}

/// A `RecentTable` for all lanes, in parts that each have their own lock. Keys must be hashes.
@usableFromInline
package final class SharedRecentTable<Value: Sendable>: Sendable {
    @usableFromInline
    final class Part: Sendable {
        @usableFromInline let table: Mutex<RecentTable<Value>>

        init(generationMax: Int) { table = Mutex(RecentTable(generationMax: generationMax)) }
    }

    private let generationMax: Int
    /// Each is made when it is first changed, since a short run uses few of them.
    @usableFromInline
    let parts = InlineArray<16, AtomicLazyReference<Part>> { _ in AtomicLazyReference() }

    package init(generationMax: Int) { self.generationMax = generationMax }

    @inlinable
    package subscript(key: UInt64) -> Value? { existingPart(key)?.table.withLock { $0[key] } }

    @inlinable
    package func update<Result: Sendable>(
        _ key: UInt64, default initial: @autoclosure () -> Value, _ change: @Sendable (inout Value) -> Result
    ) -> Result {
        (existingPart(key) ?? newPart(key)).table.withLock { $0.update(key, default: initial(), change) }
    }

    @inlinable
    func existingPart(_ key: UInt64) -> Part? { parts[Int(key >> 60)].load() }

    @usableFromInline
    func newPart(_ key: UInt64) -> Part {
        parts[Int(key >> 60)].storeIfNil(Part(generationMax: generationMax / 16))
    }

    package func removeAll() {
        for index in parts.indices { parts[index].load()?.table.withLock { $0.removeAll() } }
    }
}

extension Substring {
    /// A hash that is the same in every process.
    package var stableHash: UInt64 {
        let bytes = utf8
        return URLFingerprint(bytes.span).low
    }
}

extension WebURL {
    /// Identifies the registrable domain, or the host if it has none.
    package var domainKey: UInt64 { (registrableDomain ?? host).stableHash }

    /// As `domainKey`, for a host that came from a URL.
    static func domainKey(ofHost host: Substring) -> UInt64 {
        (try? WebURL("http://\(host)/"))?.domainKey ?? host.stableHash
    }
}

extension WebURL {
    /// The `stableHash` of a range of `href`.
    func stableHash(of range: Range<Int>) -> UInt64 { withBytes(in: range) { URLFingerprint($0).low } }

    package var hostHash: UInt64 { stableHash(of: hostRange) }
}

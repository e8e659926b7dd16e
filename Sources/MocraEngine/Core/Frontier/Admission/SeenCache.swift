package import MocraFastPath

/// Fingerprints that are known to be in the seen set, so that a repeated link costs no store lookup. A miss
/// says nothing.
///
/// Shape: a set-associative table that evicts the least recently used entry of a set. It starts small and
/// grows up to its limit. Complexity: O(1), amortised.
package struct SeenCache: Sendable {
    /// A fingerprint whose lowest byte is replaced by the smallest depth that it was found at, plus one.
    private struct Entry: Sendable {
        var high: UInt64 = 0
        var lowAndDepth: UInt64 = 0

        var depthCode: UInt64 { lowAndDepth & 0xFF }
        var isEmpty: Bool { depthCode == 0 }

        func matches(_ identity: URLFingerprint) -> Bool {
            high == identity.high && (lowAndDepth ^ identity.low) >> 8 == 0 && !isEmpty
        }
    }

    private static let ways = 8
    /// Stands for this depth and all greater ones.
    private static let depthMax = 254

    /// It does not grow beyond this, and never shrinks.
    var bytesMax: Int
    private var entries = [Entry](repeating: Entry(), count: ways)
    private var used = 0

    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    /// Records that a URL was found at `depth`. Returns the smallest depth that it was recorded with before,
    /// or nil if the cache does not have it.
    package mutating func record(_ identity: URLFingerprint, depth: Int) -> Int? {
        if used > entries.count / 2, entries.count * 2 * MemoryLayout<Entry>.stride <= bytesMax { grow() }
        let start = Self.start(of: identity.low, in: entries.count)
        var table = entries.mutableSpan
        var place = start
        while place < start + Self.ways - 1, !table[place].matches(identity) { place += 1 }
        let old = table[place]
        let isKnown = old.matches(identity)
        while place > start {
            table[place] = table[place - 1]
            place -= 1
        }
        let code = min(UInt64(min(depth, Self.depthMax) + 1), isKnown ? old.depthCode : .max)
        table[start] = Entry(high: identity.high, lowAndDepth: identity.low & ~0xFF | code)
        if old.isEmpty { used += 1 }
        guard isKnown else { return nil }
        return old.depthCode > Self.depthMax ? .max : Int(old.depthCode) - 1
    }

    /// Each set splits into two, which keep its order.
    private mutating func grow() {
        var grown = [Entry](repeating: Entry(), count: entries.count * 2)
        for entry in entries where !entry.isEmpty {
            var place = Self.start(of: entry.lowAndDepth, in: grown.count)
            while !grown[place].isEmpty { place += 1 }
            grown[place] = entry
        }
        entries = grown
    }

    private static func start(of low: UInt64, in count: Int) -> Int {
        Int(truncatingIfNeeded: low >> 8) & (count - ways)
    }
}

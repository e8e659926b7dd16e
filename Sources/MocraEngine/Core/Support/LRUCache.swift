/// A dictionary with a size limit, which evicts its least recently used entries.
///
/// Complexity: amortized O(1) for every operation.
package struct LRUCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private struct Entry {
        let key: Key
        let value: Value
        let bytes: Int
    }

    /// A node of a circular list. Node 0 has no entry; the oldest follows it, and the newest precedes it.
    private struct Node {
        var entry: Entry?
        var previous = 0
        var next = 0
    }

    let bytesMax: Int
    private var bytes = 0
    private var nodes = [Node()]
    private var freeNodes: [Int] = []
    private var indices: [Key: Int] = [:]

    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    /// Complexity: O(n).
    var newestFirst: [(key: Key, value: Value)] {
        sequence(first: nodes[0].previous) { nodes[$0].previous }.prefix { $0 != 0 }
            .compactMap { nodes[$0].entry }.map { ($0.key, $0.value) }
    }

    /// Returns the key's value, and marks it as the most recently used.
    package mutating func value(for key: Key) -> Value? {
        guard let index = indices[key] else { return nil }
        unlink(index)
        append(index)
        return nodes[index].entry?.value
    }

    /// Replaces the key's value. A value larger than the whole cache is not stored.
    package mutating func insert(_ value: Value, for key: Key, bytes size: Int) {
        if let index = indices[key] { remove(index) }
        guard size <= bytesMax else { return }
        while bytes + size > bytesMax { remove(nodes[0].next) }
        let index = freeNodes.popLast() ?? nodes.count
        if index == nodes.count { nodes.append(Node()) }
        nodes[index].entry = Entry(key: key, value: value, bytes: size)
        indices[key] = index
        bytes += size
        append(index)
    }

    private mutating func remove(_ index: Int) {
        guard let entry = nodes[index].entry.take() else { preconditionFailure("an empty node is removed") }
        unlink(index)
        indices[entry.key] = nil
        bytes -= entry.bytes
        freeNodes.append(index)
    }

    private mutating func unlink(_ index: Int) {
        let (previous, next) = (nodes[index].previous, nodes[index].next)
        nodes[previous].next = next
        nodes[next].previous = previous
    }

    private mutating func append(_ index: Int) {
        let newest = nodes[0].previous
        nodes[index].previous = newest
        nodes[index].next = 0
        nodes[newest].next = index
        nodes[0].previous = index
    }
}

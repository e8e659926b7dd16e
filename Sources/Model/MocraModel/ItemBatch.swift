import Glibc
package import MocraFastPath

/// Items for the sinks, encoded as JSON Lines.
public struct ItemBatch: Sendable {
    /// The page that emitted the items. Their ids derive from it.
    package struct Source: Sendable, Equatable {
        package var run: RunIdentifier
        /// `CompiledModule.identity(of:)`.
        package var page: URLFingerprint
        /// Whether the items have the site module's timing and discovery fields, which ids ignore.
        package var hasCrawlFields: Bool
        /// The names of the sinks that take the items. Nil for all. Ids do not depend on it.
        package var route: [String]?

        package init(run: RunIdentifier, page: URLFingerprint, hasCrawlFields: Bool) {
            self.run = run
            self.page = page
            self.hasCrawlFields = hasCrawlFields
        }
    }

    private static let firstBytes = 512

    private var writer = JSONWriter()
    /// How many items there are.
    public private(set) var count = 0
    /// The prefix of the items' ids, which stays the same after a crash. Nil if only their order identifies
    /// them.
    public private(set) var origin: String?
    /// The `_mocra_id` of each item. Empty while `origin` is nil.
    package private(set) var ids: [String] = []
    /// Nil for a batch that no run emitted, and for one stored by an earlier version.
    package var source: Source?

    public init() {}

    /// Wraps items that are already encoded.
    package init(lines: [UInt8], count: Int) {
        writer = JSONWriter(wholeLines: lines)
        self.count = count
    }

    /// The encoded items, each followed by a line feed.
    public var lines: [UInt8] { writer.bytes }

    public var isEmpty: Bool { count == 0 }

    /// Each item without its line feed. A line feed within a string is escaped.
    package var splitLines: [ArraySlice<UInt8>] {
        let bytes = lines
        var found: [ArraySlice<UInt8>] = []
        found.reserveCapacity(count)
        // `split` calls a closure for every byte, which would limit a fast server's sink.
        unsafe bytes.withUnsafeBytes { buffer in
            guard let base = buffer.baseAddress else { return }
            var start = 0
            while start < buffer.count {
                let feed = unsafe memchr(base + start, Int32(UInt8(ascii: "\n")), buffer.count - start)
                let end = unsafe feed.map { unsafe UnsafeRawPointer($0) - base } ?? buffer.count
                if end > start { found.append(bytes[start..<end]) }
                start = end + 1
            }
        }
        return found
    }

    /// The same items with `_mocra_id` as their last member. An item that is not an object stays as it is.
    /// Complexity: O(size of the lines).
    package func identified(as ids: [String], origin: String) -> ItemBatch {
        var identified: [UInt8] = []
        identified.reserveCapacity(lines.count + count * (origin.utf8.count + 24))
        for (id, line) in zip(ids, splitLines) {
            if line.last == UInt8(ascii: "}") {
                identified += line[..<(line.endIndex - 1)]
                if line.count > 2 { identified.append(UInt8(ascii: ",")) }
                identified += "\"_mocra_id\":\"".utf8
                identified += id.utf8
                identified += "\"}".utf8
            } else {
                identified += line
            }
            identified.append(UInt8(ascii: "\n"))
        }
        var batch = ItemBatch(lines: identified, count: count)
        (batch.origin, batch.ids, batch.source) = (origin, ids, source)
        return batch
    }

    /// Complexity: O(size of the item's text), amortised.
    public mutating func append(_ item: some JSONRepresentable) {
        // Reserve space for a typical item.
        if count == 0 { writer = JSONWriter(capacity: Self.firstBytes) }
        writer.value(item)
        writer.endLine()
        count += 1
        // The new item has no id yet.
        if origin != nil { (origin, ids) = (nil, []) }
    }
}

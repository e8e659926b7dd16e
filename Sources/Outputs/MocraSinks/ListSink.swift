internal import Synchronization

/// Collects all items in memory, for tests and small programs.
package final class ListSink: Sink {
    private let lines = Mutex<[UInt8]>([])

    package init() {}

    package func write(_ items: ItemBatch) async throws(SinkError) { lines.withLock { $0 += items.lines } }

    package func close() async throws(SinkError) {}

    /// The items as JSON strings, in the order received.
    package var items: [String] {
        lines.withLock { $0 }.split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
    }
}

internal import Synchronization

/// Collects all items in memory, for tests and small programs.
public final class ListSink: Sink {
    private let lines = Mutex<[UInt8]>([])

    public init() {}

    public func write(_ items: ItemBatch) async throws(SinkError) { lines.withLock { $0 += items.lines } }

    public func close() async throws(SinkError) {}

    /// The items as JSON strings, in the order received.
    public var items: [String] {
        lines.withLock { $0 }.split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
    }
}

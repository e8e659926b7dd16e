/// Discards all items.
struct NoSink: Sink {
    func write(_ items: ItemBatch) async throws(SinkError) {}
    func close() async throws(SinkError) {}
}

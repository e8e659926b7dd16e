import MocraFastPath

/// A row of table `outbox`: the items of one page.
///
/// ```
/// key:   sequence (8 bytes, big-endian), from 1 | page identity (16 bytes) | has crawl fields (1 byte)
///        | for items that go to some sinks only: count | their names
/// value: count | lines, each with its line feed, to the row's end
/// ```
/// Earlier versions wrote the sequence alone. The items of such a row keep the ids `RUN-SEQUENCE-POSITION`.
enum OutboxRow {
    static func put(_ items: ItemBatch, at sequence: UInt64, _ batch: inout StoreBatch) {
        var writer = RowWriter(capacity: items.lines.count + 32)
        writer.sortable(sequence)
        if let source = items.source {
            writer.sortable(source.page.high)
            writer.sortable(source.page.low)
            writer.byte(source.hasCrawlFields ? 1 : 0)
            if let route = source.route {
                writer.number(route.count)
                for name in route { writer.text(name) }
            }
        }
        let keyBytes = writer.bytes.count
        writer.number(items.count)
        let lines = items.lines
        unsafe writer.append(lines.span.bytes)
        let row = writer.bytes
        let all = unsafe row.span.bytes
        batch.put(.outbox, all.extracting(first: keyBytes), all.extracting(droppingFirst: keyBytes))
    }

    static func read(
        key: RawSpan, value: RawSpan, of run: RunIdentifier
    ) throws(RowError) -> (sequence: UInt64, items: ItemBatch) {
        var reader = RowReader(key)
        let sequence = try reader.sortable64()
        var items = try items(value)
        if !reader.isAtEnd {
            let page = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
            items.source = ItemBatch.Source(run: run, page: page, hasCrawlFields: try reader.byte() != 0)
        }
        if !reader.isAtEnd {
            var route: [String] = []
            for _ in 0..<(try reader.count()) { route.append(try reader.text()) }
            items.source?.route = route
        }
        return (sequence, items)
    }

    static func items(_ bytes: RawSpan) throws(RowError) -> ItemBatch {
        var reader = RowReader(bytes)
        let count = try reader.count()
        let lines = unsafe bytes.extracting(reader.offset..<bytes.byteCount).withUnsafeBytes {
            unsafe Array($0)
        }
        guard lines.last == UInt8(ascii: "\n") || count == 0 else {
            throw RowError(reason: "items without their last line feed", offset: bytes.byteCount)
        }
        return ItemBatch(lines: lines, count: count)
    }
}

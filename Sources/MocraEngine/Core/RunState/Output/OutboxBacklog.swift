import MocraFastPath

/// The rows that an earlier engine left undelivered, and which of them each sink needs.
struct OutboxBacklog: Sendable {
    /// The rows that one sink has not read from the store yet.
    struct Unread: Sendable {
        let backlog: OutboxBacklog
        let sink: Int
        /// The first and the last of them.
        var next: UInt64
        var last: UInt64
        var items: Int = 0
        var bytes: Int = 0
    }

    struct Page: Sendable {
        var entries: [OutboxEntry] = []
        /// Nil after the last page.
        var rest: Unread?
    }

    /// A page ends with the row that reaches this size.
    static let pageBytes: Int = 256 << 10

    let store: any Store
    let run: RunIdentifier
    /// The sinks' positions before any delivery.
    let position: Outbox.Position
    let names: [String]
    let routing: SinkRouting
    let memory: OutputBudget.Account?

    /// By sink, all of its entries. It blocks.
    func load() throws(StoreError) -> [Page] {
        var pages: [Page] = names.map { _ in Page() }
        try scan(from: position.sequence + 1) { sequence, items in
            let row = OutboxEntry(sequence, items, chargedTo: memory)
            for sink in names.indices {
                if let entry = entry(row, for: sink) { pages[sink].entries.append(entry) }
            }
            return true
        }
        return pages
    }

    /// By sink, a page without entries, whose rest is all of its rows. It blocks.
    func count() throws(StoreError) -> [Page] {
        var pages: [Page] = names.map { _ in Page() }
        try scan(from: position.sequence + 1) { sequence, items in
            for sink in names.indices {
                guard let entry = entry(OutboxEntry(sequence: sequence, items: items), for: sink) else {
                    continue
                }
                var rest = pages[sink].rest ?? Unread(backlog: self, sink: sink, next: sequence, last: 0)
                rest.last = sequence
                rest.items += entry.items.count
                rest.bytes += entry.items.lines.count
                pages[sink].rest = rest
            }
            return true
        }
        return pages
    }

    /// Nil for a row that the sink has.
    fileprivate func entry(_ row: OutboxEntry, for sink: Int) -> OutboxEntry? {
        let known: UInt64 = position.sinks[names[sink]]?.sequence ?? 0
        if row.sequence > known { return row.routed(to: sink, by: routing) }
        // This sink has passed the row while it was still routed to one that is gone.
        guard routing.hasLostItsSinks(row.items),
            position.sinks.contains(where: { !names.contains($0.key) && $0.value.sequence < row.sequence })
        else { return nil }
        return OutboxEntry(sequence: known, items: row.items, charge: row.charge)
    }

    fileprivate func scan(from first: UInt64, _ visit: (UInt64, ItemBatch) -> Bool) throws(StoreError) {
        try store.scan(.outbox, from: LogRow.key(first), below: nil, reversed: false) {
            key, value throws(StoreError) in
            do throws(RowError) {
                let row = try OutboxRow.read(key: key, value: value, of: run)
                return visit(row.sequence, row.items)
            } catch {
                throw .corrupt(path: store.path, reason: "table outbox: \(error)")
            }
        }
    }
}

extension OutboxBacklog.Unread {
    /// Has at least one entry.
    func nextPage() async throws(EngineError) -> OutboxBacklog.Page {
        do throws(StoreError) {
            return try await BlockingPool.disk.run { () throws(StoreError) in try read() }
        } catch {
            throw .store(error)
        }
    }

    private func read() throws(StoreError) -> OutboxBacklog.Page {
        var entries: [OutboxEntry] = []
        var rest: Self = self
        var readBytes: Int = 0
        try backlog.scan(from: next) { sequence, items in
            guard sequence <= last else { return false }
            rest.next = sequence + 1
            guard var entry = backlog.entry(OutboxEntry(sequence: sequence, items: items), for: sink) else {
                return true
            }
            entry = OutboxEntry(entry.sequence, entry.items, chargedTo: backlog.memory)
            entries.append(entry)
            rest.items -= entry.items.count
            rest.bytes -= entry.items.lines.count
            readBytes += items.lines.count
            return readBytes < OutboxBacklog.pageBytes
        }
        guard !entries.isEmpty else {
            throw .corrupt(path: backlog.store.path, reason: "table outbox: row \(last) is missing")
        }
        return OutboxBacklog.Page(entries: entries, rest: rest.next > last ? nil : rest)
    }
}

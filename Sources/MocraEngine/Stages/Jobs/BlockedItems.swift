import MocraFastPath
import Synchronization

/// Writes a removal for each item of the hosts that an operator has blocked with `--remove`.
///
/// A removed item's row stays until a later pass knows that its removal was delivered, and is then deleted.
///
/// ```
/// `HistoryKeys.prefix` | 40 | the override's name: its `removesSinceMs`, once the history has no such item
/// ```
/// Isolation: any thread. Complexity: O(hosts) in each of two passes for a block, and none afterwards.
final class BlockedItems: Feature {
    private typealias Item = (id: HistoryKeys.ID, row: ItemRow)

    private static let interval: Duration = .milliseconds(250)

    private let recrawl: Recrawl
    private let orders: HostOrders
    private let task: Mutex<Task<Void, Never>?> = Mutex(nil)
    /// The blocks that need another sweep, and when. A fetch that was in flight may still bring an item.
    private let unsettled: Mutex<[String: LoopInstant]> = Mutex([:])

    /// Nil unless a module tracks changes.
    init?(_ features: [any Feature], _ options: RunOptions) {
        guard let recrawl = features.lazy.compactMap({ $0 as? Recrawl }).first,
            let orders = options.hostOrders,
            recrawl.context.startsWork
        else { return nil }
        self.recrawl = recrawl
        self.orders = orders
    }

    private var context: FeatureContext { recrawl.context }
    private var passes: [HistoryPass] { recrawl.passes.compactMap(\.self) }

    func addStages(to pipeline: Pipeline) {}

    func start(_ services: RunServices) {
        let initial: [String: Int64] = orders.removals
        unsettled.withLock { $0 = initial.mapValues { _ in .now() } }
        let hold: RunHold? = initial.isEmpty ? nil : context.hold()
        let watching = Task {
            await context.failing {
                do {
                    defer { hold?.release() }
                    try await begin(initial)
                }
                try await watch(after: initial)
            }
        }
        task.withLock { $0 = watching }
    }

    func stop() async {
        let watching = task.withLock { $0.take() }
        watching?.cancel()
        await watching?.value
        // After an interruption, the next start sweeps.
        guard case let names = unsettled.withLock({ Set($0.keys) }), !names.isEmpty,
            context.hasReachedLimit || context.stopCause == nil
        else { return }
        if case .cancelled = await context.end() { return }
        await context.failing { try await sweep(names) }
    }

    private func begin(_ removals: [String: Int64]) async throws {
        for pass in passes {
            let open = try removals.filter { name, sinceMs in
                try pass.reader.store.value(HistoryKeys.table, Self.key(name, pass)) != Self.mark(sinceMs)
            }
            guard !open.isEmpty, try await sweep(Set(open.keys), pass) == 0 else { continue }
            var marks = StoreBatch()
            for (name, sinceMs) in open {
                marks.put(HistoryKeys.table, Self.key(name, pass), Self.mark(sinceMs))
            }
            try await recrawl.store.write { [marks] in $0.append(unprefixed: marks) }
        }
        unsettled.withLock { $0 = [:] }
    }

    private func watch(after initial: [String: Int64]) async throws {
        var known = initial
        while true {
            try await Task.sleep(for: Self.interval)
            let (now, earlier) = (LoopInstant.now(), exchange(&known, with: orders.removals))
            let new: [String] = known.filter { earlier[$0.key] != $0.value }.map(\.key)
            let settledAt = now.advanced(byMs: context.plan.configuration.download.fetch.timeoutMs)
            let due: [String] = unsettled.withLock { unsettled in
                for name in new { unsettled[name] = settledAt }
                return unsettled.filter { $0.value <= now }.map(\.key)
            }
            guard !new.isEmpty || !due.isEmpty else { continue }
            guard let hold = context.holdFromOutside() else { return }
            defer { hold.release() }
            try await sweep(Set(new + due))
            unsettled.withLock { unsettled in
                for name in due { unsettled[name] = nil }
            }
        }
    }

    private func sweep(_ names: Set<String>) async throws {
        // A block may have been lifted meanwhile.
        let blocked = names.intersection(orders.removals.keys)
        for pass in passes where !blocked.isEmpty { try await sweep(blocked, pass) }
    }

    /// Returns how many rows of these hosts' items it has found.
    @discardableResult
    private func sweep(_ names: Set<String>, _ pass: HistoryPass) async throws -> Int {
        func isBlocked(_ item: ItemRow) -> Bool {
            !names.isDisjoint(with: HostOrder.names(covering: item.host))
        }
        var count = 0
        var previous: UInt64?
        while let host = try pass.reader.host(after: previous) {
            previous = host
            try Task.checkCancellation()
            // A list's items are stored under their inputs' hosts, from which they may have been redirected.
            guard try pass.module.has(.answersInputs) || firstItem(of: host, pass).map(isBlocked) == true
            else { continue }
            try await pass.reader.forEachChunk(.item, of: host, as: ItemRow.self) { rows in
                let blocked: [Item] = rows.filter { isBlocked($0.row) }
                count += blocked.count
                for group in Dictionary(grouping: blocked, by: { [$0.row.host, $0.row.step] }).values {
                    try await remove(group, pass)
                }
            }
        }
        return count
    }

    private func firstItem(of host: UInt64, _ pass: HistoryPass) throws(StoreError) -> ItemRow? {
        let start: [UInt8] = pass.keys.rows(.item, of: host)
        var bytes: [UInt8]?
        try pass.reader.store.scan(
            HistoryKeys.table, from: start, below: HistoryKeys.end(of: start), reversed: false
        ) {
            _, value in
            bytes = unsafe value.withUnsafeBytes { unsafe Array($0) }
            return false
        }
        guard let bytes else { return nil }
        return try ItemRow.read(bytes, in: pass.reader.store)
    }

    /// - Parameter items: Of one host and step.
    private func remove(_ items: [Item], _ pass: HistoryPass) async throws {
        for (id, item) in items where item.kind != .removed {
            guard let markdown = pass.markdown,
                let page = try pass.reader.page(HistoryKeys.ID(host: id.host, hash: item.page)),
                let url = try? WebURL(page.url)
            else { continue }
            try await markdown.delete(
                MarkdownFile.path(inItem: item.json) ?? MarkdownFile.usualPath(of: url), of: url)
        }
        let (ids, step) = (items.map(\.id), pass.module.nodeIndex(NodeKey(items[0].row.step)) ?? 0)
        try await recrawl.commit(host: items[0].row.host, step: step, pass) { rows throws(StoreError) in
            var result = HistoryResult()
            for id in ids { try Self.remove(id, pass, rows, &result) }
            return result
        }
    }

    private static func remove(
        _ id: HistoryKeys.ID, _ pass: HistoryPass, _ rows: HistoryWriter, _ result: inout HistoryResult
    ) throws(StoreError) {
        let key: [UInt8] = pass.keys.row(.item, id)
        guard var item: ItemRow = try rows.row(key) else { return }
        if item.kind != .removed {
            item.beginRevision(pass)
            item.kind = .removed
            try forget(page: HistoryKeys.ID(host: id.host, hash: item.page), pass, rows)
        } else if !pass.isUndelivered(item.sentAt) {
            if item.sentAt < pass.stamp { rows.delete(key) }
            return
        }
        item.sentAt = pass.now
        result.emit(.removed, ChangeItem(item.json).line(.removed, id: item.id(key: id.hash)))
        rows.put(key, item)
    }

    /// After an unblock, a pass finds the page again through its links. A continuous run has seen those, so
    /// it keeps the page's request in its schedule.
    private static func forget(page id: HistoryKeys.ID, _ pass: HistoryPass, _ rows: HistoryWriter)
        throws(StoreError)
    {
        let key: [UInt8] = pass.keys.row(.page, id)
        guard let page: PageRow = try rows.row(key) else { return }
        try rows.forget(page, id, pass)
        guard pass.revisits != nil else { return }
        var blank = PageRow(url: page.url, step: page.step)
        blank.request = page.request
        try rows.filing(host: id.host, pass) { $0.move(&blank, id, to: page.slot) }
        rows.put(key, blank)
    }

    private static func key(_ name: String, _ pass: HistoryPass) -> [UInt8] {
        pass.keys.prefix + [40] + name.utf8
    }

    private static func mark(_ sinceMs: Int64) -> [UInt8] { Array("\(sinceMs)".utf8) }
}

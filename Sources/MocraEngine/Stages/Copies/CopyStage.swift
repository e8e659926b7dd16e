import MocraFastPath
import Synchronization

/// Drops the items of pages that copy their canonical page, in a site crawl without a history.
///
/// The item of a page that arrives before its canonical one is held until the run has no other work, or
/// reaches a limit. A shard and an in-memory run have no such moment, and write that item at once.
///
/// ```
/// meta "text/" | URL's fingerprint    the DocumentText of a page with an item
/// meta "copy/" | URL's fingerprint    module | the page's identity | its item | HeldCopy
/// ```
final class CopyStage: Feature, ResponseStage, VerdictStage {
    private struct Judge: CopyJudge {
        let stage: CopyStage
        let module: Int

        func fate(of copy: HeldCopy) throws(StoreError) -> CopyFate {
            if let original = try stage.text(of: copy.canonical) {
                return copy.text.isCopy(of: original) ? .drop : .write
            }
            let mayArrive = stage.context.isInScope(copy.canonical, module: module, isSeed: false)
            return mayArrive && stage.holdingStore != nil ? .hold : .write
        }
    }

    private struct HeldItem: Sendable {
        let module: Int
        let page: URLFingerprint
        let line: [UInt8]
        let copy: HeldCopy
    }

    /// An in-memory run remembers only the recent pages that have at most this many blocks.
    private static let recentBlocksMax: Int = 512
    private static let chunkBytesMax: Int = 4 << 20
    private static let chunkRowsMax: Int = 64
    private static let holdsMark: String = "held copies"

    private let context: FeatureContext
    /// By module.
    private let applies: [Bool]
    private let recent: SharedRecentTable<DocumentText> = SharedRecentTable(generationMax: 4_096)
    private let releasing: Mutex<Task<Void, Never>?> = Mutex(nil)

    init?(_ context: FeatureContext) {
        applies = context.modules.indices.map {
            context.dropsCopies(module: $0) && context.modules[$0].changes == nil
        }
        // A resume may have turned the option off, and must still write the items that are held.
        guard applies.contains(true) || context.marks.contains(Self.holdsMark) else { return nil }
        self.context = context
    }

    private var holdingStore: FeatureStore? { context.isShard ? nil : context.store }

    // MARK: Pages

    func addStages(to pipeline: Pipeline) {
        pipeline.document.append(self)
        pipeline.verdict.append(self)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        if applies[attempt.module] { attempt.notes[.copyJudge] = Judge(stage: self, module: attempt.module) }
        return .next
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard applies[attempt.module], case .commit = verdict, attempt.output.items.count == 1,
            let text = attempt.output.notes[.document]
        else { return verdict }
        var row = RowWriter()
        if let copy = attempt.output.notes[.heldCopy] {
            let page = context.modules[attempt.module].identity(of: attempt.entry.payload)
            row.number(attempt.module)
            row.sortable(page.high)
            row.sortable(page.low)
            row.blob(attempt.output.items.lines)
            copy.write(to: &row)
            attempt.output.replaceItems(with: ItemBatch())
            context.marks.insert(Self.holdsMark)
        } else if context.store != nil {
            text.write(to: &row)
        } else {
            if text.blockCount <= Self.recentBlocksMax {
                recent.update(attempt.url.fingerprint.low, default: text) { $0 = text }
            }
            return verdict
        }
        let key = Self.key(attempt.output.notes[.heldCopy] == nil ? "text" : HeldCopy.rowName, attempt.url)
        attempt.changes.append { [bytes = row.bytes] batch, _ in batch.put(.meta, key, bytes) }
        return verdict
    }

    private func text(of url: WebURL) throws(StoreError) -> DocumentText? {
        guard let store = context.store?.rows else { return recent[url.fingerprint.low] }
        guard let bytes = try store.value(.meta, Self.key("text", url)) else { return nil }
        do throws(RowError) {
            var reader = unsafe RowReader(bytes.span.bytes)
            return try DocumentText(&reader)
        } catch {
            throw .corrupt(path: store.path, reason: "the text of \(url): \(error)")
        }
    }

    private static func key(_ name: String, _ url: WebURL) -> [UInt8] {
        Array("\(name)/\(url.fingerprint)".utf8)
    }

    // MARK: Held items

    func continueRun() -> Bool {
        guard let store = holdingStore, context.stopCause == nil, !context.hasWorkSetAside,
            // The release reports a row that cannot be read.
            (try? heldItems(in: store, from: nil))?.isEmpty != true
        else { return false }
        releasing.withLock { task in
            guard task == nil, let hold = context.holdFromOutside() else { return }
            task = Task {
                await context.failing { try await releaseAll(store) }
                releasing.withLock { $0 = nil }
                hold.release()
            }
        }
        return true
    }

    func stop() async {
        let task = releasing.withLock { $0 }
        task?.cancel()
        await task?.value
        guard let store = holdingStore, context.hasReachedLimit else { return }
        await context.failing { try await releaseAll(store) }
    }

    private func releaseAll(_ store: FeatureStore) async throws {
        var start: [UInt8]?
        while case let items = try heldItems(in: store, from: start), let last = items.last {
            try Task.checkCancellation()
            try await withThrowingTaskGroup(of: Void.self) { group in
                for item in items { group.addTask { try await self.release(item, store) } }
                try await group.waitForAll()
            }
            if !store.outbox.hasRoom, !context.hasEnded { await store.outbox.waitForRoom() }
            start = Self.key(HeldCopy.rowName, last.copy.url) + [0]
        }
    }

    /// A held page never counts as an original, so two pages that name each other both get their items.
    private func release(_ item: HeldItem, _ store: FeatureStore) async throws {
        var items = ItemBatch()
        let duplicates = context.modules[item.module].taskRules.notes[.duplicates]
        if try text(of: item.copy.canonical).map(item.copy.text.isCopy) != true,
            let line = try await item.copy.publish(item.line, duplicates, tracksChanges: false)
        {
            items = ItemBatch(lines: line, count: 1)
            items.source = context.itemSource(page: item.page, module: item.module)
        }
        try await store.commit(host: item.copy.url.host) { [items] batch, effects in
            batch.delete(.meta, Self.key(HeldCopy.rowName, item.copy.url))
            effects.items = items
            effects.droppedCount = items.isEmpty ? 1 : 0
        }
    }

    /// The next held items, in bounded memory.
    private func heldItems(in store: FeatureStore, from start: [UInt8]?) throws(StoreError) -> [HeldItem] {
        var items: [HeldItem] = []
        var bytes = 0
        try store.rows.scanMeta(HeldCopy.rowName, from: start) { _, value throws(RowError) in
            var reader = RowReader(value)
            let module = try reader.count()
            guard module < applies.count else { throw RowError(reason: "an unknown module", offset: 0) }
            let page = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
            let line = try reader.blob()
            items.append(HeldItem(module: module, page: page, line: line, copy: try HeldCopy(&reader)))
            bytes += value.byteCount
            return items.count < Self.chunkRowsMax && bytes < Self.chunkBytesMax
        }
        return items
    }
}

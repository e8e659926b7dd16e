import MocraFastPath
import Synchronization

/// Applies `CopyRules` in a site crawl without a history.
///
/// The item of a page that a later one may replace is held until the run has no other work, or reaches a
/// limit. A shard and an in-memory run have no such moment, and decide at once.
///
/// ```
/// meta "text/" | URL's fingerprint    the DocumentText of a page with an item
/// meta "copy/" | URL's fingerprint    module | the page's identity | its item | HeldCopy
/// ```
final class CopyStage: Feature, ResponseStage, VerdictStage, KeptPages {
    private struct HeldItem: Sendable {
        let module: Int
        let page: URLFingerprint
        let line: [UInt8]
        let copy: HeldCopy

        init(_ value: RawSpan, moduleCount: Int) throws(RowError) {
            var reader = RowReader(value)
            module = try reader.count()
            guard module < moduleCount else { throw RowError(reason: "an unknown module", offset: 0) }
            page = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
            line = try reader.blob()
            copy = try HeldCopy(&reader)
        }
    }

    private static let holdsMark: String = "held copies"

    private let context: FeatureContext
    /// By module.
    private let applies: [Bool]
    /// For an in-memory run, and until a page's commit is done.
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

    var waitsForAll: Bool { holdingStore != nil }

    func fate(of copy: HeldCopy, naming canonical: WebURL) throws(StoreError) -> CopyFate? {
        guard waitsForAll else { return nil }
        return try text(of: canonical) == nil ? .hold : nil
    }

    // MARK: Pages

    func addStages(to pipeline: Pipeline) {
        pipeline.document.append(self)
        pipeline.verdict.append(self)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        if applies[attempt.module] {
            attempt.notes[.copyJudge] = CopyRules(context, module: attempt.module, self)
        }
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
        } else {
            if text.isSmall {
                recent.update(attempt.url.fingerprint.low, default: text) { $0 = text }
            }
            guard context.store != nil else { return verdict }
            text.write(to: &row)
        }
        let key = Self.key(attempt.output.notes[.heldCopy] == nil ? "text" : HeldCopy.rowName, attempt.url)
        attempt.changes.append { [bytes = row.bytes] batch, _ in batch.put(.meta, key, bytes) }
        return verdict
    }

    func text(of url: WebURL) throws(StoreError) -> DocumentText? {
        if let text = recent[url.fingerprint.low] { return text }
        guard let store = context.store?.rows, let bytes = try store.value(.meta, Self.key("text", url))
        else {
            return nil
        }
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
            (try? turns(in: store, countMax: 1))?.isEmpty != true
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
        while case var rest = try turns(in: store, countMax: CopyRelease.orderedMax)[...], !rest.isEmpty {
            while !rest.isEmpty {
                try Task.checkCancellation()
                var items: [HeldItem] = []
                var bytes: Int = 0
                while !CopyRelease.isFull(items.count, bytes: bytes), let url = rest.popFirst() {
                    try store.rows.scanMeta(HeldCopy.rowName, from: Self.key(HeldCopy.rowName, url)) {
                        _, value throws(RowError) in
                        items.append(try HeldItem(value, moduleCount: applies.count))
                        bytes += value.byteCount
                        return false
                    }
                }
                for (module, own) in Dictionary(grouping: items, by: \.module) {
                    try await release(own, CopyRelease(CopyRules(context, module: module, self)), store)
                }
                if !store.outbox.hasRoom, !context.hasEnded { await store.outbox.waitForRoom() }
            }
        }
    }

    private func release(_ items: [HeldItem], _ release: CopyRelease, _ store: FeatureStore) async throws {
        var release: CopyRelease = release
        let decisions: [Bool] = try items.map { try release.keeps($0.copy) }
        try await release.storeLessons()
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (item, isKept) in zip(items, decisions) {
                group.addTask { try await self.commit(item, isKept: isKept, store) }
            }
            try await group.waitForAll()
        }
    }

    private func commit(_ item: HeldItem, isKept: Bool, _ store: FeatureStore) async throws {
        var items = ItemBatch()
        var text = RowWriter()
        let duplicates = context.modules[item.module].taskRules.notes[.duplicates]
        if isKept, let line = try await item.copy.publish(item.line, duplicates, tracksChanges: false) {
            items = ItemBatch(lines: line, count: 1)
            items.source = context.itemSource(page: item.page, module: item.module)
            item.copy.text.write(to: &text)
        }
        try await store.commit(host: item.copy.url.host) { [items, bytes = text.bytes] batch, effects in
            batch.delete(.meta, Self.key(HeldCopy.rowName, item.copy.url))
            if !items.isEmpty { batch.put(.meta, Self.key("text", item.copy.url), bytes) }
            effects.items = items
            effects.droppedCount = items.isEmpty ? 1 : 0
        }
    }

    /// The URLs of some held items, in the order of their decisions.
    private func turns(in store: FeatureStore, countMax: Int) throws(StoreError) -> [WebURL] {
        let rules: [CopyRules] = applies.indices.map { CopyRules(context, module: $0, self) }
        var turns: [(turn: CopyRelease.Turn, url: WebURL)] = []
        try store.rows.scanMeta(HeldCopy.rowName, from: nil) { _, value throws(RowError) in
            let item = try HeldItem(value, moduleCount: applies.count)
            turns.append((CopyRelease.Turn(item.copy, rules[item.module]), item.copy.url))
            return turns.count < countMax
        }
        return turns.sorted { $0.turn < $1.turn }.map(\.url)
    }
}

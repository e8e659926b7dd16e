import MocraFastPath
import Synchronization

/// Finds the page that crashes a module, even if its shard moves to another node after each crash.
///
/// A `LeaseBoard` stays on its node. For a while after a shard's engine has failed to close, work is
/// therefore also marked in the journal before a module gets it. One commit marks many pages, so a crash
/// makes suspects of them all. Suspects then run one at a time, so only the cause of the crash reaches
/// `RunOpening.deathsMax`.
///
/// ```
/// meta row "crashes": 1 while an engine is open, else 0 | recent crashes | time of the last (signed ms)
/// meta row "mark/" mark (32 bytes): 1
/// meta row "call/" name: how often a hook or login has begun without ending (1 byte)
/// ```
/// Isolation: any thread.
package final class CrashWatch: Sendable {
    /// Work that is marked in the journal.
    struct Entry: Sendable {
        fileprivate let key: [UInt8]
        /// A suspect's value of `trialEnd`.
        fileprivate let trial: LoopInstant?
    }

    private struct History: Sendable {
        var isOpen: Bool = false
        var count: Int = 0
        var lastMs: Int64 = 0

        var row: [UInt8] {
            var writer = RowWriter()
            writer.byte(isOpen ? 1 : 0)
            writer.number(count)
            writer.signed(lastMs)
            return writer.bytes
        }
    }

    private static let historyKey: [UInt8] = Array("crashes".utf8)
    private static let markPrefix: String = "mark"
    /// How long all work is marked after one crash. Each further one doubles it, so that it eventually covers
    /// a page that has to wait for its host.
    private static let watchMs: Int = 30_000
    private static let doublingsMax: Int = 11
    /// Crashes are forgotten after this long without one.
    private static let memoryMs: Int64 = 86_400_000
    /// Set while a suspect is tried. A crash ends the whole process, so all its shards take turns. It expires
    /// in case the module never returns.
    private static let trialEnd: Mutex<LoopInstant?> = Mutex(nil)

    private let writer: StoreWriter
    private let store: any Store
    private let history: History
    private let watchEnd: LoopInstant

    /// Counts a death for the work that the last engine left marked.
    ///
    /// - Parameter counted: Marks that the node's own board has reported.
    init(
        _ writer: StoreWriter, _ frontier: FrontierStore, _ recovery: any RecoveryStage,
        except counted: [[UInt8]]
    ) async throws(StoreError) {
        let (store, now) = (frontier.store, WallClockInstant.now())
        var history = try Self.history(in: store)
        if now.milliseconds - history.lastMs > Self.memoryMs { history.count = 0 }
        if history.isOpen { (history.count, history.lastMs) = (history.count + 1, now.milliseconds) }
        history.isOpen = true
        var keys: [[UInt8]] = []
        try store.scanMeta(Self.markPrefix) { key, _ in
            keys.append(key)
            return true
        }
        try await writer.commit { [keys, history] batch throws(StoreError) in
            for key in keys {
                batch.delete(.meta, key)
                let bytes = Array(key.suffix(LeaseBoard.markBytes))
                guard !counted.contains(bytes), let mark = LeaseMark(bytes) else { continue }
                try DeadLetterWriter(frontier).countDeath(of: mark, at: now, recovery, &batch)
            }
            batch.put(.meta, Self.historyKey, history.row)
            frontier.count(RunCounters(), &batch)
        }
        let periodMs = history.count == 0 ? 0 : Self.watchMs << min(history.count - 1, Self.doublingsMax)
        let elapsedMs = Int(clamping: max(0, now.milliseconds - history.lastMs))
        watchEnd = LoopInstant.now().advanced(byMs: max(0, periodMs - elapsedMs))
        self.writer = writer
        self.store = store
        self.history = history
    }

    /// Returns once the journal has the mark, or nil at once if it needs none. Pass the result to `remove`.
    ///
    /// - Parameter timeoutMs: How long the module may take.
    func add(_ mark: LeaseMark, deaths: Int, timeoutMs: Int) async throws(StoreError) -> Entry? {
        guard deaths > 0 || .now() < watchEnd else { return nil }
        let entry = Entry(
            key: Array("\(Self.markPrefix)/".utf8) + mark.bytes,
            trial: deaths > 0 ? await Self.beginTrial(timeoutMs: timeoutMs) : nil)
        do throws(StoreError) {
            try await writer.commit { $0.put(.meta, entry.key, [1]) }
        } catch {
            Self.endTrial(of: entry)
            throw error
        }
        return entry
    }

    /// Deletes the mark. Call it when the module code has returned.
    func remove(_ entry: Entry) {
        writer.submit {
            $0.delete(.meta, entry.key)
        } then: { _ in
            Self.endTrial(of: entry)
        }
    }

    /// Runs module code that has no page, unless it has crashed too often. Nil in that case.
    package func attempt<Value>(_ name: String, _ body: () async -> Value) async throws(StoreError) -> Value?
    {
        let key = Array("call/\(name)".utf8)
        let crashes = try store.value(.meta, key)?.first ?? 0
        guard crashes < RunOpening.deathsMax else { return nil }
        try await writer.commit { $0.put(.meta, key, [crashes + 1]) }
        let value = await body()
        try await writer.commit { $0.delete(.meta, key) }
        return value
    }

    /// Why `attempt` returns nil.
    package static let refusal: String = "the process died \(RunOpening.deathsMax) times during this call"

    /// Records a clean end. If the commit fails, the next engine only watches for a while.
    func close() {
        let closed = History(isOpen: false, count: history.count, lastMs: history.lastMs)
        writer.submit {
            $0.put(.meta, Self.historyKey, closed.row)
        } then: { _ in
        }
    }

    /// Waits until no other suspect is running, and returns when this trial expires. Nil if cancelled.
    private static func beginTrial(timeoutMs: Int) async -> LoopInstant? {
        while true {
            let now = LoopInstant.now()
            let own = trialEnd.withLock { end -> LoopInstant? in
                if let end, end > now { return nil }
                end = now.advanced(byMs: timeoutMs)
                return end
            }
            // The sleep fails only when the task is cancelled.
            guard own == nil, (try? await Task.sleep(for: .milliseconds(50))) != nil else { return own }
        }
    }

    private static func endTrial(of entry: Entry) {
        guard entry.trial != nil else { return }
        trialEnd.withLock { if $0 == entry.trial { $0 = nil } }
    }

    private static func history(in store: any Store) throws(StoreError) -> History {
        guard let row = try store.value(.meta, historyKey) else { return History() }
        do throws(RowError) {
            var reader = unsafe RowReader(row.span.bytes)
            return History(
                isOpen: try reader.byte() == 1, count: try reader.count(), lastMs: try reader.signed())
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"crashes\": \(error)")
        }
    }
}

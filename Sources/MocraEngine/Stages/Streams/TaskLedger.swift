import MocraFastPath
import Synchronization

/// Knows which tasks of a stream are unfinished, and writes each one's result exactly once.
///
/// The pages of a task can be on different partitions, whose commits reach the disk in any order. A result
/// therefore joins the commit of the task's last page only if no other commit of the task is in flight.
/// Otherwise it gets a commit of its own after them, which the next start makes up for after a crash.
///
/// Isolation: any thread. The functions that take a batch run on a store thread.
final class TaskLedger: Sendable {
    /// What the commit of one page has done, for `written`.
    struct Change: Sendable {
        let key: TaskKey
        /// Whether the commit also has the task's result.
        var isLast: Bool = false
        /// The result, if a sink takes it.
        var result: ItemBatch?
    }

    /// A task of several pages.
    private struct Expanded {
        var pages: TaskPagesMachine
        var commitsInFlight: Int = 0
        /// Its result is being written.
        var isEnding: Bool = false
    }

    private struct State {
        /// A task stays here until its result is written.
        var acceptedAt: [TaskKey: WallClockInstant]
        /// A cache of the page rows. A task with commits in flight is always in it.
        var expanded: [TaskKey: Expanded] = [:]
        var cachedPages: Int = 0
        var results: TaskResultRows
        /// The last outbox row that a task's commit has written.
        var lastSequence: UInt64
    }

    private static let cachedPagesMax: Int = 100_000

    private let rows: TaskRows
    /// Nil if no sink takes results.
    private let resultSource: ItemBatch.Source?
    private let state: Mutex<State>

    init(_ rows: TaskRows, _ results: TaskResultRows, resultSource: ItemBatch.Source?, lastSequence: UInt64)
        throws(StoreError)
    {
        (self.rows, self.resultSource) = (rows, resultSource)
        state = Mutex(State(acceptedAt: try rows.openTasks(), results: results, lastSequence: lastSequence))
    }

    // MARK: Reading

    var openCount: Int { state.withLock { $0.acceptedAt.count } }

    /// Complexity: O(unfinished tasks).
    var backlog: StreamBacklog {
        state.withLock {
            StreamBacklog(tasks: $0.acceptedAt.count, oldestMs: $0.acceptedAt.values.min()?.milliseconds)
        }
    }

    var results: TaskResultRows {
        get { state.withLock { $0.results } }
        set { state.withLock { $0.results = newValue } }
    }

    /// Whether each task is unfinished, and the last outbox row of any task's commit. The finished tasks have
    /// no later row.
    func areOpen(_ keys: [TaskKey]) -> (areOpen: [Bool], lastSequence: UInt64) {
        state.withLock { state in (keys.map { state.acceptedAt[$0] != nil }, state.lastSequence) }
    }

    // MARK: Changes

    /// Opens the tasks that are neither unfinished nor have a result. Returns whether each is new. Only one
    /// store thread may call it, so that a duplicate's commit cannot overtake that of its task.
    func open(_ tags: [TaskTag], hosts: [UInt64], at now: WallClockInstant, _ batch: inout StoreBatch)
        throws(StoreError)
        -> [Bool]
    {
        let keys = tags.map(\.key)
        var areNew = try areUnknown(keys, at: now)
        state.withLock { state in
            for index in keys.indices where areNew[index] {
                areNew[index] = state.acceptedAt.updateValue(now, forKey: keys[index]) == nil
            }
        }
        for index in keys.indices where areNew[index] {
            TaskRows.putOpen(keys[index], tags[index], host: hosts[index], at: now, &batch)
        }
        return areNew
    }

    /// Whether each task is neither unfinished nor has a result.
    func areUnknown(_ keys: [TaskKey], at now: WallClockInstant) throws(StoreError) -> [Bool] {
        // A task that ends between these two reads counts as open in the first.
        let areOpen = areOpen(keys).areOpen
        return zip(areOpen, try results.results(of: keys, at: now)).map { !$0 && $1 == nil }
    }

    /// Ends a task's first page that leads to no other, which needs no page row.
    func endOnlyPage(_ page: TaskPage, of tag: TaskTag, _ batch: inout StoreBatch) -> Change {
        let key = tag.key
        TaskRows.delete(key, pages: EmptyCollection(), &batch)
        return Change(key: key, isLast: true, result: putResult(tag, key, CollectionOfOne(page), &batch))
    }

    /// Ends any other page.
    ///
    /// - Parameter admit: Adds the requests that the page leads to, and returns the page's outcome.
    func endPage(
        _ number: UInt64, of tag: TaskTag, _ batch: inout StoreBatch,
        admit: (inout TaskPagesMachine, inout StoreBatch) -> TaskPage
    ) throws(StoreError) -> Change {
        let key = tag.key
        let ended = try state.withLock { state throws(StoreError) -> TaskPagesMachine? in
            var task = try take(key, from: &state)
            // An operator has requeued a dead letter of a task that has ended. It gets another result.
            if state.acceptedAt[key] == nil || task.isEnding {
                (task.pages, task.isEnding, state.acceptedAt[key]) = (TaskPagesMachine(), false, .now())
                TaskRows.putOpen(key, tag, at: .now(), &batch)
            }
            // The page counts towards the budget of its links, and is a duplicate among them.
            _ = task.pages.admit(number, isFree: false, pagesMax: .max)
            let outcome = admit(&task.pages, &batch)
            TaskRows.put(task.pages.end(number, outcome), number, of: key, &batch)
            task.isEnding = task.pages.hasEnded && task.commitsInFlight == 0
            task.commitsInFlight += 1
            keep(task, key, in: &state)
            return task.isEnding ? task.pages : nil
        }
        return ended.map { finish(tag, key, $0, &batch) } ?? Change(key: key)
    }

    /// Writes the result of a task for which `written` or `TaskRows.tasksWithoutOpenPages` asks. Nil if a
    /// requeued page has come first.
    func endTask(_ key: TaskKey, _ batch: inout StoreBatch) throws(StoreError) -> Change? {
        guard let (tag, _) = try rows.openTask(key) else { return nil }
        let ended = try state.withLock { state throws(StoreError) -> TaskPagesMachine? in
            var task = try take(key, from: &state)
            let ends = task.pages.hasEnded && task.commitsInFlight == 0 && state.acceptedAt[key] != nil
            if ends { (task.isEnding, task.commitsInFlight) = (true, 1) }
            keep(task, key, in: &state)
            return ends ? task.pages : nil
        }
        return ended.map { finish(tag, key, $0, &batch) }
    }

    /// Called once a task's commit is on disk. Returns true if the task now needs `endTask`.
    ///
    /// - Parameter sequence: The commit's last outbox row, or 0.
    func written(_ change: Change, sequence: UInt64) -> Bool {
        state.withLock { state in
            state.lastSequence = max(state.lastSequence, sequence)
            guard var task = state.expanded.removeValue(forKey: change.key) else {
                state.acceptedAt[change.key] = nil
                return false
            }
            state.cachedPages -= task.pages.pages.count
            task.commitsInFlight = max(0, task.commitsInFlight - 1)
            if change.isLast, task.isEnding || task.commitsInFlight == 0 {
                state.acceptedAt[change.key] = nil
                return false
            }
            keep(task, change.key, in: &state)
            return task.pages.hasEnded && task.commitsInFlight == 0
        }
    }

    /// Results as the sink gets them. Nil if no sink takes them.
    func items(_ results: [TaskResult]) -> ItemBatch? {
        guard let resultSource, !results.isEmpty else { return nil }
        var items = ItemBatch()
        for result in results { items.append(result) }
        items.source = resultSource
        return items
    }

    // MARK: Helpers

    private func finish(_ tag: TaskTag, _ key: TaskKey, _ task: TaskPagesMachine, _ batch: inout StoreBatch)
        -> Change
    {
        TaskRows.delete(key, pages: task.pages.keys, &batch)
        return Change(key: key, isLast: true, result: putResult(tag, key, task.pages.values, &batch))
    }

    private func putResult(
        _ tag: TaskTag, _ key: TaskKey, _ pages: some Sequence<TaskPage>, _ batch: inout StoreBatch
    ) -> ItemBatch? {
        let now = WallClockInstant.now()
        let (acceptedAt, results) = state.withLock { ($0.acceptedAt[key], $0.results) }
        var line = ItemBatch()
        line.append(TaskResult(tag, pages, acceptedAt: acceptedAt ?? now, at: now))
        results.put(line.lines.dropLast(), of: key, at: now, &batch)
        line.source = resultSource
        return resultSource == nil ? nil : line
    }

    private func take(_ key: TaskKey, from state: inout State) throws(StoreError) -> Expanded {
        guard let task = state.expanded.removeValue(forKey: key) else {
            return Expanded(pages: try rows.pages(of: key))
        }
        state.cachedPages -= task.pages.pages.count
        return task
    }

    private func keep(_ task: Expanded, _ key: TaskKey, in state: inout State) {
        // A task that does not fit is read again for its next page.
        guard task.commitsInFlight > 0 || state.cachedPages + task.pages.pages.count <= Self.cachedPagesMax
        else { return }
        state.cachedPages += task.pages.pages.count
        state.expanded[key] = task
    }
}

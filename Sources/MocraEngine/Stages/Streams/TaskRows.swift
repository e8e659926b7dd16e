import MocraFastPath

/// The rows of a stream's unfinished tasks, in table `meta`. They are deleted when their task ends.
///
/// ```
/// "task_open/" | task key:                  accepted at | id | meta | hash of the host, if known
/// "task_page/" | task key | page (8 bytes): flags | items | error | warnings | URL | status | message
/// "task_lost/" | frontier key:              id | meta | page, or 0 | a page's row
/// ```
/// A task of one page never has page rows.
struct TaskRows: Sendable {
    /// A page that became a dead letter while its run was opened, and so passed no stage.
    struct LostPage: Sendable {
        let row: [UInt8]
        let tag: TaskTag
        let page: TaskPage
    }

    private static let open: String = "task_open"
    private static let page: String = "task_page"
    private static let lost: String = "task_lost"
    private static let refused: String = "task_refused"

    let store: any Store

    // MARK: Writing

    static func putOpen(
        _ key: TaskKey, _ tag: TaskTag, host: UInt64? = nil, at moment: WallClockInstant,
        _ batch: inout StoreBatch
    ) {
        var row = RowWriter(capacity: 16 + tag.id.utf8.count + tag.metaJSON.utf8.count)
        row.signed(moment.milliseconds)
        row.text(tag.id)
        row.text(tag.metaJSON)
        if let host { row.number(host) }
        batch.put(.meta, name(open, key), row.bytes)
    }

    static func put(_ row: TaskPage, _ number: UInt64, of key: TaskKey, _ batch: inout StoreBatch) {
        var writer = RowWriter(capacity: 32)
        write(row, to: &writer)
        batch.put(.meta, name(page, key, number), writer.bytes)
    }

    static func delete(_ key: TaskKey, pages: some Sequence<UInt64>, _ batch: inout StoreBatch) {
        batch.delete(.meta, name(open, key))
        for number in pages { batch.delete(.meta, name(page, key, number)) }
    }

    /// Stores a `LostPage` row. Does nothing for a request that belongs to no task.
    static func putLost(
        _ row: FrontierRow, at key: FrontierKey, _ kind: ErrorKind, _ message: String,
        _ batch: inout StoreBatch
    ) {
        guard let tag = TaskTag(row.request) else { return }
        var writer = RowWriter()
        writer.text(tag.id)
        writer.text(tag.metaJSON)
        writer.number(tag.page ?? 0)
        let flags: TaskPage.Flags = row.parent == nil ? .own : .incomplete
        write(
            TaskPage(flags: flags, error: kind.rawValue, url: row.request.url.href, message: message),
            to: &writer)
        batch.put(.meta, Array("\(lost)/".utf8) + key.bytes, writer.bytes)
    }

    /// Adds or deletes a mark of `TaskRefusals`.
    static func setRefused(_ isRefused: Bool, _ key: TaskKey, _ batch: inout StoreBatch) {
        if isRefused {
            batch.put(.meta, name(refused, key), [])
        } else {
            batch.delete(.meta, name(refused, key))
        }
    }

    // MARK: Reading

    func refusedTasks() throws(StoreError) -> [TaskKey] {
        var keys: [TaskKey] = []
        try store.scanMeta(Self.refused) { name, _ throws(RowError) in
            keys.append(try Self.key(in: name, after: Self.refused))
            return true
        }
        return keys
    }

    /// When each unfinished task was accepted.
    func openTasks() throws(StoreError) -> [TaskKey: WallClockInstant] {
        var tasks: [TaskKey: WallClockInstant] = [:]
        try store.scanMeta(Self.open) { name, value throws(RowError) in
            var reader = RowReader(value)
            tasks[try Self.key(in: name, after: Self.open)] = WallClockInstant(
                milliseconds: try reader.signed())
            return true
        }
        return tasks
    }

    /// Visits the unfinished tasks whose rows name a host.
    func forEachHost(_ visit: (TaskKey, _ host: UInt64) -> Void) throws(StoreError) {
        try store.scanMeta(Self.open) { name, value throws(RowError) in
            var reader = RowReader(value)
            _ = (try reader.signed(), try reader.text(), try reader.text())
            if !reader.isAtEnd { visit(try Self.key(in: name, after: Self.open), try reader.number()) }
            return true
        }
    }

    /// Nil if the task has ended, or is unknown.
    func openTask(_ key: TaskKey) throws(StoreError) -> (tag: TaskTag, acceptedAt: WallClockInstant)? {
        guard let value = try store.value(.meta, Self.name(Self.open, key)) else { return nil }
        do throws(RowError) {
            var reader = unsafe RowReader(value.span.bytes)
            let moment = WallClockInstant(milliseconds: try reader.signed())
            return (TaskTag(id: try reader.text(), metaJSON: try reader.text()), moment)
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"\(Self.open)\": \(error)")
        }
    }

    func pages(of key: TaskKey) throws(StoreError) -> TaskPagesMachine {
        var pages = TaskPagesMachine()
        let (lower, upper) = (Self.name(Self.page, key), Self.name(Self.page, key, .max) + [0])
        try store.scan(.meta, from: lower, below: upper, reversed: false) { name, value throws(StoreError) in
            do throws(RowError) {
                var number = RowReader(name.extracting(last: 8))
                var reader = RowReader(value)
                pages.restore(try number.sortable64(), try Self.read(&reader))
                return true
            } catch {
                throw .corrupt(path: store.path, reason: "meta row \"\(Self.page)\": \(error)")
            }
        }
        return pages
    }

    /// The tasks whose last pages have ended, but whose result a crash has kept from being written.
    func tasksWithoutOpenPages() throws(StoreError) -> Set<TaskKey> {
        var (all, unfinished): (Set<TaskKey>, Set<TaskKey>) = ([], [])
        try store.scanMeta(Self.page) { name, value throws(RowError) in
            var reader = RowReader(value)
            let key = try Self.key(in: name, after: Self.page)
            all.insert(key)
            if TaskPage.Flags(rawValue: try reader.byte()).contains(.open) { unfinished.insert(key) }
            return true
        }
        return all.subtracting(unfinished)
    }

    func lostPages() throws(StoreError) -> [LostPage] {
        var pages: [LostPage] = []
        try store.scanMeta(Self.lost) { name, value throws(RowError) in
            var reader = RowReader(value)
            var tag = TaskTag(id: try reader.text(), metaJSON: try reader.text())
            let number = try reader.number()
            tag.page = number == 0 ? nil : number
            pages.append(LostPage(row: name, tag: tag, page: try Self.read(&reader)))
            return true
        }
        return pages
    }

    // MARK: Coding

    private static func name(_ prefix: String, _ key: TaskKey, _ number: UInt64? = nil) -> [UInt8] {
        var writer = RowWriter(capacity: 34)
        for byte in prefix.utf8 { writer.byte(byte) }
        writer.byte(UInt8(ascii: "/"))
        key.write(to: &writer)
        if let number { writer.sortable(number) }
        return writer.bytes
    }

    private static func key(in name: [UInt8], after prefix: String) throws(RowError) -> TaskKey {
        var reader = unsafe RowReader(name.span.bytes.extracting(droppingFirst: prefix.utf8.count + 1))
        return TaskKey(hash: URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64()))
    }

    static func write(_ page: TaskPage, to writer: inout RowWriter) {
        writer.byte(page.flags.rawValue)
        writer.number(page.items)
        writer.text(page.error)
        writer.number(page.warnings.count)
        for code in page.warnings { writer.text(code) }
        writer.text(page.url)
        writer.number(page.status)
        writer.text(page.message)
    }

    @_lifetime(reader: copy reader)
    static func read(_ reader: inout RowReader) throws(RowError) -> TaskPage {
        var page = TaskPage(flags: TaskPage.Flags(rawValue: try reader.byte()))
        (page.items, page.error) = (try reader.count(), try reader.text())
        for _ in 0..<(try reader.count()) { page.warnings.append(try reader.text()) }
        (page.url, page.status, page.message) = (try reader.text(), try reader.count(), try reader.text())
        return page
    }
}

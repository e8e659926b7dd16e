import MocraFastPath

/// A value in a module's history. Each starts with a format byte. Times are milliseconds since 1970, and 0
/// means never.
protocol HistoryRow {
    init(_ reader: inout RowReader) throws(RowError)
    func write(to writer: inout RowWriter)
}

extension HistoryRow {
    var bytes: [UInt8] {
        var writer = RowWriter(capacity: 256)
        writer.byte(1)
        write(to: &writer)
        return writer.bytes
    }

    static func read(_ bytes: [UInt8], in store: any Store) throws(StoreError) -> Self {
        do throws(RowError) {
            var reader = unsafe RowReader(bytes.span.bytes)
            guard try reader.byte() == 1 else { throw RowError(reason: "an unknown format", offset: 0) }
            let row = try Self(&reader)
            try reader.finish()
            return row
        } catch {
            throw .corrupt(path: store.path, reason: "a history row: \(error)")
        }
    }
}

/// The state of a module's history as a whole.
struct HistoryHeader: HistoryRow, Sendable {
    /// When the latest pass began.
    var stamp: Int64 = 0
    /// Whether the sinks may lack items of that pass.
    var isOpen = false
    var definition: UInt64 = 0
    /// The times of passes whose items may not have been delivered, in order.
    var undelivered: [ClosedRange<Int64>] = []

    init() {}

    init(_ reader: inout RowReader) throws(RowError) {
        (stamp, isOpen, definition) = (try reader.signed(), try reader.byte() != 0, try reader.sortable64())
        for _ in 0..<(try reader.count()) {
            let (first, last) = (try reader.signed(), try reader.signed())
            undelivered.append(first...max(first, last))
        }
    }

    func write(to writer: inout RowWriter) {
        writer.signed(stamp)
        writer.byte(isOpen ? 1 : 0)
        writer.sortable(definition)
        writer.number(undelivered.count)
        for range in undelivered {
            writer.signed(range.lowerBound)
            writer.signed(range.upperBound)
        }
    }

    /// Starts the next pass.
    mutating func beginPass(at now: Int64) {
        let next = max(now, stamp + 1)
        if isOpen { undelivered.append(stamp...next - 1) }
        if undelivered.count > 16 {
            undelivered[1] = undelivered[0].lowerBound...undelivered[1].upperBound
            undelivered.removeFirst()
        }
        stamp = next
    }
}

/// The last restore that a history has been through.
struct RestoreRow: HistoryRow {
    /// `Incarnation.id`.
    var incarnation: String
    /// When the history was first opened after it. All that the backup had is older.
    var openedAt: Int64

    init(incarnation: String, openedAt: Int64) { (self.incarnation, self.openedAt) = (incarnation, openedAt) }

    init(_ reader: inout RowReader) throws(RowError) {
        (incarnation, openedAt) = (try reader.text(), try reader.signed())
    }

    func write(to writer: inout RowWriter) {
        writer.text(incarnation)
        writer.signed(openedAt)
    }
}

/// What is known about one request.
struct PageRow: HistoryRow, Sendable {
    var url: String
    var step: String
    /// A `FrontierRow`. Empty if the request must not be repeated on its own.
    var request: [UInt8] = []
    var validators = Validators()
    /// Everything but the response that the page's output depended on. For a page that usually has gaps,
    /// and so gets no conditional requests, their `PageGaps.doubts`.
    var inputDigest: UInt64 = 0
    var trailDigest: UInt64 = 0
    var keysDigest: UInt64 = 0
    var itemCount = 0
    /// The number of the page's items that have no `item_key`.
    var unkeyedCount = 0
    var triedAt: Int64 = 0
    /// The last response that said what the page has: content, 304, 404 or 410.
    var readAt: Int64 = 0
    var changedAt: Int64 = 0
    /// When it last emitted an item.
    var sentAt: Int64 = 0
    var goneSince: Int64 = 0
    /// In a continuous run, when its host was seen to serve other pages while this one was gone.
    var witnessedAt: Int64 = 0
    /// Its packed `ScheduleSlot`, which only a `PageFiler` changes.
    var dueAt: Int64 = 0
    /// Whether the last attempt may have missed items.
    var isFailing = false
    /// Whether the last reading was a 2xx response.
    var hasContent = false
    var hasLinks = false
    /// Whether items may move to or from it. In a site crawl, whether it is a seed, a sitemap or a feed.
    var isList = false
    /// Whether its last reading is a `HeldChange`.
    var isHeld = false
    /// Whether its last reading had no `PageReading.Problem`. Version 0.2 did not check that.
    var wasHealthy = false
    var revisit = RevisitMachine.State()
    /// Set if a change source knows the page.
    var coverage: PageCoverage?

    init(url: String, step: String) { (self.url, self.step) = (url, step) }

    init(_ reader: inout RowReader) throws(RowError) {
        (url, step, request) = (try reader.text(), try reader.text(), try reader.blob())
        (validators.entityTag, validators.lastModified) = (try reader.text(), try reader.text())
        (inputDigest, trailDigest) = (try reader.sortable64(), try reader.sortable64())
        (keysDigest, itemCount, unkeyedCount) = (try reader.number(), try reader.count(), try reader.count())
        (triedAt, readAt, changedAt) = (try reader.signed(), try reader.signed(), try reader.signed())
        (sentAt, goneSince, witnessedAt) = (try reader.signed(), try reader.signed(), try reader.signed())
        dueAt = try reader.signed()
        let flags = try reader.byte()
        isFailing = flags & 1 != 0
        hasContent = flags & 2 != 0
        hasLinks = flags & 4 != 0
        isList = flags & 8 != 0
        revisit.isAnnounced = flags & 16 != 0
        revisit.wasSurprised = flags & 32 != 0
        (isHeld, wasHealthy) = (flags & 64 != 0, flags & 128 != 0)
        (revisit.meanGapMs, revisit.lastModified) = (try reader.signed(), try reader.signed())
        (revisit.failures, revisit.falseAnnouncements) = (try reader.count(), try reader.count())
        revisit.visits = Double(try reader.number()) / 1_000
        revisit.changes = Double(try reader.number()) / 1_000
        revisit.observedMs = Double(try reader.number())
        if !reader.isAtEnd { coverage = try PageCoverage(&reader) }
    }

    func write(to writer: inout RowWriter) {
        writer.text(url)
        writer.text(step)
        writer.blob(request)
        writer.text(validators.entityTag)
        writer.text(validators.lastModified)
        writer.sortable(inputDigest)
        writer.sortable(trailDigest)
        writer.number(keysDigest)
        writer.number(itemCount)
        writer.number(unkeyedCount)
        for time in [triedAt, readAt, changedAt, sentAt, goneSince, witnessedAt, dueAt] {
            writer.signed(time)
        }
        let flags = [
            isFailing, hasContent, hasLinks, isList, revisit.isAnnounced, revisit.wasSurprised, isHeld,
            wasHealthy,
        ]
        writer.byte(flags.reversed().reduce(0) { $0 << 1 | ($1 ? 1 : 0) })
        writer.signed(revisit.meanGapMs)
        writer.signed(revisit.lastModified)
        writer.number(revisit.failures)
        writer.number(revisit.falseAnnouncements)
        for value in [revisit.visits * 1_000, revisit.changes * 1_000, revisit.observedMs] {
            writer.number(UInt64(value))
        }
        coverage?.write(to: &writer)
    }
}

extension DocumentText: HistoryRow {}
extension PageReading: HistoryRow {}

/// The last version of one item.
struct ItemRow: HistoryRow, Sendable {
    /// Its last change.
    var kind = ChangeItem.Kind.new
    var isKeyed = false
    var revision = 0
    /// See `ItemDigest`.
    var digest: UInt64 = 0
    /// The page that last had it, on the same host.
    var page = URLFingerprint(high: 0, low: 0)
    /// The step whose sinks take it.
    var step = ""
    /// That page's host.
    var host = ""
    /// `HistoryPass.scope` when it was last seen.
    var scope: UInt64 = 0
    var createdAt: Int64
    var seenAt: Int64 = 0
    var sentAt: Int64 = 0
    /// The complete readings that lacked it, and when the last of them was counted.
    var misses = 0
    var missedAt: Int64 = 0
    /// What its removal says: the item, or only its URL and file in a site crawl.
    var json: [UInt8] = []

    init(createdAt: Int64) { self.createdAt = createdAt }

    init(_ reader: inout RowReader) throws(RowError) {
        guard let kind = ChangeItem.Kind(rawValue: try reader.byte()) else {
            throw RowError(reason: "an unknown kind of change", offset: reader.offset)
        }
        self.kind = kind
        createdAt = try reader.signed()
        (isKeyed, revision, digest) = (try reader.byte() != 0, try reader.count(), try reader.sortable64())
        page = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
        (step, host, scope) = (try reader.text(), try reader.text(), try reader.sortable64())
        (seenAt, sentAt, missedAt) = (try reader.signed(), try reader.signed(), try reader.signed())
        (misses, json) = (try reader.count(), try reader.blob())
    }

    func write(to writer: inout RowWriter) {
        writer.byte(kind.rawValue)
        writer.signed(createdAt)
        writer.byte(isKeyed ? 1 : 0)
        writer.number(revision)
        for word in [digest, page.high, page.low] { writer.sortable(word) }
        writer.text(step)
        writer.text(host)
        writer.sortable(scope)
        for time in [seenAt, sentAt, missedAt] { writer.signed(time) }
        writer.number(misses)
        writer.blob(json)
    }

    /// Gives the item a new id. After a restore `createdAt` advances too, because the lost history may have
    /// used the next revisions for other content.
    mutating func beginRevision(_ pass: HistoryPass) {
        (createdAt, revision) = (max(createdAt, pass.restoredAt), revision + 1)
    }

    func id(key: URLFingerprint) -> ChangeID {
        ChangeID(key: key, createdMs: createdAt, revision: revision, isRemoval: kind == .removed)
    }
}

/// What a page led to, so that a 304 response can stand in for it.
struct PageTrail: HistoryRow, Sendable {
    /// Empty in a site crawl, whose items depend only on their page.
    var items: [(key: URLFingerprint, digest: UInt64)] = []
    /// Each with the step that it names, if any, and as a `FrontierRow`.
    var requests: [(step: String, isStep: Bool, row: [UInt8])] = []
    /// The distinct URLs of its plain links, each followed by a line feed.
    var links: [UInt8] = []

    init() {}

    init(_ reader: inout RowReader) throws(RowError) {
        for _ in 0..<(try reader.count()) {
            let key = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
            items.append((key, try reader.sortable64()))
        }
        for _ in 0..<(try reader.count()) {
            requests.append((try reader.text(), try reader.byte() != 0, try reader.blob()))
        }
        links = try reader.blob()
    }

    func write(to writer: inout RowWriter) {
        writer.number(items.count)
        for (key, digest) in items {
            for word in [key.high, key.low, digest] { writer.sortable(word) }
        }
        writer.number(requests.count)
        for (step, isStep, row) in requests {
            writer.text(step)
            writer.byte(isStep ? 1 : 0)
            writer.blob(row)
        }
        writer.blob(links)
    }
}

/// A run's own row about its pass, in its table `meta`.
struct PassRow: HistoryRow {
    var prefix: [UInt8]
    var stamp: Int64
    /// Whether another run has used the history since this one began.
    var wasOvertaken: Bool

    static func key(module: String) -> [UInt8] { Array("history/\(module)".utf8) }

    init(prefix: [UInt8], stamp: Int64, wasOvertaken: Bool) {
        self.prefix = prefix
        self.stamp = stamp
        self.wasOvertaken = wasOvertaken
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (prefix, stamp, wasOvertaken) = (try reader.blob(), try reader.signed(), try reader.byte() != 0)
    }

    func write(to writer: inout RowWriter) {
        writer.blob(prefix)
        writer.signed(stamp)
        writer.byte(wasOvertaken ? 1 : 0)
    }
}

/// One partition's share of a run's counts, in the run's table `meta`.
struct ChangeCountsRow: HistoryRow {
    static let name = "changes"

    var counts = ChangeCounts()

    init(counts: ChangeCounts) { self.counts = counts }

    init(_ reader: inout RowReader) throws(RowError) {
        for (_, path) in ChangeCounts.fields { counts[keyPath: path] = Int(try reader.signed()) }
    }

    func write(to writer: inout RowWriter) {
        for (_, path) in ChangeCounts.fields { writer.signed(Int64(counts[keyPath: path])) }
    }
}

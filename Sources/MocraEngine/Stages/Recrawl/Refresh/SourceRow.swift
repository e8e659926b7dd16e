import MocraFastPath

/// What a history knows about one change source of a host.
struct SourceRow: HistoryRow, Sendable {
    /// `Profile.ChangeSource.Kind`, by its name.
    var kind: String
    var api: String
    var route: String
    /// Where it was when the last complete pass began.
    var position: SourcePosition?
    /// When the last complete full pass began by the server's clock, and a digest of that pass's scope.
    var fullPassAt: Int64 = 0
    var scope: UInt64 = 0
    /// The last pass that has read it, or tried to.
    var passStamp: Int64 = 0
    /// Whether that pass skips the pages that the source has not named.
    var skipsPages: Bool = false
    /// The position once that pass is complete.
    var next: SourcePosition?

    init(kind: String, api: String, route: String) {
        self.kind = kind
        self.api = api
        self.route = route
    }

    /// Identifies it within its host.
    var key: UInt64 { "\(kind) \(api) \(route)"[...].stableHash }

    static func id(_ key: UInt64, host: UInt64) -> HistoryKeys.ID {
        HistoryKeys.ID(host: host, hash: URLFingerprint(high: 0, low: key))
    }

    /// Call it when the pass is complete.
    mutating func advance(scope: UInt64) {
        guard let next = next.take() else { return }
        position = next
        guard !skipsPages else { return }
        fullPassAt = next.time
        self.scope = scope
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (kind, api, route) = (try reader.text(), try reader.text(), try reader.text())
        (fullPassAt, scope) = (try reader.signed(), try reader.sortable64())
        (passStamp, skipsPages) = (try reader.signed(), try reader.byte() != 0)
        (position, next) = (try Self.position(&reader), try Self.position(&reader))
    }

    func write(to writer: inout RowWriter) {
        for text in [kind, api, route] { writer.text(text) }
        writer.signed(fullPassAt)
        writer.sortable(scope)
        writer.signed(passStamp)
        writer.byte(skipsPages ? 1 : 0)
        for position in [position, next] {
            writer.byte(position == nil ? 0 : position?.former == nil ? 2 : 1)
            guard let position else { continue }
            writer.signed(position.time)
            writer.number(position.lastID)
            if let former = position.former {
                former.write(to: &writer)
            } else {
                writer.signed(position.lastEdit)
            }
        }
    }

    private static func position(_ reader: inout RowReader) throws(RowError) -> SourcePosition? {
        let format = try reader.byte()
        guard format != 0 else { return nil }
        let (time, lastID) = (try reader.signed(), try reader.count())
        guard format == 1 else {
            return SourcePosition(time: time, lastID: lastID, lastEdit: try reader.signed())
        }
        return SourcePosition(time: time, lastID: lastID, former: try FormerPosition(&reader, time: time))
    }
}

/// The part of a `PageRow` that ties it to a change source.
struct PageCoverage: Sendable {
    /// `SourceRow.key`.
    let source: UInt64
    /// The hashes of `SourceSubject.name` and `shownName`, or 0.
    let subject: UInt64
    let shown: UInt64
    let group: Int
    /// Whether the page was read after every change that the source has named. A reading of the source
    /// clears it, so that a named page is revisited in each pass until one has read it.
    var isCurrent: Bool = false
    /// Whether the source has named a change that no visit has found yet, as behind a cache.
    var isAwaited: Bool = false
    /// The version that the page has shown, or else the one that the source has listed for it. 0 if unknown.
    var version: Int64 = 0
    let showsVersion: Bool

    init(_ page: SourceSubject, source: UInt64) {
        self.source = source
        subject = page.name.map(SourceReading.subject) ?? 0
        shown = page.shownName.map(SourceReading.subject) ?? 0
        group = page.group
        version = page.version ?? 0
        showsVersion = page.version != nil
    }

    /// Carries over what the source has said about a page that was just read.
    ///
    /// - Parameter isFull: Whether the pass reads all pages, and not the whole list.
    mutating func follow(_ earlier: PageCoverage?, hasChanged: Bool, isFull: Bool) {
        guard let earlier, earlier.source == source, !isFull else {
            isAwaited = false
            if !showsVersion { version = 0 }
            return
        }
        if !showsVersion { version = earlier.version }
        isAwaited = earlier.isAwaited && !hasChanged && version == earlier.version
        if isAwaited { isCurrent = false }
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (source, subject, shown) = (try reader.sortable64(), try reader.sortable64(), try reader.sortable64())
        group = try reader.count()
        let flags = try reader.byte()
        isCurrent = flags & 1 != 0
        isAwaited = flags & 2 != 0
        showsVersion = flags & 4 != 0
        if !reader.isAtEnd { version = try reader.signed() }
    }

    func write(to writer: inout RowWriter) {
        for hash in [source, subject, shown] { writer.sortable(hash) }
        writer.number(group)
        writer.byte((isCurrent ? 1 : 0) | (isAwaited ? 2 : 0) | (showsVersion ? 4 : 0))
        writer.signed(version)
    }
}

extension HistoryPass {
    func reliesOn(_ source: SourceRow) -> Bool { source.passStamp == stamp && source.skipsPages }

    /// The first few hundred change sources of a host. Any further ones are read when a page names them.
    func sources(of host: UInt64) throws(StoreError) -> [SourceRow] {
        guard wantsDocuments else { return [] }
        let start = keys.rows(.source, of: host)
        return try reader.chunk(from: start, below: HistoryKeys.end(of: start)).map {
            row throws(StoreError) in
            try SourceRow.read(row.value, in: reader.store)
        }
    }

    func source(_ key: UInt64, host: UInt64) throws(StoreError) -> SourceRow? {
        try reader.row(keys.row(.source, SourceRow.id(key, host: host)))
    }
}

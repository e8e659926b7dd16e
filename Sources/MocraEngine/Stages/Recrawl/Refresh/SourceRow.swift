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
            writer.byte(position == nil ? 0 : 1)
            guard let position else { continue }
            writer.signed(position.time)
            writer.number(position.lastID)
            writer.number(position.seen.count)
            for hash in position.seen { writer.sortable(hash) }
        }
    }

    private static func position(_ reader: inout RowReader) throws(RowError) -> SourcePosition? {
        guard try reader.byte() != 0 else { return nil }
        var position = SourcePosition(time: try reader.signed(), lastID: try reader.count())
        for _ in 0..<(try reader.count()) { position.seen.append(try reader.sortable64()) }
        return position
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

    init(_ page: SourceSubject, source: UInt64) {
        self.source = source
        subject = page.name.map(SourceReading.subject) ?? 0
        shown = page.shownName.map(SourceReading.subject) ?? 0
        group = page.group
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (source, subject, shown) = (try reader.sortable64(), try reader.sortable64(), try reader.sortable64())
        (group, isCurrent) = (try reader.count(), try reader.byte() != 0)
    }

    func write(to writer: inout RowWriter) {
        for hash in [source, subject, shown] { writer.sortable(hash) }
        writer.number(group)
        writer.byte(isCurrent ? 1 : 0)
    }
}

/// The change sources of one host on which a pass relies.
struct RefreshedSources: Sendable {
    var keys: Set<UInt64> = []

    /// Whether the pass may skip the page.
    func vouch(for page: PageRow, _ pass: HistoryPass) -> Bool {
        guard let coverage = page.coverage, coverage.isCurrent, keys.contains(coverage.source) else {
            return false
        }
        let awaitsRemoval = page.goneSince != 0 && page.itemCount > 0
        return !page.isFailing && !page.isHeld && !awaitsRemoval && page.readAt >= pass.restoredAt
            && !pass.isUndelivered(page.sentAt)
    }
}

extension RefreshedSources {
    init(of host: UInt64, _ pass: HistoryPass) throws(StoreError) {
        self.init(keys: Set(try pass.sources(of: host).filter(pass.reliesOn).map(\.key)))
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

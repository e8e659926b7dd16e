import MocraFastPath

/// The entries that a sitemap or feed had at its last reading, each with its date or 0.
struct ListingRow: HistoryRow {
    var entries: [(page: URLFingerprint, date: Int64)] = []

    init() {}

    init(_ reader: inout RowReader) throws(RowError) {
        while !reader.isAtEnd {
            let page = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
            entries.append((page, try reader.signed()))
        }
    }

    func write(to writer: inout RowWriter) {
        for (page, date) in entries {
            writer.sortable(page.high)
            writer.sortable(page.low)
            writer.signed(date)
        }
    }
}

/// The date that a page has in a sitemap or feed. It may precede the page's own row.
struct DateRow: HistoryRow {
    var date: Int64
    /// The sitemap or feed.
    var source: URLFingerprint
    var isInSitemap: Bool

    init(date: Int64, source: URLFingerprint, isInSitemap: Bool) {
        self.date = date
        self.source = source
        self.isInSitemap = isInSitemap
    }

    init(_ reader: inout RowReader) throws(RowError) {
        date = try reader.signed()
        source = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
        isInSitemap = try reader.byte() != 0
    }

    func write(to writer: inout RowWriter) {
        writer.signed(date)
        writer.sortable(source.high)
        writer.sortable(source.low)
        writer.byte(isInSitemap ? 1 : 0)
    }
}

/// How a sitemap or feed differs from its last reading. Only the differences cost a lookup.
struct Listing: Sendable {
    /// When most dates change at once, this many pages show whether they are true.
    private static let probeCount: Int = 8

    /// The fingerprints of the URLs that it has gained.
    private(set) var added: Set<URLFingerprint> = []
    /// The pages of its own host that have another date, and those that it has lost.
    private var dated: [(page: URLFingerprint, date: Int64)] = []
    private var left: [URLFingerprint] = []
    private let count: Int
    /// False for a feed, whose old entries leave and whose dates miss edits.
    private let isSitemap: Bool
    /// The new `ListingRow`. Nil if nothing differs.
    private var bytes: [UInt8]?

    /// Nil for the output of any other page.
    init?(_ output: NodeOutput, of id: HistoryKeys.ID, host: Substring, _ pass: HistoryPass) {
        guard let found = output.notes[.announcements] else { return nil }
        count = found.count
        isSitemap = output.notes[flag: .isWholeSitemap]
        // A row that cannot be read is replaced.
        let stored: ListingRow? = try? pass.reader.row(pass.keys.row(.listing, id))
        var earlier = Dictionary((stored?.entries ?? []).lazy.map { ($0.page, $0.date) }) { first, _ in first
        }
        var (row, listed) = (ListingRow(), Set<URLFingerprint>())
        let latest = pass.now + RevisitMachine.dayMs
        for (url, lastModified) in found {
            let page = pass.id(of: Request(url), step: 0).hash
            guard listed.insert(page).inserted else { continue }
            let date = (1...latest).contains(lastModified.milliseconds) ? lastModified.milliseconds : 0
            row.entries.append((page, date))
            let last = earlier.removeValue(forKey: page)
            if last == nil { added.insert(url.fingerprint) }
            if date != last ?? 0, url.host == host, page != id.hash { dated.append((page, date)) }
        }
        left = Array(earlier.keys)
        if stored == nil || !added.isEmpty || !dated.isEmpty || !left.isEmpty { bytes = row.bytes }
    }

    /// Stores the dates, and makes the pages due that have changed or left.
    func apply(of id: HistoryKeys.ID, _ filer: inout PageFiler) throws(StoreError) {
        guard let bytes else { return }
        let (pass, rows) = (filer.pass, filer.rows)
        rows.put(pass.keys.row(.listing, id), encoded: bytes)
        if !dated.isEmpty { filer.site.hasDates = true }
        let rates = filer.site.rates
        let isDoubtful = 2 * dated.count > count && rates.trueDates < 3 + 4 * rates.falseDates
        var dueCount = isDoubtful ? Self.probeCount : Int.max
        for (hash, date) in dated {
            let listed = HistoryKeys.ID(host: id.host, hash: hash)
            guard try store(date, of: listed, in: id, filer),
                var page: PageRow = try rows.row(pass.keys.row(.page, listed)), page.readAt != 0
            else { continue }
            if date == 0 { page.revisit.lastModified = 0 }
            let isNews = pass.machine.dated(&page.revisit, &filer.site.rates, date, readAt: page.readAt)
            if isNews, filer.site.rates.trustsDates, page.revisit.falseAnnouncements < 2, dueCount > 0 {
                dueCount -= 1
                filer.expedite(&page, listed, isStale: true)
            } else if page.slot?.grade != ScheduleSlot.due {
                try filer.file(&page, listed)
            }
            rows.put(pass.keys.row(.page, listed), page)
        }
        for hash in left {
            let listed = HistoryKeys.ID(host: id.host, hash: hash)
            // It may have moved to another of the site's sitemaps.
            if let date: DateRow = try rows.row(pass.keys.row(.date, listed)) {
                guard date.source == id.hash else { continue }
                rows.delete(pass.keys.row(.date, listed))
            }
            guard var page: PageRow = try rows.row(pass.keys.row(.page, listed)), page.itemCount > 0 else {
                continue
            }
            page.revisit.lastModified = 0
            if isSitemap {
                filer.expedite(&page, listed)
            } else if page.slot?.grade != ScheduleSlot.due {
                try filer.file(&page, listed)
            }
            rows.put(pass.keys.row(.page, listed), page)
        }
    }

    /// Returns false for a feed's date of a page that a sitemap dates.
    private func store(_ date: Int64, of page: HistoryKeys.ID, in id: HistoryKeys.ID, _ filer: PageFiler)
        throws(StoreError) -> Bool
    {
        let key = filer.pass.keys.row(.date, page)
        if !isSitemap, let other: DateRow = try filer.rows.row(key), other.isInSitemap,
            other.source != id.hash
        {
            return false
        }
        if date == 0 {
            filer.rows.delete(key)
        } else {
            filer.rows.put(key, DateRow(date: date, source: id.hash, isInSitemap: isSitemap))
        }
        return true
    }
}

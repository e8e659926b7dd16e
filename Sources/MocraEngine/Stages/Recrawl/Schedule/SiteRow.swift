import MocraFastPath

/// What a history knows about one host as a whole.
struct SiteRow: HistoryRow, Sendable, Equatable {
    var rates: RevisitMachine.Site = RevisitMachine.Site()
    /// Its pages in the schedule, and its URLs in the carried queue.
    var pages: Int = 0
    var carried: Int = 0
    /// Whether a sitemap or feed has ever dated one of its pages.
    var hasDates: Bool = false
    /// The rate times the weight, and the `unannouncedShare`, with which its pages were last filed.
    var filedRate: Double = 0
    var filedShare: Double = 0
    /// How often it has served a known page again, and the last pass in which it has.
    var served: Int = 0
    var servedAt: Int64 = 0
    /// The page that it has served last, unless that has failed since.
    var witness: URLFingerprint?
    /// Whether a page has gone missing since, and when by the clock if that was in the pass `stamp`.
    var awaitsWitness: Bool = false
    var missedAt: Int64 = 0
    /// The last pass that has visited it.
    var stamp: Int64 = 0
    /// A bit for each of the last documents that were read in their ordinary turn, set if it was missing.
    private var samples: UInt16 = 0
    private var sampleCount: Int = 0
    /// The URL patterns that the trap guard has closed.
    var closedShapes: [UInt64] = []

    init() {}

    mutating func addSample(isMissing: Bool) {
        samples = samples << 1 | (isMissing ? 1 : 0)
        sampleCount = min(UInt16.bitWidth, sampleCount + 1)
    }

    /// Whether the samples suggest a mass removal. A pass may take only a few, so they outlast it.
    var seemsBroken: Bool {
        samples & 3 == 3 || RemovalMachine.isMass(samples.nonzeroBitCount, of: sampleCount)
    }

    static func id(_ host: UInt64) -> HistoryKeys.ID {
        HistoryKeys.ID(host: host, hash: URLFingerprint(high: 0, low: 0))
    }

    init(_ reader: inout RowReader) throws(RowError) {
        func real() throws(RowError) -> Double {
            let value = Double(Float(bitPattern: try reader.sortable32()))
            guard value.isFinite, value >= 0 else { throw RowError(reason: "an invalid rate", offset: 0) }
            return value
        }
        (rates.visits, rates.changes, rates.observedMs) = (try real(), try real(), try real())
        (rates.trueDates, rates.falseDates, rates.missedChanges) = (try real(), try real(), try real())
        (rates.weight, filedRate, filedShare) = (try real(), try real(), try real())
        (pages, carried, served) = (try reader.count(), try reader.count(), try reader.count())
        (sampleCount, samples) = (try reader.count(), UInt16(truncatingIfNeeded: try reader.count()))
        (stamp, servedAt, missedAt) = (try reader.signed(), try reader.signed(), try reader.signed())
        (hasDates, awaitsWitness) = (try reader.byte() != 0, try reader.byte() != 0)
        if try reader.byte() != 0 {
            witness = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
        }
        for _ in 0..<(try reader.count()) { closedShapes.append(try reader.sortable64()) }
    }

    func write(to writer: inout RowWriter) {
        let reals: [9 of Double] = [
            rates.visits, rates.changes, rates.observedMs, rates.trueDates, rates.falseDates,
            rates.missedChanges, rates.weight, filedRate, filedShare,
        ]
        for index in reals.indices { writer.sortable(Float(reals[index]).bitPattern) }
        let counts: [5 of Int] = [pages, carried, served, sampleCount, Int(samples)]
        for index in counts.indices { writer.number(counts[index]) }
        writer.signed(stamp)
        writer.signed(servedAt)
        writer.signed(missedAt)
        writer.byte(hasDates ? 1 : 0)
        writer.byte(awaitsWitness ? 1 : 0)
        writer.byte(witness == nil ? 0 : 1)
        if let witness {
            writer.sortable(witness.high)
            writer.sortable(witness.low)
        }
        writer.number(closedShapes.count)
        for shape in closedShapes { writer.sortable(shape) }
    }
}

/// Marks a host whose rates have moved far from those with which its pages were filed.
struct DriftRow: HistoryRow {
    /// The last page that has been filed again.
    var last: URLFingerprint = URLFingerprint(high: 0, low: 0)

    init() {}

    init(_ reader: inout RowReader) throws(RowError) {
        last = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
    }

    func write(to writer: inout RowWriter) {
        writer.sortable(last.high)
        writer.sortable(last.low)
    }
}

/// Marks a page that a pass has found missing, until the removal of its items is delivered.
struct MissingRow: HistoryRow {
    /// `SiteRow.served` when it went missing.
    var served: Int
    var itemCount: Int
    /// Whether it was still missing after its host had served another page.
    var isConfirmed: Bool = false

    init(served: Int, itemCount: Int) {
        self.served = served
        self.itemCount = itemCount
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (served, itemCount, isConfirmed) = (try reader.count(), try reader.count(), try reader.byte() != 0)
    }

    func write(to writer: inout RowWriter) {
        writer.number(served)
        writer.number(itemCount)
        writer.byte(isConfirmed ? 1 : 0)
    }
}

extension HistoryReader {
    func site(_ host: UInt64) throws(StoreError) -> SiteRow {
        try row(keys.row(.site, SiteRow.id(host))) ?? SiteRow()
    }
}

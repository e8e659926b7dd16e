// What a run knows of a host, as the store keeps it: a restart must not forget it.
// Must not know when the host was asked last: after a restart every host waits its whole delay.

/// The value of a row of table `hosts`, under the host's name.
///
/// ```
/// format (1 byte, 4) | Crawl-delay in ms, capped | not before (signed ms, or 0) | shapes | key of each
///                    | penalty in ms | pages | bytes | suspects | key and repeats of each | time in ms
/// ```
/// A row of format 1 ends before the shapes, one of format 2 behind them, one of format 3 before the time.
struct StoredHost: Sendable, Equatable {
    /// Suspects that are kept.
    static let suspectsMax = 64

    var crawlDelayMs = 0
    /// No request before that (Retry-After).
    var blockedUntil: WallClockInstant?
    /// The shapes of URLs that were closed as traps (`URLShape`).
    var closedShapes: [UInt64] = []
    /// How much distance it got for being in trouble (`AdaptiveDelayMachine`).
    var penaltyMs = 0
    /// What was taken of its budget; nought where it has none.
    var pages = 0
    var bytes = 0
    var timeMs = 0
    /// Shapes that may be traps, with what speaks for it so far.
    var suspects: [UInt64: UInt8] = [:]

    var encoded: [UInt8] {
        var writer = RowWriter(capacity: 24)
        writer.byte(4)
        writer.number(crawlDelayMs)
        writer.signed(blockedUntil?.milliseconds ?? 0)
        writer.number(closedShapes.count)
        for key in closedShapes { writer.number(key) }
        writer.number(penaltyMs)
        writer.number(pages)
        writer.number(bytes)
        writer.number(suspects.count)
        for (key, repeats) in suspects.sorted(by: { $0.key < $1.key }) {
            writer.number(key)
            writer.byte(repeats)
        }
        writer.number(timeMs)
        return writer.bytes
    }

    init(crawlDelayMs: Int = 0, blockedUntil: WallClockInstant? = nil, closedShapes: [UInt64] = []) {
        self.closedShapes = closedShapes
        self.crawlDelayMs = crawlDelayMs
        self.blockedUntil = blockedUntil
    }

    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        let format = try reader.byte()
        guard 1...4 ~= format else { throw RowError(reason: "a host row in an unknown format", offset: 0) }
        crawlDelayMs = try reader.count()
        let moment = try reader.signed()
        if moment != 0 { blockedUntil = WallClockInstant(milliseconds: moment) }
        if format >= 2 {
            for _ in 0..<(try reader.count()) { closedShapes.append(try reader.number()) }
        }
        if format >= 3 {
            penaltyMs = try reader.count()
            pages = try reader.count()
            self.bytes = try reader.count()
            for _ in 0..<(try reader.count()) { suspects[try reader.number()] = try reader.byte() }
        }
        if format >= 4 { timeMs = try reader.count() }
        try reader.finish()
    }
}

/// The persistent state of a host: the value of its row in the table `hosts`, keyed by its name. The time of
/// its last request is not stored, since every host waits its full delay after a restart.
///
/// ```
/// format (1 byte, 4) | Crawl-delay in ms, capped | not before (signed ms, or 0) | shapes | key of each
///                    | pause in ms | pages | bytes | suspects | key and repeats of each | time in ms
/// ```
/// Format 1 ends before the shapes, format 2 after them, and format 3 before the time.
package struct StoredHost: Sendable, Equatable {
    /// The most suspect shapes that are stored.
    package static let suspectsMax = 64

    package var crawlDelayMs = 0
    /// No request before that: the end of a Retry-After or of a pause.
    package var blockedUntil: WallClockInstant?
    /// The shapes of URLs that were closed as traps (`URLShape`).
    package var closedShapes: [UInt64] = []
    /// The length of its last pause, from which the next one grows (`BackoffMachine`).
    var pauseMs = 0
    /// The used part of its budget; 0 if it has no budget.
    package var pages = 0
    package var bytes = 0
    package var timeMs = 0
    /// Shapes that may be traps, with their repeat counts.
    package var suspects: [UInt64: UInt8] = [:]

    var encoded: [UInt8] {
        var writer = RowWriter(capacity: 24)
        writer.byte(4)
        writer.number(crawlDelayMs)
        writer.signed(blockedUntil?.milliseconds ?? 0)
        writer.number(closedShapes.count)
        for key in closedShapes { writer.number(key) }
        writer.number(pauseMs)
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

    package init(_ bytes: RawSpan) throws(RowError) {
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
            pauseMs = try reader.count()
            pages = try reader.count()
            self.bytes = try reader.count()
            for _ in 0..<(try reader.count()) { suspects[try reader.number()] = try reader.byte() }
        }
        if format >= 4 { timeMs = try reader.count() }
        try reader.finish()
    }
}

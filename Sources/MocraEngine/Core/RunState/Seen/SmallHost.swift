import MocraFastPath

/// The only row of a host that has a few queued links and has never been visited, as most hosts of an open
/// crawl. It stands for the host's log, its frontier rows and its row in the index, until `SmallHosts`
/// *expands* it into those.
///
/// ```
/// row 0 of the log: 1 (1 byte) | name | number | bucket (1 byte) | ticket (8 bytes) | flags (1 byte) |
///                   with flag 2, `DomainStanding.words` | links, each: depth in its key | a `FrontierRow`
/// ```
/// Flag 1 is `standsForDomain`.
package struct SmallHost: Sendable {
    static let marker: UInt8 = 1
    static let linksMax: Int = 16
    /// A domain of this weight gets a `DomainTally`, by which listings find it.
    static let weightMax: Float = 32

    let key: UInt64
    let name: String
    /// Whether its domain's `DomainTally` leaves it out. Its name is then the domain, with or without `www`.
    let standsForDomain: Bool
    /// Its links' sequences are those of a `FrontierSegment` with this number.
    var number: UInt64 = 0
    var bucket: UInt8 = 0
    var ticket: UInt64 = 0
    var standing: DomainStanding?
    package private(set) var links: [(head: FrontierRow.Head, keyDepth: UInt32, row: Range<Int>)] = []
    private var rows: RowWriter = RowWriter()

    init(key: UInt64, name: String, domain: String) {
        self.key = key
        self.name = name
        standsForDomain = name == domain || name.utf8.count == domain.utf8.count + 4 && name.hasPrefix("www.")
    }

    /// Nil if the value is another kind of row 0.
    init?(key: UInt64, _ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        guard !reader.isAtEnd, try reader.byte() == Self.marker else { return nil }
        self.key = key
        name = try reader.text()
        number = try reader.number()
        bucket = try reader.byte()
        ticket = try reader.sortable64()
        let flags = try reader.byte()
        standsForDomain = flags & 1 != 0
        if flags & 2 != 0 {
            var words: [5 of UInt64] = [0, 0, 0, 0, 0]
            for index in words.indices { words[index] = try reader.sortable64() }
            standing = DomainStanding(words: words)
        }
        let start = reader.offset
        rows = RowWriter(capacity: bytes.byteCount + 128)
        rows.append(bytes.extracting(droppingFirst: start))
        while !reader.isAtEnd {
            let keyDepth = UInt32(clamping: try reader.number())
            let count = try reader.count()
            let head = try FrontierRow.Head(try reader.part(count))
            links.append((head, keyDepth, reader.offset - start - count..<reader.offset - start))
        }
        guard 1...Self.linksMax ~= links.count, bucket < WaitingOrder.paused, number < 1 << 58 else {
            throw RowError(reason: "a small host is out of range", offset: 0)
        }
    }

    var position: HostQueue.Position { .waiting(bucket: bucket, ticket: ticket) }

    var bytes: [UInt8] {
        var writer = RowWriter(capacity: rows.bytes.count + name.utf8.count + 64)
        writer.byte(Self.marker)
        writer.text(name)
        writer.number(number)
        writer.byte(bucket)
        writer.sortable(ticket)
        writer.byte((standsForDomain ? 1 : 0) | (standing == nil ? 0 : 2))
        if let words = standing?.words { for index in words.indices { writer.sortable(words[index]) } }
        let rows = rows.bytes
        unsafe writer.append(rows.span.bytes)
        return writer.bytes
    }

    /// - Parameter row: The bytes of a `FrontierRow` that has this head.
    mutating func append(_ head: FrontierRow.Head, keyDepth: UInt32, row: [UInt8]) {
        if links.isEmpty { rows = RowWriter(capacity: row.count + 8) }
        rows.number(UInt64(keyDepth))
        rows.blob(row)
        links.append((head, keyDepth, rows.bytes.count - row.count..<rows.bytes.count))
    }

    func frontierKey(at index: Int) -> FrontierKey {
        FrontierKey(
            host: key, priority: links[index].head.priority, depth: Int(links[index].keyDepth),
            sequence: number * UInt64(FrontierSegment.membersMax) + UInt64(index))
    }

    func rowBytes(at index: Int) -> [UInt8] { Array(rows.bytes[links[index].row]) }

    package func row(at index: Int) throws(RowError) -> FrontierRow {
        let bytes = rowBytes(at: index)
        return unsafe try FrontierRow(bytes.span.bytes)
    }

    var log: HostLog {
        var log = HostLog()
        var scratch = RowWriter()
        for (index, link) in links.enumerated() {
            log.record(
                link.head.identity, link.head.seenRow(.init(queuedAt: frontierKey(at: index))), &scratch)
        }
        return log
    }
}

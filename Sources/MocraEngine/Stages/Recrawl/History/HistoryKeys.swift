import MocraFastPath

/// Where one module's history is, in table `responses` and outside the key prefix of any run.
///
/// ```
/// prefix:  the store's own prefix | "history/" | account (16 bytes) | module (16 bytes)
/// prefix | 0                                               HistoryHeader
/// prefix | 1 | slot (8 bytes) | host key | page id         the schedule, without values
/// prefix | 2 | host key | kind | id (16 bytes)             PageRow, PageTrail or ItemRow
/// prefix | 3                                               RestoreRow
/// prefix | 4 | host key | kind | id (16 bytes)             SketchRow
/// prefix | 5 | host key | kind | id (16 bytes)             HeldChange
/// prefix | 6 | host key | kind | id (16 bytes)             OrphanRow
/// prefix | 7                                               TableSearchRow
/// prefix | 8                                               CoverageRow
/// prefix | 9                                               the directory of saved files
/// prefix | 10 | host key | kind | id (16 bytes)            DocumentText
/// prefix | 11 | host key | kind | id (16 bytes)            SourceRow
/// prefix | 12 | host key | kind | id (16 bytes)            PageReading
/// prefix | 20                                              ScheduleRow
/// prefix | 21 | host key | kind | zeros (16 bytes)         SiteRow
/// prefix | 22 | host key | kind | id (16 bytes)            ListingRow
/// prefix | 23 | host key | kind | id (16 bytes)            DateRow
/// prefix | 24 | host key | kind | id (16 bytes)            MissingRow
/// prefix | 25 | host key | kind | zeros (16 bytes)         DriftRow
/// ```
struct HistoryKeys: Sendable {
    enum Kind: UInt8 {
        case page, trail, item, sketch, held, orphan, text, source, reading
        case site = 21
        case listing, date, missing, drift

        /// Version 0.2 reads section 2, and knows only the first three kinds.
        fileprivate var section: UInt8 {
            switch self {
            case .page, .trail, .item: 2
            case .sketch: 4
            case .held: 5
            case .orphan: 6
            case .text: 10
            case .source: 11
            case .reading: 12
            case .site, .listing, .date, .missing, .drift: rawValue
            }
        }
    }

    /// A page or an item.
    struct ID: Sendable, Hashable {
        let host: UInt64
        let hash: URLFingerprint

        /// Reads the end of a row's key or a schedule key.
        init(host: UInt64, endOf key: [UInt8]) {
            let (high, low) = (HistoryKeys.number(key.dropLast(8)), HistoryKeys.number(key[...]))
            self.init(host: host, hash: URLFingerprint(high: high, low: low))
        }

        init(host: UInt64, hash: URLFingerprint) { (self.host, self.hash) = (host, hash) }
    }

    static let table = StoreTable.responses

    let prefix: [UInt8]

    init(prefix: [UInt8]) { self.prefix = prefix }

    init(root: [UInt8], account: String, module: String) {
        prefix = Self.prefix(root: root, account: account) + Self.bytes(Self.hash(module))
    }

    static func prefix(root: [UInt8], account: String) -> [UInt8] {
        // A hash that resists collisions, because it separates tenants.
        root + "history/".utf8 + ContentHash(of: Array(account.utf8).span).bytes.prefix(16)
    }

    static func hash(_ text: String) -> URLFingerprint {
        var text = text
        return text.withUTF8 { URLFingerprint(unsafe $0.span) }
    }

    /// The first key after all that start with `prefix`.
    static func end(of prefix: [UInt8]) -> [UInt8] { prefix + [UInt8](repeating: 0xFF, count: 48) }

    /// The last eight bytes as a big-endian number.
    static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.suffix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }

    var header: [UInt8] { prefix + [0] }
    var schedule: [UInt8] { prefix + [1] }
    var restore: [UInt8] { prefix + [3] }
    var tableSearch: [UInt8] { prefix + [7] }
    var coverage: [UInt8] { prefix + [8] }
    var savedFiles: [UInt8] { prefix + [9] }
    var scheduleRow: [UInt8] { prefix + [20] }

    func section(of kind: Kind) -> [UInt8] { prefix + [kind.section] }

    func rows(_ kind: Kind, of host: UInt64) -> [UInt8] { start(kind.section, host, kind).bytes }

    func row(_ kind: Kind, _ id: ID) -> [UInt8] {
        var writer = start(kind.section, id.host, kind)
        writer.sortable(id.hash.high)
        writer.sortable(id.hash.low)
        return writer.bytes
    }

    func schedule(grade: Int) -> [UInt8] { schedule(at: ScheduleSlot(grade: grade, time: 0).packed) }

    /// The first schedule key of a packed `ScheduleSlot`.
    func schedule(at due: Int64) -> [UInt8] { start(1, UInt64(clamping: due), nil).bytes }

    func schedule(_ page: ID, at due: Int64) -> [UInt8] {
        var writer = start(1, UInt64(clamping: due), nil)
        for word in [page.host, page.hash.high, page.hash.low] { writer.sortable(word) }
        return writer.bytes
    }

    /// Reads a key that `schedule(_:at:)` made.
    static func scheduled(_ key: [UInt8]) -> ScheduleEntry? {
        ScheduleSlot(packed: Int64(clamping: number(key.dropLast(24)))).map {
            ScheduleEntry(id: ID(host: number(key.dropLast(16)), endOf: key), slot: $0)
        }
    }

    private func start(_ section: UInt8, _ number: UInt64, _ kind: Kind?) -> RowWriter {
        var writer = RowWriter(capacity: prefix.count + 33)
        unsafe writer.append(prefix.span.bytes)
        writer.byte(section)
        writer.sortable(number)
        if let kind { writer.byte(kind.rawValue) }
        return writer
    }

    private static func bytes(_ hash: URLFingerprint) -> [UInt8] {
        var writer = RowWriter(capacity: 16)
        writer.sortable(hash.high)
        writer.sortable(hash.low)
        return writer.bytes
    }
}

import MocraFastPath

/// A `TransferRow` with one page's ordinary links to other hosts, which wait as bytes for a `LinkAdmission`.
///
/// ```
/// parent's log row | 6 (1 byte) | voter (8 bytes) | the page's domain (8 bytes) | template (bytes) |
/// links, each: refusal (text, or empty) | host key (8 bytes) | URL | fingerprint (16 bytes)
/// ```
/// The template is the `FrontierRow` of a link from the page to itself.
final class WaitingLinks: Sendable {
    struct Link: Sendable {
        let host: UInt64
        let identity: URLFingerprint
        /// Where its URL is in `value`.
        let start: UInt32
        let count: UInt32
        let refusal: SkipReason?
    }

    /// Whose votes a page's links are.
    struct Source: Sendable {
        /// The hash of the page's address.
        let voter: UInt64
        let domain: UInt64
    }

    /// A row before its page has a log row.
    struct Draft: Sendable {
        /// Nil for the page's own.
        let shard: Int?
        private(set) var count: Int = 0
        private var writer: RowWriter = RowWriter(capacity: 2_048)

        init(for shard: Int?, _ source: Source, template: FrontierRow) {
            self.shard = shard
            var row = RowWriter(capacity: 256)
            template.write(to: &row)
            writer.byte(WaitingLinks.kind)
            writer.sortable(source.voter)
            writer.sortable(source.domain)
            writer.blob(row.bytes)
        }

        var isFull: Bool { writer.bytes.count >= 64 << 10 }

        mutating func add(_ url: WebURL, _ identity: URLFingerprint, host: UInt64, refusal: SkipReason?) {
            let text = url.href.utf8
            if let refusal { writer.text(refusal.rawValue) } else { writer.byte(0) }
            writer.sortable(host)
            writer.number(text.count)
            unsafe writer.append(text.span.bytes)
            writer.sortable(identity.high)
            writer.sortable(identity.low)
            count += 1
        }

        func value(parentLog: UInt64) -> [UInt8] {
            let rest = writer.bytes
            var row = RowWriter(capacity: rest.count + 10)
            row.number(parentLog)
            unsafe row.append(rest.span.bytes)
            return row.bytes
        }
    }

    /// With the sequence in its key.
    typealias Stored = (sequence: UInt64, row: WaitingLinks)

    private static let kind: UInt8 = 6

    let value: [UInt8]
    let source: Source
    let links: [Link]
    /// What all links have in common. Its fingerprint means nothing.
    let head: FrontierRow.Head
    /// The template's fields before the parent's log row, and those after the fingerprint.
    private let before: Range<Int>
    private let after: Range<Int>

    var memoryBytes: Int { value.count + links.capacity * MemoryLayout<Link>.stride + 16 * links.count + 256 }

    /// Nil for another kind of `TransferRow`.
    init?(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        let parentLog = try reader.number()
        guard !reader.isAtEnd, try reader.byte() == Self.kind else { return nil }
        let source = Source(voter: try reader.sortable64(), domain: try reader.sortable64())
        let templateCount = try reader.count()
        let start = reader.offset
        var head = try FrontierRow.Head(try reader.part(templateCount))
        let end = reader.offset
        let field = try FrontierRow.urlField(in: bytes.extracting(start..<end))
        guard exchange(&head.parentLog, with: parentLog) == 0 else {
            throw RowError(reason: "a template with a log row", offset: start)
        }
        var links: [Link] = []
        links.reserveCapacity((bytes.byteCount - end) / 56)
        while !reader.isAtEnd {
            let refusal = try TransferRow.refusal(&reader)
            let host = try reader.sortable64()
            let count = try reader.part(try reader.count()).byteCount
            let urlStart = UInt32(reader.offset - count)
            let identity = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
            links.append(
                Link(host: host, identity: identity, start: urlStart, count: UInt32(count), refusal: refusal))
        }
        self.source = source
        self.head = head
        self.links = links
        before = start..<start + field.start - 1
        after = start + field.text.upperBound + 16..<end
        value = unsafe bytes.withUnsafeBytes { unsafe Array($0) }
    }

    /// Visits a run's rows of this kind.
    static func forEach(in store: any Store, _ visit: (Stored) throws(RowError) -> Void) throws(StoreError) {
        try TransferRow.scan(store) { sequence, value throws(RowError) in
            if let row = try WaitingLinks(value) { try visit((sequence, row)) }
            return true
        }
    }

    /// Replaces the writer's bytes with the link's `FrontierRow`.
    func write(_ link: Link, to writer: inout RowWriter) {
        let value = value
        writer.removeAll()
        unsafe writer.append(value.span.bytes.extracting(before))
        writer.number(head.parentLog)
        writer.number(Int(link.count))
        unsafe writer.append(value.span.bytes.extracting(Int(link.start)..<Int(link.start + link.count) + 16))
        unsafe writer.append(value.span.bytes.extracting(after))
    }

    func row(of link: Link) throws(RowError) -> FrontierRow {
        var writer = RowWriter()
        write(link, to: &writer)
        let bytes = writer.bytes
        return unsafe try FrontierRow(bytes.span.bytes)
    }

    /// Nil if the row is damaged.
    func url(of link: Link) -> WebURL? {
        let value = value
        return try? WebURL(utf8: value.span.extracting(Int(link.start)..<Int(link.start + link.count)))
    }
}

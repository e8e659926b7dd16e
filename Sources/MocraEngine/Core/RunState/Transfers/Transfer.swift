import MocraFastPath

/// What a page sends to joins, to steps that start once, and to approvals. Partition 0 owns their rows.
package struct StepInputs: Sendable {
    var parts: [JoinPart] = []
    var followers: [StoredStepInput] = []
    var held: [HeldInput] = []

    var isEmpty: Bool { parts.isEmpty && followers.isEmpty && held.isEmpty }
}

/// Work that one partition has committed for another. The receiver deletes its row in the batch that applies
/// it, so it is applied exactly once.
package struct Transfer: Sendable {
    package enum Content: Sendable {
        case links([FrontierStore.Found])
        case steps(StepInputs)

        var count: Int {
            switch self {
            case .links(let links): links.count
            case .steps(let steps): steps.parts.count + steps.followers.count + steps.held.count
            }
        }

        /// The first and the second half of the entries, in the order in which a receiver applies them.
        var halves: [Content] {
            var wanted = count / 2
            func take<Entry>(from entries: inout [Entry]) -> [Entry] {
                let taken = Array(entries.prefix(wanted))
                entries.removeFirst(taken.count)
                wanted -= taken.count
                return taken
            }
            switch self {
            case .links(var rest): return [.links(take(from: &rest)), .links(rest)]
            case .steps(var rest):
                let first = StepInputs(
                    parts: take(from: &rest.parts), followers: take(from: &rest.followers),
                    held: take(from: &rest.held))
                return [.steps(first), .steps(rest)]
            }
        }
    }

    let receiver: Int
    let sequence: UInt64
    let parentLog: UInt64
    let content: Content
}

/// A transfer as a row of table `queue`, the transfer outbox.
///
/// ```
/// key:   0 (1 byte) | sequence (8 bytes)
/// value: parent's log row | entries, each beginning with its kind (1 byte)
///   1, link:     refusal (text, or empty) | a `FrontierRow` (bytes)
///   2, sibling:  refusal | URL | fingerprint (16 bytes); otherwise like the link before it
///   3, part:     step | sender | rule | senders | key | value | depth | parent | laps | lineage
///   4, follower: a `StoredStepInput` (bytes)
///   5, held:     a `HeldInput` (bytes)
/// ```
/// A row whose first entry has kind 6 is `WaitingLinks`. The meta row "transfers-start" has a sequence (8
/// bytes) below which all rows are deleted.
package struct TransferRow {
    private enum Kind: UInt8 {
        case link = 1
        case sibling, part, follower, held
    }

    private static let startKey: [UInt8] = Array("transfers-start".utf8)

    let parentLog: UInt64
    package private(set) var links: [(row: FrontierRow, refusal: SkipReason?)] = []
    private(set) var steps = StepInputs()

    /// The leading 0 sets these keys apart from a message queue's, which begin with its name's length.
    package static func key(_ sequence: UInt64) -> [UInt8] { [0] + LogRow.key(sequence) }

    // MARK: Writing

    /// - Parameter row: Returns the frontier row of a link.
    package static func value(
        _ content: Transfer.Content, parentLog: UInt64, row: (FrontierStore.Candidate) -> FrontierRow
    ) -> [UInt8] {
        var writer = RowWriter(capacity: 512)
        writer.number(parentLog)
        switch content {
        case .links(let links): write(links, row: row, to: &writer)
        case .steps(let steps):
            for part in steps.parts { write(part, to: &writer) }
            for follower in steps.followers {
                writer.byte(Kind.follower.rawValue)
                writer.blob(follower.value)
            }
            for input in steps.held {
                writer.byte(Kind.held.rawValue)
                writer.blob(input.bytes)
            }
        }
        return writer.bytes
    }

    private static func write(
        _ links: [FrontierStore.Found], row: (FrontierStore.Candidate) -> FrontierRow,
        to writer: inout RowWriter
    ) {
        var template: FrontierStore.Candidate?
        for (link, refusal) in links {
            if let identity = link.identity, let template, link.isSibling(of: template) {
                writer.byte(Kind.sibling.rawValue)
                writer.text(refusal?.rawValue ?? "")
                writer.text(link.subject.url.href)
                writer.sortable(identity.high)
                writer.sortable(identity.low)
                continue
            }
            var bytes = RowWriter(capacity: 192)
            row(link).write(to: &bytes)
            writer.byte(Kind.link.rawValue)
            writer.text(refusal?.rawValue ?? "")
            writer.blob(bytes.bytes)
            template = link.subject.payload.isBare ? link : nil
        }
    }

    private static func write(_ part: JoinPart, to writer: inout RowWriter) {
        writer.byte(Kind.part.rawValue)
        writer.number(part.node)
        writer.number(part.from)
        switch part.rule {
        case .all: writer.number(0)
        case .any: writer.number(1)
        case .end: writer.number(2)
        case .count(let count): writer.number(3 + UInt64(max(0, count)))
        }
        writer.number(part.senders.count)
        for sender in part.senders { writer.number(sender) }
        writer.text(part.key)
        writer.blob(part.value)
        writer.number(part.depth)
        writer.text(part.parent?.href ?? "")
        writer.number(part.laps)
        writer.sortable(part.lineage.value)
    }

    /// Stores the number of the first remaining row, so that later scans skip the deleted ones. All rows up
    /// to `sequence` must already be in the store.
    static func storeStart(in store: any Store, through sequence: UInt64, _ batch: inout StoreBatch)
        throws(StoreError)
    {
        var first = sequence + 1
        try scan(store, from: try start(in: store)) { found, _ in
            first = min(first, found)
            return false
        }
        batch.put(.meta, startKey, LogRow.key(first))
    }

    // MARK: Reading

    /// Where a report begins its scan. RocksDB would read every deleted row on the way to the first one.
    static func start(in store: any Store) throws(StoreError) -> UInt64 {
        try store.value(.meta, startKey)?.reduce(0) { $0 << 8 | UInt64($1) } ?? 0
    }

    /// Visits a run's rows in order, until `visit` returns false.
    static func scan(
        _ store: any Store, from start: UInt64 = 0,
        _ visit: (_ sequence: UInt64, RawSpan) throws(RowError) -> Bool
    ) throws(StoreError) {
        try store.scan(.queue, from: key(start), below: key(.max), reversed: false) {
            key, value throws(StoreError) in
            do throws(RowError) {
                var reader = RowReader(key)
                _ = try reader.byte()
                return try visit(try reader.sortable64(), value)
            } catch {
                throw .corrupt(path: store.path, reason: "a waiting link: \(error)")
            }
        }
    }

    /// Errors: `RowError` for anything that `value` did not write.
    package init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        parentLog = try reader.number()
        if let waiting = try WaitingLinks(bytes) {
            for link in waiting.links { links.append((try waiting.row(of: link), link.refusal)) }
            return
        }
        while !reader.isAtEnd {
            switch Kind(rawValue: try reader.byte()) {
            case .link:
                let refusal = try Self.refusal(&reader)
                links.append((try FrontierRow(try reader.part(try reader.count())), refusal))
            case .sibling:
                let refusal = try Self.refusal(&reader)
                guard var row = links.last?.row, let url = try Self.url(&reader) else {
                    throw RowError(reason: "an incomplete link", offset: reader.offset)
                }
                row.request.url = url
                row.identity = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
                links.append((row, refusal))
            case .part: steps.parts.append(try Self.part(&reader))
            case .follower: steps.followers.append(try StoredStepInput(try reader.part(try reader.count())))
            case .held: steps.held.append(try HeldInput(try reader.part(try reader.count())))
            case nil: throw RowError(reason: "an unknown kind of entry", offset: reader.offset - 1)
            }
        }
    }

    private static func part(_ reader: inout RowReader) throws(RowError) -> JoinPart {
        let (node, from) = (try reader.count(), try reader.count())
        let rule: JoinRule =
            switch try reader.number() {
            case 0: .all
            case 1: .any
            case 2: .end
            case let code: .count(Int(clamping: code - 3))
            }
        var senders: [Int] = []
        for _ in 0..<(try reader.count()) { senders.append(try reader.count()) }
        return JoinPart(
            node: node, from: from, rule: rule, senders: senders, key: try reader.text(),
            value: try reader.blob(), depth: try reader.count(), parent: try url(&reader),
            laps: try reader.count(), lineage: Lineage(value: try reader.sortable64()))
    }

    static func refusal(_ reader: inout RowReader) throws(RowError) -> SkipReason? {
        let name = try reader.text()
        guard !name.isEmpty else { return nil }
        guard let reason = SkipReason(rawValue: name) else {
            throw RowError(reason: "an unknown reason", offset: reader.offset)
        }
        return reason
    }

    private static func url(_ reader: inout RowReader) throws(RowError) -> WebURL? {
        let text = try reader.text()
        do {
            return text.isEmpty ? nil : try WebURL(text)
        } catch {
            throw RowError(reason: "an invalid URL", offset: reader.offset)
        }
    }
}

import MocraFastPath

/// The kinds of row in a run's `HostIndex`. Their keys in table `meta` begin with `~` and this letter. The
/// prefix is short, because a batch merges repeated writes by a key's first eight bytes.
package enum IndexRow: Unicode.Scalar {
    case domain = "d"
    case held = "h"
    case mark = "m"
    case queue = "q"
    case totals = "s"
    case top = "t"
    case waiting = "w"

    private static let first: UInt8 = UInt8(ascii: "~")

    func key(_ rest: (inout RowWriter) -> Void = { _ in }) -> [UInt8] {
        var writer = RowWriter(capacity: 32)
        writer.byte(Self.first)
        writer.byte(UInt8(ascii: rawValue))
        rest(&writer)
        return writer.bytes
    }

    /// Deletes the whole index. The run's next start builds it again.
    package static func deleteAll(_ batch: inout StoreBatch) {
        batch.deleteRange(.meta, from: [first], below: [first + 1])
    }

    /// Visits rows of this kind until `visit` returns false. It gets their keys without the prefix.
    func scan(
        _ store: any Store, from start: [UInt8]? = nil, below end: [UInt8]? = nil,
        _ visit: (RawSpan, RawSpan) throws(RowError) -> Bool
    ) throws(StoreError) {
        let end = end ?? [Self.first, UInt8(ascii: rawValue) + 1]
        try store.scan(.meta, from: start ?? key(), below: end, reversed: false) {
            key, value throws(StoreError) in
            do throws(RowError) {
                return try visit(key.extracting(droppingFirst: 2), value)
            } catch {
                throw Self.corrupt(store, "\(error)")
            }
        }
    }

    static func read<Row>(_ key: [UInt8], in store: any Store, _ decode: (RawSpan) throws(RowError) -> Row)
        throws(StoreError) -> Row?
    {
        guard let value = try store.value(.meta, key) else { return nil }
        do throws(RowError) {
            return unsafe try decode(value.span.bytes)
        } catch {
            throw corrupt(store, "\(error)")
        }
    }

    static func corrupt(_ store: any Store, _ reason: String) -> StoreError {
        .corrupt(
            path: store.path, reason: "the index of hosts: \(reason); `mocra rebuild` repairs it")
    }
}

/// The row of a host that has queued URLs.
///
/// ```
/// "~q" | host key (8 bytes): name | URLs | bucket and ticket, or `HoldReason` and rules (1 and 8 bytes)
/// "~w" | bucket (1 byte) | ticket (8 bytes) | host key: empty, or `WaitingOrder.Host.smallDomain`
/// "~h" | first byte of the host key | rules (8 bytes) | host key: empty
/// ```
package struct HostQueue: Sendable, Equatable {
    enum Position: Sendable, Equatable {
        /// See `WaitingOrder`.
        case waiting(bucket: UInt8, ticket: UInt64)
        /// `rules` is a digest of settings under which the reason applies.
        case held(HoldReason, rules: UInt64)

        func key(of host: UInt64) -> [UInt8] {
            let (kind, group, number): (IndexRow, UInt8, UInt64) =
                switch self {
                case .waiting(let bucket, let ticket): (.waiting, bucket, ticket)
                case .held(_, let rules): (.held, KeyLayout.shard(ofHostKey: host), rules)
                }
            return kind.key { key in
                key.byte(group)
                key.sortable(number)
                key.sortable(host)
            }
        }
    }

    let name: String
    var count: Int = 0
    var position: Position

    package var hold: HoldReason? { if case .held(let reason, _) = position { reason } else { nil } }

    static func key(_ host: UInt64) -> [UInt8] { IndexRow.queue.key { $0.sortable(host) } }

    var bytes: [UInt8] {
        var writer = RowWriter(capacity: 64)
        writer.text(name)
        writer.number(count)
        switch position {
        case .waiting(let bucket, let ticket):
            writer.byte(bucket)
            writer.sortable(ticket)
        case .held(let reason, let rules):
            writer.byte(reason.rawValue)
            writer.sortable(rules)
        }
        return writer.bytes
    }
}

extension HostQueue {
    init(_ bytes: RawSpan) throws(RowError) {
        var reader = RowReader(bytes)
        name = try reader.text()
        count = try reader.share()
        let (group, number) = (try reader.byte(), try reader.sortable64())
        guard count > 0, group <= WaitingOrder.paused || HoldReason(rawValue: group) != nil else {
            throw RowError(reason: "a host's count or position is out of range", offset: 0)
        }
        position =
            HoldReason(rawValue: group).map { .held($0, rules: number) }
            ?? .waiting(bucket: group, ticket: number)
    }

    package static func stored(_ host: UInt64, in store: any Store) throws(StoreError) -> HostQueue? {
        try IndexRow.read(key(host), in: store) { bytes throws(RowError) in try HostQueue(bytes) }
    }

    /// The next thousand rows in a range of host keys.
    static func stored(_ hosts: ClosedRange<UInt64>, in store: any Store) throws(StoreError)
        -> (rows: [(host: UInt64, queue: HostQueue)], rest: ClosedRange<UInt64>?)
    {
        var rows: [(host: UInt64, queue: HostQueue)] = []
        var rest: ClosedRange<UInt64>?
        try IndexRow.queue.scan(store, from: key(hosts.lowerBound), below: key(hosts.upperBound) + [0]) {
            key, value throws(RowError) in
            var reader = RowReader(key)
            let host = try reader.sortable64()
            if rows.count < 1_000 {
                rows.append((host, try HostQueue(value)))
            } else {
                rest = host...hosts.upperBound
            }
            return rest == nil
        }
        return (rows, rest)
    }
}

/// Caches the rows that a partition changes. A row stays at least until its batch is written.
struct RowCache<Row: AnyObject> {
    private static var generationMax: Int { 8_192 }

    private var young: [UInt64: Row] = [:]
    private var old: [UInt64: Row] = [:]
    private var trimmedIn: UInt64?

    mutating func row(_ key: UInt64) -> Row? {
        if let row = young[key] { return row }
        guard let row = old.removeValue(forKey: key) else { return nil }
        young[key] = row
        return row
    }

    mutating func insert(_ row: Row, _ key: UInt64) { young[key] = row }

    /// Call it once all changed rows are in the batch.
    mutating func trim(_ batch: borrowing StoreBatch) {
        guard young.count >= Self.generationMax, trimmedIn != batch.generation else { return }
        old = exchange(&young, with: [:])
        trimmedIn = batch.generation
    }
}

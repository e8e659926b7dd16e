import Glibc
import MocraFastPath

/// A stored priority queue of the hosts that have queued URLs: by *bucket*, their domain's coarse rank, and
/// then by *ticket*, their time of arrival. The last bucket has the paused hosts, by the time they are due.
///
/// Taking a host only advances its bucket's cursor, which is in memory. A kill therefore loses no host, and a
/// read never passes the deleted rows before the cursor again.
struct WaitingOrder {
    struct Host {
        let key: UInt64
        let bucket: UInt8
        /// Set for a `SmallHost`: its domain, or empty if it stands for that.
        let smallDomain: String?
    }

    static let paused: UInt8 = 96
    /// An operator may end a longer pause early.
    private static let pauseMsMax: Int = 600_000

    /// By bucket, the last ticket and host that were taken.
    private var cursors: [UInt8: (ticket: UInt64, host: UInt64)] = [:]
    /// A bit for each bucket that may have hosts behind its cursor.
    private var filled: UInt128 = (2 << UInt128(WaitingOrder.paused)) - 1
    private var ticket: UInt64 = 0

    var hasMore: Bool { filled != 0 }

    private static var nowUs: UInt64 { UInt64(max(0, WallClockInstant.now().milliseconds)) * 1_000 }

    /// Each bucket covers a factor of 1.4, so that few votes move a host.
    static func bucket(rank: Float) -> UInt8 {
        UInt8(min(max(0, 2 * log2f(rank) + 32), Float(paused - 1)))
    }

    /// The position behind a bucket's other hosts.
    mutating func last(in bucket: UInt8) -> HostQueue.Position {
        .waiting(bucket: bucket, ticket: nextTicket(in: bucket))
    }

    mutating func nextTicket(in bucket: UInt8) -> UInt64 {
        ticket = max(ticket + 1, Self.nowUs)
        filled |= 1 << UInt128(bucket)
        return ticket
    }

    mutating func paused(forMs ms: Int) -> HostQueue.Position {
        let due = Self.nowUs + UInt64(min(ms, Self.pauseMsMax)) * 1_000
        filled |= 1 << UInt128(Self.paused)
        if isTaken(0, bucket: Self.paused, ticket: due) { cursors[Self.paused] = (due - 1, .max) }
        return .waiting(bucket: Self.paused, ticket: due)
    }

    func isTaken(_ host: UInt64, bucket: UInt8, ticket: UInt64) -> Bool {
        cursors[bucket].map { (ticket, host) <= $0 } ?? false
    }

    /// Takes the paused hosts that are due, and then the first waiting ones. Hosts that are still paused come
    /// last, and then wait in memory. All positions must have been written.
    mutating func take(_ count: Int, from store: any Store, isOwn: (UInt64) -> Bool) throws(StoreError)
        -> (due: [UInt64], first: [Host])
    {
        let due = try take(count, of: Self.paused, through: Self.nowUs, store, isOwn).map(\.key)
        var first: [Host] = []
        while first.count < count, hasMore {
            let bucket = UInt8(filled.trailingZeroBitCount)
            first += try take(count - first.count, of: bucket, through: .max, store, isOwn)
        }
        return (due, first)
    }

    private mutating func take(
        _ count: Int, of bucket: UInt8, through ticketMax: UInt64, _ store: any Store,
        _ isOwn: (UInt64) -> Bool
    ) throws(StoreError) -> [Host] {
        guard filled >> UInt128(bucket) & 1 == 1 else { return [] }
        var cursor = cursors[bucket] ?? (0, 0)
        var hosts: [Host] = []
        var isAtEnd = true
        let start =
            HostQueue.Position.waiting(bucket: bucket, ticket: cursor.ticket).key(of: cursor.host) + [0]
        try IndexRow.waiting.scan(store, from: start, below: IndexRow.waiting.key { $0.byte(bucket + 1) }) {
            key, value throws(RowError) in
            var reader = RowReader(key)
            _ = try reader.byte()
            let next = (ticket: try reader.sortable64(), host: try reader.sortable64())
            isAtEnd = hosts.count < count && next.ticket <= ticketMax
            guard isAtEnd else { return false }
            cursor = next
            guard isOwn(next.host) else { return true }
            var small = RowReader(value)
            hosts.append(
                Host(key: next.host, bucket: bucket, smallDomain: value.isEmpty ? nil : try small.text()))
            return true
        }
        if bucket != Self.paused {
            // Another partition, or a clock that was ahead, may have given out later tickets.
            ticket = max(ticket, cursor.ticket)
            if isAtEnd { cursor = (ticket, .max) }
        }
        cursors[bucket] = cursor
        if isAtEnd { filled &= ~(1 << UInt128(bucket)) }
        return hosts
    }
}

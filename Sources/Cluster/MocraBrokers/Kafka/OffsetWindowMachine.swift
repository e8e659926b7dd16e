/// What a group has committed for one partition.
///
/// Kafka commits a single offset, which cannot pass a message that is still in progress. The commit's
/// metadata therefore lists the unacknowledged offsets, so that the next owner skips the finished ones.
struct OffsetCheckpoint: Equatable {
    /// The broker accepts 4,096 bytes of metadata by default. `CommitLimitMachine` adapts to a lower limit.
    static let pendingMax = 1_600
    /// Up to this many offsets are written in decimal, the format that earlier versions read. They always
    /// fit, since an offset has at most 19 digits.
    private static let plainMax: Int = 200
    private static let tag = "mocra1"
    private static let compactTag: String = "mocra1d"
    private static let bytesMax: Int = 4_000

    /// Every message below this offset is acknowledged, except those in `pending`.
    let next: Int64
    /// In ascending order.
    let pending: [Int64]

    /// Beyond `limit` pending offsets, the checkpoint forgets which later messages are acknowledged.
    init(next: Int64, pending: [Int64], limit: Int = pendingMax) {
        var (limit, bytes) = (min(limit, pending.count), 0)
        // Lower the limit further if the encoded `metadata` would exceed `bytesMax`.
        for index in pending.indices.prefix(limit).dropFirst() where limit > Self.plainMax {
            bytes += 1 + (64 - (pending[index] - pending[index - 1]).leadingZeroBitCount + 4) / 5
            if bytes > Self.bytesMax { limit = min(limit, index) }
        }
        self.next = pending.count > limit ? pending[limit] : next
        self.pending = Array(pending.prefix(limit))
    }

    /// Ignores metadata that another program wrote, or that does not match the offset.
    init(offset: Int64, metadata: String) {
        let words = metadata.split(separator: " ")
        let isCompact = words.first == Self.compactTag[...]
        var numbers = words.dropFirst().compactMap { Int64($0, radix: isCompact ? 32 : 10) }
        // An overflow fails the check of their order.
        for index in numbers.indices.dropFirst() where isCompact { numbers[index] &+= numbers[index - 1] }
        guard isCompact || words.first == Self.tag[...], numbers.count == words.count - 1,
            numbers.first == offset,
            let next = numbers.last, zip(numbers, numbers.dropFirst()).allSatisfy(<)
        else {
            self.init(next: offset, pending: [])
            return
        }
        self.init(next: next, pending: numbers.dropLast())
    }

    /// The offset to commit: the end of the acknowledged prefix.
    var offset: Int64 { pending.first ?? next }

    /// `mocra1 PENDING… NEXT`, or nothing if the offset says it all. A long list begins with `mocra1d`, and
    /// has the differences between those numbers in base 32.
    var metadata: String {
        guard !pending.isEmpty else { return "" }
        let numbers = pending + [next]
        let words =
            pending.count <= Self.plainMax
            ? [Self.tag] + numbers.map { String($0) }
            : [Self.compactTag] + zip([0] + numbers, numbers).map { String($1 - $0, radix: 32) }
        return words.joined(separator: " ")
    }

    /// How many of the stored messages are not acknowledged.
    func lag(in stored: Range<Int64>) -> Int64 {
        // An offset beyond the end belongs to an earlier topic of this name, and the group starts over.
        guard offset <= stored.upperBound else { return Int64(stored.count) }
        return Int64(pending.count(where: stored.contains))
            + max(0, stored.upperBound - max(next, stored.lowerBound))
    }
}

/// Tracks the unacknowledged messages of one assigned partition.
struct OffsetWindowMachine {
    enum Verdict: Equatable {
        case deliver(isRedelivered: Bool)
        /// An earlier owner acknowledged it.
        case skip
    }

    /// The offset that the next message should have, or nil if the group has no position yet.
    private(set) var expected: Int64?
    private var held: Set<Int64> = []
    /// What an earlier owner left unacknowledged, and this one has not received yet.
    private var inherited: ArraySlice<Int64>
    private let inheritedNext: Int64

    init(_ checkpoint: OffsetCheckpoint?) {
        expected = checkpoint?.offset
        inherited = checkpoint?.pending[...] ?? []
        inheritedNext = checkpoint?.next ?? 0
    }

    var inFlight: Int { held.count }

    var checkpoint: OffsetCheckpoint? {
        expected.map { OffsetCheckpoint(next: max($0, inheritedNext), pending: held.sorted() + inherited) }
    }

    /// Records a fetched message, and decides whether to deliver it. Offsets must ascend.
    mutating func receive(_ offset: Int64) -> Verdict {
        expected = offset + 1
        inherited = inherited.drop { $0 < offset }
        if offset < inheritedNext {
            guard inherited.first == offset else { return .skip }
            inherited.removeFirst()
        }
        held.insert(offset)
        return .deliver(isRedelivered: offset < inheritedNext)
    }

    /// The partition has no further message below `end`, though it may have transaction markers.
    mutating func reach(end: Int64) {
        expected = end
        inherited = inherited.drop { $0 < end }
    }

    mutating func acknowledge(_ offset: Int64) { held.remove(offset) }
}

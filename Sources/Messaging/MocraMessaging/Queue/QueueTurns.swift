/// The order in which lanes are served.
///
/// Every `stride`-th turn is reserved for one of the lower lanes, in rotation. All other turns, and reserved
/// turns whose lane is empty, go to the first non-empty lane. A lane that is never empty gets at least one of
/// every `stride * (lanes - 1)` turns.
@usableFromInline
struct QueueTurns: Sendable, Equatable {
    @usableFromInline let lanes: Int
    @usableFromInline let stride: Int
    /// Turns before the next reserved one.
    @usableFromInline var left: Int
    /// The lane that gets the next reserved turn.
    @usableFromInline var reserved = 1

    @inlinable
    init(lanes: Int, stride: Int) {
        self.lanes = lanes
        self.stride = stride
        left = stride - 1
    }

    /// The lane that gets this turn. Bit n of `occupied` marks lane n as non-empty; one bit must be set.
    @inlinable
    func lane(occupied: UInt64) -> Int {
        if lanes > 1 && left == 0 && occupied & (1 << UInt64(reserved)) != 0 { return reserved }
        return occupied.trailingZeroBitCount
    }

    /// The number of consecutive turns that lane gets, provided that `occupied` does not change.
    @inlinable var run: Int { lanes == 1 ? .max : max(left, 1) }

    /// Consumes `count` turns, at most `run`.
    @inlinable
    mutating func advance(by count: Int = 1) {
        if lanes == 1 { return }
        if left > 0 {
            left -= count
        } else {
            left = stride - 1
            reserved = reserved + 1 < lanes ? reserved + 1 : 1
        }
    }
}

import Glibc
import Synchronization

/// Generates UUIDv7 identifiers from the system's clock and random numbers.
///
/// Isolation: any thread. One generator's identifiers increase with each call. Those of different generators
/// are ordered only by millisecond.
public final class UUIDv7Generator: Sendable {
    private let machine = Guarded(UUIDv7Machine())

    /// Creates a generator with its own monotonic sequence.
    public init() {}

    /// The next identifier. Complexity: O(1), one call for the time and two for random numbers.
    public func next() -> UUIDv7 {
        var random = SystemRandomNumberGenerator()
        let words = (random.next(), random.next())
        return machine.withLock { $0.next(milliseconds: Self.milliseconds(), random: words) }
    }

    private static func milliseconds() -> UInt64 {
        var time = timespec()
        let result = unsafe clock_gettime(CLOCK_REALTIME, &time)
        precondition(result == 0, "CLOCK_REALTIME can always be read (clock_gettime(2))")
        return UInt64(max(0, time.tv_sec)) * 1000 + UInt64(time.tv_nsec) / 1_000_000
    }
}

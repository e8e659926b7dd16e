import MocraFastPath

/// Names one run: 128 random bits.
public struct RunIdentifier: Sendable, Hashable, CustomStringConvertible {
    public let high: UInt64
    public let low: UInt64

    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// A new identifier from `generator`.
    public init(using generator: inout some RandomNumberGenerator) {
        self.init(high: generator.next(), low: generator.next())
    }

    /// 32 hexadecimal digits, the high word first.
    public var description: String { high.hexadecimal + low.hexadecimal }
}

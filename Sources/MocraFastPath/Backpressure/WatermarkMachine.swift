// When a queue is too full and when it has room again: two marks with a gap between them.
// Must not know what is queued, or who is slowed down.

/// High and low watermarks, by count and by bytes, with hysteresis.
///
/// At a high mark of either kind the queue is under pressure; it is relieved once both kinds are down at
/// their low marks. Between the marks nothing changes, so a queue that hovers around one mark does not switch
/// its producers on and off with every message. Each action differs from the one before it.
///
/// Source: the high and low watermarks of the System V STREAMS flow control (UNIX System V Release 4,
/// Programmer's Guide: STREAMS, "Flow Control").
public struct WatermarkMachine: Sendable, Equatable {
    /// What its owner may choose.
    public struct Configuration: Sendable, Equatable {
        /// So many messages are too many, at least 1.
        public var messagesHigh: Int
        /// So few are few enough, 0 or more and below `messagesHigh`.
        public var messagesLow: Int
        /// So many bytes are too many, at least 1.
        public var bytesHigh: Int
        /// So few are few enough, 0 or more and below `bytesHigh`.
        public var bytesLow: Int

        /// Low marks that are not given are half of the high ones. `Int.max` never puts pressure on.
        public init(
            messagesHigh: Int, messagesLow: Int? = nil, bytesHigh: Int = .max, bytesLow: Int? = nil
        ) {
            self.messagesHigh = messagesHigh
            self.messagesLow = messagesLow ?? messagesHigh / 2
            self.bytesHigh = bytesHigh
            self.bytesLow = bytesLow ?? bytesHigh / 2
            precondition(self.messagesLow >= 0 && self.messagesLow < messagesHigh, "requires 0 <= low < high")
            precondition(self.bytesLow >= 0 && self.bytesLow < bytesHigh, "requires 0 <= low < high")
        }
    }

    /// What the owner of the queue is to do.
    public enum Action: Sendable, Equatable {
        /// Slow the producers down.
        case pressured
        /// Let them go on.
        case relieved
    }

    /// What it was made with.
    public let configuration: Configuration
    /// Between `pressured` and `relieved`.
    public private(set) var isPressured = false

    /// Relieved, as an empty queue is.
    public init(_ configuration: Configuration) {
        self.configuration = configuration
    }

    /// The queue now holds so much; nil: go on as before.
    ///
    /// Complexity: O(1).
    public mutating func level(messages: Int, bytes: Int) -> Action? {
        if isPressured {
            guard messages <= configuration.messagesLow, bytes <= configuration.bytesLow else { return nil }
            isPressured = false
            return .relieved
        }
        guard messages >= configuration.messagesHigh || bytes >= configuration.bytesHigh else { return nil }
        isPressured = true
        return .pressured
    }
}

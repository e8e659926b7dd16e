/// High and low watermarks, by count and by bytes, with hysteresis.
///
/// A queue becomes pressured when its message count or its bytes reach the high watermark. It is relieved
/// when both have fallen to their low watermarks. The gap keeps a queue that hovers near one mark from
/// toggling its producers with every message. The two actions always alternate.
///
/// Source: the high and low watermarks of the System V STREAMS flow control (UNIX System V Release 4,
/// Programmer's Guide: STREAMS, "Flow Control").
public struct WatermarkMachine: Sendable, Equatable {
    /// The watermarks. A low one outside its range is clamped.
    public struct Configuration: Sendable, Equatable {
        /// The message count at which pressure starts, at least 1.
        public var messagesHigh: Int
        /// The message count at which pressure can end, 0 or more and below `messagesHigh`.
        public var messagesLow: Int
        /// The byte count at which pressure starts, at least 1.
        public var bytesHigh: Int
        /// The byte count at which pressure can end, 0 or more and below `bytesHigh`.
        public var bytesLow: Int

        /// Each low watermark defaults to half of the high one. A high watermark of `Int.max` is never
        /// reached.
        public init(
            messagesHigh: Int, messagesLow: Int? = nil, bytesHigh: Int = .max, bytesLow: Int? = nil
        ) {
            self.messagesHigh = messagesHigh
            self.messagesLow = messagesLow ?? messagesHigh / 2
            self.bytesHigh = bytesHigh
            self.bytesLow = bytesLow ?? bytesHigh / 2
            normalize()
        }

        mutating func normalize() {
            precondition(messagesHigh >= 1 && bytesHigh >= 1, "messagesHigh and bytesHigh must be at least 1")
            messagesLow = messagesLow.clamped(to: 0...messagesHigh - 1)
            bytesLow = bytesLow.clamped(to: 0...bytesHigh - 1)
        }
    }

    /// What the queue's owner must do.
    public enum Action: Sendable, Equatable {
        /// Slow the producers down.
        case pressured
        /// Resume the producers.
        case relieved
    }

    /// The machine's configuration.
    public let configuration: Configuration
    /// Whether the last action was `pressured`.
    public private(set) var isPressured = false

    /// Creates a machine that is not pressured.
    public init(_ configuration: Configuration) {
        // The properties may have changed since the configuration was created.
        var configuration = configuration
        configuration.normalize()
        self.configuration = configuration
    }

    /// Reports the queue's current size. Returns an action if the pressure state changed.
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

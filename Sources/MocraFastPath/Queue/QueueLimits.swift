// What a queue is told and what it answers: its bounds, its policy when full, refusals, counters.
// Must not know how elements are kept.

/// The bounds of a queue, its lanes and its watermarks.
public struct QueueLimits: Sendable, Equatable {
    /// Elements in the queue at most, at least 1.
    public var messagesMax: Int
    /// Bytes in the queue at most, at least 1. The queue's `size` counts them; without one nothing counts.
    public var bytesMax: Int
    /// Lanes, 1 to 64. Lane 0 goes first.
    public var lanes: Int
    /// Every so many elements one is taken from a lower lane, each of them in its turn; at least 2.
    ///
    /// So a lane that has elements gives at least one of any `laneStride * (lanes - 1)` that are taken, and
    /// lane 0 at least `laneStride - 1` of any `laneStride`. Otherwise the first lane that has some gives.
    public var laneStride: Int
    /// The queue is pressured from this part of `messagesMax` or of `bytesMax` on, above 0, at most 1.
    public var highWatermark: Double
    /// It is so until both messages and bytes are down to this part again, at least 0, below `highWatermark`.
    public var lowWatermark: Double

    /// One lane, no bound on bytes, pressure from three quarters down to half.
    @inlinable
    public init(
        messagesMax: Int, bytesMax: Int = .max, lanes: Int = 1, laneStride: Int = 8,
        highWatermark: Double = 0.75, lowWatermark: Double = 0.5
    ) {
        self.messagesMax = messagesMax
        self.bytesMax = bytesMax
        self.lanes = lanes
        self.laneStride = laneStride
        self.highWatermark = highWatermark
        self.lowWatermark = lowWatermark
    }

    @inlinable
    func check() {
        precondition(messagesMax > 0 && bytesMax > 0, "messagesMax and bytesMax must be positive")
        precondition((1...64).contains(lanes), "a queue must have 1 to 64 lanes")
        precondition(laneStride > 1, "laneStride must be greater than 1")
        precondition(
            highWatermark > 0 && highWatermark <= 1 && lowWatermark >= 0 && lowWatermark < highWatermark,
            "0 <= low watermark < high watermark <= 1")
    }
}

/// What becomes of an element for which there is no room.
public enum QueueOverflow: String, Sendable, CaseIterable {
    /// Its sender waits.
    case wait = "queue"
    /// It is handed back.
    case reject
    /// Others make room: the oldest of the lowest lane first, none of a lane above its own.
    case shed
}

/// Why an element was not taken.
public enum QueueRefusal: String, Error, Sendable, CaseIterable {
    /// There is no room now, or others wait for it.
    case full
    /// It is larger than all of the queue's bytes: it never fits.
    case tooLarge
    /// The queue takes nothing any more.
    case closed
    /// The sending task was cancelled while it waited for room.
    case cancelled
}

extension QueueRefusal: CustomStringConvertible {
    public var description: String {
        switch self {
        case .full: "the queue is full: the element was not sent"
        case .tooLarge: "the element exceeds the queue's byte limit: it was not sent"
        case .closed: "the queue is closed: nothing more can be sent to it"
        case .cancelled: "cancelled while waiting for queue capacity: the element was not sent"
        }
    }
}

/// An element that was handed back to its sender, and why.
public struct Refused<Element: ~Copyable>: ~Copyable {
    /// Why it was not taken.
    public let reason: QueueRefusal
    /// What was not taken.
    public var element: Element

    @inlinable
    init(_ element: consuming Element, _ reason: QueueRefusal) {
        self.element = element
        self.reason = reason
    }

    /// What is left in `slot` after a try that ended with `reason`; nil after one that went well.
    @inlinable
    init?(_ slot: inout Element?, _ reason: QueueRefusal?) {
        guard let reason, let element = slot.take() else { return nil }
        self.init(element, reason)
    }

    /// The element, for another try or another place.
    @inlinable
    public consuming func take() -> Element { element }
}

extension Refused: Sendable where Element: Sendable & ~Copyable {}

/// How much of a batch was sent.
public struct QueueSent: Sendable, Equatable {
    /// How many were sent, from the first on.
    public var count: Int
    /// Why the next one was not; nil when all were sent.
    public var refusal: QueueRefusal?

    /// What a batch came to.
    @inlinable
    public init(count: Int, refusal: QueueRefusal?) {
        self.count = count
        self.refusal = refusal
    }
}

/// What a queue has seen since it was made.
///
/// At all times `sentCount` is `receivedCount`, `shedCount` and what is in the queue together.
public struct QueueStatistics: Sendable, Equatable {
    /// The most elements that ever were in the queue.
    public var depthMessagesMax = 0
    /// The most bytes that ever were in the queue.
    public var depthBytesMax = 0
    /// Elements taken from senders.
    public var sentCount = 0
    /// Elements given to receivers.
    public var receivedCount = 0
    /// Elements dropped to make room, and handed to the sender that needed it.
    public var shedCount = 0
    /// Elements handed back to their sender, each time.
    public var refusedCount = 0
    /// Sends that had to wait for room.
    public var sendWaitCount = 0
    /// Receives that had to wait for an element.
    public var receiveWaitCount = 0
    /// How often the queue became pressured.
    public var pressuredCount = 0

    /// All at nought.
    @inlinable
    public init() {}
}

// A queue's limits, overflow policies, refusals and counters.

/// The bounds of a queue, its lanes and its watermarks.
public struct QueueLimits: Sendable, Equatable {
    /// The maximum number of elements, at least 1. Pass `.max` to limit only the bytes.
    ///
    /// Their slots are allocated once, unless they would take over 64 MiB. They then grow on demand.
    public var messagesMax: Int
    /// The maximum total size in bytes, at least 1. It applies only if the queue has a `size` function.
    public var bytesMax: Int
    /// The number of priority lanes, 1 to 64. Lane 0 has the highest priority.
    public var lanes: Int
    /// Prevents starvation: every `laneStride`-th element comes from a lower lane, in rotation. At least 2.
    ///
    /// All other elements come from the highest-priority non-empty lane. A non-empty lane thus supplies at
    /// least one of every `laneStride * (lanes - 1)` elements, and lane 0 at least `laneStride - 1` of every
    /// `laneStride`.
    public var laneStride: Int
    /// The fraction of `messagesMax` or `bytesMax` at which pressure starts, above 0 and at most 1.
    public var highWatermark: Double
    /// The fraction to which both must fall for pressure to end, at least 0.
    ///
    /// If it is not below `highWatermark`, pressure ends as soon as the queue is below that.
    public var lowWatermark: Double

    /// Creates limits. The defaults are one lane, no byte limit, and watermarks of 75% and 50%.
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
        precondition(highWatermark > 0 && highWatermark <= 1, "highWatermark must be above 0 and at most 1")
        precondition(lowWatermark >= 0, "lowWatermark must be 0 or more")
    }
}

/// What to do with an element when the queue is full.
public enum QueueOverflow: String, Sendable, CaseIterable {
    /// Its sender waits.
    case wait = "queue"
    /// The element is returned to its sender.
    case reject
    /// Other elements are evicted, oldest of the lowest lane first, but none from a higher-priority lane.
    case shed
}

/// Why an element was not taken.
public enum QueueRefusal: String, Error, Sendable, CaseIterable {
    /// The queue is full, or other senders are already waiting.
    case full
    /// The element exceeds `bytesMax`, so it can never fit.
    case tooLarge
    /// The queue is closed.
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
    /// The refused element.
    public var element: Element

    @inlinable
    init(_ element: consuming Element, _ reason: QueueRefusal) {
        self.element = element
        self.reason = reason
    }

    /// Takes the element from `slot` if `reason` is set. Returns nil after a successful send.
    @inlinable
    init?(_ slot: inout Element?, _ reason: QueueRefusal?) {
        guard let reason, let element = slot.take() else { return nil }
        self.init(element, reason)
    }

    /// Returns the element, for example to send it again.
    @inlinable
    public consuming func take() -> Element { element }
}

extension Refused: Sendable where Element: Sendable & ~Copyable {}

/// How much of a batch was sent.
public struct QueueSent: Sendable, Equatable {
    /// The number of leading elements that were sent.
    public var count: Int
    /// Why the next element was refused, or nil if all were sent.
    public var refusal: QueueRefusal?

    /// Creates a batch result.
    @inlinable
    public init(count: Int, refusal: QueueRefusal?) {
        self.count = count
        self.refusal = refusal
    }
}

/// A queue's counters since its creation.
///
/// `sentCount` always equals `receivedCount` + `shedCount` + the current number of elements.
public struct QueueStatistics: Sendable, Equatable {
    /// The most elements that ever were in the queue.
    public var depthMessagesMax = 0
    /// The most bytes that ever were in the queue.
    public var depthBytesMax = 0
    /// Elements taken from senders.
    public var sentCount = 0
    /// Elements given to receivers.
    public var receivedCount = 0
    /// Elements evicted by shedding sends.
    public var shedCount = 0
    /// Refusals. An element that is refused twice counts twice.
    public var refusedCount = 0
    /// Sends that had to wait for room.
    public var sendWaitCount = 0
    /// Receives that had to wait for an element.
    public var receiveWaitCount = 0
    /// How often the queue became pressured.
    public var pressuredCount = 0

    /// Creates statistics with all counts at zero.
    @inlinable
    public init() {}
}

// What goes through a message queue and what comes out: messages, leases, depth, refusals.
// Must not know how messages are kept.

package import MocraFastPath

/// Which of a queue's messages goes first. Three, since a broker has a topic for each.
package enum QueueLane: UInt8, Sendable, CaseIterable, Comparable {
    case high
    case normal
    case low

    /// The lane of an envelope's priority, where 0 is normal and what is higher goes first.
    package init(priority: Int16) {
        self = priority > 0 ? .high : priority < 0 ? .low : .normal
    }

    package static func < (left: QueueLane, right: QueueLane) -> Bool { left.rawValue < right.rawValue }
}

/// A message: bytes with an identity.
package struct QueueMessage: Sendable, Hashable {
    /// Its publisher's name for it; a broker drops what it was given twice by it. The queue does not.
    package var id: UUIDv7
    package var body: [UInt8]
    package var lane: QueueLane
    /// Not handed out earlier; 0: at once. Units: milliseconds since 1970.
    package var notBeforeMs: UInt64

    package init(id: UUIDv7, body: [UInt8], lane: QueueLane = .normal, notBeforeMs: UInt64 = 0) {
        self.id = id
        self.body = body
        self.lane = lane
        self.notBeforeMs = notBeforeMs
    }
}

/// The right to work on a message for a while: which one, and the how-manieth time.
package struct QueueLease: Sendable, Hashable {
    var slot: Int32
    var generation: UInt32
    /// Times the message was handed out, this one included.
    package var deliveries: UInt32
}

/// A message that was handed out.
package struct LeasedMessage: Sendable, Hashable {
    package var lease: QueueLease
    package var message: QueueMessage
    /// It was handed out as often as it may be: whoever has it now makes a dead letter of it, and
    /// acknowledges it.
    package var isExhausted: Bool

    /// Times it was handed out, this one included.
    package var deliveries: Int { Int(lease.deliveries) }
}

/// What became of a negative acknowledgement.
package enum QueueRetry: Sendable, Hashable {
    /// It is handed out again after so long.
    case again(afterMs: Int)
    /// It was handed out as often as it may be. It stays leased until it is acknowledged, which the caller
    /// does once there is a dead letter; otherwise it comes again, marked as exhausted.
    case exhausted
    /// Somebody else has it, or it is done.
    case stale
}

/// What is in a queue now.
package struct QueueDepth: Sendable, Hashable {
    /// To be handed out at once.
    package var ready = 0
    /// Handed out, neither acknowledged nor run out.
    package var leased = 0
    /// To be handed out later.
    package var delayed = 0
    /// Of all their bodies.
    package var bytes = 0

    package var messages: Int { ready + leased + delayed }

    package init() {}
}

/// Why a queue did not do what it was asked.
package enum QueueError: Error, Sendable, Equatable, CustomStringConvertible {
    /// There is no room, and the queue's policy is to say so.
    case full(queue: String)
    /// It is larger than the whole queue may be: it never fits.
    case tooLarge(queue: String, bytes: Int, bytesMax: Int)
    /// The queue was closed.
    case closed(queue: String)
    /// The waiting task was cancelled; nothing was published.
    case cancelled
    /// The store failed. What was not confirmed may or may not be there after the next start.
    case store(StoreError)

    package var description: String {
        switch self {
        case .full(let queue):
            "the queue \(queue) is full: publish less, consume faster, or raise channel_config.capacity or"
                + " capacity_bytes"
        case .tooLarge(let queue, let bytes, let bytesMax):
            "\(bytes) bytes exceed the \(bytesMax)-byte capacity of the queue \(queue): raise"
                + " channel_config.capacity_bytes"
        case .closed(let queue): "the queue \(queue) is closed"
        case .cancelled: "cancelled while waiting for queue capacity: nothing was published"
        case .store(let error): error.description
        }
    }
}

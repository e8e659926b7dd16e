// What goes through a message queue and what comes out: messages, leases, depth, refusals.
// Must not know how messages are kept.

package import MocraFastPath
package import MocraStore

/// A message: bytes with an identity.
package struct QueueMessage: Sendable, Hashable {
    /// Chosen by the publisher. The queue does not deduplicate.
    package var id: UUIDv7
    package var body: [UInt8]

    package init(id: UUIDv7, body: [UInt8]) {
        self.id = id
        self.body = body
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

    /// Times it was handed out, this one included.
    package var deliveries: Int { Int(lease.deliveries) }
}

/// What is in a queue now.
package struct QueueDepth: Sendable, Hashable {
    /// To be handed out at once.
    package var ready = 0
    /// Handed out, neither acknowledged nor run out.
    package var leased = 0
    /// Of all their bodies.
    package var bytes = 0

    package var messages: Int { ready + leased }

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
            "the queue \(queue) is full: publish less, or consume faster"
        case .tooLarge(let queue, let bytes, let bytesMax):
            "\(bytes) bytes exceed the \(bytesMax)-byte capacity of the queue \(queue)"
        case .closed(let queue): "the queue \(queue) is closed"
        case .cancelled: "cancelled while waiting for queue capacity: nothing was published"
        case .store(let error): error.description
        }
    }
}

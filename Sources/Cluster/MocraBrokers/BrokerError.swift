/// Why a broker operation failed. Each reason names the broker and says what to do.
package enum BrokerError: Error, Sendable, Equatable {
    /// The broker cannot be reached or did not respond in time. Try again later.
    case unavailable(String)
    /// The broker rejected the credentials or the operation. An operator has to act.
    case refused(String)
    /// The client's settings are invalid.
    case configuration(String)
    /// The topic does not exist. ``Broker/prepare(_:)`` creates it again.
    case missingTopic(String)
    /// The offset was trimmed, or lies beyond the end of the partition.
    case offsetOutOfRange(String)
    /// The broker will never accept this record, usually because of its size.
    case recordRejected(String)

    /// Whether the same call may succeed later, without an operator.
    package var isTransient: Bool { if case .unavailable = self { true } else { false } }
}

extension BrokerError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .unavailable(let reason), .refused(let reason), .configuration(let reason),
            .missingTopic(let reason), .offsetOutOfRange(let reason), .recordRejected(let reason):
            reason
        }
    }
}

import Glibc
import MocraFastPath

/// Repeats an idempotent request through a leader election, as the brokers' own clients do.
struct BrokerRetries {
    private static let pauseMs: UInt32 = 100
    /// How long all Kafka brokers may need to hear of a new topic.
    private static let propagationMs: Int = 2_000

    private let startedAt: LoopInstant = .now()
    private let limitMs: Int
    private let awaitsTopic: Bool

    /// Retries start only in the first two thirds of `timeoutMs`, so an attempt that timed out is the last.
    ///
    /// - Parameter awaitsTopic: Whether a missing topic may be one that this broker has yet to hear of.
    init(timeoutMs: Int, awaitsTopic: Bool = false) {
        limitMs = timeoutMs * 2 / 3
        self.awaitsTopic = awaitsTopic
    }

    /// Blocks until the next attempt is due, or throws `error` if there is none.
    func pause(after error: BrokerError) throws(BrokerError) {
        let patienceMs =
            switch error {
            case .unavailable: limitMs
            case .missingTopic: awaitsTopic ? min(limitMs, Self.propagationMs) : 0
            case .refused, .configuration, .offsetOutOfRange, .recordRejected: 0
            }
        guard startedAt.milliseconds(to: .now()) < patienceMs else { throw error }
        usleep(Self.pauseMs * 1_000)
    }

    func run<Value>(_ request: () throws(BrokerError) -> Value) throws(BrokerError) -> Value {
        while true {
            do throws(BrokerError) {
                return try request()
            } catch {
                try pause(after: error)
            }
        }
    }
}

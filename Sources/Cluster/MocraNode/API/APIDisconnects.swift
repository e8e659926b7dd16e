import NIOCore
import Synchronization

/// Tells a handler that its caller has closed the connection.
final class APIDisconnect: Sendable {
    private struct State {
        var hasHappened: Bool = false
        var action: (@Sendable () -> Void)?
    }

    private let state: Mutex<State> = Mutex(State())

    var hasHappened: Bool { state.withLock { $0.hasHappened } }

    /// Replaces the action, which runs at once if the caller has already gone.
    func notify(_ action: (@Sendable () -> Void)?) {
        let hasHappened = state.withLock { state in
            state.action = action
            return state.hasHappened
        }
        if hasHappened { action?() }
    }

    fileprivate func happen() {
        state.withLock { state in
            state.hasHappened = true
            return state.action
        }?()
    }
}

/// The connections whose clients are still there.
final class APIDisconnects: Sendable {
    private let open = Mutex<[ObjectIdentifier: APIDisconnect]>([:])

    func opened(_ channel: any Channel) { open.withLock { $0[ObjectIdentifier(channel)] = APIDisconnect() } }

    func closed(_ channel: any Channel) {
        open.withLock { $0.removeValue(forKey: ObjectIdentifier(channel)) }?.happen()
    }

    func of(_ channel: any Channel) -> APIDisconnect {
        if let known = open.withLock({ $0[ObjectIdentifier(channel)] }) { return known }
        let past = APIDisconnect()
        past.happen()
        return past
    }
}

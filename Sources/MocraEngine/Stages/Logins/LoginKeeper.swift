import MocraFastPath
import Synchronization

/// Tracks each module's login. One worker signs in while the others that need the login wait.
///
/// Isolation: any thread.
final class LoginKeeper: Sendable {
    /// What a worker must do before it fetches a page.
    enum Turn: Sendable, Equatable {
        /// The module is signed in, by the login with this number.
        case signedIn(Int)
        /// The caller must sign in, and then call `ended`.
        case yours
        /// The login has failed.
        case failed
    }

    private enum Step {
        case out
        case signingIn([CheckedContinuation<Void, Never>])
        case signedIn
        case failed
    }

    private struct Entry {
        var step = Step.out
        /// The number of the latest login.
        var number = 0
        /// The times of recent logins.
        var moments: [LoopInstant] = []
        /// Consecutive logins that did not unlock the page that caused them.
        var vainCount = 0
        /// The latest login under which a page was served.
        var usedNumber: Int = 0
        var headers: [HeaderField] = []
        var adopted: (any Login)?
    }

    private let entries: Mutex<[Entry]>
    /// After this many ineffective logins, the next must be a minute after the last.
    private static let vainMax = 3
    private static let minuteMs = 60_000

    init(moduleCount: Int) { entries = Mutex(Array(repeating: Entry(), count: moduleCount)) }

    /// Waits while another worker is signing in.
    func turn(_ module: Int) async -> Turn {
        while true {
            if let turn = takeTurn(module) { return turn }
            await withCheckedContinuation { waiter in
                let isOver = entries.withLock { entries in
                    guard case .signingIn(let waiting) = entries[module].step else { return true }
                    entries[module].step = .signingIn(waiting + [waiter])
                    return false
                }
                if isOver { waiter.resume() }
            }
        }
    }

    private func takeTurn(_ module: Int) -> Turn? {
        entries.withLock { entries in
            switch entries[module].step {
            case .out:
                entries[module].step = .signingIn([])
                return .yours
            case .signingIn: return nil
            case .signedIn: return .signedIn(entries[module].number)
            case .failed: return .failed
            }
        }
    }

    /// Ends the login that `.yours` began. `headers` is nil if it failed.
    func ended(_ module: Int, _ headers: [HeaderField]?) {
        let waiting = entries.withLock { entries -> [CheckedContinuation<Void, Never>] in
            guard case .signingIn(let waiting) = entries[module].step else { return [] }
            entries[module].step = headers == nil ? .failed : .signedIn
            entries[module].number += 1
            entries[module].moments.append(.now())
            entries[module].headers = headers ?? []
            return waiting
        }
        for waiter in waiting { waiter.resume() }
    }

    /// Reports that a page was refused under login `number`, which triggers a new login unless one has begun
    /// since. Returns whether to refetch the page: false if logins are ineffective or too frequent.
    func refused(_ module: Int, number: Int, at now: LoopInstant) -> Bool {
        entries.withLock { entries in
            guard case .signedIn = entries[module].step, entries[module].number == number else { return true }
            let recent = entries[module].moments.filter { $0.milliseconds(to: now) < Self.minuteMs }
            let isVain = entries[module].vainCount >= Self.vainMax && !recent.isEmpty
            guard !isVain, recent.count < LoginGrantMachine.loginsPerMinuteMax else { return false }
            entries[module].moments = recent
            entries[module].step = .out
            return true
        }
    }

    func served(_ module: Int, under turn: AccessMachine.Turn) {
        entries.withLock { entries in
            entries[module].usedNumber = max(entries[module].usedNumber, turn.number)
            if turn.isOwn { entries[module].vainCount = 0 }
        }
    }

    /// Whether a later login than the one with this number has begun.
    func isReplaced(_ module: Int, number: Int) -> Bool {
        entries.withLock { entries in
            if case .signingIn = entries[module].step { return true }
            return entries[module].number != number
        }
    }

    func wasUsed(_ module: Int, number: Int) -> Bool { entries.withLock { $0[module].usedNumber >= number } }

    /// A login did not open the page for which it was made.
    func didNotHelp(_ module: Int) { entries.withLock { $0[module].vainCount += 1 } }

    /// Records that a step has signed the module in. `login` repeats that when the session expires.
    func adopt(_ login: any Login, _ module: Int) {
        entries.withLock { entries in
            entries[module].adopted = login
            if case .out = entries[module].step { entries[module].step = .signedIn }
            entries[module].number += 1
        }
    }

    /// Whether the module has signed in more than once.
    func isRenewed(_ module: Int) -> Bool { entries.withLock { $0[module].number > 1 } }

    func adopted(_ module: Int) -> (any Login)? { entries.withLock { $0[module].adopted } }

    func headers(_ module: Int) -> [HeaderField] { entries.withLock { $0[module].headers } }
}

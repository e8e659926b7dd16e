// Who of a run's modules is signed in. Must not know how that is done.

import MocraFastPath
import Synchronization

/// Lets one worker sign in for a module, while those wait that need it.
///
/// Isolation: any thread.
final class LoginKeeper: Sendable {
    /// What a worker does before it fetches a page.
    enum Turn: Sendable, Equatable {
        /// Somebody has signed in, for the time with that number.
        case signedIn(Int)
        /// It signs in, and then calls `ended`.
        case yours
        /// Nobody can.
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
        /// How often somebody signed in.
        var number = 0
        /// When that was, of late.
        var moments: [LoopInstant] = []
        /// Logins in a row that did not open the page for which they were.
        var vainCount = 0
        /// The latest login under which a page was served.
        var usedNumber: Int = 0
        var headers: [HeaderField] = []
        var adopted: (any Login)?
    }

    private let entries: Mutex<[Entry]>
    /// After so many that did not help none comes for a minute.
    private static let vainMax = 3
    private static let minuteMs = 60_000

    init(moduleCount: Int) { entries = Mutex(Array(repeating: Entry(), count: moduleCount)) }

    /// Waits while somebody signs in.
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

    /// The worker whose turn it was is done; nil: it failed.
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

    /// A page was refused under the login of that number: it is to be fetched again, after another login
    /// unless there was one since. False: logins do not help, or come too often, so it is not fetched again.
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

    /// A step has signed the module in, and `login` does so again.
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

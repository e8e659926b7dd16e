import MocraFastPath
import Synchronization

/// Bounds the memory that a node's runs and shards have on its way to their outputs: bodies that wait for an
/// archive, and items that wait for their commit or their sink.
///
/// A run whose output is stuck cannot give its bytes back. Each run may therefore take only a part of what
/// the others leave, and always has a minimum.
///
/// Isolation: any thread.
final class OutputBudget: Sendable {
    /// The use of the budget by one run, with all its shards on this node.
    final class Account: Sendable {
        private let budget: Totals
        private let bytes: Atomic<Int> = Atomic(0)

        fileprivate init(_ budget: Totals) { self.budget = budget }

        /// Whether the run must start no fetch for now.
        var isFull: Bool {
            let own: Int = bytes.load(ordering: .relaxed)
            guard own > 0 else { return false }
            let left: Int = budget.bytesMax - (budget.bytes.load(ordering: .relaxed) - own)
            let minimum: Int = budget.bytesMax / 2 / max(1, budget.holders.load(ordering: .relaxed))
            return own >= max(left / 4 * 3, minimum)
        }

        /// Counts bytes, or with a negative count returns them.
        func add(_ count: Int) {
            guard count != 0 else { return }
            let (old, new) = bytes.add(count, ordering: .relaxed)
            budget.bytes.add(count, ordering: .relaxed)
            if old == 0 || new == 0 { budget.holders.add(new == 0 ? -1 : 1, ordering: .relaxed) }
        }
    }

    /// Bytes that count for as long as this object exists.
    final class Charge: Sendable {
        private let account: Account
        private let bytes: Int

        init(_ bytes: Int, to account: Account) {
            self.account = account
            self.bytes = bytes
            account.add(bytes)
        }

        deinit { account.add(-bytes) }
    }

    fileprivate final class Totals: Sendable {
        let bytesMax: Int
        let bytes: Atomic<Int> = Atomic(0)
        /// The accounts that have any bytes.
        let holders: Atomic<Int> = Atomic(0)

        init(bytesMax: Int) { self.bytesMax = bytesMax }
    }

    private struct State {
        var accounts: [RunIdentifier: Account] = [:]
        /// The number of accounts at which those without a user are dropped.
        var sweepAt: Int = 0
    }

    private let totals: Totals
    private let state: Mutex<State> = Mutex(State())

    init(bytesMax: Int) { totals = Totals(bytesMax: bytesMax) }

    func account(of run: RunIdentifier) -> Account {
        state.withLock { state in
            if let known = state.accounts[run] { return known }
            if state.accounts.count >= state.sweepAt {
                for run in Array(state.accounts.keys) {
                    var account: Account? = state.accounts.removeValue(forKey: run)
                    if !isKnownUniquelyReferenced(&account) { state.accounts[run] = account }
                }
                state.sweepAt = 2 * state.accounts.count + 16
            }
            let account: Account = Account(totals)
            state.accounts[run] = account
            return account
        }
    }
}

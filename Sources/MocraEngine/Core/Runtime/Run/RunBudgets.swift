import Synchronization

/// What is left of a run's pages and bytes, across its lanes.
final class RunBudgets: Sendable {
    /// The result of charging a page to the page budget.
    enum PageGrant: Sendable, Equatable {
        case granted
        /// Granted, and the budget is now used up.
        case grantedLast
        case refused
    }

    private let pagesLeft: Atomic<Int>
    private let bytesLeft: Atomic<Int>

    init(pagesMax: Int?, bytesMax: Int?) {
        pagesLeft = Atomic(pagesMax ?? .max)
        bytesLeft = Atomic(bytesMax ?? .max)
    }

    func takePage() -> PageGrant {
        let left = pagesLeft.wrappingSubtract(1, ordering: .relaxed).newValue
        if left > 0 { return .granted }
        if left == 0 { return .grantedLast }
        // Undo the decrement, so that it never wraps. Callers that see it negative are rightly refused.
        pagesLeft.wrappingAdd(1, ordering: .relaxed)
        return .refused
    }

    var isPageBudgetUsed: Bool { pagesLeft.load(ordering: .relaxed) <= 0 }

    /// Charges received bytes to the budget. Returns false once it is used up.
    func takeBytes(_ count: Int) -> Bool {
        bytesLeft.wrappingSubtract(count, ordering: .relaxed).newValue > 0
    }

    /// What is left of the byte budget.
    var remainingBytes: Int { bytesLeft.load(ordering: .relaxed) }

    var isByteBudgetUsed: Bool { bytesLeft.load(ordering: .relaxed) <= 0 }
}

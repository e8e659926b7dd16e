import Synchronization

/// Which of a Swift step's selectors matched on one page.
package final class SelectorResults: Sendable {
    private static let countMax: Int = 64

    private let results: Mutex<[(selector: String, isMatched: Bool)]> = Mutex([])

    package var all: [(selector: String, isMatched: Bool)] { results.withLock { $0 } }

    package func record(_ selector: String, isMatched: Bool) {
        results.withLock { if $0.count < Self.countMax { $0.append((selector, isMatched)) } }
    }

    /// Removes the latest result if it is this selector's. Called when a step tests `isEmpty`, which shows
    /// that the step expects misses.
    func forget(_ selector: String) {
        results.withLock { if $0.last?.selector == selector { $0.removeLast() } }
    }
}

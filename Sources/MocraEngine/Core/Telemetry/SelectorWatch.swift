import MocraFastPath
import Synchronization

/// Finds the selectors that matched on no page of a run.
///
/// Isolation: any thread.
package final class SelectorWatch: Sendable {
    private enum State {
        case matched
        case missed(pages: Int, example: WebURL)
    }

    private struct Key: Hashable {
        var module: String
        var step: String
        var selector: String

        var mark: String { "matched/\(module)/\(step)/\(selector)" }
    }

    /// The most selectors to track, since a Swift module may compute a new one for every page.
    private static let selectorsMax: Int = 1_024

    private let states: Mutex<[Key: State]> = Mutex([:])
    private let marks: RunMarks
    private let isAnyTried: Atomic<Bool> = Atomic(false)
    private let isAnyMatched: Atomic<Bool>

    package init(_ marks: RunMarks) {
        self.marks = marks
        isAnyMatched = Atomic(marks.contains(prefix: "matched/"))
    }

    /// Whether any selector has matched, also before a resume. Nil if none has been tried.
    package var hasMatch: Bool? {
        isAnyMatched.load(ordering: .relaxed) ? true : isAnyTried.load(ordering: .relaxed) ? false : nil
    }

    /// Records what the selectors of a step found on one page, by their names in the warning.
    func saw(_ results: [(selector: String, isMatched: Bool)], on url: WebURL, module: String, step: String) {
        guard !results.isEmpty else { return }
        var firstMatches: [Key] = []
        states.withLock { states in
            for (selector, isMatched) in results {
                let key = Key(module: module, step: step, selector: selector)
                switch states[key] {
                case .matched: continue
                case nil where states.count >= Self.selectorsMax: continue
                case _ where isMatched:
                    states[key] = .matched
                    firstMatches.append(key)
                case .missed(let pages, let example):
                    states[key] = .missed(pages: pages + 1, example: example)
                case nil: states[key] = .missed(pages: 1, example: url)
                }
            }
        }
        if !firstMatches.isEmpty { isAnyMatched.store(true, ordering: .relaxed) }
        isAnyTried.store(true, ordering: .relaxed)
        for key in firstMatches { marks.insert(key.mark) }
    }

    /// One warning for each selector that was tried on at least `pagesMin` pages and never matched.
    package func warnings(pagesMin: Int = 1) -> [CrawlWarning] {
        let warnings = states.withLock { $0 }.compactMap { key, state -> CrawlWarning? in
            guard case .missed(let pages, let example) = state, pages >= pagesMin, !marks.contains(key.mark)
            else { return nil }
            return CrawlWarning(
                "selector_unmatched", subject: "\(key.module)/\(key.step) \(key.selector)", count: pages,
                example: example.href)
        }
        return warnings.sorted { $0.subject < $1.subject }
    }
}

// Caches compiled selectors, paths and patterns by their source text.
internal import Synchronization

/// Compiled expressions by their source text. A module uses the same ones on every page.
final class ExpressionCache<Expression: Sendable>: Sendable {
    private let known = Mutex<[String: Expression]>([:])

    private static var countMax: Int { 1_024 }

    /// The expression of that text, which `make` compiles the first time.
    func expression(
        _ text: String, _ make: (String) throws(ExtractionError) -> Expression
    ) throws(ExtractionError) -> Expression {
        if let expression = known.withLock({ $0[text] }) { return expression }
        let expression = try make(text)
        known.withLock { known in
            // The cache must stay bounded even if a module builds expressions from page content.
            if known.count >= Self.countMax { known.removeAll(keepingCapacity: true) }
            known[text] = expression
        }
        return expression
    }
}

/// The first error and the warnings of a page's queries. Its documents and selections share one instance.
package final class ExtractionFaults: Sendable {
    private let first = Mutex<ExtractionError?>(nil)
    private let noted = Mutex<[CrawlWarning]>([])

    /// The regular expressions that have run on the response's body.
    package let bodySearches = TextSearches()

    package let selectors = SelectorResults()

    package init() {}

    /// Problems that do not fail the page. Each counts once per page.
    package var warnings: [CrawlWarning] { noted.withLock { $0 } }

    func warn(_ warning: CrawlWarning) {
        noted.withLock { noted in
            if !noted.contains(where: { $0.code == warning.code && $0.subject == warning.subject }) {
                noted.append(warning)
            }
        }
    }

    package var fault: ExtractionError? { first.withLock { $0 } }

    func note(_ fault: ExtractionError) {
        first.withLock { first in
            if first == nil { first = fault }
        }
    }

    /// Returns the error and clears it, so that the caller handles it.
    package func take() -> ExtractionError? { first.withLock { $0.take() } }
}

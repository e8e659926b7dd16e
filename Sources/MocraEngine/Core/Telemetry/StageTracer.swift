/// Makes spans for the stages of a run. A run without one pays a nil check for each stage.
package protocol StageTracer: Sendable {
    /// Starts a span, and returns the function that ends it. Nil if the stage is not sampled.
    func begin(_ stage: TracedStage) -> (@Sendable (_ hasFailed: Bool) -> Void)?
}

/// A stage that can have a span.
package enum TracedStage: Sendable {
    /// A module reads a response.
    case parse(CrawlEvent.Page)
    /// A page's items and links are written to the store.
    case commit(CrawlEvent.Page)
    /// A sink makes the items since its last checkpoint durable.
    case delivery(sink: String?)
}

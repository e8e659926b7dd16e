/// How the engine treats the requests of a step that reads content or fetches files. Most steps have none.
package final class StepRules: Sendable {
    package enum Reach: Sendable {
        /// The module's scope, the depth limit and the URL patterns apply.
        case scope
        /// Only `frontier.exclude` applies. `ParseContext.isInScope` says whether the rest would have.
        case beyondScope
        /// Each request carries an item that waits for a file. No pattern applies, redirects are not
        /// deduplicated, and the step hears of refusals as failures.
        case itemFile
        /// Each request carries an input of a list, which waits for its row. As `itemFile`, and the step also
        /// hears of the failures that would become dead letters.
        case listInput

        /// Whether the step must hear how each request ends.
        package var carriesWork: Bool { self == .itemFile || self == .listInput }
        var allowsDeadLetters: Bool { self != .listInput }
        /// Whether a retry of the run's failures sends a request that a block or a budget has refused.
        var retriesRefusals: Bool { self == .listInput }
    }

    package let reach: Reach
    package let saving: FileSaving?
    /// Whether files are saved even if their URL is out of scope.
    package let savesBeyondScope: Bool
    /// Whether the step reads bodies that were saved, even if they are not text.
    package let readsSavedBodies: Bool
    /// Whether the text of a PDF is extracted before the step's deadline starts.
    package let readsPDFs: Bool
    /// Whether `max_response_size` applies to all bodies even if it is not given.
    package let hasBodyCap: Bool
    /// Whether the crawl log gets a row for a request that is refused when dequeued, as by robots.txt.
    let logsRefusals: Bool
    /// The text with which a page's items report its gaps. The items must be objects that have members.
    package let describeGaps: (@Sendable (PageGaps) -> String)?
    package let hooks: PageHooks?

    package init(
        reach: Reach = .scope, saving: FileSaving? = nil, savesBeyondScope: Bool = true,
        readsSavedBodies: Bool = false, readsPDFs: Bool = false, hasBodyCap: Bool = false,
        logsRefusals: Bool = false,
        describeGaps: (@Sendable (PageGaps) -> String)? = nil, hooks: PageHooks? = nil
    ) {
        self.reach = reach
        self.saving = saving
        self.savesBeyondScope = savesBeyondScope
        self.readsSavedBodies = readsSavedBodies
        self.hasBodyCap = hasBodyCap
        self.readsPDFs = readsPDFs
        self.logsRefusals = logsRefusals
        self.describeGaps = describeGaps
        self.hooks = hooks
    }
}

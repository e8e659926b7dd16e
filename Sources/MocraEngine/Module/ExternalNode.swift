package import MocraFastPath

/// A step whose code runs in other processes.
///
/// Such code cannot crash or block mocra. The engine therefore neither blames the step's pages for a crash
/// nor times its calls: the step must end a call that hangs, and react to cancellation.
package protocol ExternalNode: StreamingNode where Input == NoInput {
    /// Names the code in the module's graph.
    var source: String { get }
    /// A lane starts no more fetches while this many of its responses wait for the step.
    var capacity: Int { get }

    /// Called before the run's first call. Each shard on a node calls it, and later `close`.
    func open(_ run: ExternalRun)
    /// Returns warnings about what failed while closing.
    func close(_ run: RunIdentifier, _ ending: ExternalRun.Ending) async -> [CrawlWarning]
    /// Returns and clears the warnings that belong to no page.
    func takeWarnings(of run: RunIdentifier) -> [CrawlWarning]

    /// Whether the step wants an exhausted 429 or 503 response, which is otherwise a dead letter.
    func handlesFailure(of request: Request) -> Bool
    /// Whether the step takes a redirect, or a 429 or 503 after its retries, as the request's response.
    func takes(status: Int, of request: Request) -> Bool
    /// Whether the step takes a page that refreshes to another one.
    func takesRefresh(of request: Request) -> Bool
    /// The cookies to put into the session's jar before the request is sent.
    func cookies(of request: Request) -> [Cookie]
}

/// What an `ExternalNode` knows about a run.
package struct ExternalRun: Sendable {
    package enum Ending: String, Sendable {
        case finished
        /// It was stopped or has reached a limit, and may resume.
        case shutdown
        case cancelled
    }

    package let id: RunIdentifier
    package let isResumed: Bool
    /// The limit for one call, without the time that it waits for its turn.
    package let timeoutMs: Int
    /// Whether the module tracks changes. A page then commits all of its output or none, because a missing
    /// item would count as removed.
    package let tracksChanges: Bool
}

/// An `ExternalNode`, and what its code says about the module.
package struct ExternalCode: Sendable {
    package var name: String
    package var step: any ExternalNode
    /// Changes with the code and its arguments.
    package var digest: String = ""
    /// Empty allows every host.
    package var hosts: [HostPattern] = []
    /// The seed URLs that are known before the step runs. Their origins get the credentials in `headers`.
    package var seeds: [WebURL] = []
    package var headers: [HeaderField] = []
    package var usesCookies: Bool = true
    package var itemKey: [String]?

    package init(name: String, step: any ExternalNode) {
        (self.name, self.step) = (name, step)
    }
}

extension CompiledModule {
    /// Nil unless the module's code runs in other processes.
    var external: (any ExternalNode)? { nodes[0].external }
}

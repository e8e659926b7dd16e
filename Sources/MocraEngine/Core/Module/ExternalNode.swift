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
    /// Whether the run continues however many pages in a row raise an exception.
    var toleratesExceptions: Bool { get }
    var credentials: ExternalCredentials { get }

    /// Called before the run's first call. Each shard on a node calls it, and later `close`.
    func open(_ run: ExternalRun)
    /// Returns warnings about what failed while closing.
    func close(_ run: RunIdentifier, _ ending: ExternalRun.Ending) async -> [CrawlWarning]
    /// Returns and clears the warnings that belong to no page.
    func takeWarnings(of run: RunIdentifier) -> [CrawlWarning]

    /// Whether the step wants an exhausted 429 or 503 response, which is otherwise a dead letter.
    func handlesFailure(of request: Request) -> Bool
    /// Whether the step takes a redirect, a 403, or a 429 or 503 after its retries, as the response.
    func takes(status: Int, of request: Request) -> Bool
    /// Whether the step takes a page that refreshes to another one.
    func takesRefresh(of request: Request) -> Bool
    /// The cookies to put into the session's jar before the request is sent.
    func cookies(of request: Request) -> [Cookie]

    /// Whether `prepare` must precede each attempt at the request, and at its redirects.
    func preparesAttempts(of request: Request) -> Bool
    func prepare(_ request: Request, _ context: ParseContext) async throws -> ExternalAttempt
}

/// What an `ExternalNode` makes of an attempt.
package enum ExternalAttempt: Sendable {
    /// The request has the same URL, method and body as before.
    case send(Request, proxy: FetchProxy?)
    /// The page ends without a fetch. `status` is that of a response that the step has made itself.
    case end(NodeOutput, status: Int?)

    /// These tell the step about an attempt: its retries so far, and the cookies it sent.
    package static let retries: RequestNote<Int> = RequestNote(.attemptRetries)
    package static let sentCookies: RequestNote<String> = RequestNote(.sentCookies)
    /// For each cookie that a step has given a request, its domain and path, separated by semicolons.
    package static let cookieScopes: RequestNote<String> = RequestNote(.cookieScopes)
    /// Its value is the same when a page is repeated after a crash.
    package static let page: RequestNote<String> = RequestNote(.attemptPage)
}

/// The domains that an `ExternalNode`'s code has listed, which get the credentials among its default headers.
package struct ExternalCredentials: Sendable {
    private let domains: [WebURL]

    package init(domains: [String]) { self.domains = domains.compactMap { try? WebURL("http://\($0)/") } }

    /// An entry covers no subdomain beyond a public suffix.
    func covers(_ url: WebURL) -> Bool {
        domains.contains { domain in
            url.host == domain.host
                || url.host.hasSuffix(".\(domain.host)") && domain.registrableDomain != nil
                    && url.registrableDomain == domain.registrableDomain
        }
    }
}

/// What an `ExternalNode` may ask of its run, or of one shard of it.
package protocol ExternalServices: Sendable {
    /// False once the run has ended.
    var isOpen: Bool { get }

    /// Fails the run, and leaves its pages queued.
    func halt(_ reason: String)
    /// Sends one request in its session, under its host's robots.txt, delay and concurrency.
    func fetch(_ request: Request, proxy: FetchProxy?) async throws(FetchError) -> OwnedAnswer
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
    /// When this process opened the run, in Unix time.
    package let openedAtMs: Int = Int(WallClockInstant.now().milliseconds)
    /// The limit for one call, without the time that it waits for its turn.
    package let timeoutMs: Int
    /// Whether the module tracks changes. A page then commits all of its output or none, because a missing
    /// item would count as removed.
    package let tracksChanges: Bool
    /// False for a shard or a stream, which is never idle.
    package let isStandalone: Bool
    /// Where the step may keep files. Nil unless the run is standalone, persistent and not encrypted.
    package let directory: String?
    package let userAgent: String
    package let services: any ExternalServices

    package init(
        id: RunIdentifier, isResumed: Bool, timeoutMs: Int, tracksChanges: Bool, isStandalone: Bool,
        directory: String?, userAgent: String, services: any ExternalServices
    ) {
        self.id = id
        self.isResumed = isResumed
        self.timeoutMs = timeoutMs
        self.tracksChanges = tracksChanges
        self.isStandalone = isStandalone
        self.directory = directory
        self.userAgent = userAgent
        self.services = services
    }

    /// The folder in a run's directory that holds a folder for each module.
    package static let folderName: String = "spider-resume"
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
    package var external: (any ExternalNode)? { nodes[0].external }
}

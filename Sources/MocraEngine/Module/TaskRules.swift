import MocraFastPath

/// How a kind of module takes a task's seeds and input. The defaults are those of a plain `Module`.
struct TaskRules: Sendable {
    /// The module's own seeds, whose origins get its credentials. Nil if only its first step knows them.
    var seeds: (@Sendable () -> [WebURL])?
    /// Non-nil if a task's seeds define the scope: the URLs that stay in scope beside them.
    var keptInScope: [WebURL]?
    /// The requests for a task's seeds, to be parsed by a step.
    var requests: @Sendable ([WebURL], NodeKey) throws -> [Request] = { urls, step in
        urls.map { url in
            var request = Request(url)
            request.node = step
            return request
        }
    }
    /// More seeds of the module's own, which `requests` turns into requests for the first step.
    var streamedSeeds: StreamedSeeds?
    /// The ranks from the module's own seed lists. They order an open crawl.
    var domainRanks: DomainRanks?
    /// The rows that those lists have lost.
    var unreadableSeeds: UnreadableSeeds?
    /// Names what `requests` makes of a seed. A resumed run streams its seeds again if this has changed.
    var requestsVariant = "pages"
    /// What the module shares with the stages.
    var notes: Notes = Notes()
    /// A step's input from JSON. Nil: the step's `Input` decodes it.
    var input: (@Sendable (JSONNode, NodeKey) throws -> any Codable & Sendable)?
}

/// A built-in module that knows its seeds before it runs.
protocol SeededModule {
    var taskRules: TaskRules { get }
}

/// Why a module cannot take a task.
struct TaskError: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}

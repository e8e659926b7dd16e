package import MocraFastPath

/// How a kind of module takes a task's seeds and input. The defaults are those of a plain `Module`.
package struct TaskRules: Sendable {
    /// The module's own seeds, whose origins get its credentials. Nil if only its first step knows them.
    package var seeds: (@Sendable () -> [WebURL])?
    /// Non-nil if a task's seeds define the scope: the URLs that stay in scope beside them.
    package var keptInScope: [WebURL]?
    /// The requests for a task's seeds, to be parsed by a step.
    package var requests: @Sendable ([WebURL], NodeKey) throws -> [Request] = { urls, step in
        urls.map { url in
            var request = Request(url)
            request.node = step
            return request
        }
    }
    /// More seeds of the module's own, which `requests` turns into requests for the first step.
    package var streamedSeeds: StreamedSeeds?
    /// The ranks from the module's own seed lists. They order an open crawl.
    package var domainRanks: DomainRanks?
    /// The rows that those lists have lost.
    package var unreadableSeeds: UnreadableSeeds?
    /// Names what `requests` makes of a seed. A resumed run streams its seeds again if this has changed.
    package var requestsVariant = "pages"
    /// What the module shares with the stages.
    package var notes: Notes = Notes()
    /// A step's input from JSON. Nil: the step's `Input` decodes it.
    package var input: (@Sendable (JSONNode, NodeKey) throws -> any Codable & Sendable)?

    package init(
        seeds: (@Sendable () -> [WebURL])? = nil, keptInScope: [WebURL]? = nil,
        streamedSeeds: StreamedSeeds? = nil
    ) {
        self.seeds = seeds
        self.keptInScope = keptInScope
        self.streamedSeeds = streamedSeeds
    }
}

/// A built-in module that knows its seeds before it runs.
package protocol SeededModule {
    var taskRules: TaskRules { get }
}

/// Why a module cannot take a task.
package struct TaskError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

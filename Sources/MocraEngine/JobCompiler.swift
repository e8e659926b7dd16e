/// A job of `mocra crawl`, as a node stores it with its run.
package struct StoredJob: Codable, Sendable, Equatable {
    /// The job's options, in the compiler's own form. Its headers and cookies are secrets.
    package var plan: String
    /// The files that it needs in `JobPlace.lists`. Their contents never change.
    package var files: [String]
    /// The domains of its first seeds, by which a cluster places the run.
    package var domains: [String]
    /// How often it has got more seeds.
    package var seedRevision: Int?
    /// Nil for a job that runs once.
    package var series: JobSeries?
    /// Set if an earlier pass has taken the rows of `movedCrawl`, so that only its overrides and ranks apply.
    package var hasImported: Bool?

    /// The file with the rows that its run begins with, if any.
    package var movedCrawl: String? {
        [MovedCrawl.runFileName, MovedCrawl.fileName].first(where: files.contains)
    }

    package init(plan: String, files: [String], domains: [String]) {
        self.plan = plan
        self.files = files
        self.domains = domains
    }
}

/// What a node gives a job, and so all that the job may use.
package struct JobPlace: Sendable {
    /// The command version that introduced a job's history, its schedule and changes of its ranks.
    package static let recrawlVersion: Int = 10
    /// The node's settings for the run, which the job can only tighten.
    package var configuration: EngineConfiguration
    /// The directory of the job's own copies of its lists.
    package var lists: String
    /// The directory of its account's uploads.
    package var uploads: String
    /// The run's directory. Nil with shards, which have none in common.
    package var state: String?
    package var sinks: [(name: String, sink: ConfiguredSink)] = []
    /// `jobs.prefixes`, with the account's name filled in.
    package var prefixes: [String] = []
    /// What every member that the run may go to understands. A member ignores unknown options.
    package var commandVersion: Int = .max
    /// Whether a changed job keeps its time limit. Like a command, a run that resumes has only a new one.
    package var keepsTimeLimit: Bool = false
    /// Whether a change's `--exclude` patterns join the earlier ones, instead of replacing them.
    package var keepsPatterns: Bool = false

    package init(configuration: EngineConfiguration, lists: String, uploads: String, state: String?) {
        self.configuration = configuration
        self.lists = lists
        self.uploads = uploads
        self.state = state
    }
}

/// A job's sinks, and the columns of those that write tables.
package struct JobOutputs: Sendable {
    package var sinks: [(name: String, sink: ConfiguredSink)]
    package var columns: [String] = []
    /// Whether the job has chosen `columns`, so that other fields are left out.
    package var hasChosenColumns: Bool = false
    package var fieldTypes: [DeclaredFieldType] = []
    /// Whether the sinks with `takesRowIDs` get `_mocra_id` on any node.
    package var hasRowIDs: Bool = false
    /// What a move to a cluster does to the columns of the outputs, if anything.
    package var columnWarning: String?

    package init(sinks: [(name: String, sink: ConfiguredSink)]) { self.sinks = sinks }
}

/// The seeds, block lists and URL patterns that a job has gained since its engine began.
package struct JobAdditions: Sendable {
    package var seeds: [(file: SeedFile, index: SeedIndex)] = []
    /// By the name of their files.
    package var blockLists: [String: BlockList] = [:]
    /// Nil if they have never changed.
    package var patterns: JobPatterns?

    package init() {}
}

extension Engine {
    /// Extends the run's scope by the seeds' hosts, and applies the block lists and patterns. It queues no
    /// seed. False unless the run is crawling.
    package func apply(_ additions: JobAdditions) async -> Bool {
        await withRun { run -> Bool? in
            let context = run.context
            guard context.coordinator.stopCause == nil, !context.coordinator.hasEnded else { return false }
            context.blockLists.setAdded(Array(additions.blockLists.values), for: run.lanes)
            if let patterns = additions.patterns, context.plan.filter.replace(with: patterns) {
                // A later engine must check the excluded URLs again, even if it has the same settings.
                context.storage.putMeta(DeferredURLs.Reason.excluded.checkKey, [], host: "")
                for lane in run.lanes { lane.post(.patternsChanged) }
            }
            return additions.seeds.isEmpty
                || SeedAddition.extendScope(by: additions.seeds.map(\.index), context)
        } ?? false
    }
}

/// Why a job is invalid, or not allowed in its place. The text names the option.
package struct JobRefusal: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// Turns a job into the parts of a run. The program that has `mocra crawl` gives one to its node, so that
/// both run a job with the same code.
package protocol JobCompiler: Sendable {
    /// Checks a job file, and copies its lists to `place.lists`. It blocks.
    ///
    /// - Parameter earlier: The job of a run that continues with the file's options.
    /// - Returns: Also the uploads that it has read, and messages for the user.
    func accept(_ file: [UInt8], over earlier: StoredJob?, in place: JobPlace) throws
        -> (job: StoredJob, uploads: [String], warnings: [String])

    /// The place's settings with those of the job that it allows, and the time limit of each start.
    func settings(of job: StoredJob, in place: JobPlace) -> (EngineConfiguration, maxTimeMs: Int?)

    /// The job file, without the values of its headers and cookies.
    func redactedFile(of job: StoredJob) throws -> String

    /// Why the job cannot run on shards. Nil if it can.
    func shardRefusal(of job: StoredJob) throws -> String?

    func outputs(of job: StoredJob, in place: JobPlace) throws -> JobOutputs

    /// Whether a running engine can take all that differs from an earlier job.
    func isAddition(_ job: StoredJob, to earlier: StoredJob) -> Bool

    /// Reads what the job has gained. It blocks.
    ///
    /// - Parameter known: An earlier result, whose lists are not read again.
    func additions(of job: StoredJob, since base: StoredJob, reusing known: JobAdditions, in place: JobPlace)
        throws -> JobAdditions

    /// Registers the job's module. It reads all seeds once.
    func register(_ job: StoredJob, in place: JobPlace, with engine: Engine) throws
}

import MocraBrokers
package import MocraEngine

/// A job of `mocra crawl` in its place on this node. The runs of all jobs have one module name.
package struct NodeJob: Sendable {
    /// Set by the program that has `mocra crawl`. Without it, a node takes no jobs.
    package static let compiler: CallbackSlot<any JobCompiler> = CallbackSlot()
    static let moduleName: String = "job"

    let job: StoredJob
    private let compiler: any JobCompiler
    private let place: JobPlace
    private let missingFiles: @Sendable () -> [String]
    private let hold: ReplacedLists.Hold

    /// Nil unless the run has a job.
    ///
    /// - Parameter configuration: The node's settings for the run.
    init?(_ record: RunRecord, _ setup: NodeSetup, _ configuration: EngineConfiguration, _ files: NodeFiles) {
        guard let job = record.job, let compiler = Self.compiler.callback else { return nil }
        self.job = job
        self.compiler = compiler
        place = Self.place(of: record, setup, configuration, files)
        missingFiles = { JobLists(files).missingFiles(of: record) }
        hold = ReplacedLists.Hold(job.files.map { JobLists(files).path($0, of: record) })
    }

    static func place(
        of record: RunRecord, _ setup: NodeSetup, _ configuration: EngineConfiguration, _ files: NodeFiles
    ) -> JobPlace {
        let lists = JobLists(files)
        var place = JobPlace(
            configuration: configuration, lists: lists.directory(of: record),
            uploads: lists.uploads(of: record.account),
            state: record.shards == nil ? files.directory(of: record.id) : nil)
        place.sinks = setup.usedSinks
        place.prefixes = configuration.jobs.prefixes.map {
            $0.replacing("{account}", with: JobLists.segment(of: record.account))
        }
        return place
    }

    var settings: (EngineConfiguration, maxTimeMs: Int?) { compiler.settings(of: job, in: place) }

    /// Whether a running engine can take the difference between two jobs.
    static func isAddition(_ job: StoredJob?, to earlier: StoredJob?) -> Bool {
        guard let job, let earlier else { return false }
        return compiler.callback?.isAddition(job, to: earlier) == true
    }

    /// What a later version of the job has gained. It blocks.
    func additions(of later: StoredJob, reusing known: JobAdditions) throws -> JobAdditions {
        try compiler.additions(of: later, since: job, reusing: known, in: place)
    }

    /// Errors: one that makes the run wait, because the operator may restore a sink or a prefix.
    func outputs() throws -> JobOutputs {
        do {
            return try compiler.outputs(of: job, in: place)
        } catch let refusal as JobRefusal {
            throw NodeError.store(.io(path: "the job's outputs", reason: refusal.description))
        }
    }

    /// Errors: one that makes the run wait, while its lists are on their way from another member.
    func register(with engine: Engine) throws {
        guard missingFiles().isEmpty else {
            throw NodeError.store(
                .io(
                    path: place.lists,
                    reason: "this node has no copy of the job's lists yet; if no member has one, cancel the"
                        + " run and submit it again"))
        }
        try compiler.register(job, in: place, with: engine)
    }
}

extension RunRecord {
    /// Builds the run's engine. That of a job reads all its seeds first, and so gets a thread of its own.
    func building(_ build: @escaping @Sendable () throws -> Engine) async throws -> Engine {
        job == nil ? try build() : try await BlockingCall.complete(build)
    }
}

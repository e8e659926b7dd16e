internal import Foundation
internal import Glibc
package import MocraEngine
internal import MocraFastPath

/// Runs a job on a node with the code of `mocra crawl`.
package struct CrawlJobCompiler: JobCompiler {
    /// What `StoredJob.plan` has. The plan names its block lists relative to the job's directory.
    private struct Stored: Codable {
        var version: Int = 1
        var plan: CrawlPlan
        var maxTime: String?

        init(_ job: CrawlJob) {
            plan = job.plan
            maxTime = job.maxTime
        }

        init(_ job: StoredJob) throws {
            self = try JSONDecoder().decode(Stored.self, from: Data(job.plan.utf8))
            guard version == 1 else { throw JobRefusal("the job has version \(version): upgrade this node") }
        }

        func encoded() throws -> String {
            let text = String(decoding: try JSONEncoder().encode(self), as: UTF8.self)
            guard text.utf8.count <= CrawlJobCompiler.storedBytesMax else {
                throw JobRefusal("the job's options exceed 64 KiB: pass long lists of URLs with --from")
            }
            return text
        }
    }

    /// A cluster writes the run's record to its log every few seconds.
    private static let storedBytesMax: Int = 64 << 10
    /// A list with more seeds stays out of the record.
    private static let storedSeedsMax: Int = 20
    private static let ranksName: String = "ranks"
    /// `DomainRanks` keeps at most 32 MB of any list.
    private static let ranksBytesMax: Int = 64 << 20

    package init() {}

    package func accept(_ file: [UInt8], over earlier: StoredJob?, in place: JobPlace) throws
        -> (job: StoredJob, uploads: [String], warnings: [String])
    {
        var job = try CrawlJob(file: file)
        let sources = JobSources(place)
        do {
            let (stored, lines) = try Terminal.collecting {
                try Self.checkOptions(of: &job, in: place)
                return try earlier.map { try change($0, by: job, in: place) }
                    ?? store(job, sources, in: place)
            }
            let warnings = lines.map { sources.renaming(String($0.trimmingPrefix("mocra: "))) }
            return (stored, sources.uploads, warnings)
        } catch let error as ExitError {
            throw JobRefusal(sources.renaming(error.message ?? "the job is invalid"))
        }
    }

    package func settings(of job: StoredJob, in place: JobPlace) -> (EngineConfiguration, maxTimeMs: Int?) {
        // No engine starts for a job that does not decode, because `register` throws.
        guard let stored = try? Stored(job) else { return (place.configuration, nil) }
        var configuration = JobPolicy.apply(stored.plan, to: place.configuration).configuration
        var plan = stored.plan
        plan.changeLists { "\(place.lists)/\($0)" }
        configuration.frontier.blockLists += plan.blockLists.orEmpty
        configuration.frontier.includeLists += plan.includeLists.orEmpty
        configuration.frontier.excludeLists += plan.excludeLists.orEmpty
        // `accept` has checked the time.
        return (configuration, try? CrawlJob(maxTime: stored.maxTime).maxTimeMs())
    }

    package func outputs(of job: StoredJob, in place: JobPlace) throws -> JobOutputs {
        try Self.refusing { try CrawlOutputs(try place.resolving(try Stored(job).plan), in: place).ofJob }
    }

    package func register(_ job: StoredJob, in place: JobPlace, with engine: Engine) throws {
        let plan = try place.resolving(try Stored(job).plan)
        let files = try (plan.seedFiles ?? []).map { try SeedFile($0, directory: place.lists) }
        let ranks = try job.files.contains(Self.ranksName) ? Self.readRanks(in: place) : nil
        let movedRanks = try engine.useMovedCrawl(of: job, in: place)
        // The user got these warnings with the job's receipt.
        _ = try Terminal.collecting {
            try Self.refusing {
                try CrawlCommand.register(
                    plan, files, pipe: nil, state: place.state, outputs: try CrawlOutputs(plan, in: place),
                    ranks: ranks ?? movedRanks, in: engine)
            }
        }
    }

    private static func readRanks(in place: JobPlace) throws -> DomainRanks {
        let path = "\(place.lists)/\(ranksName)"
        do {
            return try DomainRanks(encoded: try SmallFile.read(path, bytesMax: ranksBytesMax))
        } catch let error as FileDescriptor.Failure {
            throw error.cause ?? StoreError(errno: error.code, path: path, what: "cannot be read")
        }
    }

    // MARK: Accepting

    private static func checkOptions(of job: inout CrawlJob, in place: JobPlace) throws(JobRefusal) {
        try job.checkRunsOnNode()
        for option in job.options where place.state == nil {
            guard let reason = option.shardRefusal else { continue }
            guard job.movedCrawl != nil else {
                throw JobRefusal("\(option.flag) is not available with shards: \(reason)")
            }
            // No flag removes an option from a stored crawl.
            Terminal.printError("warning: \(option.flag) stays behind: \(reason)")
            option.clear(in: &job)
        }
        let (configuration, refusals) = JobPolicy.apply(job.plan, to: place.configuration)
        if let refusal = refusals.first { throw JobRefusal(refusal) }
        try checkURLControls(of: job.plan, configuration.frontier, in: place)
    }

    private static func checkURLControls(of plan: CrawlPlan, _ own: FrontierConfiguration, in place: JobPlace)
        throws(JobRefusal)
    {
        let node = place.configuration.frontier
        // A URL needs to match only one include pattern, so a further one would loosen the node's.
        if plan.includeLists != nil || own.include != node.include,
            !(node.include + node.includeLists).isEmpty
        {
            throw JobRefusal(
                "--include, --include-from: the node has include patterns, which a job cannot replace")
        }
        let usesControls =
            plan.includeLists != nil || plan.excludeLists != nil || own.takesOneHop != node.takesOneHop
            || own.droppedParameters != node.droppedParameters
        guard usesControls, place.hasOlderMembers else { return }
        throw JobRefusal(
            "--include-from, --exclude-from, --drop-param and --one-hop need command version 7 in the"
                + " cluster: finish upgrading its nodes")
    }

    /// Checks a new job, and copies its lists.
    private func store(_ requested: CrawlJob, _ sources: JobSources, in place: JobPlace) throws -> StoredJob {
        var job = requested
        _ = try job.maxTimeMs()
        if job.plan.output == nil {
            job.plan.namedOutputs = place.sinks.map { JobPlace.sinkPrefix + $0.name }
        }
        var list = try StartList(
            seeds: try job.urls.map(Self.seed),
            from: try job.from.map { try sources.path($0, flag: "--from") },
            isList: job.plan.isList == true && job.movedCrawl == nil, isPersistent: true,
            inMemoryCountMax: Self.storedSeedsMax)
        job.plan.takeSeeds(of: list)
        guard !job.plan.starts.isEmpty else {
            throw JobRefusal("no URL to crawl: the job needs urls or from")
        }
        if job.movedCrawl == nil { try check(job, in: place) }
        try StoreDirectory(place.lists).make()
        var files = try job.plan.openSeedFiles(adding: &list, in: place.lists).map(\.record.fileName)
        if let source = job.movedCrawl {
            files = try job.takeMovedCrawl(from: try sources.upload(source, flag: "moved_crawl"), in: place)
            // Only now does the job know its list's columns.
            try check(job, in: place)
        }
        if let ranks = list.takeRanks() {
            try DurableFile.save("\(place.lists)/\(Self.ranksName)", ranks.encoded)
            files.append(Self.ranksName)
        }
        for (name, paths) in CrawlPlan.watchedLists {
            let copies = try job.plan[keyPath: paths].orEmpty.enumerated().map { index, source in
                try sources.copyList(source, flag: "--" + name, as: "\(name)-\(index + 1)")
            }
            job.plan[keyPath: paths].orEmpty = copies
        }
        return StoredJob(
            plan: try Stored(job).encoded(), files: files + job.plan.watchedPaths,
            domains: ModuleTraits.domains(of: job.plan.starts))
    }

    /// A run continues with other limits and requests. Its seeds and rows stay as they are.
    private func change(_ earlier: StoredJob, by changes: CrawlJob, in place: JobPlace) throws -> StoredJob {
        let changeable = ["max-time", "set", "header"]
        if let option = changes.options.first(where: { $0.key == nil && !changeable.contains($0.name) }) {
            throw JobRefusal("a run on a node keeps its seeds, rows and outputs: omit \(option.flag)")
        }
        guard changes.movedCrawl == nil else { throw JobRefusal("moved_crawl: only a new run takes it") }
        _ = try changes.maxTimeMs()
        let job = changes.merged(over: CrawlJob(plan: try Stored(earlier).plan))
        try check(job, in: place)
        return StoredJob(plan: try Stored(job).encoded(), files: earlier.files, domains: earlier.domains)
    }

    private func check(_ job: CrawlJob, in place: JobPlace) throws {
        var resolved = job
        resolved.plan = try place.resolving(job.plan)
        try resolved.plan.checkList()
        let outputs = try CrawlOutputs(resolved.plan, in: place)
        try CrawlCommand.checkModules(resolved.plan)
        let configuration = JobPolicy.apply(job.plan, to: place.configuration).configuration
        if let error = configuration.validate().first { throw JobRefusal("\(error)") }
        try resolved.plan.checkIdentityAndPurposes(configuration)
        resolved.warnAboutIdleOptions(outputs)
    }

    /// Unlike a command's argument, the text is never taken for the name of a file.
    private static func seed(_ text: String) throws -> Seed {
        do {
            return try Seed(text)
        } catch {
            throw JobRefusal(error.message)
        }
    }

    private static func refusing<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch let error as ExitError where error.code == ExitError.wrongUse {
            throw JobRefusal(error.message ?? "the job is invalid")
        } catch let error as ExitError {
            throw SinkError.refused(place: "the job's output", reason: error.message ?? "it cannot be opened")
        }
    }
}

extension CrawlJob {
    /// Refuses the options that no node takes.
    func checkRunsOnNode() throws(JobRefusal) {
        for option in options {
            if let reason = option.refusal {
                throw JobRefusal("\(option.flag) is not available on a node: \(reason)")
            }
        }
    }

    func maxTimeMs() throws -> Int? { try maxTime.map { try TimeSpan.milliseconds($0, flag: "--max-time") } }
}

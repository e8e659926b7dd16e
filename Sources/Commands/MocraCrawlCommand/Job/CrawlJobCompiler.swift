internal import Foundation
internal import Glibc
package import MocraEngine
internal import MocraFastPath

/// Runs a job on a node with the code of `mocra crawl`.
package struct CrawlJobCompiler: JobCompiler {
    /// What `StoredJob.plan` has. The plan names its block lists relative to the job's directory.
    struct Stored: Codable {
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
                return try earlier.map { try change($0, by: job, sources, in: place) }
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
        let configuration = Self.configuration(of: stored.plan, in: place)
        // `accept` has checked the time.
        return (configuration, try? CrawlJob(maxTime: stored.maxTime).maxTimeMs())
    }

    private static func configuration(of stored: CrawlPlan, in place: JobPlace) -> EngineConfiguration {
        var configuration = JobPolicy.apply(stored, to: place.configuration).configuration
        var plan = stored
        plan.changeLists { "\(place.lists)/\($0)" }
        plan.addLists(to: &configuration)
        return configuration
    }

    package func redactedFile(of job: StoredJob) throws -> String {
        let stored = try Stored(job)
        var shown = CrawlJob(
            plan: stored.plan, urls: stored.plan.starts.map(Redaction.text), maxTime: stored.maxTime,
            every: job.series?.every, timeZone: job.series?.timeZone)
        shown.from = (stored.plan.seedFiles ?? []).map { HumanText.count($0.count, "seed") }
        shown.plan.header = shown.plan.header.map { "\(JobOption.headerName($0)): \(Redaction.mask)" }
        if let cookies = shown.plan.cookies {
            shown.plan.cookies?.pairs = cookies.pairs.map { _ in Redaction.mask }
            shown.plan.cookies?.saved = cookies.saved.map { _ in Redaction.mask }
        }
        return shown.file
    }

    package func shardRefusal(of job: StoredJob) throws -> String? {
        CrawlJob(plan: try Stored(job).plan).options.lazy.compactMap { option in
            option.shardRefusal.map { "\(option.flag) is not available with cluster shards: \($0)" }
        }.first
    }

    package func outputs(of job: StoredJob, in place: JobPlace) throws -> JobOutputs {
        try Self.refusing { try CrawlOutputs(try place.resolving(try Stored(job).plan), in: place).ofJob }
    }

    package func register(_ job: StoredJob, in place: JobPlace, with engine: Engine) throws {
        let plan = try place.resolving(try Stored(job).plan)
        let files = try (plan.seedFiles ?? []).map { try SeedFile($0, directory: place.lists) }
        let ranks = try Self.ranksFile(of: job).map { try Self.readRanks($0, in: place) }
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

    static func ranksFile(of job: StoredJob) -> String? { job.files.first { $0.hasPrefix(ranksName) } }

    private static func readRanks(_ name: String, in place: JobPlace) throws -> DomainRanks {
        let path = "\(place.lists)/\(name)"
        do {
            return try DomainRanks(encoded: try SmallFile.read(path, bytesMax: ranksBytesMax))
        } catch let error as FileDescriptor.Failure {
            throw error.cause ?? StoreError(errno: error.code, path: path, what: "cannot be read")
        }
    }

    // MARK: Accepting

    private static func checkOptions(of job: inout CrawlJob, in place: JobPlace) throws(JobRefusal) {
        try job.checkRunsOnNode()
        if job.isSeries, place.commandVersion < JobPlace.recrawlVersion {
            throw upgrade(to: JobPlace.recrawlVersion, for: job.plan.changes == nil ? "--every" : "--changes")
        }
        for option in job.options where place.state == nil {
            guard let reason = option.shardRefusal else { continue }
            guard job.movedCrawl != nil else {
                throw JobRefusal("\(option.flag) is not available with cluster shards: \(reason)")
            }
            // No flag removes an option from a stored crawl.
            Terminal.printError("warning: \(option.flag) stays behind: \(reason)")
            option.clear(in: &job)
        }
        if let refusal = JobPolicy.apply(job.plan, to: place.configuration).refusals.first {
            throw JobRefusal(refusal)
        }
        try checkChanges(to: configuration(of: job.plan, in: place), in: place)
    }

    private static func checkChanges(to own: EngineConfiguration, in place: JobPlace) throws(JobRefusal) {
        let node = place.configuration.frontier
        // A URL needs to match only one include pattern, so a further one would loosen the node's.
        if own.frontier.includeLists != node.includeLists || own.frontier.include != node.include,
            !(node.include + node.includeLists).isEmpty
        {
            throw JobRefusal(
                "--include, --include-from: the node has include patterns, which a job cannot replace")
        }
        for key in own.changedKeys(from: place.configuration)
        where key.rules.commandVersion > place.commandVersion {
            let name = JobOption.all.first { $0.changedKey == key.name }?.flag ?? key.name
            throw upgrade(to: key.rules.commandVersion, for: name)
        }
    }

    private static func upgrade(to version: Int, for name: String) -> JobRefusal {
        JobRefusal("\(name) needs command version \(version) in the cluster: finish upgrading its nodes")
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
            from: try job.from.map { try sources.path($0, flag: "--from") }, column: job.urlColumn,
            encoding: job.encoding, isList: job.plan.isList == true && job.movedCrawl == nil,
            isPersistent: true, inMemoryCountMax: Self.storedSeedsMax)
        job.plan.takeSeeds(of: list)
        guard !job.plan.starts.isEmpty else {
            throw JobRefusal("no URL to crawl: the job needs urls or from")
        }
        if job.movedCrawl == nil { try check(job, in: place) }
        try StoreDirectory(place.lists).make()
        var files = try job.plan.openSeedFiles(adding: &list, in: place.lists).map(\.record.fileName)
        var bringsHistory = false
        if let source = job.movedCrawl {
            (files, bringsHistory) = try job.takeMovedCrawl(
                from: try sources.upload(source, flag: "moved_crawl"), in: place)
            // Only now does the job know its list's columns.
            try check(job, in: place)
        }
        try job.plan.chooseRowIDs(in: place)
        if let ranks = list.takeRanks() {
            try DurableFile.save("\(place.lists)/\(Self.ranksName)", ranks.encoded)
            files.append(Self.ranksName)
        }
        try Self.copyLists(of: &job.plan, sources)
        var stored = StoredJob(
            plan: try Stored(job).encoded(), files: files + job.plan.watchedPaths,
            domains: ModuleTraits.domains(of: job.plan.starts))
        stored.series = try job.series(in: place.lists)
        stored.series?.bringsHistory = bringsHistory
        return stored
    }

    /// Changes a job as a resume changes a crawl, and copies its new lists. Its outputs stay.
    private func change(
        _ earlier: StoredJob, by requested: CrawlJob, _ sources: JobSources, in place: JobPlace
    )
        throws -> StoredJob
    {
        if let option = requested.options.first(where: { ["output", "fields", "list"].contains($0.name) }) {
            throw JobRefusal("a run on a node keeps its outputs and its kind: omit \(option.flag)")
        }
        guard requested.movedCrawl == nil else { throw JobRefusal("moved_crawl: only a new run takes it") }
        _ = try requested.maxTimeMs()
        let before = try Stored(earlier)
        var changes = requested
        var list = try StartList(
            seeds: try changes.urls.map(Self.seed),
            from: try changes.from.map { try sources.path($0, flag: "--from") }, column: changes.urlColumn,
            encoding: changes.encoding, isList: false, isPersistent: true,
            inMemoryCountMax: Self.storedSeedsMax)
        changes.plan.takeSeeds(of: list)
        try changes.plan.checkResumingList(before.plan)
        let base = CrawlJob(
            plan: before.plan, every: earlier.series?.every, timeZone: earlier.series?.timeZone)
        try check(changes.merged(over: base), in: place)
        _ = try changes.merged(over: base).series(after: earlier.series, seedDigest: nil)
        try StoreDirectory(place.lists).make()
        // Other members have copies under the earlier names.
        let suffix = "-\(UInt32.random(in: 0 ... .max))"
        try Self.copyLists(of: &changes.plan, sources, suffix: suffix)
        let rest: [SeedFile.Record] = try list.copyRest(to: place.lists).map { [$0.record] } ?? []
        let seedDigest: String? =
            earlier.series == nil || requested.from.isEmpty
            ? nil : try before.plan.seedDigest(of: changes.plan.starts, rest, in: place.lists)
        let seedFiles = try JobSeedFiles(directory: place.lists)
            .adding(list, rest, of: &changes.plan, to: before.plan)
        changes.plan.unreadableSeeds = list.unreadable
        if place.keepsPatterns, !changes.plan.exclude.words.isEmpty {
            // They may also have come from a `--set`, which the flag overrides.
            let all = Self.configuration(of: before.plan, in: place).frontier.exclude
            let node = Set(place.configuration.frontier.exclude).subtracting(before.plan.exclude.words)
            changes.plan.exclude.words = all.filter { !node.contains($0) }.adding(changes.plan.exclude.words)
        }
        var job = changes.merged(over: base)
        // A schedule's time limit is that of each pass.
        if place.keepsTimeLimit || job.every != nil { job.maxTime = job.maxTime ?? before.maxTime }
        job.plan.seedFiles = seedFiles.isEmpty ? nil : seedFiles
        for loss in job.losses(since: CrawlJob(plan: before.plan, maxTime: before.maxTime)) {
            Terminal.printError(loss)
        }

        if let wider = job.plan.wider(
            than: before.plan, configuration: { Self.configuration(of: $0, in: place) })
        {
            Terminal.printError("\(wider) brings back no URL that the run has skipped without queuing it")
        }
        var changed = earlier
        changed.plan = try Stored(job).encoded()
        let seedNames = seedFiles.map(\.fileName)
        let replaced = Set((before.plan.seedFiles ?? []).map(\.fileName) + before.plan.watchedPaths)
            .subtracting(seedNames + job.plan.watchedPaths)
        changed.files = earlier.files.filter { !replaced.contains($0) }
            .adding(seedNames + changes.plan.watchedPaths)
        let hasSeeds = !requested.urls.isEmpty || !requested.from.isEmpty || requested.plan.sitemap
        if hasSeeds { changed.seedRevision = (earlier.seedRevision ?? 0) + 1 }
        changed.series = try job.series(after: earlier.series, seedDigest: seedDigest)
        if let ranks = list.takeRanks() {
            try Self.replaceRanks(of: &changed, with: ranks, suffix, in: place)
        }
        return changed
    }

    private static func replaceRanks(
        of job: inout StoredJob, with ranks: DomainRanks, _ suffix: String, in place: JobPlace
    ) throws {
        guard place.commandVersion >= JobPlace.recrawlVersion else {
            throw upgrade(to: JobPlace.recrawlVersion, for: "a change of ranks")
        }
        try DurableFile.save("\(place.lists)/\(ranksName)\(suffix)", ranks.encoded)
        job.files = job.files.filter { !$0.hasPrefix(ranksName) } + [ranksName + suffix]
    }

    /// Replaces the plan's block lists and pattern files with their copies in the job's directory.
    private static func copyLists(of plan: inout CrawlPlan, _ sources: JobSources, suffix: String = "") throws
    {
        for (name, paths) in CrawlPlan.watchedLists {
            plan[keyPath: paths].orEmpty = try plan[keyPath: paths].orEmpty.enumerated().map {
                index, source in
                try sources.copyList(source, flag: "--" + name, as: "\(name)-\(index + 1)\(suffix)")
            }
        }
    }

    private func check(_ job: CrawlJob, in place: JobPlace) throws {
        var resolved = job
        resolved.plan = try place.resolving(job.plan)
        try resolved.plan.checkList()
        try resolved.checkSeries()
        let outputs = try CrawlOutputs(resolved.plan, in: place)
        try CrawlCommand.checkModules(resolved.plan)
        let configuration = JobPolicy.apply(job.plan, to: place.configuration).configuration
        if let error = configuration.validate().first { throw JobRefusal("\(error)") }
        try resolved.plan.checkIdentityAndPurposes(configuration)
        resolved.warnAboutIdleOptions(outputs)
        configuration.frontier.warnAboutUnmatchablePatterns()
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

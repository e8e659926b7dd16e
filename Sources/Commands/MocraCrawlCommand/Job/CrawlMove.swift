internal import Foundation
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

/// `mocra crawl --resume DIR --submit URL`: a stopped crawl, exported for a node. It stays locked meanwhile.
package final class CrawlMove {
    /// The seeds that the job names itself. The others travel in the export.
    private static let namedSeedsMax: Int = 20
    /// The options that describe the earlier outputs.
    private static let outputOptions: Set<String> = [
        "output", "fields", "rotate", "rotate-time", "output-secret", "output-array", "warc-bodies",
    ]
    /// Without these, the run would be another crawl.
    private static let essentialOptions: Set<String> = ["module", "check-links"]

    /// The file to upload. It is deleted with this object.
    package let exportPath: String
    /// The crawl's stored options below those of the command line.
    let job: CrawlJob
    private let state: CrawlState
    private var record: MoveRecord

    /// With it, a repeated submission returns the run that the first one may have created.
    package var idempotencyKey: String { record.key }

    /// - Parameter movesAgain: Whether a crawl that has already moved may become another run.
    init(_ path: String, to api: String, _ requested: CrawlJob, movesAgain: Bool, isQuiet: Bool) throws {
        guard CrawlState.exists(path), !RunDirectory(path).isShared else {
            throw ExitError(ExitError.wrongUse, "no crawl is stored in \(path): \(StatePath.known)")
        }
        state = try CrawlState(path)
        exportPath = path + "/" + SeedFile.temporaryName
        try requested.plan.prepareEncryption(of: path)
        guard var plan = try state.plan() else {
            throw ExitError(ExitError.wrongUse, "no crawl is stored in \(path): \(StatePath.known)")
        }
        let earlier = movesAgain ? nil : try MoveRecord(in: path)
        let place = Redaction.text(api)
        if let earlier, earlier.run != nil || earlier.api != place { throw earlier.refusal(of: path) }
        record = earlier ?? MoveRecord(api: place, key: "move-\(UUIDv7Generator().next())")
        job = try Self.job(requested, over: plan, in: path)
        do {
            try checkStopped()
            // The additions stay in the inbox, since the stored plan does not change.
            _ = try state.adoptAddedSeeds(into: &plan, isResumed: true, isFresh: false)
            let summary = try export(plan)
            if !isQuiet { report(summary) }
        } catch StoreError.foreign(_, let reason) {
            throw ExitError(ExitError.wrongUse, "the crawl in \(path) cannot move yet, since \(reason)")
        } catch let error as StoreError {
            throw ExitError(error.exitCode, error.description)
        }
    }

    deinit { unsafe unlink(exportPath) }

    /// Runs `submit`, which returns the run's id. The crawl counts as moved unless the node has refused it.
    package func recording(_ submit: () async throws -> String) async throws -> String {
        let earlier = try MoveRecord(in: state.path)
        try record.write(in: state.path)
        let run: String
        do {
            run = try await submit()
        } catch let error as ExitError where error.code == ExitError.wrongUse {
            if let earlier { try earlier.write(in: state.path) } else { MoveRecord.remove(in: state.path) }
            throw error
        }
        record.run = run
        try record.write(in: state.path)
        return run
    }

    private static func job(_ requested: CrawlJob, over plan: CrawlPlan, in path: String) throws -> CrawlJob {
        guard requested.urls.isEmpty, requested.from.isEmpty else {
            throw ExitError(
                ExitError.wrongUse, "a crawl moves with the seeds that it has: add others with mocra seed")
        }
        guard plan.isList != true || plan.seedFiles != nil else {
            throw ExitError(ExitError.wrongUse, "the list in \(path) reads a pipe, so it cannot move")
        }
        try requested.plan.checkResuming(plan)
        try requested.plan.checkResumingList(plan)
        var stored = CrawlJob(plan: try withOwnSettings(plan))
        // A node can write to the same prefixes, under the name of its own run.
        let keepsOutputs =
            requested.plan.output == nil && plan.outputs.allSatisfy { RemoteFiles.store(for: $0) != nil }
        for option in stored.options where !keepsOutputs && outputOptions.contains(option.name) {
            option.clear(in: &stored)
        }
        if !keepsOutputs, requested.plan.output == nil {
            Terminal.printError(
                "mocra: the crawl's outputs stay here, and the run writes to the node's sinks")
        }
        if keepsOutputs, let warning = try CrawlOutputs(plan).columnWarning {
            Terminal.printError("mocra: " + warning)
        }
        let refused = stored.options.compactMap { option in option.refusal.map { (option, $0) } }
        if let (option, reason) = refused.first(where: { essentialOptions.contains($0.0.name) }) {
            throw ExitError(ExitError.wrongUse, "a crawl with \(option.flag) cannot move: \(reason)")
        }
        for (option, reason) in refused {
            Terminal.printError("mocra: warning: \(option.flag) stays behind: \(reason)")
            option.clear(in: &stored)
        }
        if plan.content?.dropsDuplicates == true {
            Terminal.printError("mocra: warning: --drop-duplicates forgets the pages from before the move")
        }
        if plan.cookies != nil {
            Terminal.printError("mocra: warning: the cookies that servers have set stay behind")
        }
        var job = requested.merged(over: stored)
        job.urls = Array(plan.starts.prefix(namedSeedsMax))
        return job
    }

    /// The plan with what its file, the environment and `--set` give it, as options that a job can have.
    private static func withOwnSettings(_ plan: CrawlPlan) throws -> CrawlPlan {
        let layers = try CrawlPlan.checkedLayers(plan.config)
        let configuration = try plan.engineConfiguration(over: try plan.settings(), state: nil)
        let flagged = Set(plan.flags.filter { $0.value != nil }.map(\.key))
        let set = plan.set.orEmpty.map { CrawlPlan.setting($0).key }
        let keys = EngineConfiguration.keys.map(\.name)
            .filter { layers.source(of: $0) != .builtIn && !flagged.contains($0) }.adding(set)
            .filter { !$0.hasSuffix("_lists") && !$0.hasPrefix("encryption.") }
        if case let dropped = keys.filter({ !JobPolicy.allows(key: $0) }), !dropped.isEmpty {
            Terminal.printError(
                "mocra: warning: the node's own settings replace \(dropped.joined(separator: ", "))")
        }
        var own = plan
        own.config = nil
        own.blockLists.orEmpty = [].adding(configuration.frontier.blockLists)
        own.includeLists.orEmpty = [].adding(configuration.frontier.includeLists)
        own.excludeLists.orEmpty = [].adding(configuration.frontier.excludeLists)
        own.set.orEmpty = keys.filter(JobPolicy.allows).map { "\($0)=\(configuration.text(of: $0) ?? "-")" }
        return own
    }

    /// Only an orderly stop finishes the output files, and uploads their last parts.
    private func checkStopped() throws(StoreError) {
        guard state.wasInterrupted || StoredOutput.waitingParts(in: state.path) > 0 else { return }
        throw .foreign(path: state.path, reason: "its outputs may be unfinished: \(CrawlExport.remedy)")
    }

    private func export(_ plan: CrawlPlan) throws -> CrawlExport.Summary {
        var extras = CrawlExport.Extras()
        extras.overrides = try CrawlOverrides(state: state.path).read()
        extras.files = try (plan.seedFiles ?? []).map { try SeedFile($0, directory: state.path) }
        for file in extras.files { try file.forEachLine { _ in } }
        if plan.isList == true {
            extras.columns = plan.listColumns ?? []
        } else {
            extras.seeds = try plan.starts.dropFirst(Self.namedSeedsMax).map { Seed(try WebURL($0)) }
        }
        let file: FileDescriptor
        do throws(FileDescriptor.Failure) {
            file = try FileDescriptor(exportPath, flags: O_RDWR | O_CREAT | O_TRUNC)
        } catch {
            throw ExitError(ExitError.disk, "\(exportPath) cannot be written (\(error.reason))")
        }
        return try CrawlExport.write(state.path, extras, to: file, named: exportPath)
    }

    private func report(_ summary: CrawlExport.Summary) {
        Terminal.printError(
            "mocra: moving \(HumanText.count(summary.queued)) queued of "
                + "\(HumanText.count(summary.seen, "seen URL"))"
        )
        guard summary.deadLetters > 0 else { return }
        Terminal.printError(
            "mocra: warning: dead letters stay behind (\(summary.deadLetters)):"
                + " see mocra dlq --state \(state.path)"
        )
    }
}

/// Says where a crawl has moved, so that it is not continued in two places by mistake.
///
/// Shape: `moved.json` in the state directory. The next start of a crawl there removes it.
struct MoveRecord: Codable {
    let api: String
    let key: String
    /// Nil until the node has responded.
    var run: String?

    func refusal(of directory: String) -> ExitError {
        let next =
            run.map { "has moved to run \($0): follow it with `mocra crawl --submit \(api) --attach \($0)`" }
            ?? "may have moved: find out with `mocra crawl --resume \(directory) --submit \(api)`"
        return ExitError(
            ExitError.wrongUse,
            "the crawl in \(directory) \(next), or pass --ignore-move to fetch its queued URLs a second time")
    }

    func write(in directory: String) throws {
        do throws(StoreError) {
            // Strings always encode.
            try DurableFile.save(
                Self.path(in: directory), Array((try? JSONEncoder().encode(self)) ?? Data()))
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }

    static func remove(in directory: String) { unsafe unlink(path(in: directory)) }

    fileprivate static func path(in directory: String) -> String { directory + "/moved.json" }
}

extension MoveRecord {
    /// Nil if the crawl has not moved.
    init?(in directory: String) throws {
        let path = Self.path(in: directory)
        do {
            guard let bytes = try SmallFile.load(path) else { return nil }
            self = try JSONDecoder().decode(MoveRecord.self, from: Data(bytes))
        } catch {
            throw ExitError(
                ExitError.disk, "\(path) cannot be read: delete it unless the crawl has moved to a node")
        }
    }
}

// The options of `mocra crawl` for job files and nodes, and what they do in place of a local crawl.
import ArgumentParser
internal import Foundation
package import MocraEngine

struct JobFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Take the seeds and options from this job file. Flags override it.", valueName: "file"))
    var job: String?
    @Flag(help: "Print the seeds and options as a job file, with any headers and cookies, and crawl nothing.")
    var printJob: Bool = false
    @Option(
        help: ArgumentHelp(
            """
            Run the crawl on the node or cluster with this API, such as http://127.0.0.1:8080. Its lists \
            travel with it. -o takes an s3:// URL or sink:NAME (default: the node's sinks).
            """, valueName: "url"))
    var submit: String?
    @Option(
        help: ArgumentHelp(
            "With --submit, the file with an API key of the role jobs (default: $MOCRA_API_KEY_FILE).",
            valueName: "file"))
    var keyFile: String?
    @Option(help: ArgumentHelp("With --submit, the account that the run belongs to.", valueName: "name"))
    var account: String?
    @Option(
        help: ArgumentHelp(
            "With --submit, the name under which the run is listed, and to which a job's history belongs.",
            valueName: "text"))
    var name: String?
    @Flag(help: "With --submit, print the run's id and exit, instead of following it.")
    var detach: Bool = false
    @Option(
        help: ArgumentHelp(
            """
            With --submit, follow this run again. Further seeds and options, such as --exclude or a higher \
            --max-pages, change it, and a run that has ended continues.
            """, valueName: "run"))
    var attach: String?
    @Flag(help: "With --resume, continue a crawl although --submit has moved it to a node.")
    var ignoreMove: Bool = false
    /// The table from which the reference is generated.
    @Flag(help: .private)
    var printOptions: Bool = false

    func validate() throws {
        guard submit != nil || keyFile == nil && account == nil && attach == nil && !detach else {
            throw ValidationError("--key-file, --account, --detach and --attach require --submit URL")
        }
        guard name == nil || submit != nil && attach == nil else {
            throw ValidationError("--name requires --submit URL, and names only a new run")
        }
        guard submit == nil || !printJob else {
            throw ValidationError("--print-job sends nothing: omit --submit")
        }
    }
}

/// A crawl that is to run on a node.
package struct JobSubmission {
    /// Set by the program that has a client for nodes.
    package static let sender: CallbackSlot<@Sendable (JobSubmission) async throws -> Void> = CallbackSlot()

    /// Nil for the default of the commands that call a node.
    package let api: String?
    package let keyFile: String?
    package let account: String?
    package let name: String?
    package let isDetached: Bool
    /// The run to follow or continue, in place of a new one.
    package let run: String?
    package let isQuiet: Bool
    package let isStrict: Bool
    /// Set if the job continues a stopped crawl.
    package let move: CrawlMove?
    fileprivate let job: CrawlJob
    /// Nil for `mocra seed`.
    fileprivate let command: CrawlCommand?

    /// Whether a run that has ended stays so.
    package var onlyChanges: Bool { command == nil }

    /// Whether the job sets any option.
    package var hasOptions: Bool { !job.options.isEmpty }

    /// The lists that the node cannot read itself. `-` is standard input.
    package var localLists: [String] {
        [].adding(job.from).adding(job.plan.watchedPaths).filter { RemoteFiles.store(for: $0) == nil }
            + (move.map { [$0.exportPath] } ?? [])
    }

    /// The job file, in which each local list has the name of its upload.
    package func file(uploads: [String: String]) -> String {
        var sent = job
        sent.from = job.from.map { uploads[$0] ?? $0 }
        sent.plan.changeLists { uploads[$0] ?? $0 }
        sent.movedCrawl = move.flatMap { uploads[$0.exportPath] }
        return sent.file
    }

    /// Prints a run's summary as the command would for its own.
    package func report(_ summary: RunSummary) { command?.report(summary) }

    /// Adds seeds to the job of a run.
    static func add(_ seeds: CrawlJob, to run: String, api: String?, keyFile: String?) async throws {
        guard let send = sender.callback else {
            throw ExitError(ExitError.wrongUse, "--run needs the full mocra command: run make build")
        }
        for url in seeds.urls { _ = try Seed(argument: url) }
        try await send(
            JobSubmission(
                api: api, keyFile: keyFile, account: nil, name: nil, isDetached: true, run: run,
                isQuiet: false, isStrict: false,
                move: nil, job: seeds, command: nil))
    }
}

extension CrawlCommand {
    /// This command with the job of `--job` below its flags.
    func readingJobFile() throws -> CrawlCommand {
        guard let path = jobOptions.job else { return self }
        let job: CrawlJob
        do {
            job = try CrawlJob(file: Array(try TextFile(path: path).text.utf8))
        } catch let refusal as JobRefusal {
            throw ExitError(ExitError.wrongUse, "--job \(path): \(refusal)")
        } catch {
            throw ExitError(ExitError.wrongUse, "--job \(error)")
        }
        if let reason = job.plan.files?.directory.flatMap(RemoteFiles.refusal) {
            throw ExitError(ExitError.wrongUse, "--job \(path): save: \(reason)")
        }
        if let reason = job.plan.content?.markdownDirectory.flatMap(FilePaths.refusal) {
            throw ExitError(ExitError.wrongUse, "--job \(path): markdown_dir: \(reason)")
        }
        var command = self
        command.filePlan = job.plan
        if let content = job.plan.content, content.markdownDirectory != nil, content.format == nil {
            command.filePlan?.content?.format = ContentFormat.markdown.description
        }
        command.urls = job.urls.adding(urls)
        command.seeds.from = job.from.adding(seeds.from)
        command.seeds.urlColumn = seeds.urlColumn ?? job.urlColumn
        command.seeds.encoding = seeds.encoding ?? job.encoding
        command.seeds.list = seeds.list || job.plan.isList == true
        command.seeds.sitemap = seeds.sitemap || job.plan.sitemap
        command.scope.maxTime = scope.maxTime ?? job.maxTime
        command.schedule.every = schedule.every ?? job.every
        command.schedule.timeZone = schedule.timeZone ?? job.timeZone
        if job.confirmsRemovals { command.changeOptions.confirmRemovals = true }
        if job.adoptsRows { command.changeOptions.adoptRows = true }
        if items.output.isEmpty { command.items.output = job.plan.namedOutputs }
        return command
    }

    /// Prints the job or sends it to a node. Returns false if the crawl is to run here.
    func handOverJob() async throws -> Bool {
        if jobOptions.printOptions {
            var writer = JSONWriter()
            writer.beginArray()
            for option in JobOption.all { writer.value(option) }
            writer.endArray()
            print(String(decoding: writer.bytes, as: UTF8.self))
            return true
        }
        guard !jobOptions.ignoreMove || storage.resume != nil else {
            throw ExitError(ExitError.wrongUse, "--ignore-move requires --resume DIR")
        }
        guard jobOptions.printJob || jobOptions.submit != nil else {
            if let path = storage.resume, !storage.fresh, !jobOptions.ignoreMove,
                let record = try MoveRecord(in: path)
            {
                throw record.refusal(of: path)
            }
            return false
        }
        for option in JobOption.all {
            guard case .command(let isGiven) = option.field, isGiven(self), let reason = option.refusal else {
                continue
            }
            throw ExitError(ExitError.wrongUse, "\(option.flag) is no part of a job: \(reason)")
        }
        let job = try requestedJob()
        for url in job.urls { _ = try Seed(argument: url) }
        guard let api = jobOptions.submit else {
            print(job.file)
            return true
        }
        do throws(JobRefusal) {
            try job.checkRunsOnNode()
        } catch {
            throw ExitError(ExitError.wrongUse, error.description)
        }
        guard let send = JobSubmission.sender.callback else {
            throw ExitError(ExitError.wrongUse, "--submit needs the full mocra command: run make build")
        }
        guard storage.resume == nil || jobOptions.attach == nil else {
            throw ExitError(ExitError.wrongUse, "--resume starts a new run on the node: omit it, or --attach")
        }
        // The node refuses this too, but only after the lists have been uploaded.
        guard !job.isSeries || jobOptions.attach != nil || jobOptions.name != nil else {
            throw ExitError(ExitError.wrongUse, "a job with --changes, --revisit or --every needs a --name")
        }
        job.plan.printNotesAboutUploads()
        let move = try storage.resume.map {
            try CrawlMove($0, to: api, job, movesAgain: jobOptions.ignoreMove, isQuiet: reporting.quiet)
        }
        try await send(
            JobSubmission(
                api: api, keyFile: jobOptions.keyFile, account: jobOptions.account, name: jobOptions.name,
                isDetached: jobOptions.detach, run: jobOptions.attach, isQuiet: reporting.quiet,
                isStrict: reporting.strict || move?.job.plan.isStrict == true, move: move,
                job: move?.job ?? job,
                command: self))
        return true
    }

    /// Warns about an option that takes one value and was given several, since only the last one counts.
    static func warnAboutRepeatedOptions(in arguments: [String]) {
        for option in JobOption.all {
            guard case .text = option.field,
                arguments.count(where: { $0 == option.flag || $0.hasPrefix(option.flag + "=") }) > 1
            else { continue }
            Terminal.printError("mocra: warning: \(option.flag) is repeated, and only its last value applies")
        }
    }
}

// `mocra replay`: extracts items from WARC files, without fetching their pages.
import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct ReplayCommand: AsyncParsableCommand, BrieflyExplained {
    static let configuration = CommandConfiguration(
        commandName: "replay",
        abstract: "Extract items from WARC files, offline.",
        discussion: """
            Replay produces the items that the original crawl wrote, or new ones with other --select flags, \
            without using the network. Requests that got no response are not archived.

            WARC files from other tools work too. Damaged records are skipped and reported, with exit code 1.

            Example: mocra replay --warc pages.warc.gz --select 'price=css:.price::text' -o prices.csv
            """)

    @Option(
        help: ArgumentHelp(
            "WARC or WET file (plain, gzip or zstd), WACZ file, or a directory of them, local or s3://. With"
                + " --stream, also a pipe, or - for standard input. Repeatable.",
            valueName: "file"))
    var warc: [String] = []
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "Output for items, as for mocra crawl (default: -). Repeatable.", valueName: "file"))
    var output: [String] = []
    @Option(
        name: .long, parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Field to extract, as for mocra crawl: NAME=css:SELECTOR. Repeatable.", valueName: "field"))
    var select: [String] = []
    @Option(
        help: ArgumentHelp(
            "Parse pages with the module in this TOML or YAML file.",
            valueName: "file"))
    var module: String?
    @Option(
        help: ArgumentHelp(
            "Module step that parses pages archived by another crawl (default: the first).", valueName: "key")
    )
    var node: String?
    @Option(help: ArgumentHelp("CSV columns, for example url,status,title.", valueName: "names"))
    var fields: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Start a new file at this size: items-00001.jsonl, items-00002.jsonl and so on.",
            valueName: "bytes"))
    var rotate: String?
    @Flag(
        help: """
            Read each archive once, in bounded memory, and replay every capture. An archive that is cut off \
            gives exit code 1, and a whole one with damaged records or without items gives 3.
            """)
    var stream = false
    @Flag(help: "Add warc_record_id, warc_file, warc_offset and warc_length to each item.")
    var recordFields = false
    @Flag(help: "Set this if the crawl used --sitemap.")
    var sitemap = false
    @Flag(name: .shortAndLong, help: "Print only warnings and errors.")
    var quiet = false
    @OptionGroup(title: "Content") var contentOptions: ContentOptions

    static let commonOptions: [String] = [
        "--warc", "--output", "--select", "--module", "--node", "--fields", "--content", "--markdown-dir",
        "--links", "--stream", "--quiet",
    ]

    func run() async throws {
        guard !warc.isEmpty else {
            throw ExitError(ExitError.wrongUse, "no archive to read: name one with --warc FILE")
        }
        var plan = CrawlPlan(
            moduleFile: module, outputs: output, select: select, fields: fields, rotate: rotate)
        contentOptions.apply(to: &plan)
        let outputs = try CrawlOutputs(plan, adding: try addedFields(plan))
        guard !outputs.hasArchive else {
            throw ExitError(
                ExitError.wrongUse, "replay cannot write WARC: give a .jsonl or .csv file with -o")
        }
        guard plan.shardOutputs.isEmpty else {
            throw ExitError(
                ExitError.wrongUse, "replay cannot write tar shards: give a .jsonl or .csv file with -o")
        }
        guard plan.content?.linkedFolder == nil else {
            throw ExitError(ExitError.wrongUse, "--local-links works only in a crawl")
        }
        let summary: ArchiveReplay.Summary
        let features = try plan.openFeatures(state: nil, columns: outputs.onlyColumns)
        do {
            var replay = try replay(plan, features)
            replay.isConcurrent = plan.content?.dependsOnOrder != true
            replay.usage = try CrawlPlan.usage(in: module)
            try plan.checkKeepsNoindex(under: replay.usage)
            replay.namesRecords = recordFields
            let inputs = try ReplayInputs(warc, isOnePass: stream)
            let sources = inputs.sources
            try outputs.checkInputsAreKept(inputs.paths.map { ("--warc", $0) })
            reportSkipped(inputs.skipped)
            replay.inputProblems = inputs.problems
            // Check the archives before an output is truncated.
            for source in sources where !source.isStream { try ArchiveReplay.check(source.path) }
            let sinks = try outputs.sinks(appending: [], capacity: 1_024, directory: nil)
            let run = "\(UUIDv7Generator().next())"
            for case let sink as any FileSink in sinks { sink.files.assign(to: run) }
            summary =
                stream
                ? try await replay.stream(sources, to: sinks)
                : try await replay.run(sources: sources, to: sinks)
        } catch let error as WARCError {
            throw ExitError(ExitError.wrongUse, error.description)
        } catch let error as SinkError {
            throw ExitError(error.exitCode, error.description)
        } catch let error as OutputFailure {
            throw ExitError(ExitError.disk, error.description)
        }
        await features?.close()
        try report(summary)
    }

    private func reportSkipped(_ files: [String]) {
        for file in files {
            // Indexes and manifests accompany most archives.
            if quiet, [".cdx", ".cdxj", ".json"].contains(where: file.hasSuffix) { continue }
            Terminal.printError("mocra: skipped \(file.debugDescription): it is not named like an archive")
        }
    }

    private func report(_ summary: ArchiveReplay.Summary) throws {
        for warning in summary.warnings { Terminal.printError("warning: \(warning)") }
        for notice in summary.notices { Terminal.printError("mocra: \(notice)") }
        let hasLosses = summary.damaged + summary.missing + summary.failed > 0
        if hasLosses {
            Terminal.printError(
                "mocra: incomplete replay (damaged sections: \(summary.damaged), unreadable responses:"
                    + " \(summary.missing), module errors: \(summary.failed))")
        }
        if summary.cutOff > 0 {
            Terminal.printError(
                "mocra: incomplete replay (archives that are unreadable or cut off: \(summary.cutOff))")
        }
        let dropped = summary.dropped > 0 ? ", \(HumanText.count(summary.dropped, "duplicate")) dropped" : ""
        let noindex: String =
            summary.noindex > 0 ? ", \(HumanText.count(summary.noindex, "noindex page")) skipped" : ""
        if !quiet {
            Terminal.printError(
                "\(HumanText.count(summary.pages, "page")),"
                    + " \(HumanText.count(summary.items, "item"))\(dropped)\(noindex)"
            )
        }
        if summary.items == 0, module != nil, node == nil, !quiet {
            Terminal.printError(
                "pages from another crawl go to the module's first step: choose another with --node")
        }
        guard summary.items == 0 || hasLosses || summary.cutOff > 0 else {
            guard summary.warnings.contains(where: { $0.lossClass == .certainLoss }) else { return }
            throw ExitError(ExitError.deadLetters)
        }
        // A script retries a download that was cut off, but gains nothing from repeating a whole one.
        let hasFailed: Bool = stream ? summary.cutOff > 0 : summary.items == 0 || hasLosses
        throw ExitError(hasFailed ? ExitError.failed : ExitError.deadLetters)
    }

    /// The fields of `--record-fields`, which no other field may be named after.
    private func addedFields(_ plan: CrawlPlan) throws -> [DeclaredFieldType] {
        guard recordFields else { return [] }
        let declared = try plan.declaredModules()?.flatMap { $0.itemFields ?? [] } ?? []
        let own = select.map(SiteField.name(in:)) + declared
        if let taken = RecordFields.types.first(where: { own.contains($0.field) }) {
            throw ExitError(ExitError.wrongUse, "--record-fields writes \(taken.field); choose another name")
        }
        return RecordFields.types
    }

    private func replay(_ plan: CrawlPlan, _ features: SiteFeatures?) throws -> ArchiveReplay {
        guard let modules = try plan.declaredModules(), let first = modules.first else {
            var site = SiteModule(starts: [], sitemaps: sitemap, fields: try CrawlCommand.siteFields(select))
            site.features = features
            site.keepsNoindex = plan.keepsNoindex == true
            return try ArchiveReplay(site)
        }
        guard modules.count == 1, select.isEmpty, !sitemap else {
            throw ExitError(
                ExitError.wrongUse,
                modules.count == 1
                    ? "--module cannot be combined with --select or --sitemap"
                    : "--module: the file enables several modules; enable only one")
        }
        var replay = try ArchiveReplay(first)
        guard let node else { return replay }
        guard replay.readOthers(by: NodeKey(node)) else {
            throw ExitError(ExitError.wrongUse, "--node: module \"\(first.name)\" has no step \"\(node)\"")
        }
        return replay
    }
}

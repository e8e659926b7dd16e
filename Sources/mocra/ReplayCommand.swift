// `mocra replay`: extracts items from WARC files, without fetching their pages.
import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine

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
            "WARC file, plain or gzip-compressed, or a directory of them, local or s3://. Repeatable.",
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
    @Flag(help: "Set this if the crawl used --sitemap.")
    var sitemap = false
    @Flag(name: .shortAndLong, help: "Print only warnings and errors.")
    var quiet = false
    @OptionGroup(title: "Content") var contentOptions: ContentOptions

    static let commonOptions: [String] = [
        "--warc", "--output", "--select", "--module", "--node", "--fields", "--content", "--markdown-dir",
        "--links", "--quiet",
    ]

    func run() async throws {
        guard !warc.isEmpty else {
            throw ExitError(ExitError.wrongUse, "no archive to read: name one with --warc FILE")
        }
        var plan = CrawlPlan(moduleFile: module, outputs: output, select: select, fields: fields)
        contentOptions.apply(to: &plan)
        let outputs = try CrawlOutputs(plan)
        guard !outputs.hasArchive else {
            throw ExitError(
                ExitError.wrongUse, "replay cannot write WARC: give a .jsonl or .csv file with -o")
        }
        let summary: ArchiveReplay.Summary
        let features = try plan.openFeatures(state: nil)
        do {
            var replay = try replay(plan, features)
            replay.isConcurrent = plan.content?.dependsOnOrder != true
            replay.usage = try CrawlPlan.usage(in: module)
            let paths = try RemoteArchives.localPaths(warc).flatMap(Self.archives)
            try outputs.checkInputsAreKept(paths.map { ("--warc", $0) })
            // Check the archives before an output is truncated.
            for path in paths { try ArchiveReplay.check(path) }
            let sinks = try outputs.sinks(appending: [], capacity: 1_024, directory: nil)
            // A replay closes its sinks only if it reaches the end.
            for case let sink as any UploadingSink in sinks { sink.runHasCompleted() }
            summary = try await replay.run(paths, to: sinks)
        } catch let error as WARCError {
            throw ExitError(ExitError.wrongUse, error.description)
        } catch let error as SinkError {
            throw ExitError(error.exitCode, error.description)
        } catch let error as OutputFailure {
            throw ExitError(ExitError.disk, error.description)
        }
        await features?.close()
        for warning in summary.warnings { Terminal.printError("warning: \(warning)") }
        for notice in summary.notices { Terminal.printError("mocra: \(notice)") }
        let hasLosses = summary.damaged + summary.missing + summary.failed > 0
        if hasLosses {
            Terminal.printError(
                "mocra: incomplete replay (damaged sections: \(summary.damaged), unreadable responses:"
                    + " \(summary.missing), module errors: \(summary.failed))")
        }
        let dropped = summary.dropped > 0 ? ", \(HumanText.count(summary.dropped, "duplicate")) dropped" : ""
        if !quiet {
            Terminal.printError(
                "\(HumanText.count(summary.pages, "page")),"
                    + " \(HumanText.count(summary.items, "item"))\(dropped)"
            )
        }
        if summary.items == 0, module != nil, node == nil, !quiet {
            Terminal.printError(
                "pages from another crawl go to the module's first step: choose another with --node")
        }
        if summary.items == 0 || hasLosses { throw ExitError(ExitError.failed) }
    }

    /// The path itself, or for a directory the WARC files below it, in the order of their paths.
    private static func archives(at path: String) throws -> [String] {
        let directory = path.hasSuffix("/") ? path : path + "/"
        guard !path.isEmpty, FileManager.default.fileExists(atPath: directory + ".") else { return [path] }
        guard let names = try? FileManager.default.subpathsOfDirectory(atPath: directory + ".") else {
            throw ExitError(
                ExitError.wrongUse, "--warc \(path): cannot list all its files; check the permissions")
        }
        let archives = names.filter { $0.hasSuffix(".warc") || $0.hasSuffix(".warc.gz") }
        guard !archives.isEmpty else {
            throw ExitError(ExitError.wrongUse, "--warc \(path): no .warc or .warc.gz file found")
        }
        return archives.sorted().map { directory + $0 }
    }

    private func replay(_ plan: CrawlPlan, _ features: SiteFeatures?) throws -> ArchiveReplay {
        guard let modules = try plan.declaredModules(), let first = modules.first else {
            var site = SiteModule(starts: [], sitemaps: sitemap, fields: try CrawlCommand.siteFields(select))
            site.features = features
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

// `mocra replay`: the pages of an archive become items again, without the network.
import ArgumentParser
internal import MocraEngine

struct ReplayCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "replay",
        abstract: "Makes items of the pages that a web archive has, without fetching anything.",
        discussion: """
            The items are those that the crawl wrote beside the archive; with other --select flags, what it \
            would have written with them. Pages that were never answered are in no archive. Archives of \
            other programs work too.

            Example: mocra replay --warc pages.warc.gz --select 'price=css:.price::text' -o prices.csv
            """)

    @Option(help: ArgumentHelp("A WARC file, packed or not. Repeatable.", valueName: "file"))
    var warc: [String] = []
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "Where items go, as for mocra crawl (default: -). Repeatable.", valueName: "file"))
    var output: [String] = []
    @Option(
        name: .long, parsing: .unconditionalSingleValue,
        help: ArgumentHelp("As for mocra crawl: NAME=css:SELECTOR. Repeatable.", valueName: "field"))
    var select: [String] = []
    @Option(
        help: ArgumentHelp(
            "Let the module of this TOML or YAML file read the pages: the crawl's own, or a mended one.",
            valueName: "file"))
    var module: String?
    @Option(
        help: ArgumentHelp(
            "The module's node that reads the pages, where the archive is that of a plain crawl (default: the"
                + " first).", valueName: "key"))
    var node: String?
    @Option(help: ArgumentHelp("The columns of .csv files, as url,status,title.", valueName: "names"))
    var fields: String?
    @Flag(help: "The crawl was one with --sitemap.")
    var sitemap = false
    @Flag(help: "Say nothing unless something is wrong.")
    var quiet = false

    func run() async throws {
        guard !warc.isEmpty else {
            throw Ending(Ending.wrongUse, "no archive to read: name one with --warc FILE")
        }
        let plan = CrawlPlan(
            output: output.first, select: select,
            moreOutputs: output.count > 1 ? Array(output.dropFirst()) : nil, fields: fields, module: module)
        let outputs = try CrawlOutputs(plan)
        guard !outputs.hasArchive else {
            throw Ending(Ending.wrongUse, "an archive is made by a crawl: give a .jsonl or .csv file with -o")
        }
        let summary: ArchiveReplay.Summary
        do {
            let replay = try replay(plan)
            // Before an output is emptied for it.
            for path in warc { try ArchiveReplay.check(path) }
            summary = try await replay.run(
                warc, to: try outputs.sinks(appending: [], capacity: 1_024, directory: nil))
        } catch let error as WARCError {
            throw Ending(Ending.wrongUse, error.description)
        } catch let error as SinkError {
            throw Ending(error.exitCode, error.description)
        }
        for warning in summary.warnings { Terminal.printError("warning: \(warning)") }
        for notice in summary.notices { Terminal.printError("mocra: \(notice)") }
        if !quiet { Terminal.printError("\(summary.pages) pages, \(summary.items) items") }
        if summary.items == 0, module != nil, node == nil, !quiet {
            Terminal.printError(
                "pages of a plain crawl go to the module's first node: name another with --node")
        }
        if summary.items == 0 || summary.failed > 0 || summary.missing > 0 { throw Ending(Ending.failed) }
    }

    private func replay(_ plan: CrawlPlan) throws -> ArchiveReplay {
        guard let modules = try plan.declaredModules(), let first = modules.first else {
            return try ArchiveReplay(
                SiteModule(starts: [], sitemaps: sitemap, fields: try CrawlCommand.siteFields(select)))
        }
        guard modules.count == 1, select.isEmpty, !sitemap else {
            throw Ending(
                Ending.wrongUse,
                modules.count == 1
                    ? "the file of --module says what is taken from pages: leave --select and --sitemap out"
                    : "--module: the file has several modules that are enabled: leave one")
        }
        var replay = try ArchiveReplay(first)
        guard let node else { return replay }
        guard replay.readOthers(by: NodeKey(node)) else {
            throw Ending(Ending.wrongUse, "--node: module \"\(first.name)\" has no node \"\(node)\"")
        }
        return replay
    }
}

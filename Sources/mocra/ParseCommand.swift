// `mocra parse`: what a declared module makes of one page.
import ArgumentParser
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct ParseCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "parse",
        abstract: "Run a declared module on one page.",
        discussion: """
            Prints items to standard output, and follow-up requests and warnings to standard error. The \
            page is fetched with the module's request settings. Only the file's first module is used.

            Example: mocra parse https://books.example/1 --module books.toml --node book
            """)

    @Argument(help: ArgumentHelp("URL of the page.", valueName: "url"))
    var url: String
    @Option(help: ArgumentHelp("The TOML or YAML file with the module.", valueName: "file"))
    var module: String
    @Option(
        help: ArgumentHelp("The workflow step that parses the page (default: the first).", valueName: "key"))
    var node: String?
    @Option(
        help: ArgumentHelp("Read the page from this file instead of fetching it.", valueName: "file"))
    var file: String?
    @OptionGroup var options: PageOptions

    func run() async throws {
        guard let declared = try CrawlPlan(moduleFile: module).declaredModules()?.first else { return }
        let purposes = declared.purposes(adding: try CrawlPlan.usage(in: module).purposes)
        let page = try await page(declared)
        if !purposes.isEmpty {
            if let reason = page.reservation(against: purposes) {
                throw Ending(Ending.failed, "\(page.url.href) is \(HumanText.printable(reason))")
            }
            Terminal.printError("mocra: \(UsageConfiguration.ownSignalsNotice)")
        }
        let output: ModuleTester.Output
        do {
            output = try await ModuleTester(declared).parse(page, node: node.map { NodeKey($0) })
        } catch let error as ModuleTesterError {
            throw Ending(Ending.wrongUse, error.description)
        } catch {
            throw Ending(Ending.failed, "\(page.url.href): \(error)")
        }
        if !(200..<300).contains(page.status) { Terminal.printError("status \(page.status)") }
        for item in output.items { print(item) }
        for warning in output.warnings { Terminal.printError("warning: \(warning)") }
        for request in output.requests {
            Terminal.printError(
                "→ \(request.node?.name ?? "the same step"): \(request.method) \(request.url.href)")
        }
        for (node, _) in output.inputs { Terminal.printError("→ \(node?.name ?? "the next steps"): an item") }
        if output.items.isEmpty, output.requests.isEmpty, output.inputs.isEmpty {
            throw Ending(Ending.failed, "the module found no items or links on this page")
        }
    }

    private func page(_ declared: DeclaredModule) async throws -> FixturePage {
        if let file {
            guard options.render == nil else {
                throw Ending(Ending.wrongUse, "--render cannot be combined with --file")
            }
            guard unsafe access(file, R_OK) == 0 else {
                throw Ending(Ending.wrongUse, "\(file): \(unsafe String(cString: strerror(errno)))")
            }
            do {
                return try FixturePage(url, file: file)
            } catch {
                throw Ending(Ending.wrongUse, "\(file): \(error)")
            }
        }
        let request: Request
        do {
            request = try declared.request(to: try WebURL(url), node: node)
        } catch let error as MocraFastPath.URLError {
            throw Ending(Ending.wrongUse, Redaction.describe(error, in: url))
        } catch {
            throw Ending(Ending.wrongUse, "\(Redaction.text(url)): \(error)")
        }
        let fetcher = try options.fetcher()
        do {
            let page = try await options.page(
                request, fetcher, module: (module, declared.rendering(node: node)))
            await fetcher.shutdown()
            return page
        } catch {
            await fetcher.shutdown()
            throw error
        }
    }
}

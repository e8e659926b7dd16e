import ArgumentParser
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath
internal import MocraWorkers

struct ParseCommand: AsyncParsableCommand, BrieflyExplained {
    static let configuration = CommandConfiguration(
        commandName: "parse",
        abstract: "Run a declared module or a Python spider on one page.",
        discussion: """
            Prints items to standard output, and follow-up requests and warnings to standard error. The \
            page is fetched with the module's request settings. Only the file's first module is used. \
            In a spider, breakpoint() starts the debugger.

            Example: mocra parse https://books.example/1 --module books.toml --node book
            Example: mocra parse https://shop.example/1 --spider shop.py --callback product
            """)

    @Argument(help: ArgumentHelp("The page, as a URL or a domain.", valueName: "url"))
    var url: String
    @Option(help: ArgumentHelp("The TOML or YAML file with the module.", valueName: "file"))
    var module: String?
    @Option(
        help: ArgumentHelp("The workflow step that parses the page (default: the first).", valueName: "key"))
    var node: String?
    @Option(
        help: ArgumentHelp("Read the page from this file instead of fetching it.", valueName: "file"))
    var file: String?
    @OptionGroup(title: "Requests") var session: SessionOptions
    @OptionGroup(title: "Requests") var pages: PageOptions
    @OptionGroup var connection: ConnectionOptions
    @OptionGroup(title: "Python spiders") var spider: SpiderOptions
    @OptionGroup(title: "Python spiders") var callback: CallbackOptions

    static let commonOptions = [
        "--module", "--node", "--spider", "--callback", "--file", "--render", "--header", "--cookie-file",
        "--proxy", "--allow-private", "--set",
    ]

    func validate() throws {
        guard (module == nil) != (spider.command == nil) else {
            throw ValidationError("name what parses the page with either --module or --spider")
        }
        guard module != nil || node == nil else {
            throw ValidationError("--node requires --module: name a spider's method with --callback")
        }
        guard module == nil || !callback.isGiven else {
            throw ValidationError("--callback, --cb-kwargs, --meta and --pipelines require --spider")
        }
    }

    func run() async throws {
        if let module { return try await run(module: module) }
        guard let command = spider.command else { return }
        let settings = try RequestSettings(connection, session, pages)
        try await callback.run(command, on: try Seed(page: url).url) { request in
            try await page(settings, purposes: settings.configuration.usage.purposes) { _ in request }
        }
    }

    private func run(module: String) async throws {
        guard let declared = try CrawlPlan(moduleFile: module).declaredModules()?.first else { return }
        let settings = try RequestSettings(connection, session, pages, module: module)
        let purposes = declared.purposes(adding: settings.configuration.usage.purposes)
        let page = try await page(settings, purposes: purposes, step: declared.rendering(node: node)) { url in
            do {
                return try declared.request(to: url, node: node)
            } catch let error as MocraFastPath.URLError {
                throw ExitError(ExitError.wrongUse, Redaction.describe(error, in: self.url))
            } catch {
                throw ExitError(ExitError.wrongUse, "\(Redaction.text(self.url)): \(error)")
            }
        }
        let output: ModuleTester.Output
        do {
            output = try await ModuleTester(declared).parse(page, node: node.map { NodeKey($0) })
        } catch let error as ModuleTesterError {
            throw ExitError(ExitError.wrongUse, error.description)
        } catch {
            throw ExitError(ExitError.failed, "\(page.url.href): \(error)")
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
            throw ExitError(ExitError.failed, "the module found no items or links on this page")
        }
    }

    /// The page from `--file`, or else the response to the request. Throws if the page's usage preferences
    /// forbid one of `purposes`.
    private func page(
        _ settings: RequestSettings, purposes: [UsagePurpose], step: StepRendering? = nil,
        request: (WebURL) throws -> Request
    ) async throws -> FixturePage {
        let seed = try Seed(page: url)
        var settings = settings
        // Ignore site-wide usage preferences: `--file` has no site, and both ways must give the same result.
        settings.configuration.usage.purposes = []
        let page =
            if let file {
                try read(file, as: seed.url)
            } else {
                try await PageLoader(settings, home: seed.url).page(
                    seed.marking(try request(seed.url)), step: step)
            }
        guard !purposes.isEmpty else { return page }
        if let reason = page.reservation(against: purposes) {
            throw ExitError(ExitError.failed, "\(page.url.href) is \(HumanText.printable(reason))")
        }
        Terminal.printError("mocra: \(UsageConfiguration.ownSignalsNotice)")
        return page
    }

    private func read(_ file: String, as url: WebURL) throws -> FixturePage {
        guard pages.render == nil else {
            throw ExitError(ExitError.wrongUse, "--render cannot be combined with --file")
        }
        guard unsafe access(file, R_OK) == 0 else {
            throw ExitError(ExitError.wrongUse, "\(file): \(unsafe String(cString: strerror(errno)))")
        }
        do {
            return try FixturePage(url.href, file: file)
        } catch {
            throw ExitError(ExitError.wrongUse, "\(file): \(error)")
        }
    }
}

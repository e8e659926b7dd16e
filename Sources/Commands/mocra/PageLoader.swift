internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

/// Fetches the page of `scrape`, `parse` or `shell` in a run of its own, so that redirects, cookies,
/// rendering and signing work as in a crawl. It ignores robots.txt.
struct PageLoader {
    private var settings: RequestSettings
    /// The command's URL. Only its origin gets the `--header` fields, and only its host a `--cookie`.
    private let home: WebURL

    init(_ settings: RequestSettings, home: WebURL) {
        self.settings = settings
        self.home = home
        var configuration = settings.configuration
        let defaults = EngineConfiguration()
        configuration.politeness.robots = .ignore
        configuration.frontier.trapGuard = false
        configuration.node.ioThreads = 1
        configuration.node.parserThreads = 1
        // The default limit guards crawls against traps, but a signed URL can be longer.
        if configuration.frontier.maxURLLength == defaults.frontier.maxURLLength {
            configuration.frontier.maxURLLength = 65_536
        }
        // A user is waiting for this one page, so drop the default delay and retries.
        if configuration.politeness.delayMs == defaults.politeness.delayMs {
            configuration.politeness.delayMs = 0
        }
        if configuration.crawler.requestMaxRetries == defaults.crawler.requestMaxRetries {
            configuration.crawler.requestMaxRetries = 0
        }
        self.settings.configuration = configuration
    }

    /// Fetches a request, following redirects, and returns the page as a step gets it. Prints its warnings.
    func page(_ request: Request, step: StepRendering? = nil) async throws -> FixturePage {
        let (page, gaps) = try await load(request, .step(step)) { response, _ in FixturePage(response) }
        for warning in gaps { Terminal.printError("warning: \(warning)") }
        return page
    }

    /// Fetches a request, following redirects, and returns the result of `read` for the final response, with
    /// warnings about content that may be missing.
    func load<Value: Sendable>(
        _ request: Request, _ use: OnePageModule<Value>.Use,
        read: @escaping @Sendable (borrowing Response, inout NodeOutput) -> Value
    ) async throws -> (Value, warnings: [String]) {
        var module = OnePageModule(request, use, read: read)
        module.headers = settings.headers
        module.cookies = try settings.cookies(for: home)
        module.followsCookies = settings.followsCookies
        let summary: RunSummary
        do throws(EngineError) {
            summary = try await run(module)
        } catch {
            if case .fetcher(let cause) = error, cause.code == "NO_BROWSER" {
                throw ExitError(ExitError.failed, cause.message)
            }
            throw ExitError(error.exitCode, error.description)
        }
        // These warnings concern the machine, so they are not among the page's warnings returned below.
        for warning in summary.warnings where warning.code == "browser_protection" {
            Terminal.printError("mocra: warning: \(warning)")
        }
        let outcome = module.outcome
        guard let value = outcome.value else {
            throw ExitError(ExitError.failed, Self.reason(outcome.failure, summary, of: request.url))
        }
        return (value, ScrapedContent.describe(outcome.gaps, Self.remedies))
    }

    static let remedies = ScrapedContent.Remedies(wholePage: "use --whole-page", render: "use --render auto")

    private func run(_ module: some Module) async throws(EngineError) -> RunSummary {
        let engine = try Engine(configuration: settings.configuration)
        try engine.register(module)
        try engine.useDownloaders(of: settings.layers)
        if let proxies = settings.proxies { try engine.use(ProxyPool(proxies)) }
        var options = RunOptions()
        options.waitsForOutages = false
        return try await engine.run(options)
    }

    /// Why a run gave no page.
    private static func reason(
        _ failure: (url: WebURL, cause: FetchFailure)?, _ summary: RunSummary, of url: WebURL
    ) -> String {
        if let reserved = summary.warnings.first(where: { $0.code == CrawlWarning.usageReservedCode }) {
            return HumanText.printable(reserved.example)
        }
        let notice: (url: String, kind: String, message: String)? =
            failure.map { ($0.url.href, $0.cause.kind.rawValue, $0.cause.message) }
            ?? summary.notices.last { !$0.url.isEmpty }.map { ($0.url, $0.kind, $0.message) }
        guard let notice else {
            let cause = summary.warnings.first.map { "\($0.cause); \($0.remedy)" }
            let skipped = summary.skips.first { $0.value > 0 }?.key.explanation
            return "\(url.href): \(cause ?? skipped ?? "the run ended as \(summary.outcome)")"
        }
        let message = HumanText.printable(notice.message, charactersMax: 2_000)
        let hint = notice.kind == ErrorKind.blocked.rawValue ? "; --allow-private permits it" : ""
        return
            "\(notice.url): \(notice.kind): \(message)\(hint)"
    }
}

extension Seed {
    /// The request, marked so that it may fall back to HTTP if this seed may.
    func marking(_ request: Request) -> Request { BareDomains([self]).marking([request])[0] }
}

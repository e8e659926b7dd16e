import ArgumentParser
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath
internal import MocraWorkers

/// The options of `mocra parse` that choose a spider's callback and its arguments.
struct CallbackOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The method that gets the page (default: parse).", valueName: "name"))
    var callback: String?
    @Option(help: ArgumentHelp("The request's cb_kwargs, as a JSON object.", valueName: "json"))
    var cbKwargs: String?
    @Option(help: ArgumentHelp("The request's meta, as a JSON object.", valueName: "json"))
    var meta: String?
    @Flag(help: "Pass the items through the Scrapy project's item pipelines.")
    var pipelines = false

    var isGiven: Bool { callback != nil || cbKwargs != nil || meta != nil || pipelines }

    /// Runs the callback on the page that `fetch` returns, and prints its output.
    func run(_ command: SpiderCommand, on url: WebURL, fetch: (Request) async throws -> FixturePage)
        async throws
    {
        let trial: SpiderTrial
        let request: Request
        do throws(WorkerError) {
            trial = try SpiderTrial(command, runsPipelines: pipelines)
            for warning in trial.warnings { Terminal.printError("mocra: warning: \(warning)") }
            request = try trial.request(to: url, callback: callback, keywords: cbKwargs, meta: meta)
        } catch {
            throw ExitError(ExitError.wrongUse, "--spider: \(error)")
        }
        let page = try await fetch(request)
        if !(200..<300).contains(page.status) { Terminal.printError("status \(page.status)") }
        let output: SpiderTrial.Output
        do throws(WorkerError) {
            output = try trial.parse(page, of: request)
            Self.show(output)
            try trial.close()
        } catch {
            throw ExitError(ExitError.failed, error.description)
        }
        // The worker has printed the traceback.
        if let failure = output.failure {
            throw ExitError(ExitError.failed, String(failure.prefix { $0 != "\n" }))
        }
        if output.items.isEmpty, output.requests.isEmpty {
            throw ExitError(ExitError.failed, "the callback yielded no items or requests for this page")
        }
    }

    private static func show(_ output: SpiderTrial.Output) {
        for item in output.items { print(item) }
        fflush(nil)
        for warning in output.warnings { Terminal.printError("warning: \(warning)") }
        for (callback, method, url) in output.requests {
            Terminal.printError("→ \(callback ?? "parse"): \(method) \(url)")
        }
    }
}

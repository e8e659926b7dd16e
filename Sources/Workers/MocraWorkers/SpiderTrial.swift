package import MocraEngine
package import MocraFastPath

/// Runs one callback on one page, for `mocra parse`.
///
/// The worker has mocra's standard input and no deadline, so that a debugger can run in it. All calls block.
package final class SpiderTrial {
    /// What the callback has yielded.
    package struct Output {
        /// Each is the text of a JSON object.
        package var items: [String]
        /// A request's callback is nil for the default one.
        package var requests: [(callback: String?, method: String, url: String)] = []
        package var warnings: [CrawlWarning]
        /// The exception that ended the callback, if any.
        package var failure: String?
    }

    private let process: WorkerProcess
    private var inbox: WorkerInbox
    private let description: SpiderDescription
    private var lastCall: Int = 0

    package var warnings: [String] { description.warnings }

    package init(_ command: SpiderCommand, runsPipelines: Bool) throws(WorkerError) {
        try LoadedSpider.checkFile(of: command)
        let process = try WorkerProcess(command, for: .trial(runsPipelines: runsPipelines))
        var inbox = WorkerInbox(process)
        description = try inbox.description(timeoutMs: nil)
        (self.process, self.inbox) = (process, inbox)
        try description.requireRevision(for: "mocra parse")
    }

    deinit { process.end() }

    /// The request as the spider would send it, with its default headers and after its middleware.
    ///
    /// - Parameters keywords, meta: JSON objects.
    package func request(to url: WebURL, callback: String?, keywords: String?, meta: String?)
        throws(WorkerError) -> Request
    {
        let reply = try call {
            EngineMessage.request(call: $0, url: url, callback: callback, keywords: keywords, meta: meta)
        }
        if let failure = reply.failure { throw WorkerError(failure) }
        guard var request = try reply.requests.first?.request(on: nil) else {
            throw WorkerError("the spider's middleware dropped the request")
        }
        var defaults = description.headers
        if let agent = description.settings.first(where: { $0.name == "download_config.user_agent" }) {
            defaults.append(NamedText(name: "User-Agent", value: agent.value))
        }
        if let cookies = request.meta[MetaKey.cookies] {
            defaults.append(NamedText(name: "Cookie", value: cookies.replacing(";", with: "; ")))
        }
        let own = Set(request.headers.map { $0.name.lowercased() })
        request.headers += try defaults.filter { !own.contains($0.name.lowercased()) }.headerFields()
        return request
    }

    package func parse(_ page: FixturePage, of request: Request) throws(WorkerError) -> Output {
        var request = request
        request.url = page.url
        let reply = try call { EngineMessage.response(call: $0, Response(page, request)) }
        var output = Output(
            items: reply.items, warnings: reply.warnings.map { CrawlWarning($0) }, failure: reply.failure)
        for given in reply.requests {
            guard let next = try given.request(on: page.url) else {
                output.warnings.append(.invalidURL(given.url))
                continue
            }
            output.requests.append((given.callback, next.method, next.url.href))
        }
        return output
    }

    /// Closes the spider and its pipelines.
    package func close() throws(WorkerError) {
        process.send(EngineMessage.close(.finished))
        while let message = try next() {
            if case .error(_, let rest) = message { throw WorkerError(rest.failure ?? "") }
        }
    }

    private func call(_ frame: (Int) -> [UInt8]) throws(WorkerError) -> WorkerOutput {
        lastCall += 1
        process.send(frame(lastCall))
        var output = WorkerOutput()
        while let message = try next() {
            switch message {
            case .output(_, let part): output.append(part)
            case .done(_, let rest), .error(_, let rest):
                output.append(rest)
                return output
            case .progress: break
            case .fetch, .halt: throw WorkerError(ProtocolError("a message that needs a crawl"))
            case .describe: throw WorkerError(ProtocolError("a second describe"))
            }
        }
        throw WorkerError("the spider's worker ended without a reply")
    }

    /// Nil if the worker has ended.
    private func next() throws(WorkerError) -> WorkerMessage? {
        guard case .message(let message, _) = try inbox.wait(timeoutMs: nil) else { return nil }
        return message
    }
}

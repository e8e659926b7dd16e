import MocraEngine
import MocraFastPath
import Synchronization

/// The one step of a spider's module. It passes responses to the workers of their run.
final class SpiderStep: ExternalNode {
    typealias Input = NoInput

    private struct OpenRun {
        let workers: WorkerGroup
        /// The shards on this node that use them.
        var users: Int = 0
        /// Those of the seeds, summed by code and subject.
        var warnings: [CrawlWarning] = []
    }

    static let key: NodeKey = "spider"
    /// How often the seeds may start again, in a new worker, without getting further than before.
    private static let seedRestartsMax: Int = 5

    private let command: SpiderCommand
    private let runs = Mutex<[RunIdentifier: OpenRun]>([:])

    init(_ command: SpiderCommand) { self.command = command }

    var source: String { command.file }
    var capacity: Int { 4 * DispatchMachine.depth * command.workerCount }

    // MARK: Runs

    func open(_ run: ExternalRun) {
        runs.withLock { $0[run.id, default: OpenRun(workers: WorkerGroup(command, run))].users += 1 }
    }

    func close(_ run: RunIdentifier, _ ending: ExternalRun.Ending) async {
        let last = runs.withLock { runs -> OpenRun? in
            runs[run]?.users -= 1
            return runs[run]?.users == 0 ? runs.removeValue(forKey: run) : nil
        }
        await last?.workers.close(ending)
    }

    func takeWarnings(of run: RunIdentifier) -> [CrawlWarning] {
        runs.withLock { runs in
            defer { runs[run]?.warnings = [] }
            return runs[run]?.warnings ?? []
        }
    }

    private func workers(of run: RunIdentifier) throws -> WorkerGroup {
        guard let workers = runs.withLock({ $0[run]?.workers }) else { throw CancellationError() }
        return workers
    }

    private func keep(_ warning: CrawlWarning, for run: RunIdentifier) {
        runs.withLock { runs in
            let index = runs[run]?.warnings.firstIndex {
                ($0.code, $0.subject) == (warning.code, warning.subject)
            }
            if let index {
                runs[run]?.warnings[index].count += 1
            } else {
                runs[run]?.warnings.append(warning)
            }
        }
    }

    // MARK: Requests

    func handlesFailure(of request: Request) -> Bool { request.meta[MetaKey.errback] != nil }

    func cookies(of request: Request) -> [Cookie] { request.givenCookies }

    func generate(_ input: NoInput, _ context: GenerateContext, into outlet: RequestOutlet) async throws {
        let workers = try workers(of: context.run)
        var (position, furthest, restarts, isFirst) = (0, 0, 0, true)
        var occurrences: [UInt64: UInt64] = [:]
        while true {
            let id = workers.nextCallID()
            let reply = try await workers.call(
                id, EngineMessage.start(call: id, isFirst: isFirst), isForSeeds: true)
            let first = reply.position - reply.requests.count
            if first < position { (restarts, occurrences) = (restarts + 1, [:]) }
            if reply.position > furthest { (furthest, restarts) = (reply.position, 0) }
            guard restarts <= Self.seedRestartsMax else {
                throw WorkerError("the spider's worker keeps crashing after \(furthest) start requests")
            }
            (position, isFirst) = (reply.position, false)
            for warning in reply.warnings { keep(CrawlWarning(warning), for: context.run) }
            for given in reply.requests {
                guard let request = try given.request(on: nil) else {
                    keep(.invalidURL(given.url), for: context.run)
                    continue
                }
                try await outlet.send(Self.seed(request, &occurrences))
            }
            guard reply.hasMore else { return }
        }
    }

    /// The seeds start again after a crash, so none may bypass deduplication. One that asks to is told apart
    /// by a salt, which counts the equal requests before it and so does not depend on the seeds' order.
    private static func seed(_ request: Request, _ occurrences: inout [UInt64: UInt64]) -> Request {
        guard request.dontFilter else { return request }
        var seed = request
        seed.dontFilter = false
        // The salt also has the identity, so that seeds that redirect to one URL stay apart.
        let identity = request.identity(namespace: 0).high
        let occurrence = occurrences[identity, default: 0]
        occurrences[identity] = occurrence + 1
        seed.work = RequestWork(salt: max(identity &+ occurrence, 1))
        return seed
    }

    // MARK: Responses

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        let (workers, url) = (try workers(of: context.run), response.url)
        let id = workers.nextCallID()
        let frame = EngineMessage.response(call: id, response)
        return try Self.output(try await workers.call(id, frame), on: url)
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        if let failure = response.failure {
            return try await handleFailure(failure, of: response.request, context)
        }
        // The engine follows redirects and refreshes.
        if response.isSuccess || response.redirectTarget != nil { return NodeOutput() }
        return try await parse(response, context)
    }

    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        guard handlesFailure(of: request) else { return NodeOutput() }
        let workers = try workers(of: context.run)
        let id = workers.nextCallID()
        let frame = EngineMessage.failure(call: id, failure, of: request, context)
        return try Self.output(try await workers.call(id, frame), on: request.url)
    }

    private static func output(_ reply: WorkerOutput, on page: WebURL) throws(WorkerError) -> NodeOutput {
        var output = NodeOutput()
        for item in reply.items { output.emit(try ItemText(item)) }
        for given in reply.requests {
            if let request = try given.request(on: page) {
                output.follow(request)
            } else {
                output.warn(.invalidURL(given.url))
            }
        }
        for warning in reply.warnings { output.warn(CrawlWarning(warning, example: page.href)) }
        if reply.stopsRun { output.stop() }
        return output
    }
}

/// An item that a worker has encoded. It is checked, because sinks take each line for a JSON object.
private struct ItemText: JSONRepresentable {
    private let bytes: [UInt8]

    init(_ text: String) throws(WorkerError) {
        bytes = Array(text.utf8)
        guard bytes.first == UInt8(ascii: "{"), bytes.last == UInt8(ascii: "}"),
            !bytes.contains(where: { $0 < 0x20 })
        else { throw WorkerError("an item is not a JSON object on one line") }
        do throws(ExtractionError) {
            _ = try JSONDocument(text)
        } catch {
            throw WorkerError("an item is not valid JSON: \(error)")
        }
    }

    func writeJSON(to writer: inout JSONWriter) { writer.raw(bytes.span) }
}

extension CrawlWarning {
    fileprivate init(_ warning: WorkerOutput.Warning, example: String = "") {
        self.init(
            code: warning.code, subject: warning.subject, example: example, cause: warning.cause,
            remedy: warning.remedy)
    }

    fileprivate static func invalidURL(_ text: String) -> CrawlWarning {
        CrawlWarning(
            code: "spider_invalid_url", example: Redaction.text(String(text.prefix(200))),
            cause: "requests were dropped, because they have no valid http or https URL",
            remedy: "skip such links in the spider")
    }
}

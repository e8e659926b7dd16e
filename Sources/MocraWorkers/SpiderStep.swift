import MocraEngine
import MocraFastPath
import Synchronization

/// The one step of a spider's module. It passes responses to the workers of their run.
final class SpiderStep: ExternalNode {
    typealias Input = NoInput

    private struct OpenRun {
        let workers: WorkerGroup
        /// The number of this node's shards that use `workers`. The last one to close ends them.
        var users: Int = 0
        /// The warnings from the seeds, summed by code and subject.
        var warnings: [CrawlWarning] = []
        /// Why the last attempt at the seeds ended early.
        var seedFailure: String?
    }

    static let key: NodeKey = "spider"
    /// The most times in a row that the seeds may restart in a new worker without making progress.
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

    func close(_ run: RunIdentifier, _ ending: ExternalRun.Ending) async -> [CrawlWarning] {
        let last = runs.withLock { runs -> OpenRun? in
            runs[run]?.users -= 1
            return runs[run]?.users == 0 ? runs.removeValue(forKey: run) : nil
        }
        guard let last else { return [] }
        func warning(_ code: String, _ what: String, _ failure: String, _ remedy: String) -> CrawlWarning {
            let cause = "\(what) failed: \(failure.prefix { $0 != "\n" })"
            return CrawlWarning(code: code, severity: .limit, cause: cause, remedy: remedy)
        }
        let seeds = last.seedFailure.map {
            warning("spider_start_failed", "start", $0, "fix it, and requeue its dead letter")
        }
        let closing = await last.workers.close(ending).map {
            warning("spider_not_closed", "closing", $0, "what it writes at the end may be missing")
        }
        return [seeds].compactMap(\.self) + closing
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

    func takes(status: Int, of request: Request) -> Bool {
        request.meta[MetaKey.statuses]?.contains("\(status)") == true
    }

    func takesRefresh(of request: Request) -> Bool {
        request.meta[MetaKey.statuses]?.contains("refresh") == true
    }

    func cookies(of request: Request) -> [Cookie] { request.givenCookies }

    func generate(_ input: NoInput, _ context: GenerateContext, into outlet: RequestOutlet) async throws {
        let workers = try workers(of: context.run)
        var (position, furthest, restarts, isFirst) = (0, 0, 0, true)
        var occurrences: [UInt64: UInt64] = [:]
        while true {
            let id = workers.nextCallID()
            let reply = try await workers.call(
                id, EngineMessage.start(call: id, isFirst: isFirst), isForSeeds: true)
            runs.withLock { $0[context.run]?.seedFailure = reply.failure }
            // A worker of revision 0 sends no position with an exception.
            if let failure = reply.failure, reply.position == 0 { throw WorkerError(failure) }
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
            if let failure = reply.failure {
                try await outlet.finish()
                throw WorkerError(failure)
            }
            guard reply.hasMore else { return }
        }
    }

    /// Returns the request as a seed. The seeds restart after a crash, so none may bypass deduplication. A
    /// `dontFilter` request gets a salt instead, which counts the equal requests before it and so does not
    /// depend on the seeds' order.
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
        let (workers, request) = (try workers(of: context.run), response.request)
        let id = workers.nextCallID()
        let frame = EngineMessage.response(call: id, response)
        return try PageOutput(try await workers.call(id, frame), for: request)
            .finish(keepsParts: !workers.run.tracksChanges)
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        if let failure = response.failure {
            return try await handleFailure(failure, of: response.request, context)
        }
        // The engine follows redirects and refreshes.
        let isFollowed =
            response.redirectTarget != nil && !takes(status: response.status, of: response.request)
        if response.isSuccess || isFollowed { return NodeOutput() }
        return try await parse(response, context)
    }

    func handleFailure(
        _ failure: FetchFailure, of request: Request, _ context: ParseContext
    ) async throws -> NodeOutput {
        guard handlesFailure(of: request) else { return NodeOutput() }
        let workers = try workers(of: context.run)
        let id = workers.nextCallID()
        let frame = EngineMessage.failure(call: id, failure, of: request, context)
        return try PageOutput(try await workers.call(id, frame), for: request)
            .finish(keepsParts: !workers.run.tracksChanges)
    }
}

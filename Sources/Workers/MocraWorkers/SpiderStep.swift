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
    /// The time between idle events that give no request, as in Scrapy. A stop is noticed after each step.
    private static let idlePause: (steps: Int, stepMs: Int) = (10, 500)

    let toleratesExceptions: Bool
    let credentials: ExternalCredentials
    private let preparesAllAttempts: Bool
    private let command: SpiderCommand
    private let runs = Mutex<[RunIdentifier: OpenRun]>([:])

    init(_ command: SpiderCommand, _ description: SpiderDescription? = nil) {
        self.command = command
        toleratesExceptions = description?.toleratesExceptions ?? false
        preparesAllAttempts = description?.preparesAttempts ?? false
        credentials = ExternalCredentials(domains: description?.domains ?? [])
    }

    var source: String { command.file }
    var capacity: Int { 4 * DispatchMachine.depth * command.workerCount }

    // MARK: Runs

    func open(_ run: ExternalRun) {
        runs.withLock { $0[run.id, default: OpenRun(workers: WorkerGroup(command, run))].users += 1 }
        runs.withLock { $0[run.id]?.workers }?.add(run.services)
    }

    func close(_ run: RunIdentifier, _ ending: ExternalRun.Ending) async -> [CrawlWarning] {
        let last = runs.withLock { runs -> OpenRun? in
            runs[run]?.users -= 1
            return runs[run]?.users == 0 ? runs.removeValue(forKey: run) : nil
        }
        guard let last else { return [] }
        func warning(_ code: String, _ what: String, _ failure: String, _ remedy: String) -> CrawlWarning {
            let cause = "\(what) failed: \(failure.prefix { $0 != "\n" })"
            return CrawlWarning(code, cause: cause, remedy: remedy)
        }
        let seeds = last.seedFailure.map {
            warning("spider_start_failed", "start", $0, "fix it, and requeue its dead letter")
        }
        var failures = ending == .finished ? await Self.reopenIfUnclosed(last.workers) : []
        failures += await last.workers.close(ending)
        let closing = failures.map {
            warning("spider_not_closed", "closing", $0, "what it writes at the end may be missing")
        }
        return [seeds].compactMap(\.self) + closing
    }

    /// Starts a worker only to close it, if the previous one died after the last page. Returns the errors.
    private static func reopenIfUnclosed(_ workers: WorkerGroup) async -> [String] {
        guard !workers.hasWorker, SpiderFolder.isUnclosed(workers.run) else { return [] }
        let id = workers.nextCallID()
        do {
            let reply = try await workers.call(id, EngineMessage.event("open", call: id))
            return reply.failure.map { [$0] } ?? []
        } catch {
            return [workers.haltReason ?? "\(error)"]
        }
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

    func cookies(of request: Request) -> [Cookie] { GivenCookies(of: request).cookies }

    func preparesAttempts(of request: Request) -> Bool {
        preparesAllAttempts || request.meta[MetaKey.attempts] != nil
    }

    func prepare(_ request: Request, _ context: ParseContext) async throws -> ExternalAttempt {
        let workers = try workers(of: context.run)
        let id = workers.nextCallID()
        let reply = try await workers.call(id, EngineMessage.attempt(call: id, request, context))
        guard reply.sends, reply.failure == nil, let given = reply.requests.first else {
            let output = try PageOutput(reply, for: request).finish(keepsParts: !workers.run.tracksChanges)
            return .end(output, status: reply.status)
        }
        return .send(try given.applied(to: request), proxy: try given.chosenProxy(command))
    }

    func generate(_ input: NoInput, _ context: GenerateContext, into outlet: RequestOutlet) async throws {
        let workers = try workers(of: context.run)
        var position = 0
        var furthest = 0
        var restarts = 0
        var isFirst = true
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
            try await pass(reply, of: context.run, to: outlet) { Self.seed($0, &occurrences) }
            if reply.hasMore { continue }
            if reply.awaitsIdle, workers.run.isStandalone { try await serveIdleEvents(workers, outlet) }
            return
        }
    }

    /// Asks the spider for more requests whenever the run is idle. The seeds' input stays open meanwhile, so
    /// that a resume gets here again.
    private func serveIdleEvents(_ workers: WorkerGroup, _ outlet: RequestOutlet) async throws {
        var known: Set<UInt64> = []
        try await outlet.waitUntilIdle()
        while true {
            var hasNew = false
            let id = workers.nextCallID()
            let reply = try await workers.call(id, EngineMessage.event("idle", call: id), isForSeeds: true)
            runs.withLock { $0[workers.run.id]?.seedFailure = reply.failure }
            try await pass(reply, of: workers.run.id, to: outlet) { request in
                // Its position would not keep it apart from an equal request before a resume.
                var request = request
                if request.dontFilter { request.work = RequestWork(salt: UInt64.random(in: 1...UInt64.max)) }
                if request.dontFilter || known.insert(request.identity(namespace: 0).high).inserted {
                    hasNew = true
                }
                return request
            }
            try await outlet.waitUntilIdle()
            guard reply.awaitsIdle else { return }
            if hasNew { continue }
            guard reply.hasMore else { return }
            for _ in 0..<Self.idlePause.steps {
                try await Task.sleep(for: .milliseconds(Self.idlePause.stepMs))
                try await outlet.waitUntilIdle()
            }
        }
    }

    /// Queues the requests of a reply that belongs to no page, and then throws its exception.
    private func pass(
        _ reply: WorkerOutput, of run: RunIdentifier, to outlet: RequestOutlet,
        as queued: (Request) -> Request
    ) async throws {
        for warning in reply.warnings { keep(CrawlWarning(warning), for: run) }
        for given in reply.requests {
            guard let request = try given.request(on: nil) else {
                keep(.invalidURL(given.url), for: run)
                continue
            }
            if let warning = GivenCookies(of: request).warning { keep(warning, for: run) }
            try await outlet.send(queued(request))
        }
        guard let failure = reply.failure else { return }
        try await outlet.finish()
        throw WorkerError(failure)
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
        let frame = EngineMessage.response(call: id, response, fetchMs: context.fetchMs)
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

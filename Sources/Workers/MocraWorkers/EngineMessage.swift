import MocraEngine
import MocraFastPath

/// The frames that mocra sends to a worker. `docs/worker-protocol.md` describes the fields.
enum EngineMessage {
    private struct Reading {
        let encoding: URLQueryEncoding
        let text: [UInt8]?
    }

    static func hello(_ command: SpiderCommand, for purpose: WorkerProcess.Purpose) -> [UInt8] {
        func pairs(_ values: [String: String]) -> MessagePackValue {
            .array(values.sorted { $0.key < $1.key }.flatMap { [.string($0.key), .string($0.value)] })
        }
        var run: ExternalRun? = nil
        var isRestart: Bool = false
        var trialRunsPipelines: Bool? = nil
        switch purpose {
        case .description: break
        case .run(let own, let restarts): (run, isRestart) = (own, restarts)
        case .trial(let runsPipelines): trialRunsPipelines = runsPipelines
        }
        let withheld = MessagePackValue.array(command.withheldVariables.map { .string($0) })
        return Frame.encoded(
            .fields([
                "type": .string("hello"), "version": MessagePackValue(WorkerMessage.version),
                "revision": MessagePackValue(WorkerMessage.revision),
                "spider": .string(command.file), "name": command.name.map { .string($0) },
                "arguments": pairs(command.arguments), "settings": command.settings.map(pairs),
                "run": run.map { .string($0.id.description) }, "resumed": .boolean(run?.isResumed ?? false),
                "restarted": .boolean(isRestart), "workers": MessagePackValue(command.workerCount),
                "trial": .boolean(trialRunsPipelines != nil),
                "pipelines": trialRunsPipelines.map { .boolean($0) },
                "withheld": withheld, "node": .boolean(command.choosesProxies != nil),
                "feeds": .boolean(command.exportsFeeds == true),
                "standalone": .boolean(run?.isStandalone ?? true),
                "changes": .boolean(run?.tracksChanges ?? false), "directory": text(run?.directory),
                "user_agent": text(run?.userAgent), "opened_ms": run.map { MessagePackValue($0.openedAtMs) },
            ]))
    }

    static func request(call: Int, url: WebURL, callback: String?, keywords: String?, meta: String?)
        -> [UInt8]
    {
        Frame.encoded(
            .fields([
                "type": .string("request"), "id": MessagePackValue(call), "url": .string(url.href),
                "callback": callback.map { .string($0) }, "cb_kwargs": keywords.map { .string($0) },
                "meta": meta.map { .string($0) },
            ]))
    }

    static func start(call: Int, isFirst: Bool) -> [UInt8] {
        Frame.encoded(
            .fields(["type": .string("start"), "id": MessagePackValue(call), "first": .boolean(isFirst)]))
    }

    /// A call without fields: `idle` or `open`.
    static func event(_ type: String, call: Int) -> [UInt8] {
        Frame.encoded(.fields(["type": .string(type), "id": MessagePackValue(call)]))
    }

    static func attempt(call: Int, _ request: Request, _ context: ParseContext) -> [UInt8] {
        Frame.encoded(
            .fields([
                "type": .string("attempt"), "id": MessagePackValue(call),
                "request": fields(of: request, depth: context.depth, redirects: context.redirectChain),
            ]))
    }

    static func fetched(id: Int, _ answer: OwnedAnswer) -> [UInt8] {
        let headers: [MessagePackValue] = answer.headers.flatMap { [.string($0.name), .string($0.value)] }
        return Frame.encoded(
            .fields([
                "type": .string("fetched"), "id": MessagePackValue(id),
                "status": MessagePackValue(answer.status), "headers": .array(headers),
                "body": .binary(answer.body), "truncated": .boolean(answer.isTruncated),
                "latency_ms": MessagePackValue(answer.timing.totalUs / 1_000),
            ]), sizeHint: answer.body.count)
    }

    static func fetched(id: Int, _ failure: FetchFailure) -> [UInt8] {
        Frame.encoded(
            .fields([
                "type": .string("fetched"), "id": MessagePackValue(id),
                "kind": .string(failure.kind.rawValue),
                "message": .string(failure.message),
            ]))
    }

    static func response(call: Int, _ response: borrowing Response, fetchMs: Int = 0) -> [UInt8] {
        let reading = reading(of: response)
        let isDeclared = response.contentType?.charset != nil
        let legacy = isDeclared || reading?.encoding == .utf8 ? nil : reading?.encoding.name
        let decoded: MessagePackValue? = reading?.text.map { .binary($0) }
        let truncated: MessagePackValue? = response.isTruncated ? .boolean(true) : nil
        var headers: [MessagePackValue] = []
        response.forEachHeader { headers += [.string($0), .string($1)] }
        let body = response.withBody { body in unsafe body.withUnsafeBytes { unsafe Array($0) } }
        let request = fields(of: response.request, depth: response.depth, redirects: response.redirectChain)
        return Frame.encoded(
            .fields([
                "type": .string("response"), "id": MessagePackValue(call), "request": request,
                "status": MessagePackValue(response.status), "headers": .array(headers),
                "body": .binary(body), "encoding": text(legacy), "charset": text(reading?.encoding.name),
                "text": decoded, "truncated": truncated, "latency_ms": MessagePackValue(fetchMs),
            ]), sizeHint: body.count + (reading?.text?.count ?? 0))
    }

    static func failure(call: Int, _ failure: FetchFailure, of request: Request, _ context: ParseContext)
        -> [UInt8]
    {
        Frame.encoded(
            .fields([
                "type": .string("failure"), "id": MessagePackValue(call),
                "request": fields(of: request, depth: context.depth, redirects: context.redirectChain),
                "kind": .string(failure.kind.rawValue), "message": .string(failure.message),
            ]))
    }

    static func close(_ ending: ExternalRun.Ending) -> [UInt8] {
        Frame.encoded(.fields(["type": .string("close"), "reason": .string(ending.rawValue)]))
    }

    /// How the engine reads a text. `text` is in UTF-8, and nil if that is the body itself.
    private static func reading(of response: borrowing Response) -> Reading? {
        let type = response.contentType
        guard type?.isText ?? response.isHTML else { return nil }
        let isMarkup = type.map { $0.isHTML || $0.isXML } ?? true
        return response.withBody { body -> Reading in
            let start = unsafe body.withUnsafeBytes { Int(bitPattern: $0.baseAddress) }
            return unsafe HTMLText.with(body, charset: type?.charset, isMarkup: isMarkup) { text, encoding in
                let isBody = Int(bitPattern: text.baseAddress) == start
                return unsafe Reading(encoding: encoding, text: isBody ? nil : Array(text))
            }
        }
    }

    private static func text(_ text: String?) -> MessagePackValue? { text.map { .string($0) } }

    private static func fields(of request: Request, depth: Int, redirects: [WebURL]) -> MessagePackValue {
        let (meta, task) = (request.meta, TaskTag(request))
        let retries: Int? = request.notes[ExternalAttempt.retries]
        func array(_ texts: [String]) -> MessagePackValue? {
            texts.isEmpty ? nil : .array(texts.map { .string($0) })
        }
        return .fields([
            "url": .string(request.url.href), "method": .string(request.method),
            "headers": array(request.headers.flatMap { [$0.name, $0.value] }),
            "body": request.body.isEmpty ? nil : .binary(request.body),
            "callback": text(meta[MetaKey.callback]), "errback": text(meta[MetaKey.errback]),
            "context": text(meta[MetaKey.context]), "priority": MessagePackValue(request.priority),
            "depth": MessagePackValue(depth), "redirects": array(redirects.map(\.href)),
            "task_id": text(task?.id), "task_meta": text(task?.metaJSON),
            "retries": retries.map { MessagePackValue($0) }, "key": text(request.notes[ExternalAttempt.page]),
            "sent_cookies": text(request.notes[ExternalAttempt.sentCookies]),
        ])
    }
}

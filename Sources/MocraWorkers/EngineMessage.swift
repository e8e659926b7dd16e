import MocraEngine
import MocraFastPath

/// The frames that mocra sends to a worker. `docs/worker-protocol.md` describes the fields.
enum EngineMessage {
    static func hello(_ command: SpiderCommand, for purpose: WorkerProcess.Purpose) -> [UInt8] {
        func pairs(_ values: [String: String]) -> MessagePackValue {
            .array(values.sorted { $0.key < $1.key }.flatMap { [.string($0.key), .string($0.value)] })
        }
        var (run, isRestart, trialRunsPipelines): (ExternalRun?, Bool, Bool?) = (nil, false, nil)
        switch purpose {
        case .description: break
        case .run(let own, let restarts): (run, isRestart) = (own, restarts)
        case .trial(let runsPipelines): trialRunsPipelines = runsPipelines
        }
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

    static func response(call: Int, _ response: borrowing Response) -> [UInt8] {
        var headers: [MessagePackValue] = []
        response.forEachHeader { headers += [.string($0), .string($1)] }
        let body = response.withBody { body in unsafe body.withUnsafeBytes { unsafe Array($0) } }
        let request = fields(of: response.request, depth: response.depth, redirects: response.redirectChain)
        return Frame.encoded(
            .fields([
                "type": .string("response"), "id": MessagePackValue(call), "request": request,
                "status": MessagePackValue(response.status), "headers": .array(headers),
                "body": .binary(body), "encoding": legacyEncoding(of: response).map { .string($0) },
            ]), sizeHint: body.count)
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

    /// The encoding of a text that is not UTF-8, unless its `Content-Type` names one.
    private static func legacyEncoding(of response: borrowing Response) -> String? {
        let type = response.contentType
        guard type?.charset == nil, type?.isText ?? response.isHTML else { return nil }
        let isMarkup = type.map { $0.isHTML || $0.isXML } ?? true
        let encoding = response.withBody { body in
            unsafe HTMLText.with(body, charset: nil, isMarkup: isMarkup) { _, encoding in encoding }
        }
        return encoding == .utf8 ? nil : encoding.name
    }

    private static func fields(of request: Request, depth: Int, redirects: [WebURL]) -> MessagePackValue {
        let (meta, task) = (request.meta, TaskTag(request))
        func text(_ text: String?) -> MessagePackValue? { text.map { .string($0) } }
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
        ])
    }
}

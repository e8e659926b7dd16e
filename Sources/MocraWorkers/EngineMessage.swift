import MocraEngine
import MocraFastPath

/// The frames that mocra sends to a worker. `docs/worker-protocol.md` describes the fields.
enum EngineMessage {
    /// - Parameter run: Nil if the worker is only asked for its description.
    static func hello(_ command: SpiderCommand, run: ExternalRun?) -> [UInt8] {
        let arguments = command.arguments.sorted { $0.key < $1.key }
        return Frame.encoded(
            .fields([
                "type": .string("hello"), "version": MessagePackValue(WorkerMessage.version),
                "spider": .string(command.file), "name": command.name.map { .string($0) },
                "arguments": .array(arguments.flatMap { [.string($0.key), .string($0.value)] }),
                "run": run.map { .string($0.id.description) }, "resumed": .boolean(run?.isResumed ?? false),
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
                "body": .binary(body),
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

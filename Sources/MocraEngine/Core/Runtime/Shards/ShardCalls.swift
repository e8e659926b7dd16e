package import FoundationEssentials
import MocraFastPath
import Synchronization

/// The calls between the engines of a run's shards. The home shard decides who signs in for a module. A
/// request for a login or a redirected robots.txt is sent by the shard of its host.
///
/// Isolation: any thread.
package final class ShardCalls: Sendable {
    package typealias Session = LoginGrantMachine.Session

    package enum Call: Codable {
        case request(module: Int, shard: Int, expired: UInt64?)
        case signedIn(module: Int, Session)
        /// The request is a `FrontierRow`.
        case login(module: Int, request: Data)
        case robots(url: String)
        case progress
    }

    /// A request to send for another shard.
    enum Fetch: Sendable {
        case login(PendingRequest)
        case robots(WebURL)
    }

    package enum Reply: Codable {
        case decision(LoginGrantMachine.Decision)
        case done
        case progress(isBusy: Bool)
        case response(status: Int, headers: [Session.Field], body: Data, isTruncated: Bool)
        case failure(kind: String, code: String, message: String, isRetryable: Bool)
    }

    /// A call between nodes carries 16 MiB, and the body travels as Base64.
    static let bodyBytesMax: Int = 8 << 20

    let shards: ShardMap
    let progress: ShardProgress = ShardProgress()
    private let send: RunPart.Call
    /// By module. Only the home shard's are used.
    private let grants: Mutex<[LoginGrantMachine]>
    /// The session that this shard uses, by module.
    private let used: Mutex<[Int: UInt64]> = Mutex([:])

    init(_ part: RunPart, _ moduleCount: Int, _ crawler: CrawlerConfiguration) {
        (shards, send) = (part.shards, part.node.call)
        // The grant must outlast a login's three attempts.
        let machine = LoginGrantMachine(grantMs: 4 * crawler.moduleTurnMs)
        grants = Mutex(Array(repeating: machine, count: moduleCount))
    }

    /// Asks for a session other than the one that this shard has used so far.
    package func request(module: Int) -> Call {
        .request(module: module, shard: shards.own, expired: used.withLock { $0[module] })
    }

    package func use(_ session: Session, module: Int) { used.withLock { $0[module] = session.id } }

    /// Nil if the shard is unavailable now.
    func call(_ shard: Int, _ call: Call, timeoutMs: Int) async -> Reply? {
        // Encoding these types cannot fail, and a node that sends an unknown reply counts as unavailable.
        guard let request = try? JSONEncoder().encode(call),
            let response = await send(shard, Array(request), timeoutMs)
        else { return nil }
        return try? JSONDecoder().decode(Reply.self, from: Data(response))
    }

    /// Serves another shard's call. Nil if it cannot be served now.
    func respond(to bytes: [UInt8], fetch: (Fetch) async -> Reply?) async -> [UInt8]? {
        let modules = grants.withLock { $0.indices }
        var reply: Reply?
        // A call from a node with another version gets no reply, as if this shard were unavailable.
        switch try? JSONDecoder().decode(Call.self, from: Data(bytes)) {
        case .request(let module, let shard, let expired) where modules ~= module:
            reply = .decision(
                grants.withLock { $0[module].requested(by: shard, expired: expired, at: .now()) })
        case .signedIn(let module, let session) where modules ~= module:
            grants.withLock { $0[module].signedIn(session, at: .now()) }
            reply = .done
        case .login(let module, let row) where modules ~= module:
            guard let request = Self.request(in: Array(row)) else { return nil }
            let pending = PendingRequest(request: request, moduleIndex: module, nodeIndex: 0, parent: nil)
            reply = await fetch(.login(pending))
        case .robots(let href):
            // The calling shard serialized a valid URL, so it parses.
            if let url = try? WebURL(href) { reply = await fetch(.robots(url)) }
        case .progress: reply = .progress(isBusy: progress.isBusy)
        default: break
        }
        // Encoding cannot fail.
        return reply.flatMap { try? Array(JSONEncoder().encode($0)) }
    }

    static func login(_ pending: PendingRequest) -> Call {
        var writer = RowWriter()
        FrontierRow(node: 0, depth: 0, priority: 0, request: pending.request).write(to: &writer)
        return .login(module: pending.moduleIndex, request: Data(writer.bytes))
    }

    private static func request(in row: [UInt8]) -> Request? {
        // An undecodable row gets no reply, like an undecodable call.
        unsafe try? FrontierRow(row.span.bytes).request
    }
}

extension ShardCalls.Reply {
    init(_ response: borrowing Download) {
        guard response.bodyBytes <= ShardCalls.bodyBytesMax else {
            let message = "a response for a login exceeds \(HumanText.bytes(ShardCalls.bodyBytesMax))"
            self.init(
                FetchError(kind: .internal, code: "LOGIN_TOO_LARGE", message: message, isRetryable: false))
            return
        }
        var headers: [ShardCalls.Session.Field] = []
        response.forEachHeader { headers.append(.init(name: $0, value: $1)) }
        let body = response.withBody { unsafe $0.withUnsafeBytes { unsafe Data($0) } }
        self = .response(
            status: response.status, headers: headers, body: body, isTruncated: response.isTruncated)
    }

    init(_ error: FetchError) {
        let kind = FetchFailure(error).kind == .internal ? .internal : error.kind
        self = .failure(
            kind: kind.rawValue, code: error.code, message: error.message,
            isRetryable: error.isRetryable)
    }

    /// The result of a `Fetch`.
    func download() throws(FetchError) -> Download {
        switch self {
        case .response(let status, let headers, let body, let isTruncated):
            var answer = OwnedAnswer(
                status: status, headers: headers.map { HeaderField($0.name, $0.value) }, body: Array(body))
            answer.isTruncated = isTruncated
            return Download(answer)
        case .failure(let kind, let code, let message, let isRetryable):
            throw FetchError(
                kind: FetchErrorKind(rawValue: kind) ?? .internal, code: code, message: message,
                isRetryable: isRetryable)
        case .decision, .done, .progress:
            throw FetchError(
                kind: .internal, code: "SHARD_REPLY", message: "another node sent an invalid reply",
                isRetryable: false)
        }
    }
}

import FoundationEssentials
import MocraFastPath
import Synchronization

/// What the shards of a run tell each other about logins. The run's home shard decides who signs in, and each
/// request of a login is sent by the shard of its host, which also stores its cookies.
///
/// Isolation: any thread.
final class ShardLogins: Sendable {
    typealias Session = LoginGrantMachine.Session

    enum Call: Codable {
        case request(module: Int, shard: Int, expired: UInt64?)
        case signedIn(module: Int, Session)
        /// The request is a `FrontierRow`.
        case fetch(module: Int, request: Data)
    }

    enum Reply: Codable {
        case decision(LoginGrantMachine.Decision)
        case done
        case response(status: Int, headers: [Session.Field], body: Data, isTruncated: Bool)
        case failure(kind: String, code: String, message: String, isRetryable: Bool)
    }

    /// A call between nodes carries 16 MiB, and the body travels as Base64.
    static let bodyBytesMax: Int = 8 << 20

    let shards: ShardMap
    private let send: RunPart.Call
    /// By module. Only the home shard's are used.
    private let grants: Mutex<[LoginGrantMachine]>
    /// The session that this shard uses, by module.
    private let used: Mutex<[Int: UInt64]> = Mutex([:])

    /// - Parameter moduleTimeoutMs: How long one attempt to sign in may take.
    init(_ part: RunPart, moduleCount: Int, moduleTimeoutMs: Int) {
        (shards, send) = (part.shards, part.node.call)
        grants = Mutex(Array(repeating: LoginGrantMachine(grantMs: 4 * moduleTimeoutMs), count: moduleCount))
    }

    /// Asks for a session other than the one that this shard has used so far.
    func request(module: Int) -> Call {
        .request(module: module, shard: shards.own, expired: used.withLock { $0[module] })
    }

    func use(_ session: Session, module: Int) { used.withLock { $0[module] = session.id } }

    /// Nil if the shard is unavailable now.
    func call(_ shard: Int, _ call: Call, timeoutMs: Int) async -> Reply? {
        // Encoding these types cannot fail, and a node that sends an unknown reply counts as unavailable.
        guard let request = try? JSONEncoder().encode(call),
            let response = await send(shard, Array(request), timeoutMs)
        else { return nil }
        return try? JSONDecoder().decode(Reply.self, from: Data(response))
    }

    /// Serves another shard's call. Nil if it cannot be served now.
    func respond(to bytes: [UInt8], fetch: (PendingRequest) async -> Reply?) async -> [UInt8]? {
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
        case .fetch(let module, let row) where modules ~= module:
            guard let request = Self.request(in: Array(row)) else { return nil }
            reply = await fetch(
                PendingRequest(request: request, moduleIndex: module, nodeIndex: 0, parent: nil))
        default: break
        }
        // Encoding cannot fail.
        return reply.flatMap { try? Array(JSONEncoder().encode($0)) }
    }

    static func fetch(_ pending: PendingRequest) -> Call {
        var writer = RowWriter()
        FrontierRow(node: 0, depth: 0, priority: 0, request: pending.request).write(to: &writer)
        return .fetch(module: pending.moduleIndex, request: Data(writer.bytes))
    }

    private static func request(in row: [UInt8]) -> Request? {
        // As for a call that cannot be decoded.
        unsafe try? FrontierRow(row.span.bytes).request
    }
}

extension ShardLogins.Reply {
    init(_ response: borrowing Response) {
        guard response.bodyBytes <= ShardLogins.bodyBytesMax else {
            let message = "a response for a login exceeds \(HumanText.bytes(ShardLogins.bodyBytesMax))"
            self.init(
                FetchError(kind: .internal, code: "LOGIN_TOO_LARGE", message: message, isRetryable: false))
            return
        }
        var headers: [ShardLogins.Session.Field] = []
        response.forEachHeader { headers.append(.init(name: $0, value: $1)) }
        let body = response.withBody { unsafe $0.withUnsafeBytes { unsafe Data($0) } }
        self = .response(
            status: response.status, headers: headers, body: body, isTruncated: response.isTruncated)
    }

    init(_ error: FetchError) {
        self = .failure(
            kind: error.kind.rawValue, code: error.code, message: error.message,
            isRetryable: error.isRetryable)
    }

    /// The result of a `fetch` call.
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
        case .decision, .done:
            throw FetchError(
                kind: .internal, code: "LOGIN_REPLY", message: "another node sent an invalid reply",
                isRetryable: false)
        }
    }
}

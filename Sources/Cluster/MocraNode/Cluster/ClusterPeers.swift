import Foundation
import HTTPTypes
import Logging
import MocraCluster
import MocraRaft

/// Forwards API requests between members over the Raft transport. The node that received the request has
/// already checked its key and writes the audit log.
struct ClusterPeers: Sendable {
    /// A member's response; nil `answer` if it is unreachable.
    struct Reply: Sendable {
        let node: String
        let answer: APIResponse?
    }

    private struct Request: Codable {
        var method: String
        var pattern: String
        var place: [String: String]
        var query: [String: String]
        var body: Data?
        var origin: String?
        /// The accounts that the caller's API key is bound to, if any.
        var accounts: [String]?
        var role: String?
    }

    private static let readTimeoutMs = 5_000
    private static let writeTimeoutMs = 30_000

    private let client: ControlClient

    init(_ client: ControlClient) { self.client = client }

    /// Responds to other members with these routes. A response is its status in two bytes, then its body.
    func serve(_ routes: [APIRoute], _ shards: ShardHost?, _ log: Logger) {
        client.raft.onCall { payload in
            if let call = payload.first.flatMap(ShardPeers.Call.init) {
                return await shards?.respond(to: call, Array(payload.dropFirst())) ?? []
            }
            var answer: APIResponse
            do {
                answer = try await Self.handle(payload, routes)
            } catch {
                answer = APIError(error, log, request: "request from another node").answer
            }
            return [UInt8(answer.status >> 8), UInt8(answer.status & 0xFF)] + answer.bytes
        }
    }

    /// Asks the other members concurrently, or only those in `members`.
    func ask(
        _ method: HTTPRequest.Method, _ pattern: String, _ call: APICall, of members: Set<MemberID>? = nil,
        timeoutMs: Int? = nil
    ) async throws -> [Reply] {
        let request = Request(
            method: method.rawValue, pattern: pattern, place: call.place, query: call.query,
            body: call.body.map { Data($0.bytes) }, origin: call.origin, accounts: call.caller.accounts.names,
            role: call.caller.role?.rawValue)
        let payload = Array(try JSONEncoder().encode(request))
        let timeoutMs = timeoutMs ?? (method == .get ? Self.readTimeoutMs : Self.writeTimeoutMs)
        let status = client.raft.status
        let others = status.members.filter { $0.id != status.memberID && members?.contains($0.id) != false }
        return await withTaskGroup(of: Reply.self) { group in
            for member in others {
                group.addTask {
                    // A member that is known to be down would only cost the timeout.
                    guard member.isHealthy || client.replica.read({ $0.nodes[member.id]?.isLive }) == true,
                        let bytes = try? await client.raft.call(member.id, payload, timeoutMs: timeoutMs),
                        bytes.count >= 2
                    else { return Reply(node: member.name, answer: nil) }
                    let status = Int(bytes[0]) << 8 | Int(bytes[1])
                    return Reply(
                        node: member.name,
                        answer: APIResponse(
                            status: min(max(status, 200), 599), content: .bytes(Array(bytes[2...]))))
                }
            }
            var replies: [Reply] = []
            for await reply in group { replies.append(reply) }
            return replies.sorted { $0.node < $1.node }
        }
    }

    private static func handle(_ payload: [UInt8], _ routes: [APIRoute]) async throws -> APIResponse {
        let request = try JSONDecoder().decode(Request.self, from: Data(payload))
        guard
            let route = routes.first(where: {
                $0.method.rawValue == request.method && $0.pattern == request.pattern
            })
        else { throw APIError(404, "no_route", "route not found on another node", hint: "upgrade all nodes") }
        var call = APICall(place: request.place, query: request.query, caller: APICaller(name: "cluster"))
        call.caller.accounts = AccountScope(names: request.accounts)
        call.caller.role = request.role.flatMap(APICaller.Role.init)
        (call.isFromPeer, call.origin) = (true, request.origin)
        if case .object(let members)? = route.body {
            call.body = try APIBody(Array(request.body ?? Data()), known: members.map(\.name))
        }
        return try await route.handle(call)
    }
}

extension APIResponse {
    /// Empty for a stream.
    var bytes: [UInt8] {
        if case .bytes(let bytes) = content { bytes } else { [] }
    }

    /// The body of a successful response.
    var json: APIValue? { status < 300 ? try? JSONDecoder().decode(APIValue.self, from: Data(bytes)) : nil }

    /// The `code` of an error response.
    var errorCode: String? {
        guard status >= 400 else { return nil }
        // A body that is not JSON has no code.
        return (try? JSONDecoder().decode(APIValue.self, from: Data(bytes)))?["error"]?["code"]?.string
    }
}

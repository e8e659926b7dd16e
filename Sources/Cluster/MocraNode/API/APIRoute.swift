import Foundation
import HTTPTypes
import MocraEngine

/// A request as a route's handler sees it.
struct APICall: Sendable {
    /// The values of the `{name}` path parameters.
    var place: [String: String] = [:]
    var query: [String: String] = [:]
    /// Nil if the route takes no body.
    var body: APIBody?
    var headers = HTTPFields()
    var caller: APICaller
    /// Another cluster member forwarded the request, and wants only this node's part of the response.
    var isFromPeer = false
    /// The scheme and authority that the caller used. It and `disconnect` are set only for the scrape API.
    var origin: String?
    /// The raw body, for a route that parses it itself: one with `parsesBody`, or one of the scrape API.
    var upload: [UInt8] = []
    var disconnect: APIDisconnect?
}

/// A handler's response.
struct APIResponse: Sendable {
    enum Content: Sendable {
        case bytes([UInt8])
        /// Chunks, which are sent until the stream ends or the client disconnects.
        case stream(AsyncStream<[UInt8]>)
    }

    var status = 200
    var type = "application/json"
    /// Headers in addition to the standard ones.
    var headers = HTTPFields()
    var content: Content

    static let done = APIResponse(content: .bytes(Array("{\"done\":true}".utf8)))

    static func json(_ value: some Encodable, status: Int = 200) throws -> APIResponse {
        APIResponse(status: status, content: .bytes(Array(try NodeFiles.encoder.encode(value))))
    }

    static func written(status: Int = 200, by write: (inout JSONWriter) throws -> Void) rethrows
        -> APIResponse
    {
        var writer = JSONWriter()
        try write(&writer)
        return APIResponse(status: status, content: .bytes(writer.bytes))
    }

    static func text(_ text: String, type: String) -> APIResponse {
        APIResponse(type: type, content: .bytes(Array(text.utf8)))
    }
}

/// An error response.
struct APIError: Error, Sendable {
    var status: Int
    /// A machine-readable code.
    var code: String
    var message: String
    /// The remedy, if there is one.
    var hint = ""
    /// The Retry-After header. Units: seconds.
    var retryAfterS: Int?
    /// The Allow header.
    var allow: [String] = []
    /// The base URL of the API to redirect to. The Location header is this plus the request's path.
    var redirectBase: String?

    init(_ status: Int, _ code: String, _ message: String, hint: String = "", retryAfterS: Int? = nil) {
        self.status = status
        self.code = code
        self.message = message
        self.hint = hint
        self.retryAfterS = retryAfterS
    }

    var answer: APIResponse { APIResponse(status: status, content: .bytes(json)) }

    /// `{"error": {"code", "message", "hint"}}`
    var json: [UInt8] {
        var writer = JSONWriter()
        writer.beginObject()
        writer.key("error")
        writer.beginObject()
        writer.field("code", code)
        writer.field("message", message)
        writer.field("hint", hint)
        writer.endObject()
        writer.endObject()
        return writer.bytes
    }
}

struct APIRoute: Sendable {
    /// Who may use it.
    enum Access: Sendable {
        case everybody
        /// Any valid key.
        case read
        /// A key with the write role. Each call goes into the audit log.
        case write
    }

    /// What the route does for a key that is bound to accounts. The names appear in the OpenAPI document.
    enum Scope: String, Sendable {
        /// It has no account's data, and is the same for every key.
        case shared
        /// It concerns the whole node or cluster, and refuses a bound key.
        case node
        /// It concerns the run `APICall.runID`, whose account `AccountGuard` checks.
        case run
        /// Its handler limits itself to `APICaller.accounts`.
        case accounts
    }

    /// A query parameter or a request header.
    struct Parameter: Sendable {
        let name: String
        let schema: APISchema
        let text: String
        let isRequired: Bool

        init(_ name: String, _ schema: APISchema, _ text: String, isRequired: Bool = false) {
            self.name = name
            self.schema = schema
            self.text = text
            self.isRequired = isRequired
        }
    }

    let method: HTTPRequest.Method
    /// For example `/runs/{id}`.
    let pattern: String
    let access: Access
    let scope: Scope
    /// Its summary in the OpenAPI document.
    let text: String
    var parameters: [Parameter] = []
    /// The request headers that it reads.
    var headers: [Parameter] = []
    /// Nil: it takes no body.
    var body: APISchema?
    /// Whether its handler reads `APICall.upload` itself.
    var parsesBody: Bool = false
    /// Its other statuses, with their descriptions.
    var others: [(Int, String)] = []
    /// The status and schema of a successful response.
    var answers: (Int, APISchema?) = (200, nil)
    /// Exempt from limits, for probes and static assets. A probe's 503 has the same schema as its 200.
    var isProbe = false
    /// Whether its handler keeps the rules of `APIThread`, given a small body, and so may run there.
    var isQuick: Bool = false
    /// The content type of a successful response.
    var type = "application/json"
    var handle: @Sendable (APICall) async throws -> APIResponse

    /// Whether it follows Firecrawl's conventions for errors and unknown fields.
    var isScrapeAPI: Bool { pattern.hasPrefix(ScrapeRoutes.prefix) }

    /// The names of the pattern's path parameters.
    var places: [String] {
        pattern.split(separator: "/").filter { $0.hasPrefix("{") }.map { String($0.dropFirst().dropLast()) }
    }
}

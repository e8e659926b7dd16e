import Foundation
import HTTPTypes
import HummingbirdCore
import Logging
import MocraEngine
import MocraFastPath
import NIOCore
import NIOHTTP1
import Synchronization

/// Serves a node's API: routes a request, applies limits and keys, reads its body, calls its handler and
/// writes the audit log.
///
/// Isolation: any thread.
final class APIServer: Sendable {
    /// A client that reads nothing for this long is disconnected. Units: seconds.
    private static let writeS: Int64 = 30

    /// A larger body takes too long to parse on `APIThread`.
    private static let quickBytesMax: Int = 16 << 10

    /// The limit that the metrics count for each error code. Other limits are counted where they are
    /// enforced.
    private static let limits: [String: APIMeter.Limit] = [
        "rate": .rate, "body_size": .bodySize, "body_late": .bodyTimeout,
    ]

    /// The state of one request, which is still needed if its handling throws.
    private struct Exchange {
        var route: APIRoute?
        var upload: APIUpload
    }

    /// Thrown to close a connection on which the start of the next request is unknown.
    private struct ConnectionEnd: Error {}

    /// A prebuilt 429 response. It is reused for a second, until its Date header changes.
    struct Refusal {
        let head: HTTPResponseHead
        let body: ByteBuffer
        /// Units: seconds since 1970.
        fileprivate let madeAt: Int
    }

    private let router: APIRouter
    let meter: APIMeter
    let disconnects = APIDisconnects()
    private let admission: APIAdmission
    private let settings: Mutex<APIConfiguration>
    private let audit: AuditLog
    private let log: Logger
    private let lastRefusal = Mutex<Refusal?>(nil)

    init(
        _ routes: [APIRoute], _ keys: APIKeys, _ meter: APIMeter, _ configuration: APIConfiguration,
        _ audit: AuditLog, _ log: Logger
    ) {
        router = APIRouter(routes)
        self.meter = meter
        admission = APIAdmission(keys, perSecond: configuration.rateLimit, meter)
        settings = Mutex(configuration)
        self.audit = audit
        self.log = log
    }

    /// Applies new keys and settings to later requests. Returns whether the keys changed.
    func take(_ keys: APIKeys, _ configuration: APIConfiguration) -> Bool {
        settings.withLock { $0 = configuration }
        return admission.take(keys, perSecond: configuration.rateLimit)
    }

    private var configuration: APIConfiguration { settings.withLock { $0 } }

    /// The 429 response for a plain GET that exceeds its rate limit; nil for any other request.
    ///
    /// It runs on the socket's thread, and never waits.
    func refusal(of head: HTTPRequestHead, from address: String) -> Refusal? {
        let fields = head.headers
        // Routing errors are left to the normal path.
        guard head.method == .GET, !fields.contains(name: "origin"), !fields.contains(name: "content-length"),
            !fields.contains(name: "transfer-encoding"),
            let route = try? router.route(Self.split(head.uri).path, .get).0, !route.isProbe,
            !route.isScrapeAPI
        else { return nil }
        let credentials = APIAdmission.Credentials(
            address: address, authorization: fields.first(name: "authorization"),
            apiKey: fields.first(name: "x-api-key"))
        guard admission.refusesAtOnce(credentials, to: route.access) else { return nil }
        meter.answered(APIMeter.Answer(route: route.pattern, status: 429), tookUs: 0)
        meter.enforced(.rate)
        let now = time(nil)
        return lastRefusal.withLock { last in
            if last?.madeAt != now { last = refusal(at: now) }
            return last
        }
    }

    private func refusal(at now: Int) -> Refusal {
        let fault = admission.overRate
        let fields = headers(of: fault.answer, fault).map { ($0.name.rawName, $0.value) }
        return Refusal(
            head: HTTPResponseHead(version: .http1_1, status: .tooManyRequests, headers: HTTPHeaders(fields)),
            body: ByteBuffer(bytes: fault.json), madeAt: now)
    }

    /// Responds to one request.
    @concurrent func respond(
        _ request: HummingbirdCore.Request, _ writer: consuming ResponseWriter, _ channel: any Channel
    ) async throws {
        let startedAt = LoopInstant.now()
        var exchange = Exchange(upload: APIUpload(request))
        var answer: APIResponse
        var fault: APIError?
        do {
            answer = try await self.answer(request, writer, channel, &exchange)
        } catch {
            let found = self.fault(for: error, request)
            fault = found
            answer =
                request.head.path?.hasPrefix(ScrapeRoutes.prefix) == true ? found.scrapeAnswer : found.answer
            if let base = found.redirectBase { answer.headers[.location] = base + (request.head.path ?? "/") }
            if let limit = Self.limits[found.code] { meter.enforced(limit) }
        }
        log.trace("API request: \(request.method) \(exchange.route?.pattern ?? "none") \(answer.status)")
        let tookUs = Int((LoopInstant.now().nanoseconds - startedAt.nanoseconds) / 1_000)
        meter.answered(
            APIMeter.Answer(route: exchange.route?.pattern ?? "none", status: answer.status), tookUs: tookUs)
        var headers = headers(of: answer, fault)
        allow(request, &headers)
        var endsConnection = exchange.upload.endsConnection
        // A streamed response to HEAD still gets a chunked terminator, which the client would take for the
        // start of the next response.
        if case .stream = answer.content, request.method == .head { endsConnection = true }
        if endsConnection || request.headers[.connection] == "close" { headers[.connection] = "close" }
        try await write(answer, headers, isHead: request.method == .head, writer, channel)
        guard endsConnection else { return }
        await exchange.upload.discard()
        throw ConnectionEnd()
    }

    @concurrent private func answer(
        _ request: HummingbirdCore.Request, _ writer: borrowing ResponseWriter, _ channel: any Channel,
        _ exchange: inout Exchange
    ) async throws -> APIResponse {
        if request.method == .options, corsOrigin(of: request) != nil {
            return APIResponse(status: 204, content: .bytes([]))
        }
        let target = Self.split(request.head.path ?? "/")
        let (route, place) = try router.route(target.path, request.method)
        exchange.route = route
        // Probes are never refused.
        if route.isProbe {
            return try await GlobalPool.run {
                try await route.handle(APICall(caller: APICaller(name: "")))
            }
        }
        let most = configuration.maxConcurrency
        guard meter.begin(max: most) else {
            throw APIError(
                429, "busy", "\(most) requests are already in flight (api.max_concurrency)",
                retryAfterS: 1)
        }
        defer { meter.end() }
        let credentials = APIAdmission.Credentials(
            address: channel.callerAddress, authorization: request.headers[.authorization],
            apiKey: HTTPField.Name("x-api-key").flatMap { request.headers[$0] })
        var call = APICall(
            place: place, headers: request.headers, caller: try admission.admit(credentials, to: route)
        )
        call.query = try Self.query(target.query)
        if let name = call.query.keys.sorted().first(where: { name in
            !route.parameters.contains { $0.name == name }
        }) {
            let known = route.parameters.map(\.name)
            throw APIError(
                400, "unknown_parameter", "unknown parameter \(name.debugDescription)",
                hint: known.isEmpty
                    ? "this route has no parameters" : "accepted: \(known.joined(separator: ", "))")
        }
        if let missing = route.parameters.first(where: { $0.isRequired && call.query[$0.name] == nil }) {
            throw APIError(400, "missing_parameter", "\(missing.name) is required", hint: missing.text)
        }
        if route.body != nil { call.upload = try await exchange.upload.read(writer) }
        if route.isScrapeAPI {
            let forwarded = HTTPField.Name("x-forwarded-proto").flatMap { request.headers[$0] }.flatMap {
                TrustedProxies(configuration.trustedProxies).scheme(forwarded: $0, by: channel.callerAddress)
            }
            let scheme = forwarded ?? (configuration.tlsCert == nil ? "http" : "https")
            call.origin = request.head.authority.map { "\(scheme)://\($0)" }
            call.disconnect = disconnects.of(channel)
        }
        if route.isQuick, call.upload.count <= Self.quickBytesMax {
            return try await handle(call, by: route, request)
        }
        return try await GlobalPool.run { [call] in try await handle(call, by: route, request) }
    }

    @concurrent private func handle(_ call: APICall, by route: APIRoute, _ request: HummingbirdCore.Request)
        async throws -> APIResponse
    {
        var call = call
        if !route.parsesBody, case .object(let members)? = route.body {
            call.body = try APIBody(exchange(&call.upload, with: []), known: members.map(\.name))
        }
        guard route.access == .write else { return try await route.handle(call) }
        let entry = AuditLog.Entry(caller: call.caller.name, request: request)
        do {
            let answer = try await route.handle(call)
            await audit.add(entry, status: answer.status)
            return answer
        } catch {
            let fault = fault(for: error, request)
            await audit.add(entry, status: fault.status)
            throw fault
        }
    }

    // MARK: Steps

    private static func split(_ target: String) -> (path: Substring, query: Substring) {
        guard let mark = target.utf8.firstIndex(of: UInt8(ascii: "?")) else { return (target[...], "") }
        return (target[..<mark], target[target.utf8.index(after: mark)...])
    }

    private static func query(_ text: Substring) throws(APIError) -> [String: String] {
        var query: [String: String] = [:]
        for pair in text.split(separator: "&") {
            let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            func decoded(_ part: Substring) -> String {
                part.replacing("+", with: " ").removingPercentEncoding ?? String(part)
            }
            let name = decoded(parts[0])
            guard query[name] == nil else {
                throw APIError(
                    400, "repeated_parameter", "duplicate parameter \(name.prefix(60).debugDescription)")
            }
            query[name] = parts.count > 1 ? decoded(parts[1]) : ""
        }
        return query
    }

    /// Converts an error for the caller. Internal details go only to the log.
    private func fault(for error: any Error, _ request: HummingbirdCore.Request) -> APIError {
        APIError(error, log, request: "\(request.method) \(request.head.path ?? "")")
    }

    // MARK: Responses

    private func headers(of answer: APIResponse, _ fault: APIError?) -> HTTPFields {
        var headers = answer.headers
        if answer.status != 204 { headers[.contentType] = answer.type }
        headers[.cacheControl] = headers[.cacheControl] ?? "no-store"
        headers[.date] = Self.date()
        headers[.xContentTypeOptions] = "nosniff"
        if answer.type.hasPrefix("text/html") { headers[.contentSecurityPolicy] = DashboardPage.policy }
        if let seconds = fault?.retryAfterS { headers[.retryAfter] = "\(seconds)" }
        if let allow = fault?.allow, !allow.isEmpty { headers[.allow] = allow.joined(separator: ", ") }
        if answer.status == 401 { headers[.wwwAuthenticate] = "Bearer" }
        if case .bytes(let bytes) = answer.content, answer.status != 204 {
            headers[.contentLength] = "\(bytes.count)"
        }
        return headers
    }

    /// The request's Origin header, if it has one and CORS allows it.
    private func corsOrigin(of request: HummingbirdCore.Request) -> String? {
        guard let origin = request.headers[.origin] else { return nil }
        let allowed = configuration.corsOrigins
        return allowed.contains("*") || allowed.contains(origin) ? origin : nil
    }

    /// Adds the CORS headers.
    ///
    /// Source: the Fetch standard, §3.2.
    private func allow(_ request: HummingbirdCore.Request, _ headers: inout HTTPFields) {
        guard !configuration.corsOrigins.isEmpty else { return }
        headers[.vary] = "Origin"
        guard let origin = corsOrigin(of: request) else { return }
        headers[.accessControlAllowOrigin] = origin
        headers[.accessControlExposeHeaders] = "ETag, Retry-After"
        guard request.method == .options else { return }
        headers[.accessControlAllowMethods] = "GET, POST, PUT, PATCH, DELETE"
        headers[.accessControlAllowHeaders] = "Authorization, X-API-Key, Content-Type, If-Match"
        headers[.accessControlMaxAge] = "600"
    }

    @concurrent private func write(
        _ answer: APIResponse, _ headers: HTTPFields, isHead: Bool, _ writer: consuming ResponseWriter,
        _ channel: any Channel
    ) async throws {
        let response = HTTPResponse(status: .init(code: answer.status), headerFields: headers)
        switch answer.content {
        case .bytes(let bytes) where !isHead:
            let limit = self.writeLimit(channel)
            defer { limit.cancel() }
            try await writer.write(
                response: response, body: ResponseBody(byteBuffer: ByteBuffer(bytes: bytes)))
        case .stream(let stream) where !isHead:
            let body = ResponseBody { writer in
                for await piece in stream {
                    let limit = self.writeLimit(channel)
                    defer { limit.cancel() }
                    try await writer.write(ByteBuffer(bytes: piece))
                }
                try await writer.finish(nil)
            }
            try await writer.write(response: response, body: body)
        case .bytes, .stream: try await writer.writeResponse(response)
        }
    }

    /// Schedules the connection's close after `writeS`. The caller cancels it once its write is done.
    private func writeLimit(_ channel: any Channel) -> Scheduled<Void> {
        channel.eventLoop.scheduleTask(in: .seconds(Self.writeS)) { [meter] in
            meter.enforced(.writeTimeout)
            channel.close(promise: nil)
        }
    }

    /// The current time as an HTTP date (RFC 9110 §5.6.7).
    private static func date() -> String {
        var now = time(nil)
        var parts = unsafe tm()
        unsafe gmtime_r(&now, &parts)
        return unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: 64) { buffer in
            guard let start = buffer.baseAddress else { return "" }
            let length = unsafe strftime(start, buffer.count, "%a, %d %b %Y %H:%M:%S GMT", &parts)
            return unsafe length > 0 ? String(cString: start) : ""
        }
    }
}

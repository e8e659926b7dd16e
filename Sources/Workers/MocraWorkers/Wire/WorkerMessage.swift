#if canImport(MocraFastPath)
import MocraFastPath
#endif

/// A message from a worker. `docs/worker-protocol.md` describes the fields.
enum WorkerMessage: Sendable, Equatable {
    static let version: Int = 1
    /// Counts the compatible additions to this version. A peer that sends none has revision 0.
    static let revision: Int = 2

    case describe(SpiderDescription)
    /// A part of a call's output.
    case output(call: Int, WorkerOutput)
    /// The last part of a call's output.
    case done(call: Int, WorkerOutput)
    /// The last part, with its `failure`. If `call` is nil, the worker could not load or close its spider.
    case error(call: Int?, WorkerOutput)
    /// The worker has advanced, so its deadline starts again.
    case progress
    /// A request whose response the worker awaits.
    case fetch(id: Int, WorkerRequest)
    /// The worker will not open its spider, and the run must end.
    case halt(reason: String)

    init(_ value: MessagePackValue) throws(ProtocolError) {
        let fields = try Fields(value)
        let call = try fields.integer("id")
        switch try fields.required("type", fields.text("type")) {
        case "describe": self = .describe(try SpiderDescription(fields))
        case "output": self = .output(call: try fields.required("id", call), try WorkerOutput(fields))
        case "done": self = .done(call: try fields.required("id", call), try WorkerOutput(fields))
        case "error":
            var rest = try WorkerOutput(fields)
            rest.failure = try fields.required("message", fields.text("message"))
            self = .error(call: call, rest)
        case "progress": self = .progress
        case "fetch": self = .fetch(id: try fields.required("id", call), try WorkerRequest(fields))
        case "halt": self = .halt(reason: try fields.required("message", fields.text("message")))
        case let type: throw ProtocolError("unknown message type \(type.prefix(40).debugDescription)")
        }
    }
}

/// An output that a spider's settings name.
package struct SpiderFeed: Sendable, Equatable {
    /// An absolute path, or `-`.
    package var path: String
    /// Whether a new crawl keeps what the file holds.
    package var appends: Bool
    package var isArray: Bool
}

struct SpiderDescription: Sendable, Equatable {
    var revision: Int
    var name: String
    var digest: String
    var hosts: [String]
    var seeds: [String]
    var headers: [NamedText]
    var usesCookies: Bool
    var itemKey: [String]
    var settings: [NamedText]
    var feeds: [SpiderFeed] = []
    var warnings: [String]
    /// The domains that get the credentials in `headers`.
    var domains: [String]
    var preparesAttempts: Bool
    var toleratesExceptions: Bool

    init(_ fields: Fields) throws(ProtocolError) {
        let version = try fields.required("version", fields.integer("version"))
        guard version == WorkerMessage.version else {
            throw ProtocolError(
                "it speaks version \(version) of the protocol, and mocra version \(WorkerMessage.version):"
                    + " install matching versions of mocra and mocra-crawler")
        }
        revision = try fields.integer("revision") ?? 0
        name = try fields.required("name", fields.text("name"))
        digest = try fields.text("digest") ?? ""
        hosts = try fields.texts("hosts")
        seeds = try fields.texts("seeds")
        headers = try fields.namedTexts("headers")
        usesCookies = try fields.flag("cookies") ?? true
        itemKey = try fields.texts("item_key")
        settings = try fields.namedTexts("settings")
        warnings = try fields.texts("warnings")
        domains = try fields.texts("domains")
        preparesAttempts = try fields.flag("attempts") ?? false
        toleratesExceptions = try fields.flag("tolerant") ?? false
        for feed in try fields.maps("feeds") {
            feeds.append(
                SpiderFeed(
                    path: try feed.required("path", feed.text("path")),
                    appends: try feed.flag("append") ?? false, isArray: try feed.flag("array") ?? false))
        }
    }
}

struct WorkerOutput: Sendable, Equatable {
    struct Warning: Sendable, Equatable {
        var code: String
        var subject: String
        var cause: String
        var remedy: String
    }

    /// Each is the text of a JSON object.
    var items: [String] = []
    var requests: [WorkerRequest] = []
    var warnings: [Warning] = []
    var stopsRun: Bool = false
    /// The exception that ended the call: one line, which a traceback may follow.
    var failure: String?
    /// In the reply to `start`: how many seed requests the worker has produced so far.
    var position: Int = 0
    var hasMore: Bool = false
    /// In the reply to `start` or `idle`: whether the worker wants to know when the run is next idle.
    var awaitsIdle: Bool = false
    /// In the reply to `attempt`: whether its only request is the one to send.
    var sends: Bool = false
    /// In the reply to `attempt`: the status of a response that the spider has made itself.
    var status: Int?

    init() {}

    init(_ fields: Fields) throws(ProtocolError) {
        items = try fields.texts("items")
        for request in try fields.maps("requests") { requests.append(try WorkerRequest(request)) }
        for warning in try fields.maps("warnings") {
            warnings.append(
                Warning(
                    code: try warning.required("code", warning.text("code")),
                    subject: try warning.text("subject") ?? "", cause: try warning.text("cause") ?? "",
                    remedy: try warning.text("remedy") ?? ""))
        }
        stopsRun = try fields.flag("stop") ?? false
        position = try fields.integer("position") ?? 0
        hasMore = try fields.flag("more") ?? false
        awaitsIdle = try fields.flag("idle") ?? false
        sends = try fields.flag("send") ?? false
        status = try fields.integer("status").map { min(max($0, 100), 599) }
        guard position >= 0 else { throw ProtocolError("position is negative") }
    }

    mutating func append(_ later: WorkerOutput) {
        items += later.items
        requests += later.requests
        warnings += later.warnings
        failure = later.failure
        awaitsIdle = later.awaitsIdle
        sends = later.sends
        status = later.status
        (stopsRun, position, hasMore) = (stopsRun || later.stopsRun, later.position, later.hasMore)
    }
}

struct WorkerRequest: Sendable, Equatable {
    /// May be relative to `base`, or to the response's URL if `base` is nil.
    var url: String
    var base: String?
    var method: String?
    var headers: [NamedText]
    var cookies: [NamedText]
    /// The domain and the path of each cookie, either of which may be empty. Empty if no cookie has any.
    var cookieScopes: [NamedText]
    var body: [UInt8]?
    var callback: String?
    var errback: String?
    /// Opaque text, which the worker gets back with the response.
    var context: String?
    /// The responses that go to the callback instead of being handled by mocra, separated by spaces: redirect
    /// statuses, 403, 429, 503, and `refresh` for a page that refreshes to another one.
    var statuses: String?
    var priority: Int
    var dontFilter: Bool
    var timeoutMs: Int?
    var maxRetries: Int?
    var session: String?
    var render: String?
    var preparesAttempts: Bool
    /// Only for a request that is sent at once.
    var proxy: String?
    /// Identifies the request for the duplicate filter.
    var fingerprint: String?

    init(_ fields: Fields) throws(ProtocolError) {
        url = try fields.required("url", fields.text("url"))
        base = try fields.text("base")
        method = try fields.text("method")
        headers = try fields.namedTexts("headers")
        cookies = try fields.namedTexts("cookies")
        cookieScopes = try fields.namedTexts("cookie_scopes")
        body = try fields.bytes("body")
        callback = try fields.text("callback")
        errback = try fields.text("errback")
        context = try fields.text("context")
        statuses = try fields.text("statuses")
        priority = try fields.integer("priority") ?? 0
        dontFilter = try fields.flag("dont_filter") ?? false
        timeoutMs = try fields.integer("timeout_ms")
        maxRetries = try fields.integer("max_retries")
        session = try fields.text("session")
        render = try fields.text("render")
        preparesAttempts = try fields.flag("attempts") ?? false
        proxy = try fields.text("proxy")
        fingerprint = try fields.text("fingerprint")
    }
}

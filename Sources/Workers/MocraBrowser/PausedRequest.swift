import MocraConfiguration
import MocraFastPath

/// A request that the browser has paused, from the event `Fetch.requestPaused`.
struct PausedRequest: Sendable {
    /// The fetch client writes these itself.
    private static let clientHeaders: Set<String> = [
        "host", "connection", "content-length", "transfer-encoding", "accept-encoding", "user-agent",
    ]
    /// Headers that apply only to the document's request, and are not copied to the page's requests.
    private static let documentHeaders: Set<String> = [
        "accept", "cookie", "origin", "referer", "range", "idempotency-key", "content-type", "content-length",
        "content-encoding", "if-none-match", "if-modified-since",
    ]

    let id: String
    /// Nil unless it is an http or https URL.
    let url: WebURL?
    let method: String
    let type: String
    let frame: String
    let headers: [HeaderField]
    /// Nil if the browser did not pass all of it, as for a stream.
    let body: [UInt8]?
    /// The URL's fragment including `#`, or empty.
    private let fragment: String

    init(_ event: JSONNode) {
        let request = event["request"]
        id = event["requestId"]?.text ?? ""
        // Every other scheme, such as file:, is refused.
        url = (try? WebURL(request?["url"]?.text ?? ""))?.withoutCredentials
        fragment = request?["urlFragment"]?.text ?? ""
        method = request?["method"]?.text ?? "GET"
        type = event["resourceType"]?.text ?? ""
        frame = event["frameId"]?.text ?? ""
        headers =
            request?["headers"].map { zip($0.names, $0.elements).map { HeaderField($0, $1.text) } } ?? []
        let parts = (request?["postDataEntries"]?.elements ?? []).map { part in
            part["bytes"].flatMap { Base64.decode($0.text) }
        }
        body = parts.contains(nil) ? nil : parts.flatMap { $0 ?? [] }
    }

    func header(_ name: String) -> String? { headers.first { $0.name.lowercased() == name }?.value }

    /// The page that a navigation to the request's URL shows, with its route.
    func view(of url: WebURL) -> WebURL { ((try? WebURL(url.href + fragment)) ?? url).canonicalView }

    /// Whether a script asked for data.
    var isForData: Bool { (type == "XHR" || type == "Fetch") && method != "OPTIONS" }

    /// Whether a document or worker of the request's own origin made it, inside a page of that origin.
    ///
    /// The event names no initiator. A page can hide `Origin` and `Referer`, but cannot name another origin
    /// there. Without both, only the main frame's requests are attributed.
    ///
    /// - Parameter mainFrame: Nil if it may hold a document of another origin.
    func isSameOrigin(mainFrame: String?, pageOrigin: String) -> Bool {
        guard url?.origin == pageOrigin else { return false }
        guard let source = header("origin") ?? header("referer") else {
            return frame == mainFrame && type != "Document"
        }
        // "null" is no URL.
        return (try? WebURL(source))?.origin == pageOrigin
    }

    /// The request for mocra's client. Except for `User-Agent` and `Accept-Language`, the document's headers
    /// are added only to same-origin requests to the document's origin.
    func fetchRequest(to url: WebURL, for job: RenderJob, isSameOrigin: Bool) -> FetchRequest {
        let isTrusted = isSameOrigin && url.origin == job.request.url.origin
        var fields = headers.filter { field in
            let name = field.name.lowercased()
            return !Self.clientHeaders.contains(name) && !name.hasPrefix("sec-ch-ua")
        }
        for field in job.request.headers {
            let name = field.name.lowercased()
            if name == "user-agent" || name == "accept-language" {
                fields.removeAll { $0.name.lowercased() == name }
                fields.append(field)
            } else if isTrusted, name == "cookie" {
                let site = CookieJar.site(of: url)
                let jar = (job.cookies ?? []).filter { $0.domain == site || $0.domain.hasSuffix("." + site) }
                Self.add(cookies: field.value, to: &fields, jar: jar)
            } else if isTrusted, !Self.documentHeaders.contains(name), header(name) == nil {
                fields.append(field)
            }
        }
        var request = FetchRequest(url, method: method, headers: fields, body: body ?? [])
        request.proxy = job.request.proxy
        request.timeoutMs = job.request.timeoutMs
        request.usesSearchDomains = job.request.usesSearchDomains && url.host == job.request.url.host
        return request
    }

    /// Adds the cookies of a configured header. The browser decides about those of the session's jar.
    private static func add(cookies: String, to fields: inout [HeaderField], jar: [Cookie]) {
        func pairs(_ text: String) -> [Substring] { text.split(separator: ";").map { $0.drop { $0 == " " } } }
        func name(_ pair: Substring) -> String { String(pair.prefix { $0 != "=" }) }
        let own = fields.filter { $0.name.lowercased() == "cookie" }.flatMap { pairs($0.value) }
        let known = Set(own.map(name) + jar.map(\.name))
        let all = own + pairs(cookies).filter { !known.contains(name($0)) }
        fields.removeAll { $0.name.lowercased() == "cookie" }
        if !all.isEmpty { fields.append(HeaderField("Cookie", all.joined(separator: "; "))) }
    }
}

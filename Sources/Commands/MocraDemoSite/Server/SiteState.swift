// The state that all connections share: the web, attempt counters, the log and cached responses. It turns
// requests into wire steps, without I/O.
import FoundationEssentials
import NIOCore
import Synchronization

/// The parts of a request that determine its response.
struct SiteRequest {
    var method: String
    var target: String
    var hostField: String?
    var userAgent: String
    var client: ClientTraits
    /// When it reached the kernel, so that server delays do not distort the logged intervals.
    var arrivedAt: NIODeadline
}

/// A response, as cached bytes or as steps.
enum SiteAnswer {
    case ready(ByteBuffer)
    case steps([WireStep])
}

/// Isolation: safe from every event loop; each mutable part is behind its own lock.
final class SiteState: Sendable {
    private struct CacheKey: Hashable {
        var url: DemoURL
        var acceptsGzip: Bool
        var acceptsDeflate: Bool
    }

    private struct Cache {
        var answers: [CacheKey: (status: Int, bytes: ByteBuffer)] = [:]
        var bytes = 0
    }

    private static let cacheBytesMax = 64 << 20
    private static let truthPath = "/_truth.json"
    private static let logPath = "/_log.json"
    private static let resetPath = "/_reset"

    let web: DemoWeb
    /// The number of listeners on the main port, which the sites share.
    private let addresses: Int
    private let sites: [String: Int]
    let truth: DemoTruth
    let log: RequestLog
    private let startedAt: NIODeadline
    private let attempts = Mutex<[DemoURL: Int]>([:])
    private let cache = Mutex(Cache())
    private let truthJSON = Mutex<[UInt8]?>(nil)

    init(web: DemoWeb, addresses: Int, log: RequestLog) {
        self.web = web
        self.addresses = addresses
        // A client may also spell out the default port.
        let names = web.authorities.enumerated().flatMap { [($1.text, $0), ("\($1.host):\($1.port)", $0)] }
        sites = Dictionary(names) { first, _ in first }
        self.log = log
        truth = TruthWalk.truth(of: web)
        startedAt = NIODeadline.now()
    }

    // MARK: - Answering

    /// `place` is the index of the listener that received the request.
    func answer(_ request: SiteRequest, place: Int) -> SiteAnswer {
        if place == 0, let answer = controlAnswer(request) {
            return .steps(answer.wireSteps(request.client))
        }
        let first = place < addresses ? place : place - addresses + web.hosts
        guard let host = request.hostField, let site = sites[host], self.place(of: site) == place else {
            return refuse(request, first, Self.misdirected(request, web.authorities[first]))
        }
        guard request.method == "GET" || request.method == "HEAD" else {
            return refuse(request, site, .text(405, "use GET or HEAD", [HeaderField("Allow", "GET, HEAD")]))
        }
        let url = DemoURL(site, DemoWeb.canonicalTarget(request.target))
        let key = CacheKey(
            url: url, acceptsGzip: request.client.acceptsGzip, acceptsDeflate: request.client.acceptsDeflate)
        let isPlain = request.client.keepsAlive && !request.client.isHead
        if isPlain, let hit = cache.withLock({ $0.answers[key] }) {
            record(request, site, hit.status, attempt: 1)
            return .ready(hit.bytes)
        }
        let counts = web.countsAttempts(url)
        let attempt = counts ? nextAttempt(url) : 1
        let plan = web.plan(url, attempt: attempt)
        record(
            request, site, plan.breakage == .garbage || plan.breakage == .silent ? 0 : plan.status,
            attempt: attempt)
        let steps = plan.wireSteps(request.client)
        // Do not cache 404s. Nonexistent URLs are unlimited, and would fill the cache.
        if isPlain, !counts, plan.status != 404, plan.isImmediate, steps.count == 1,
            case .bytes(let bytes) = steps[0]
        {
            return .ready(remember(key, plan.status, bytes))
        }
        return .steps(steps)
    }

    private func place(of site: Int) -> Int {
        site < web.hosts ? site % addresses : site - web.hosts + addresses
    }

    /// A request without Host gets 400 (RFC 9112 section 3.2), and one for another site gets 421.
    private static func misdirected(_ request: SiteRequest, _ here: Authority) -> PlannedResponse {
        request.hostField == nil
            ? .text(400, "the Host field is missing") : .text(421, "this is \(here.text)")
    }

    func resetAttempts() {
        attempts.withLock { $0 = [:] }
    }

    private func refuse(_ request: SiteRequest, _ site: Int, _ response: PlannedResponse) -> SiteAnswer {
        record(request, site, response.status, attempt: 1)
        return .steps(response.wireSteps(request.client))
    }

    private func nextAttempt(_ url: DemoURL) -> Int {
        attempts.withLock { attempts in
            attempts[url, default: 0] += 1
            return attempts[url, default: 1]
        }
    }

    /// Returns the response as a buffer, and caches it if there is space. A full cache evicts nothing.
    private func remember(_ key: CacheKey, _ status: Int, _ bytes: [UInt8]) -> ByteBuffer {
        let buffer = ByteBuffer(bytes: bytes)
        let cost = bytes.count + key.url.target.utf8.count
        cache.withLock { cache in
            guard cache.bytes + cost <= Self.cacheBytesMax, cache.answers[key] == nil else { return }
            cache.answers[key] = (status, buffer)
            cache.bytes += cost
        }
        return buffer
    }

    private func record(_ request: SiteRequest, _ site: Int, _ status: Int, attempt: Int) {
        let authority = web.authorities[site]
        let elapsed = (request.arrivedAt - startedAt).nanoseconds
        log.append(
            DemoRequest(
                nanoseconds: UInt64(max(0, elapsed)), method: request.method, host: authority.host,
                port: authority.port, path: request.target, status: status, attempt: attempt,
                userAgent: request.userAgent))
    }

    // MARK: - Control

    /// The response of a control endpoint for tests, or nil for any other request. These endpoints are
    /// unlinked, unlogged, and served only by the first listener.
    private func controlAnswer(_ request: SiteRequest) -> PlannedResponse? {
        let json = HeaderField("Content-Type", "application/json")
        let isRead = request.method == "GET" || request.method == "HEAD"
        switch request.target {
        case Self.truthPath where isRead:
            return PlannedResponse(status: 200, fields: [json], body: encodedTruth())
        case Self.logPath where isRead:
            return PlannedResponse(status: 200, fields: [json], body: log.json())
        case Self.resetPath where request.method == "POST":
            resetAttempts()
            return .text(200, "the attempt counters are reset")
        case Self.resetPath + "?log" where request.method == "POST":
            resetAttempts()
            log.clear()
            return .text(200, "the attempt counters are reset, the log is empty")
        case Self.resetPath, Self.resetPath + "?log":
            return .text(405, "use POST", [HeaderField("Allow", "POST")])
        default:
            return nil
        }
    }

    private func encodedTruth() -> [UInt8] {
        truthJSON.withLock { cached in
            if let cached { return cached }
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
            do {
                let bytes = Array(try encoder.encode(truth)) + [UInt8(ascii: "\n")]
                cached = bytes
                return bytes
            } catch {
                // Strings, numbers, arrays and dictionaries always have a JSON form.
                preconditionFailure("the truth has no JSON form: \(error)")
            }
        }
    }
}

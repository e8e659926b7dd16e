// The workload of a fetch benchmark, which is the same for mocra and its peers.
internal import MocraEngine
internal import MocraFastPath

struct FetchPlan: Sendable {
    enum Version: String, Sendable {
        case http1, http2
    }

    /// The requests, sent round robin. Never empty.
    var requests: [FetchRequest]
    var connections: Int
    /// Concurrent requests per connection.
    var streams = 1
    /// Nil lets the server choose the HTTP version.
    var version: Version?
    /// Whether to request and decode gzip. Otherwise requests accept only uncompressed responses.
    var gzip = false
    var caFile: String?
    /// Nil leaves enough time for thousands of connections to open at once.
    var timeoutMs: Int?

    /// The total number of concurrent requests.
    var inFlight: Int { connections * streams }

    var target: WebURL { requests[0].url }

    var configuration: FetchConfiguration {
        var configuration = FetchConfiguration()
        configuration.addressPolicy = .any
        configuration.caFile = caFile
        configuration.acceptEncoding = gzip ? "gzip" : "identity"
        configuration.http2 = version != .http1
        configuration.http2StreamsPerConnection = streams
        // Allow `connections` for every server, so that one server's connections never evict another's.
        let servers = Set(requests.map { "\($0.url.host):\($0.url.port ?? 0):\($0.url.isSecure)" }).count
        configuration.poolSize = min(connections * servers, 60_000)
        configuration.poolPerHost = connections
        configuration.poolIdleMs = 86_400_000
        configuration.receiveBuffers = min(max(connections, 256), 4096)
        configuration.timeoutMs = timeoutMs ?? 120_000
        configuration.connectTimeoutMs = timeoutMs ?? 60_000
        configuration.firstByteTimeoutMs = timeoutMs ?? 60_000
        configuration.idleTimeoutMs = timeoutMs ?? 60_000
        return configuration
    }

    /// Opens a fetcher and sends one request, so that setup errors are reported before timing starts.
    func open(_ configuration: FetchConfiguration, tally: inout FetchTally) async throws -> Fetcher {
        let name = Redaction.text(target.description)
        let fetcher: Fetcher
        let first: FetchResponse
        do throws(FetchError) {
            fetcher = try Fetcher(configuration)
            first = try await fetcher.fetch(requests[0])
        } catch {
            throw BenchFailure(
                "\(name): \(error.message)",
                isWrongUse: error.code == "TLS_CA_FILE" || error.kind == .config)
        }
        tally.count(status: first.status)
        // A list may hold missing pages on purpose, so only its totals are judged.
        guard (200..<300).contains(first.status) || requests.count > 1 else {
            throw BenchFailure("\(name) returned status \(first.status); 2xx is expected")
        }
        if version == .http2, !first.isHTTP2 {
            throw BenchFailure("\(name) does not speak HTTP/2, which --http2 requires")
        }
        if gzip, first.header("content-encoding") != "gzip" {
            throw BenchFailure("\(name) is not sent as gzip, which --gzip requires")
        }
        return fetcher
    }
}

// Recording does not allocate, unless a leased response's Content-Encoding is longer than 15 bytes.
public import CoreMetrics
public import MocraClient

/// Counts fetches and times their phases, under the names of mocra's own metrics.
///
/// | name | type | dimensions |
/// |---|---|---|
/// | `mocra_fetch_requests_total` | counter | `status_class` (2xx … 5xx, other), `protocol` (http/1.1, h2) |
/// | `mocra_fetch_errors_total` | counter | `kind` (of `FetchErrorKind`) |
/// | `mocra_fetch_duration_seconds` | timer | `phase` (dns, connect, tls, first_byte, total) |
/// | `mocra_fetch_bytes_total` | counter | `direction` (received), `encoding` (of the content) |
///
/// A phase that did not happen is not recorded. Every dimension is bounded.
///
/// Complexity: all counters and timers are made with this value; recording finds them by index, and allocates
/// nothing of its own. Without a metrics backend, the values are discarded.
public struct FetchMetrics: Sendable {
    private static let classes = ["2xx", "3xx", "4xx", "5xx", "other"]
    private static let protocols = ["http/1.1", "h2"]
    private static let encodings = ["identity", "gzip", "deflate", "br", "zstd", "other"]

    private let requests: [Counter]
    private let errors: [Counter]
    private let bytes: [Counter]
    private let dns: Timer
    private let connect: Timer
    private let tls: Timer
    private let firstByte: Timer
    private let total: Timer

    /// Creates the counters and timers. Call it once, after `MetricsSystem.bootstrap`. Two values with the
    /// same dimensions record into the same series.
    /// - Parameters:
    ///   - dimensions: Added to every metric, for example to name the client.
    ///   - factory: The metrics backend. The default is the process-wide one.
    public init(
        dimensions: [(String, String)] = [], factory: any MetricsFactory = MetricsSystem.factory
    ) {
        func counter(_ name: String, _ own: [(String, String)]) -> Counter {
            Counter(label: name, dimensions: own + dimensions, factory: factory)
        }
        func timer(_ phase: String) -> Timer {
            Timer(
                label: "mocra_fetch_duration_seconds", dimensions: [("phase", phase)] + dimensions,
                factory: factory)
        }
        requests = Self.classes.flatMap { status in
            Self.protocols.map {
                counter("mocra_fetch_requests_total", [("status_class", status), ("protocol", $0)])
            }
        }
        errors = FetchErrorKind.allCases.map {
            counter("mocra_fetch_errors_total", [("kind", $0.rawValue)])
        }
        bytes = Self.encodings.map {
            counter("mocra_fetch_bytes_total", [("direction", "received"), ("encoding", $0)])
        }
        (dns, connect, tls) = (timer("dns"), timer("connect"), timer("tls"))
        (firstByte, total) = (timer("first_byte"), timer("total"))
    }

    #if Client && os(Linux)
    /// Counts a leased response, and times its phases.
    public func record(_ response: borrowing FetchResponse) {
        record(
            response.status, isHTTP2: response.isHTTP2, wireBytes: response.wireBytes, response.timing,
            encoding: response.header("content-encoding"))
    }
    #endif

    /// Counts a response, and times its phases.
    public func record(_ response: FetchedResponse) {
        record(
            response.status, isHTTP2: response.isHTTP2, wireBytes: response.wireBytes, response.timing,
            encoding: response.header("content-encoding"))
    }

    #if Client && os(Linux)
    /// Counts a response whose body is still to come, and times its phases up to the head. Its bytes are not
    /// counted.
    public func record(_ stream: borrowing FetchStream) {
        record(
            stream.status, isHTTP2: stream.isHTTP2, wireBytes: 0, stream.timing,
            encoding: stream.header("content-encoding"))
    }
    #endif

    /// Counts a fetch that failed.
    public func record(_ error: FetchError) {
        errors[Self.index(error.kind)].increment(by: Int64(1))
    }

    private func record(
        _ status: Int, isHTTP2: Bool, wireBytes: Int, _ timing: FetchTiming, encoding: String?
    ) {
        let group = (200..<600).contains(status) ? status / 100 - 2 : Self.classes.count - 1
        requests[group * Self.protocols.count + (isHTTP2 ? 1 : 0)].increment(by: Int64(1))
        bytes[Self.encodingIndex(encoding)].increment(by: Int64(wireBytes))
        Self.time(dns, timing.dnsUs)
        Self.time(connect, timing.connectUs)
        Self.time(tls, timing.tlsUs)
        Self.time(firstByte, timing.firstByteUs)
        Self.time(total, timing.totalUs)
    }

    private static func time(_ timer: Timer, _ microseconds: Int) {
        if microseconds > 0 { timer.recordNanoseconds(Int64(microseconds) * 1_000) }
    }

    /// The index of a content coding, ignoring case. `x-gzip` counts as `gzip` (RFC 9110 §8.4.1.3).
    private static func encodingIndex(_ value: String?) -> Int {
        guard let value, !value.isEmpty else { return 0 }
        let name = value.prefix(2).lowercased() == "x-" ? value.dropFirst(2) : value[...]
        for index in 0..<(encodings.count - 1) where isSame(encodings[index], name) { return index }
        return encodings.count - 1
    }

    /// Compares ignoring case. `known` must be in lower case.
    private static func isSame(_ known: String, _ name: Substring) -> Bool {
        guard known.utf8.count == name.utf8.count else { return false }
        var (first, second) = (known.utf8.makeIterator(), name.utf8.makeIterator())
        while let byte = first.next(), let other = second.next() {
            if byte != other | 32 { return false }
        }
        return true
    }

    /// The index in `FetchErrorKind.allCases`, without allocating that array.
    private static func index(_ kind: FetchErrorKind) -> Int {
        switch kind {
        case .dns: 0
        case .connect: 1
        case .reset: 2
        case .timeoutConnect: 3
        case .timeoutFirstByte: 4
        case .timeoutIdle: 5
        case .timeoutTotal: 6
        case .slow: 7
        case .tls: 8
        case .protocol: 9
        case .decode: 10
        case .tooLarge: 11
        case .proxy: 12
        case .bomb: 13
        case .blocked: 14
        case .cancelled: 15
        case .config: 16
        case .internal: 17
        }
    }
}

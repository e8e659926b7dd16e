// The configuration sections that apply to a long-running node.

/// Section `api`.
public struct APIConfiguration: Sendable, Equatable {
    public var bind = "127.0.0.1"
    /// The API's port. Nil disables the API, and 0 lets the system choose.
    public var port: Int?
    /// A key with full access. `apiKeyFile` is safer.
    public var apiKey: String?
    /// A file with one key per line, optionally followed by its role: `read`, `write` by default, or `jobs`.
    public var apiKeyFile: String?
    /// Maximum requests per second for each caller.
    public var rateLimit = 100
    /// Maximum concurrent requests.
    public var maxConcurrency = 256
    /// PEM files. If both are set, the API accepts only TLS.
    public var tlsCert: String?
    public var tlsKey: String?
    /// The certificate authorities for client certificates.
    public var tlsClientCA: String?
    /// Whether a client certificate is required.
    public var requireClientCert = false
    /// The origins whose pages may call the API; `*` allows all.
    public var corsOrigins: [String] = []
    /// Whether the API has the Firecrawl-compatible routes under `/v2`.
    public var scrape = false
    /// The addresses and CIDR blocks of reverse proxies whose `X-Forwarded-Proto` counts, besides loopback.
    public var trustedProxies: [String] = []

    public init() {}
}

/// What happens to a dispatch while the run queue is full.
package enum OverflowPolicy: String, Sendable, CaseIterable {
    /// The caller waits for a free slot.
    case queue
    /// It is refused, with the time after which to retry.
    case reject
    /// The run with the lowest priority is dropped, and counted.
    case shed
}

/// Section `limits`.
public struct LimitsConfiguration: Sendable, Equatable {
    package var overflowPolicy = OverflowPolicy.queue
    /// Maximum queued runs.
    public var maxQueueDepth = 1_024
    /// How long a readiness result is cached. Units: milliseconds.
    public var readinessCacheMs = 250
    /// Maximum callers that wait for a free slot in the run queue.
    public var maxInflight = 256
    /// A module's circuit breaker opens after this many failed runs within `breakerWindowMs`.
    public var breakerFailures = 5
    /// The window in which `breakerFailures` are counted. Units: milliseconds.
    public var breakerWindowMs = 10_000
    /// How long the circuit breaker stays open. Units: milliseconds.
    public var breakerOpenMs = 30_000
    /// Maximum concurrent trial runs while the circuit breaker is half open.
    public var halfOpenProbes = 1
    /// Maximum accounts with queued or running runs.
    public var maxAccounts: Int?
    public var accounts: [AccountLimit] = []
    /// The node is not ready while less memory is available. 0 turns the check off.
    public var memoryReserveBytes = 32 << 20

    public init() {}
}

/// Section `warmup`: how a starting node checks its components.
public struct WarmupConfiguration: Sendable, Equatable {
    /// The timeout for one attempt. Units: milliseconds.
    public var timeoutMs = 30_000
    /// After this many attempts the node starts without the component, and is degraded.
    public var attempts = 5
    /// The delay after the first attempt, which then doubles. Units: milliseconds.
    public var backoffMs = 500

    public init() {}
}

/// Section `telemetry`.
public struct TelemetryConfiguration: Sendable, Equatable {
    /// Whether metrics are exported.
    public var metricsEnabled = true
    /// `ADDRESS:PORT` of a separate metrics listener, which also works without an API.
    public var metricsBind: String?
    /// The OTLP/HTTP endpoint for traces.
    public var otlpEndpoint: String?
    /// The node's service name in traces.
    public var serviceName = "mocra"
    /// The fraction of pages that are traced.
    public var sampleRatio = 0.01

    public init() {}
}

/// Section `scheduler`.
public struct SchedulerConfiguration: Sendable, Equatable {
    /// How late a scheduled run may start if the node was down when it was due. Units: milliseconds.
    public var misfireToleranceMs = 300_000
    /// Maximum unfinished scheduled runs.
    public var concurrency = 100

    public init() {}
}

/// Section `event_bus`.
package struct EventBusConfiguration: Sendable, Equatable {
    /// The maximum number of events queued for one listener.
    package var capacity = 1_024
    /// Maximum concurrent readers of a node's events.
    package var concurrency = 64

    package init() {}
}

/// The minimum severity of a node's log lines.
public enum LogLevel: String, Sendable, CaseIterable {
    case trace, debug, info, warning, error
}

/// How a line of a node's log is written.
public enum LogFormat: String, Sendable, CaseIterable {
    case text
    /// One JSON object per line.
    case json
    /// Each field has a line.
    case pretty
    /// Text without the date.
    case compact
}

/// Section `logger`.
public struct LoggerConfiguration: Sendable, Equatable {
    public var level = LogLevel.info
    public var format = LogFormat.text
    /// The destinations, each of which receives every line.
    public var outputs: [LogOutput] = [.console]

    public init() {}

    static let levelNames = ["trace", "debug", "info", "warn", "warning", "error"]

    /// The value of `logger.level`.
    var levelName: String {
        get { level.rawValue }
        set { level = newValue == "warn" ? .warning : LogLevel(rawValue: newValue) ?? .info }
    }
}

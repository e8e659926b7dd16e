// Sections of the configuration that are a node's, which runs modules again and again and has an API.
// Must not know the node.

/// Section `api`.
public struct APIConfiguration: Sendable, Equatable {
    public var bind = "127.0.0.1"
    /// Nil: there is no API. 0: one that the system chooses.
    public var port: Int?
    /// A key that may do everything; a file is safer.
    public var apiKey: String?
    /// One key a line, with a role behind it: `read` or `write`.
    public var apiKeyFile: String?
    /// Requests a second of one caller.
    public var rateLimit = 100
    /// Requests at a time.
    public var maxConcurrency = 256
    /// PEM files; with both the API speaks TLS alone.
    public var tlsCert: String?
    public var tlsKey: String?
    /// The authorities of callers' certificates.
    public var tlsClientCA: String?
    /// Whether a caller needs one.
    public var requireClientCert = false
    /// Sites whose pages may ask the API; `*`: all.
    public var corsOrigins: [String] = []

    public init() {}
}

/// What happens to a run that is asked for while as many wait as may.
public enum OverflowPolicy: String, Sendable, CaseIterable {
    /// Whoever asks waits for room.
    case queue
    /// It is refused, with the time after which to ask again.
    case reject
    /// The one that matters least is dropped, and counted.
    case shed
}

/// Section `limits`.
public struct LimitsConfiguration: Sendable, Equatable {
    public var overflowPolicy = OverflowPolicy.queue
    /// Runs that may wait for their turn.
    public var maxQueueDepth = 1_024
    /// How long an answer about readiness is believed. Units: milliseconds.
    public var readinessCacheMs = 250
    /// Whoever asks for a run and has to wait for room: so many at a time.
    public var maxInflight = 256
    /// So many failed runs of a module within `breakerWindowMs` let it rest.
    public var breakerFailures = 5
    /// Units: milliseconds.
    public var breakerWindowMs = 10_000
    /// How long it rests. Units: milliseconds.
    public var breakerOpenMs = 30_000
    /// Runs that try it then, at a time.
    public var halfOpenProbes = 1
    public var accounts: [AccountLimit] = []
    /// The node is not ready while less memory is available. 0 turns the check off.
    public var memoryReserveBytes = 32 << 20

    public init() {}
}

/// Section `warmup`: how a node that starts tries each of its components.
public struct WarmupConfiguration: Sendable, Equatable {
    /// For one attempt. Units: milliseconds.
    public var timeoutMs = 30_000
    /// After so many the node begins without the component, and is degraded.
    public var attempts = 5
    /// After the first attempt; it doubles with each further one. Units: milliseconds.
    public var backoffMs = 500

    public init() {}
}

/// Section `telemetry`.
public struct TelemetryConfiguration: Sendable, Equatable {
    /// Whether there are metrics for others.
    public var metricsEnabled = true
    /// `ADDRESS:PORT` of a port for them alone, also without an API.
    public var metricsBind: String?
    /// Where traces go, by OTLP over HTTP.
    public var otlpEndpoint: String?
    /// As traces call the node.
    public var serviceName = "mocra"
    /// The part of pages that are traced.
    public var sampleRatio = 0.01

    public init() {}
}

/// Section `scheduler`.
public struct SchedulerConfiguration: Sendable, Equatable {
    /// How late a run may start. Units: milliseconds.
    public var misfireToleranceMs = 300_000
    /// Runs of schedules that are not over, at most.
    public var concurrency = 100

    public init() {}
}

/// Section `event_bus`.
public struct EventBusConfiguration: Sendable, Equatable {
    /// Events that may wait for one listener.
    public var capacity = 1_024
    /// Readers of a node's events at a time.
    public var concurrency = 64

    public init() {}
}

/// What a node's log has.
public enum LogLevel: String, Sendable, CaseIterable {
    case debug, info, warning, error
}

/// How a line of a node's log is written.
public enum LogFormat: String, Sendable, CaseIterable {
    case text
    /// One object a line.
    case json
}

/// Section `logger`.
public struct LoggerConfiguration: Sendable, Equatable {
    public var level = LogLevel.info
    public var format = LogFormat.text
    /// Each of them gets every line.
    public var outputs: [LogOutput] = [.console]
    /// Lowers the level `.debug` to trace. The released `LogLevel` cannot gain a case.
    private var isTracing = false
    private var textLayout: TextLayout?

    public init() {}
}

extension LoggerConfiguration {
    /// A variant of the format `.text`.
    package enum TextLayout: String, Sendable, CaseIterable {
        case pretty, compact
    }

    static let levelNames = ["trace", "debug", "info", "warn", "warning", "error"]
    static let formatNames = LogFormat.allCases.map(\.rawValue) + TextLayout.allCases.map(\.rawValue)

    package var includesTrace: Bool { level == .debug && isTracing }
    package var layout: TextLayout? { format == .text ? textLayout : nil }

    /// The value of `logger.level`.
    var levelName: String {
        get { includesTrace ? "trace" : level.rawValue }
        set {
            isTracing = newValue == "trace"
            level = isTracing ? .debug : newValue == "warn" ? .warning : LogLevel(rawValue: newValue) ?? .info
        }
    }

    /// The value of `logger.format`.
    var formatName: String {
        get { layout?.rawValue ?? format.rawValue }
        set {
            (format, textLayout) = (LogFormat(rawValue: newValue) ?? .text, TextLayout(rawValue: newValue))
        }
    }
}

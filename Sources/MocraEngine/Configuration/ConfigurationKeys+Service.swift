// The keys of a node that runs as a service. As ConfigurationKeys.swift.

extension EngineConfiguration {
    static let serviceKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "api.bind", .text(\.api.bind, lengthMax: 255), "The address under which a node's API listens."),
        ConfigurationKey(
            "api.port", .optionalNumber(\.api.port, 0...65_535, .count),
            "Its port; 0 for one that the system chooses. Without it there is no API."),
        ConfigurationKey(
            "api.api_key", .optionalText(\.api.apiKey, lengthMax: 512),
            "A key that may do everything; better in the environment or in api_key_file.", isSecret: true),
        ConfigurationKey(
            "api.api_key_file", .optionalText(\.api.apiKeyFile, lengthMax: 4_096),
            "A file with one key a line, each with its role behind it: read, or write, which it is without."),
        ConfigurationKey(
            "api.rate_limit", .number(\.api.rateLimit, 1...1_000_000, .count),
            "Requests a second of one caller."),
        ConfigurationKey(
            "api.max_concurrency", .number(\.api.maxConcurrency, 1...100_000, .count),
            "Requests at a time; more are answered with 429."),
        ConfigurationKey(
            "api.tls_cert", .optionalText(\.api.tlsCert, lengthMax: 4_096),
            "A PEM file with the API's certificate and those up to its authority; with tls_key. Read again by"
                + " SIGHUP."),
        ConfigurationKey(
            "api.tls_key", .optionalText(\.api.tlsKey, lengthMax: 4_096), "A PEM file with its key."),
        ConfigurationKey(
            "api.tls_client_ca", .optionalText(\.api.tlsClientCA, lengthMax: 4_096),
            "A PEM file with the authorities whose certificates callers may show."),
        ConfigurationKey(
            "api.require_client_cert", .boolean(\.api.requireClientCert),
            "Whether a caller has to show one; a key is needed all the same."),
        ConfigurationKey(
            "api.cors_origins", .texts(\.api.corsOrigins, lengthMax: 255),
            "Sites whose pages may ask the API from a browser, as https://ops.example.org; * for all."),
        ConfigurationKey(
            "limits.overflow_policy",
            .choice(OverflowPolicy.allCases.map(\.rawValue)) {
                $0.limits.overflowPolicy.rawValue
            } write: {
                $0.limits.overflowPolicy = OverflowPolicy(rawValue: $1) ?? .queue
            },
            "When as many runs wait as may: whoever asks for one waits (\"queue\"), is refused with 429"
                + " (\"reject\"), or the one that matters least is dropped (\"shed\")."),
        ConfigurationKey(
            "limits.max_queue_depth", .number(\.limits.maxQueueDepth, 1...1_000_000, .count),
            "Runs that may wait for their turn."),
        ConfigurationKey(
            "limits.max_inflight", .number(\.limits.maxInflight, 1...100_000, .count),
            "Callers that wait for room in the queue of runs, half of api.max_concurrency at most; more are"
                + " refused with 429."),
        ConfigurationKey(
            "limits.breaker_failures", .number(\.limits.breakerFailures, 1...1_000, .count),
            "So many failed runs of a module within the window below let it rest."),
        ConfigurationKey(
            "limits.breaker_window_ms",
            .number(\.limits.breakerWindowMs, 1...86_400_000, .milliseconds), "That window."),
        ConfigurationKey(
            "limits.breaker_open_ms", .number(\.limits.breakerOpenMs, 1...86_400_000, .milliseconds),
            "How long it rests before a run tries it again."),
        ConfigurationKey(
            "limits.half_open_probes", .number(\.limits.halfOpenProbes, 1...1_000, .count),
            "Runs that may try it then, at a time; the first that succeeds ends the matter."),
        ConfigurationKey(
            "limits.readiness_cache_ms", .number(\.limits.readinessCacheMs, 50...60_000, .milliseconds),
            "How long an answer about readiness is believed."),
        ConfigurationKey(
            "warmup.timeout_ms", .number(\.warmup.timeoutMs, 1...3_600_000, .milliseconds),
            "For one attempt to reach a sink when a node starts."),
        ConfigurationKey(
            "warmup.attempts", .number(\.warmup.attempts, 1...1_000, .count),
            "Attempts at each; after the last the node begins all the same, and is degraded."),
        ConfigurationKey(
            "warmup.backoff_ms", .number(\.warmup.backoffMs, 1...30_000, .milliseconds),
            "The pause after the first attempt; it doubles, up to 30 s."),
        ConfigurationKey(
            "scheduler.misfire_tolerance_secs",
            .number(\.scheduler.misfireToleranceMs, 0...(365 * 86_400_000), .seconds),
            "How late a run may start whose time passed while no node was there."),
        ConfigurationKey(
            "scheduler.concurrency", .number(\.scheduler.concurrency, 1...10_000, .count),
            "Runs that schedules have asked for and that are not over, at most."),
        ConfigurationKey(
            "event_bus.capacity", .number(\.eventBus.capacity, 1...1_000_000, .count),
            "Events that may wait for one listener, or one reader of /events; it misses the others."),
        ConfigurationKey(
            "event_bus.concurrency", .number(\.eventBus.concurrency, 1...10_000, .count),
            "Readers of /events at a time; more are answered with 429."),
        ConfigurationKey(
            "telemetry.metrics_enabled", .boolean(\.telemetry.metricsEnabled),
            "Whether pages are timed and counted for metrics, and GET /metrics answers."),
        ConfigurationKey(
            "telemetry.metrics_bind", .optionalText(\.telemetry.metricsBind, lengthMax: 255),
            "A port for metrics and probes alone, as 127.0.0.1:9100; also without [api]."),
        ConfigurationKey(
            "telemetry.otlp_endpoint", .optionalText(\.telemetry.otlpEndpoint, lengthMax: 2_048),
            "Where traces go by OTLP over HTTP, as http://127.0.0.1:4318; unset for nowhere.",
            isSecret: true),
        ConfigurationKey(
            "telemetry.service_name", .text(\.telemetry.serviceName, lengthMax: 255),
            "What traces call the node."),
        ConfigurationKey(
            "telemetry.sample_ratio", .ratio(\.telemetry.sampleRatio),
            "The part of pages that have a span of their own; runs always have."),
        ConfigurationKey(
            "logger.level",
            .choice(LogLevel.allCases.map(\.rawValue)) {
                $0.logger.level.rawValue
            } write: {
                $0.logger.level = LogLevel(rawValue: $1) ?? .info
            }, "What a node's log has at least."),
        ConfigurationKey(
            "logger.format",
            .choice(LogFormat.allCases.map(\.rawValue)) {
                $0.logger.format.rawValue
            } write: {
                $0.logger.format = LogFormat(rawValue: $1) ?? .text
            }, "A line for a person, or an object of JSON."),
    ]
}

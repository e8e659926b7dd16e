// The keys for a node that runs as a service. See ConfigurationKeys.swift.

extension EngineConfiguration {
    static let serviceKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "api.bind", .node, .text(\.api.bind, lengthMax: 255), "Address that the API listens on."),
        ConfigurationKey(
            "api.port", .node, .optionalNumber(\.api.port, 0...65_535, .count),
            "API port. 0 lets the system choose one. If unset, the API is disabled."),
        ConfigurationKey(
            "api.api_key", .node, .optionalText(\.api.apiKey, lengthMax: 512),
            "API key with write access. Prefer an environment variable or api_key_file.", isSecret: true),
        ConfigurationKey(
            "api.api_key_file", .node, .optionalText(\.api.apiKeyFile, lengthMax: 4_096),
            "File with one API key per line, optionally followed by a role (read, write by default, or jobs)"
                + " and by accounts=NAME,NAME."),
        ConfigurationKey(
            "api.rate_limit", .node, .number(\.api.rateLimit, 1...1_000_000, .count),
            "Maximum requests/s per client."),
        ConfigurationKey(
            "api.max_concurrency", .node, .number(\.api.maxConcurrency, 1...100_000, .count),
            "Maximum concurrent requests. Further requests get 429."),
        ConfigurationKey(
            "api.tls_cert", .node, .optionalText(\.api.tlsCert, lengthMax: 4_096),
            "PEM file with the API's certificate chain. Requires tls_key. Reloaded on SIGHUP."),
        ConfigurationKey(
            "api.tls_key", .node, .optionalText(\.api.tlsKey, lengthMax: 4_096),
            "PEM file with the private key for tls_cert."),
        ConfigurationKey(
            "api.tls_client_ca", .node, .optionalText(\.api.tlsClientCA, lengthMax: 4_096),
            "PEM file of CA certificates for verifying client certificates."),
        ConfigurationKey(
            "api.require_client_cert", .node, .boolean(\.api.requireClientCert),
            "Require a client certificate in addition to an API key."),
        ConfigurationKey(
            "api.cors_origins", .node, .texts(\.api.corsOrigins, lengthMax: 255),
            "Origins allowed to call the API from a browser, such as https://ops.example.org. * allows all."),
        ConfigurationKey(
            "api.scrape", .node, .boolean(\.api.scrape),
            "Serve Firecrawl's scrape, map, crawl and batch routes under /v2."),
        ConfigurationKey(
            "api.trusted_proxies", .node, .texts(\.api.trustedProxies, lengthMax: 64),
            "Addresses or CIDR blocks of proxies whose X-Forwarded-Proto counts, besides loopback."
        ),
        ConfigurationKey(
            "limits.overflow_policy", .node,
            .choice(OverflowPolicy.allCases.map(\.rawValue)) {
                $0.limits.overflowPolicy.rawValue
            } write: {
                $0.limits.overflowPolicy = OverflowPolicy(rawValue: $1) ?? .queue
            },
            "Behaviour when the run queue is full: the client waits (\"queue\"), the client gets"
                + " 429 (\"reject\"), or the lowest-priority run is dropped (\"shed\")."),
        ConfigurationKey(
            "limits.max_queue_depth", .node, .number(\.limits.maxQueueDepth, 1...1_000_000, .count),
            "Maximum queued runs."),
        ConfigurationKey(
            "limits.max_accounts", .node, .optionalNumber(\.limits.maxAccounts, 1...1_000_000, .count),
            "Maximum accounts with queued or running runs. Dispatches for further accounts get 429."),
        ConfigurationKey(
            "limits.max_inflight", .node, .number(\.limits.maxInflight, 1...100_000, .count),
            "Maximum clients waiting for space in the run queue, capped at half of"
                + " api.max_concurrency. Further clients get 429."),
        ConfigurationKey(
            "limits.breaker_failures", .node, .number(\.limits.breakerFailures, 1...1_000, .count),
            "Failed runs within breaker_window_ms that open a module's circuit breaker."),
        ConfigurationKey(
            "limits.breaker_window_ms", .node,
            .number(\.limits.breakerWindowMs, 1...86_400_000, .milliseconds),
            "Time window in which the circuit breaker counts failed runs."),
        ConfigurationKey(
            "limits.breaker_open_ms", .node, .number(\.limits.breakerOpenMs, 1...86_400_000, .milliseconds),
            "How long the circuit breaker stays open before it allows a trial run."),
        ConfigurationKey(
            "limits.half_open_probes", .node, .number(\.limits.halfOpenProbes, 1...1_000, .count),
            "Maximum concurrent trial runs. The first success closes the circuit breaker."),
        ConfigurationKey(
            "limits.readiness_cache_ms", .node,
            .number(\.limits.readinessCacheMs, 50...60_000, .milliseconds),
            "How long the result of a readiness check is cached."),
        ConfigurationKey(
            "limits.memory_reserve", .node, .number(\.limits.memoryReserveBytes, 0...(1 << 50), .bytes),
            "/ready fails while the machine or the node's cgroup has less memory available."),
        ConfigurationKey(
            "warmup.timeout_ms", .node, .number(\.warmup.timeoutMs, 1...3_600_000, .milliseconds),
            "Timeout for each attempt to reach a sink at node start-up."),
        ConfigurationKey(
            "warmup.attempts", .node, .number(\.warmup.attempts, 1...1_000, .count),
            "Attempts per sink. If all fail, the node starts in a degraded state."),
        ConfigurationKey(
            "warmup.backoff_ms", .node, .number(\.warmup.backoffMs, 1...30_000, .milliseconds),
            "Delay after the first failed attempt. It doubles each time, up to 30 s."),
        ConfigurationKey(
            "scheduler.misfire_tolerance_secs", .node,
            .number(\.scheduler.misfireToleranceMs, 0...(365 * 86_400_000), .seconds),
            "How late a scheduled run may start if the node was down when it was due."),
        ConfigurationKey(
            "scheduler.concurrency", .node, .number(\.scheduler.concurrency, 1...10_000, .count),
            "Maximum unfinished scheduled runs."),
        ConfigurationKey(
            "event_bus.capacity", .node, .number(\.eventBus.capacity, 1...1_000_000, .count),
            "Events buffered per listener or /events client. Further events are dropped."),
        ConfigurationKey(
            "event_bus.concurrency", .node, .number(\.eventBus.concurrency, 1...10_000, .count),
            "Maximum concurrent /events clients. Further clients get 429."),
        ConfigurationKey(
            "telemetry.metrics_enabled", .node, .boolean(\.telemetry.metricsEnabled),
            "Collect page metrics and serve GET /metrics."),
        ConfigurationKey(
            "telemetry.metrics_bind", .node, .optionalText(\.telemetry.metricsBind, lengthMax: 255),
            "Separate address for metrics and health probes, such as 127.0.0.1:9100. Works without [api]."),
        ConfigurationKey(
            "telemetry.otlp_endpoint", .node, .optionalText(\.telemetry.otlpEndpoint, lengthMax: 2_048),
            "OTLP/HTTP endpoint for traces, such as http://127.0.0.1:4318. A URL without a path"
                + " gets /v1/traces. Without an endpoint, traces are not exported.",
            isSecret: true),
        ConfigurationKey(
            "telemetry.service_name", .node, .text(\.telemetry.serviceName, lengthMax: 255),
            "Service name reported in traces."),
        ConfigurationKey(
            "telemetry.sample_ratio", .node, .ratio(\.telemetry.sampleRatio),
            "Fraction of pages, sink commits and Raft requests that get spans. Every run gets one."),
        ConfigurationKey(
            "logger.level", .node,
            .choice(LoggerConfiguration.levelNames) {
                $0.logger.levelName
            } write: {
                $0.logger.levelName = $1
            }, "Minimum level to log."),
        ConfigurationKey(
            "logger.format", .node,
            .choice(LogFormat.allCases.map(\.rawValue)) {
                $0.logger.format.rawValue
            } write: {
                $0.logger.format = LogFormat(rawValue: $1) ?? .text
            }, "Log format. \"pretty\" gives each field a line, and \"compact\" omits the date."),
    ]
}

import MocraCluster
import MocraEngine
import MocraFastPath

/// A snapshot of a node, rendered as the metrics that docs/guides/monitoring.md lists.
struct NodeMetrics {
    struct ModuleQueue {
        var module: String
        var depth: Int
        /// Nil for a module without a limit of its own.
        var enforced: [OverflowPolicy: Int]?
    }

    var look: NodePulse.Look
    var states: [RunRecord.State: Int]
    /// Since the process started; `states` also counts runs of earlier processes.
    var failedRuns: Int
    var paused: Set<PauseScope>
    /// By the modules of the run.
    var deadLetters: [String: Int]
    /// Dispatches that exceeded a limit, by outcome.
    var enforced: [String: Int]
    var waitingRuns: Int
    /// The number of accounts with active runs.
    var accounts: Int
    var breakers: [String: RunBreakerMachine]
    var missed: [String: Int]
    var api: APIMeter.Reading
    var freeBytes: UInt64?
    /// The process's start. Units: seconds since 1970.
    var startedAt: Double
    var cluster: ClusterReport?
    var tasks: TaskQueueFigures?
    var unavailableShards: Int = 0
    var certificates: [CertificateExpiry] = []
    /// By sink, 1 if it is up and 0 if not.
    var sinksUp: [String: Int] = [:]
    var moduleQueues: [ModuleQueue] = []
    var backups: NodeBackups?
    var outage: Outage?
    var streams: StreamMetrics = StreamMetrics()

    var text: String {
        var writer = MetricsWriter()
        let shared = RunMetrics(
            totals: look.totals, runs: look.runs.values.map(\.progress), loops: look.loops,
            outbox: Dictionary(look.runs.values.flatMap(\.sinks).map { ($0, $1.waitingBytes) }) { $0 + $1 },
            outage: outage, freeBytes: freeBytes, startedAt: startedAt)
        shared.write(to: &writer, version: Engine.version, swiftVersion: Engine.swiftVersion)
        shared.writeRetries(&writer)
        writer.samples(tasks?.retries ?? [:]) { retry in
            ["module": retry.module, "stage": "task", "kind": retry.kind.rawValue, "blame": "us"]
        }
        writeQueues(&writer, shared)
        writeRuns(&writer)
        writeAPI(&writer)
        writer.family(
            "mocra_certificate_expiry_timestamp_seconds", .gauge,
            "When the first certificate in a configured file expires, in Unix seconds.")
        for certificate in certificates { writer.sample(Double(certificate.time), ["key": certificate.key]) }
        cluster?.writeMetrics(&writer)
        writer.single(
            "mocra_shards_unavailable", .gauge,
            "Shards that this node cannot open. The leader adds those without a node.",
            Double(unavailableShards))
        tasks?.writeFamilies(&writer)
        streams.write(to: &writer)
        NodeBackups.writeMetrics(of: backups, &writer)
        return writer.text
    }

    private func writeQueues(_ writer: inout MetricsWriter, _ shared: RunMetrics) {
        let totals = look.totals
        writer.family("mocra_queue_depth", .gauge, "Queued runs, URLs and broker tasks.")
        if let tasks { writer.sample(tasks.inFlight, ["queue": "task"]) }
        writer.sample(waitingRuns, ["queue": "runs"])
        writer.sample(look.runs.values.reduce(0) { $0 + $1.progress.ledger.queued }, ["queue": "frontier"])
        writer.family("mocra_queue_bytes", .gauge, "Bytes of buffered items and broker tasks.")
        if let tasks { writer.sample(tasks.bytes, ["queue": "task"]) }
        writer.sample(shared.outbox.values.max() ?? 0, ["queue": "outbox"])
        writer.family(
            "mocra_queue_messages_total", .counter,
            "URLs or tasks added (publish), finished (ack), failed (nack) and retried (redeliver).")
        let operations = [
            "publish": totals.ledger.discovered, "ack": totals.ledger.done + totals.ledger.filtered,
            "nack": totals.ledger.dead, "redeliver": totals.retries,
        ]
        writer.samples(operations) { ["queue": "frontier", "op": $0] }
        writer.samples(tasks?.operations ?? [:]) { ["queue": "task", "op": $0] }
        writer.family("mocra_backpressure_total", .counter, "Writes to a full queue, by action taken.")
        writer.samples(enforced) { ["queue": "runs", "action": $0 == "queue" ? "wait" : $0] }
        writer.sample(totals.sinkWaits.values.reduce(0, +), ["queue": "outbox", "action": "wait"])
        if let tasks { writer.sample(tasks.pauses, ["queue": "task", "action": "wait"]) }
        writer.family("mocra_queue_paused", .gauge, "Runs paused for disk space; 1 if tasks are paused.")
        if let tasks { writer.sample(tasks.isPaused ? 1 : 0, ["queue": "task"]) }
        writer.sample(look.runs.values.count { $0.pause != nil }, ["queue": "frontier"])
        writer.family("mocra_sink_up", .gauge, "1 if a sink passed its check and accepts items.")
        writer.samples(sinksUp) { ["sink": $0] }
        writer.family("mocra_dlq_messages", .gauge, "Dead letters in all retained runs, by module.")
        writer.samples(deadLetters) { ["queue": $0] }
        if let tasks { writer.sample(tasks.deadLetters, ["queue": tasks.deadLetterTopic]) }
        shared.writeDeadLetters(&writer)
        if let tasks { writer.samples(tasks.deadLettered) { ["queue": tasks.deadLetterTopic, "kind": $0] } }
    }

    private func writeRuns(_ writer: inout MetricsWriter) {
        writer.family("mocra_runs", .gauge, "Retained runs, by state.")
        for state in RunRecord.State.allCases {
            writer.sample(states[state] ?? 0, ["state": state.rawValue])
        }
        writer.single("mocra_runs_failed_total", .counter, "Runs that failed.", Double(failedRuns))
        writer.family("mocra_paused", .gauge, "1 for each scope that is paused.")
        writer.sample(paused.contains(.node) ? 1 : 0, ["scope": "node"])
        for scope in paused.subtracting([.node]).map(\.description).sorted() {
            writer.sample(1, ["scope": scope])
        }
        writer.family(
            "mocra_limits_enforced_total", .counter,
            "Runs over a queue's depth that waited (queue), were rejected, or evicted a run (shed)."
        )
        writer.samples(enforced) { ["policy": $0] }
        writer.single(
            "mocra_accounts_active", .gauge, "Accounts with active runs.", Double(accounts))
        writeModuleQueues(&writer)
        writeBreakers(&writer)
        writer.family("mocra_cron_misfires_total", .counter, "Scheduled runs that were missed.")
        writer.samples(missed) { ["module": $0] }
    }

    private func writeModuleQueues(_ writer: inout MetricsWriter) {
        writer.family("mocra_module_queue_depth", .gauge, "Waiting runs, by module.")
        for queue in moduleQueues { writer.sample(queue.depth, ["module": queue.module]) }
        writer.family(
            "mocra_module_limits_enforced_total", .counter, "Runs over their module's max_queue_depth.")
        for queue in moduleQueues {
            guard let enforced = queue.enforced else { continue }
            for policy in OverflowPolicy.allCases {
                writer.sample(enforced[policy] ?? 0, ["module": queue.module, "policy": policy.rawValue])
            }
        }
    }

    private func writeBreakers(_ writer: inout MetricsWriter) {
        let now = WallClockInstant.now()
        let breakers = breakers.sorted { $0.key < $1.key }
        writer.family("mocra_breaker_state", .gauge, "1 for the current state of a module's circuit breaker.")
        for (group, breaker) in breakers {
            for state in RunBreakerMachine.State.allCases {
                writer.sample(
                    breaker.state(at: now) == state ? 1 : 0, ["limit_id": group, "state": state.rawValue])
            }
        }
        writer.family("mocra_breaker_probes", .gauge, "Probe runs of a half-open circuit breaker.")
        for (group, breaker) in breakers { writer.sample(breaker.probes.count, ["group": group]) }
    }

    private func writeAPI(_ writer: inout MetricsWriter) {
        writer.family("mocra_api_requests_total", .counter, "API requests, by route and status.")
        let requests = api.requests.sorted { ($0.key.route, $0.key.status) < ($1.key.route, $1.key.status) }
        for (key, times) in requests {
            writer.sample(times.cumulated.last ?? 0, ["route": key.route, "status": "\(key.status)"])
        }
        writer.family("mocra_api_duration_seconds", .histogram, "API response latency.")
        for (key, times) in requests {
            writer.histogram(times, ["route": key.route, "status": "\(key.status)"])
        }
        writer.single("mocra_api_in_flight", .gauge, "API requests in flight.", Double(api.inFlight))
        writer.single("mocra_api_connections", .gauge, "Open API connections.", Double(api.connections))
        writer.single(
            "mocra_api_connections_accepted_total", .counter, "Accepted API connections.",
            Double(api.acceptedConnections))
        writer.family(
            "mocra_api_limits_enforced_total", .counter, "Requests refused and connections closed, by limit.")
        writer.samples(api.enforced) { ["limit": $0.rawValue] }
        writer.family("mocra_api_auth_total", .counter, "API authentication attempts, by method and result.")
        writer.samples(api.authentications) { ["method": $0.method, "result": $0.result] }
    }
}

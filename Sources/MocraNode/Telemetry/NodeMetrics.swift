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
        writer.family("mocra_build_info", .gauge, "Versions of mocra and Swift.")
        writer.sample(1, ["version": Engine.version, "swift": Engine.swiftVersion])
        writeFetches(&writer)
        writeLoops(&writer)
        writeQueues(&writer)
        writeFrontier(&writer)
        writeRuns(&writer)
        writeStore(&writer)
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
        Self.writeProcess(&writer, startedAt)
        if let freeBytes {
            writer.single(
                "mocra_disk_free_bytes", .gauge, "Free space on the data directory's file system.",
                Double(freeBytes))
        }
        return writer.text
    }

    private func writeFetches(_ writer: inout MetricsWriter) {
        let totals = look.totals
        writer.family("mocra_fetch_requests_total", .counter, "Pages that received an HTTP response.")
        writer.samples(totals.tallies) { tally in
            guard case .answer(let module, let digit, let isHTTP2) = tally else { return nil }
            return [
                "status_class": digit > 0 ? "\(digit)xx" : "other", "protocol": isHTTP2 ? "h2" : "http/1.1",
                "module": module,
            ]
        }
        writer.family("mocra_fetch_errors_total", .counter, "Pages that failed, by error kind.")
        writer.samples(totals.errors) { ["kind": $0.rawValue] }
        writer.family("mocra_fetch_duration_seconds", .histogram, "Fetch latency, by phase.")
        let bounds = PhaseTimes.boundsUs.map { Double($0) / 1_000_000 }
        for phase in PhaseTimes.Phase.allCases {
            writer.histogram(
                bounds: bounds, cumulated: totals.phases.cumulated(phase),
                sum: Double(totals.phases.sumUs(phase)) / 1_000_000, ["phase": phase.name])
        }
        writer.family("mocra_fetch_bytes_total", .counter, "Response bytes, on the wire and decoded.")
        writer.sample(totals.wireBytes, ["direction": "received", "encoding": "wire"])
        writer.sample(totals.bytes, ["direction": "received", "encoding": "decoded"])
        writer.family("mocra_retry_attempts_total", .counter, "Retries, excluding each page's first attempt.")
        writer.samples(totals.tallies) { tally in
            guard case .retry(let module, let stage, let kind) = tally else { return nil }
            return [
                "module": module, "stage": stage.rawValue, "kind": kind?.rawValue ?? "none",
                "blame": kind?.blame?.rawValue ?? "none",
            ]
        }
        writer.samples(tasks?.retries ?? [:]) { retry in
            ["module": retry.module, "stage": "task", "kind": retry.kind.rawValue, "blame": "us"]
        }
        writer.family(
            "mocra_dns_cache_total", .counter, "DNS cache hits and misses.")
        writer.sample(totals.dnsCacheHits, ["result": "hit"])
        writer.sample(totals.dnsCacheMisses, ["result": "miss"])
    }

    private func writeLoops(_ writer: inout MetricsWriter) {
        func byLoop(_ path: KeyPath<LoopStatistics, Int>) -> [Int: Int] {
            let counts = look.loops.flatMap { $0.enumerated().map { ($0, $1[keyPath: path]) } }
            return Dictionary(counts) { $0 + $1 }
        }
        func sum(_ path: KeyPath<LoopStatistics, Int>) -> Int { byLoop(path).values.reduce(0, +) }
        let (opening, idle) = (sum(\.connectionsOpening), sum(\.connectionsIdle))
        writer.family("mocra_connections", .gauge, "Outgoing connections, by state.")
        writer.sample(opening, ["state": "connecting"])
        writer.sample(sum(\.connections) - opening - idle, ["state": "active"])
        writer.sample(idle, ["state": "idle"])
        writer.family("mocra_buffers", .gauge, "Receive buffers of 64 KiB.")
        writer.samples(byLoop(\.buffersTotal)) { ["loop": "\($0)"] }
        writer.family("mocra_buffers_leased", .gauge, "Receive buffers held by responses.")
        writer.samples(byLoop(\.buffersLeased)) { ["loop": "\($0)"] }
        func turns(_ path: KeyPath<NodeTotals.Loop, TurnHistogram>, perUnit: Double) {
            for (index, loop) in look.totals.loops.enumerated() {
                writer.histogram(
                    bounds: TurnHistogram.bounds.map { Double($0) / perUnit },
                    cumulated: loop[keyPath: path].cumulated, sum: Double(loop[keyPath: path].sum) / perUnit,
                    ["loop": "\(index)"])
            }
        }
        writer.family("mocra_ring_loop_seconds", .histogram, "Busy time per event loop iteration.")
        turns(\.turnUs, perUnit: 1_000_000)
        writer.family("mocra_ring_cqe_batch", .histogram, "Completions handled per event loop iteration.")
        turns(\.turnEvents, perUnit: 1)
    }

    private func writeQueues(_ writer: inout MetricsWriter) {
        let totals = look.totals
        let outbox = Dictionary(look.runs.values.flatMap(\.sinks).map { ($0, $1.waitingBytes) }) { $0 + $1 }
        writer.family("mocra_queue_depth", .gauge, "Queued runs, URLs and broker tasks.")
        if let tasks { writer.sample(tasks.inFlight, ["queue": "task"]) }
        writer.sample(waitingRuns, ["queue": "runs"])
        writer.sample(look.runs.values.reduce(0) { $0 + $1.progress.ledger.queued }, ["queue": "frontier"])
        writer.single(
            "mocra_revisits_overdue", .gauge,
            "Pages of continuous runs that are due and wait for their host.",
            Double(look.runs.values.reduce(0) { $0 + ($1.progress.changes?.overdue ?? 0) }))
        writer.family("mocra_queue_bytes", .gauge, "Bytes of buffered items and broker tasks.")
        if let tasks { writer.sample(tasks.bytes, ["queue": "task"]) }
        writer.sample(outbox.values.max() ?? 0, ["queue": "outbox"])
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
        writer.family("mocra_runs_limited", .gauge, "Active runs, by what limits their speed.")
        for cause in Bottleneck.allCases {
            writer.sample(look.runs.values.count { $0.progress.bottleneck == cause }, ["by": cause.rawValue])
        }
        writer.family("mocra_outage", .gauge, "1 while our own resolver, network or proxy does not work.")
        for part in Outage.Part.allCases {
            writer.sample(outage?.part == part ? 1 : 0, ["part": part.rawValue])
        }
        writer.family("mocra_items_total", .counter, "Items delivered to sinks.")
        for (module, counts) in totals.items.sorted(by: { $0.key < $1.key }) {
            writer.samples(counts) { ["module": module, "sink": $0] }
        }
        writer.family("mocra_sink_outbox", .gauge, "Bytes of items awaiting delivery, by sink.")
        writer.samples(outbox) { ["sink": $0] }
        writer.family("mocra_sink_pool_waits_total", .counter, "Pages delayed by sink backpressure.")
        writer.samples(totals.sinkWaits) { ["sink": $0] }
        writer.family("mocra_sink_checkpoints_total", .counter, "Sink commits that made items durable.")
        writer.samples(totals.sinkCheckpoints) { ["sink": $0] }
        writer.family("mocra_sink_up", .gauge, "1 if a sink passed its check and accepts items.")
        writer.samples(sinksUp) { ["sink": $0] }
        writer.family("mocra_dlq_messages", .gauge, "Dead letters in all retained runs, by module.")
        writer.samples(deadLetters) { ["queue": $0] }
        if let tasks { writer.sample(tasks.deadLetters, ["queue": tasks.deadLetterTopic]) }
        writer.family("mocra_dlq_total", .counter, "URLs, step inputs and tasks that were dead-lettered.")
        if let tasks { writer.samples(tasks.deadLettered) { ["queue": tasks.deadLetterTopic, "kind": $0] } }
        writer.samples(totals.tallies) { tally in
            guard case .deadLetter(let module, let kind) = tally else { return nil }
            return ["queue": module, "kind": kind.rawValue]
        }
    }

    private func writeFrontier(_ writer: inout MetricsWriter) {
        let progress = look.runs.values.map(\.progress)
        writer.family("mocra_robots_total", .counter, "URLs, by robots.txt decision.")
        writer.sample(look.totals.tallies[.robotsPassed(isObeyed: true)] ?? 0, ["decision": "allowed"])
        writer.sample(look.totals.skips[.robots] ?? 0, ["decision": "disallowed"])
        writer.sample(look.totals.tallies[.robotsPassed(isObeyed: false)] ?? 0, ["decision": "ignored"])
        writer.family("mocra_renders_total", .counter, "Attempts to render a page in a browser, by result.")
        for outcome in Tally.RenderOutcome.allCases {
            writer.sample(look.totals.tallies[.render(outcome)] ?? 0, ["result": outcome.rawValue])
        }
        writer.family("mocra_frontier_urls", .gauge, "URLs in active runs, by state.")
        writer.sample(progress.reduce(0) { $0 + max(0, $1.ledger.queued - $1.blocked) }, ["state": "queued"])
        writer.sample(progress.reduce(0) { $0 + $1.blocked }, ["state": "blocked"])
        writer.sample(progress.reduce(0) { $0 + $1.ledger.leased }, ["state": "active"])
        writer.family("mocra_frontier_seen_total", .counter, "Discovered URLs, new or duplicate.")
        writer.sample(look.totals.ledger.discovered, ["result": "new"])
        writer.sample(look.totals.ledger.duplicates, ["result": "duplicate"])
        writer.family("mocra_skipped_total", .counter, "Skipped URLs, by reason.")
        writer.samples(look.totals.skips) { ["reason": $0.rawValue] }
        writer.single(
            "mocra_ledger_imbalance", .gauge, "Runs whose URL counts do not balance (a bug in mocra).",
            Double(progress.count { !$0.ledger.isBalanced }))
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

    private func writeStore(_ writer: inout MetricsWriter) {
        writer.family("mocra_parse_duration_seconds", .histogram, "Page parse time, by module and step.")
        for (place, times) in look.totals.parses.sorted(by: {
            ($0.key.module, $0.key.node) < ($1.key.module, $1.key.node)
        }) {
            writer.histogram(times, ["module": place.module, "node": place.node])
        }
        writer.family("mocra_module_errors_total", .counter, "Errors raised by module code.")
        writer.samples(look.totals.tallies) { tally in
            guard case .moduleError(let place, let kind) = tally else { return nil }
            return ["module": place.module, "node": place.node, "kind": kind.rawValue]
        }
        writer.family("mocra_store_write_seconds", .histogram, "Store write latency.")
        writer.histogram(look.totals.storeWrites, ["op": "commit"])
        writer.family("mocra_store_bytes_written_total", .counter, "Bytes written to stores in batches.")
        writer.sample(look.totals.storeBytes, ["op": "commit"])
        writer.family(
            "mocra_store_records_written_total", .counter, "Rows written to or deleted from stores.")
        writer.sample(look.totals.storeRecords, ["op": "commit"])
        writer.single(
            "mocra_body_copies_total", .counter, "Body copies, excluding kernel, TLS and decompression.",
            Double(look.totals.bodyCopies))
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

    private static func writeProcess(_ writer: inout MetricsWriter, _ startedAt: Double) {
        let process = ProcessFigures.now()
        writer.single(
            "mocra_process_cpu_seconds_total", .counter, "CPU time used by the process.", process.cpuSeconds)
        writer.single(
            "mocra_process_start_time_seconds", .gauge, "Process start time, in Unix seconds.", startedAt)
        if let bytes = process.residentBytes {
            writer.single(
                "mocra_process_resident_memory_bytes", .gauge, "Resident memory size.", Double(bytes))
        }
        if let count = process.openFds {
            writer.single(
                "mocra_process_open_fds", .gauge, "Open file descriptors.", Double(count))
        }
    }
}

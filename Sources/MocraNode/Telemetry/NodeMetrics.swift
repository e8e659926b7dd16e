// The numbers of a node as metrics; names and labels are those of docs/guides/monitoring.md.
// Must not know who reads them.

import MocraEngine
import MocraFastPath

/// What metrics are made of.
struct NodeMetrics {
    var look: NodePulse.Look
    var states: [RunRecord.State: Int]
    var paused: Set<PauseScope>
    var deadLetters: Int
    /// Runs that were asked for beyond a limit, by what became of them.
    var enforced: [String: Int]
    var waitingRuns: Int
    /// Accounts with runs that go on.
    var accounts: Int
    var breakers: [String: RunBreakerMachine]
    var missed: [String: Int]
    var api: APIMeter.Reading
    var freeBytes: UInt64?
    /// The process's start. Units: seconds since 1970.
    var startedAt: Double

    var text: String {
        var writer = MetricsWriter()
        writer.family("mocra_build_info", .gauge, "The version that runs.")
        writer.sample(1, ["version": Engine.version, "swift": Engine.swiftVersion])
        writeFetches(&writer)
        writeFrontier(&writer)
        writeRuns(&writer)
        writeStore(&writer)
        writeAPI(&writer)
        Self.writeProcess(&writer, startedAt)
        if let freeBytes {
            writer.single(
                "mocra_disk_free_bytes", .gauge, "What the disk of the data directory has left.",
                Double(freeBytes))
        }
        return writer.text
    }

    private func writeFetches(_ writer: inout MetricsWriter) {
        let totals = look.totals
        let modules = totals.modules.sorted { $0.key < $1.key }
        writer.family("mocra_fetch_requests_total", .counter, "Pages that were answered.")
        for (name, module) in modules {
            for (status, count) in module.statusClasses.named {
                writer.sample(count, ["status_class": status, "module": name])
            }
        }
        writer.family("mocra_fetch_errors_total", .counter, "Pages that ended with a failure, by its kind.")
        for (kind, count) in totals.errors.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            writer.sample(count, ["kind": kind.rawValue])
        }
        writer.family("mocra_fetch_duration_seconds", .histogram, "What the phases of fetches took.")
        let bounds = PhaseTimes.boundsUs.map { Double($0) / 1_000_000 }
        for phase in PhaseTimes.Phase.allCases {
            writer.histogram(
                bounds: bounds, cumulated: totals.phases.cumulated(phase),
                sum: Double(totals.phases.sumUs(phase)) / 1_000_000, ["phase": phase.name])
        }
        writer.family("mocra_fetch_bytes_total", .counter, "Bytes of pages, as received and decoded.")
        writer.sample(totals.wireBytes, ["direction": "received", "encoding": "wire"])
        writer.sample(totals.bytes, ["direction": "received", "encoding": "decoded"])
        writer.family("mocra_retry_attempts_total", .counter, "Tries beyond the first of a page.")
        for (name, module) in modules { writer.sample(module.retries, ["module": name]) }
        writer.family("mocra_items_total", .counter, "Items that modules made.")
        for (name, module) in modules { writer.sample(module.items, ["module": name]) }
        writer.family(
            "mocra_dns_cache_total", .counter, "Names that were looked up, by whether they were known.")
        writer.sample(totals.dnsCacheHits, ["result": "hit"])
        writer.sample(totals.dnsCacheMisses, ["result": "miss"])
        let loops = look.runs.values.flatMap(\.loops)
        let idle = loops.reduce(0) { $0 + $1.connectionsIdle }
        writer.family("mocra_connections", .gauge, "Connections to servers.")
        writer.sample(loops.reduce(0) { $0 + $1.connections } - idle, ["state": "active"])
        writer.sample(idle, ["state": "idle"])
        writer.single(
            "mocra_buffers", .gauge, "Receive buffers of 64 KiB.",
            Double(loops.reduce(0) { $0 + $1.buffersTotal }))
        writer.single(
            "mocra_buffers_leased", .gauge, "Those that responses hold.",
            Double(loops.reduce(0) { $0 + $1.buffersLeased }))
    }

    private func writeFrontier(_ writer: inout MetricsWriter) {
        let progress = look.runs.values.map(\.progress)
        writer.family("mocra_frontier_urls", .gauge, "URLs of the runs that go on.")
        writer.sample(progress.reduce(0) { $0 + $1.ledger.queued }, ["state": "queued"])
        writer.sample(progress.reduce(0) { $0 + $1.ledger.leased }, ["state": "active"])
        writer.family("mocra_frontier_seen_total", .counter, "URLs that pages led to.")
        writer.sample(look.totals.discovered, ["result": "new"])
        writer.sample(look.totals.duplicates, ["result": "duplicate"])
        writer.family("mocra_skipped_total", .counter, "URLs that were refused, by the reason.")
        for (reason, count) in look.totals.skips.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            writer.sample(count, ["reason": reason.rawValue])
        }
        writer.single(
            "mocra_ledger_imbalance", .gauge, "Runs whose URLs do not add up: a fault of mocra.",
            Double(progress.count { !$0.ledger.isBalanced }))
    }

    private func writeRuns(_ writer: inout MetricsWriter) {
        writer.family("mocra_runs", .gauge, "Runs that the node knows, by their state.")
        for state in RunRecord.State.allCases {
            writer.sample(states[state] ?? 0, ["state": state.rawValue])
        }
        writer.family("mocra_paused", .gauge, "1 for each scope that is paused.")
        writer.sample(paused.contains(.node) ? 1 : 0, ["scope": "node"])
        for scope in paused.subtracting([.node]).map(\.description).sorted() {
            writer.sample(1, ["scope": scope])
        }
        writer.single(
            "mocra_dlq_messages", .gauge, "Dead letters of all runs that are kept.", Double(deadLetters))
        writer.family(
            "mocra_limits_enforced_total", .counter,
            "Runs beyond limits.max_queue_depth: they waited (queue), were refused, or dropped others (shed)."
        )
        for (policy, count) in enforced.sorted(by: { $0.key < $1.key }) {
            writer.sample(count, ["policy": policy])
        }
        writer.single(
            "mocra_dlq_total", .counter, "URLs and inputs that were given up as dead letters.",
            Double(look.totals.dead))
        writer.family("mocra_queue_depth", .gauge, "Runs that wait for their turn.")
        writer.sample(waitingRuns, ["queue": "runs"])
        writer.family("mocra_queue_paused", .gauge, "Runs that begin nothing, since the disk is nearly full.")
        writer.sample(look.runs.values.count { $0.pause != nil }, ["queue": "frontier"])
        writer.single(
            "mocra_accounts_active", .gauge, "Accounts with runs that go on.", Double(accounts))
        writeBreakers(&writer)
        writer.family("mocra_cron_misfires_total", .counter, "Times that passed without a run.")
        for (name, count) in missed.sorted(by: { $0.key < $1.key }) { writer.sample(count, ["module": name]) }
    }

    private func writeBreakers(_ writer: inout MetricsWriter) {
        let now = WallClockInstant.now()
        let breakers = breakers.sorted { $0.key < $1.key }
        writer.family("mocra_breaker_state", .gauge, "1 for the state of modules whose runs have failed.")
        for (group, breaker) in breakers {
            for state in RunBreakerMachine.State.allCases {
                writer.sample(
                    breaker.state(at: now) == state ? 1 : 0, ["limit_id": group, "state": state.rawValue])
            }
        }
        writer.family("mocra_breaker_probes", .gauge, "Runs that try whether their module works again.")
        for (group, breaker) in breakers { writer.sample(breaker.probes.count, ["group": group]) }
    }

    private func writeStore(_ writer: inout MetricsWriter) {
        let bounds = PhaseTimes.boundsUs.map { Double($0) / 1_000_000 }
        writer.family("mocra_parse_duration_seconds", .histogram, "What nodes took to read pages.")
        for (place, times) in look.totals.parses.sorted(by: {
            ($0.key.module, $0.key.node) < ($1.key.module, $1.key.node)
        }) {
            writer.histogram(
                bounds: bounds, cumulated: times.cumulated, sum: Double(times.sumUs) / 1_000_000,
                ["module": place.module, "node": place.node])
        }
        writer.family("mocra_module_errors_total", .counter, "Failures of modules' own code.")
        for (fault, count) in look.totals.moduleErrors.sorted(by: { "\($0.key)" < "\($1.key)" }) {
            writer.sample(
                count, ["module": fault.place.module, "node": fault.place.node, "kind": fault.kind.rawValue])
        }
        writer.family("mocra_store_write_seconds", .histogram, "What the stores of runs took to write.")
        writer.histogram(
            bounds: bounds, cumulated: look.totals.storeWrites.cumulated,
            sum: Double(look.totals.storeWrites.sumUs) / 1_000_000, ["op": "commit"])
        writer.family("mocra_store_bytes_written_total", .counter, "Bytes of their batches.")
        writer.sample(look.totals.storeBytes, ["op": "commit"])
        writer.family("mocra_sink_outbox", .gauge, "Bytes of items that wait for a sink.")
        var outbox: [String: Int] = [:]
        for run in look.runs.values { outbox.merge(run.progress.outbox) { $0 + $1 } }
        for (sink, bytes) in outbox.sorted(by: { $0.key < $1.key }) { writer.sample(bytes, ["sink": sink]) }
        writer.single(
            "mocra_body_copies_total", .counter, "Bodies that were copied beyond kernel, TLS and decoder.",
            Double(look.totals.bodyCopies))
    }

    private func writeAPI(_ writer: inout MetricsWriter) {
        writer.family("mocra_api_requests_total", .counter, "Requests of the API.")
        let requests = api.requests.sorted { ($0.key.route, $0.key.status) < ($1.key.route, $1.key.status) }
        for (key, times) in requests {
            writer.sample(times.cumulated.last ?? 0, ["route": key.route, "status": "\(key.status)"])
        }
        writer.family("mocra_api_duration_seconds", .histogram, "What the API's answers took.")
        for (key, times) in requests {
            writer.histogram(times, ["route": key.route, "status": "\(key.status)"])
        }
        writer.single("mocra_api_in_flight", .gauge, "Requests under way.", Double(api.inFlight))
        writer.single("mocra_api_connections", .gauge, "Connections of callers.", Double(api.connections))
        writer.family("mocra_api_auth_total", .counter, "Keys that callers gave.")
        for (key, count) in api.authentications.sorted(by: {
            ($0.key.method, $0.key.result) < ($1.key.method, $1.key.result)
        }) {
            writer.sample(count, ["method": key.method, "result": key.result])
        }
    }

    private static func writeProcess(_ writer: inout MetricsWriter, _ startedAt: Double) {
        let process = ProcessFigures.now()
        writer.single(
            "mocra_process_cpu_seconds_total", .counter, "Processor time of the process.", process.cpuSeconds)
        writer.single(
            "mocra_process_start_time_seconds", .gauge, "When it began, in seconds since 1970.", startedAt)
        if let bytes = process.residentBytes {
            writer.single(
                "mocra_process_resident_memory_bytes", .gauge, "Memory that it has.", Double(bytes))
        }
        if let count = process.openFds {
            writer.single(
                "mocra_process_open_fds", .gauge, "Files and sockets that it has open.", Double(count))
        }
    }
}

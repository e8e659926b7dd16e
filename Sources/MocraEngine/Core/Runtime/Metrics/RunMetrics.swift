package import MocraFastPath

/// The metrics that a node and `mocra crawl --metrics` have in common.
package struct RunMetrics {
    private let totals: RunTotals
    /// The active runs.
    private let runs: [RunProgress]
    private let loops: [[LoopStatistics]]
    /// By sink, the bytes that it has not taken yet.
    package let outbox: [String: Int]
    private let outage: Outage?
    private let freeBytes: UInt64?
    /// The process's start. Units: seconds since 1970.
    private let startedAt: Double

    package init(
        totals: RunTotals, runs: [RunProgress], loops: [[LoopStatistics]], outbox: [String: Int],
        outage: Outage?, freeBytes: UInt64?, startedAt: Double
    ) {
        self.totals = totals
        self.runs = runs
        self.loops = loops
        self.outbox = outbox
        self.outage = outage
        self.freeBytes = freeBytes
        self.startedAt = startedAt
    }

    /// Writes all families but the next two, to which a node appends the samples of its broker tasks.
    package func write(to writer: inout MetricsWriter, version: String, swiftVersion: String) {
        writer.family("mocra_build_info", .gauge, "Versions of mocra and Swift.")
        writer.sample(1, ["version": version, "swift": swiftVersion])
        writeFetches(&writer)
        writeLoops(&writer)
        writeFrontier(&writer)
        writeSinks(&writer)
        writeStore(&writer)
        writeProcess(&writer)
    }

    package func writeRetries(_ writer: inout MetricsWriter) {
        writer.family("mocra_retry_attempts_total", .counter, "Retries, excluding each page's first attempt.")
        writer.samples(totals.tallies) { tally in
            guard case .retry(let module, let stage, let kind) = tally else { return nil }
            return [
                "module": module, "stage": stage.rawValue, "kind": kind?.rawValue ?? "none",
                "blame": kind?.blame?.rawValue ?? "none",
            ]
        }
    }

    package func writeDeadLetters(_ writer: inout MetricsWriter) {
        writer.family("mocra_dlq_total", .counter, "URLs, step inputs and tasks that were dead-lettered.")
        writer.samples(totals.tallies) { tally in
            guard case .deadLetter(let module, let kind) = tally else { return nil }
            return ["queue": module, "kind": kind.rawValue]
        }
    }

    private func writeFetches(_ writer: inout MetricsWriter) {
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
        writer.family(
            "mocra_dns_cache_total", .counter, "DNS cache hits and misses.")
        writer.sample(totals.dnsCacheHits, ["result": "hit"])
        writer.sample(totals.dnsCacheMisses, ["result": "miss"])
    }

    private func writeLoops(_ writer: inout MetricsWriter) {
        func byLoop(_ path: KeyPath<LoopStatistics, Int>) -> [Int: Int] {
            let counts = loops.flatMap { $0.enumerated().map { ($0, $1[keyPath: path]) } }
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
        func turns(_ path: KeyPath<RunTotals.Loop, TurnHistogram>, perUnit: Double) {
            for (index, loop) in totals.loops.enumerated() {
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

    private func writeFrontier(_ writer: inout MetricsWriter) {
        writer.family("mocra_robots_total", .counter, "URLs, by robots.txt decision.")
        writer.sample(totals.tallies[.robotsPassed(isObeyed: true)] ?? 0, ["decision": "allowed"])
        writer.sample(totals.skips[.robots] ?? 0, ["decision": "disallowed"])
        writer.sample(totals.tallies[.robotsPassed(isObeyed: false)] ?? 0, ["decision": "ignored"])
        writer.family("mocra_renders_total", .counter, "Attempts to render a page in a browser, by result.")
        for outcome in Tally.RenderOutcome.allCases {
            writer.sample(totals.tallies[.render(outcome)] ?? 0, ["result": outcome.rawValue])
        }
        writer.family("mocra_frontier_urls", .gauge, "URLs in active runs, by state.")
        writer.sample(runs.reduce(0) { $0 + max(0, $1.ledger.queued - $1.blocked) }, ["state": "queued"])
        writer.sample(runs.reduce(0) { $0 + $1.blocked }, ["state": "blocked"])
        writer.sample(runs.reduce(0) { $0 + $1.ledger.leased }, ["state": "active"])
        writer.family("mocra_frontier_seen_total", .counter, "Discovered URLs, new or duplicate.")
        writer.sample(totals.ledger.discovered, ["result": "new"])
        writer.sample(totals.ledger.duplicates, ["result": "duplicate"])
        writer.family("mocra_skipped_total", .counter, "Skipped URLs, by reason.")
        writer.samples(totals.skips) { ["reason": $0.rawValue] }
        writer.single(
            "mocra_ledger_imbalance", .gauge, "Runs whose URL counts do not balance (a bug in mocra).",
            Double(runs.count { !$0.ledger.isBalanced }))
        writer.single(
            "mocra_revisits_overdue", .gauge,
            "Pages of continuous runs that are due and wait for their host.",
            Double(runs.reduce(0) { $0 + ($1.changes?.overdue ?? 0) }))
        let freshness = runs.compactMap { $0.changes?.freshness }.reduce(ChangeCounts.Freshness(), +)
        writer.family("mocra_recrawl_pages", .gauge, "Pages that active recrawls have fetched, by kind.")
        writer.sample(freshness.refreshed, ["kind": "refreshed"])
        writer.sample(freshness.new, ["kind": "new"])
        writer.single(
            "mocra_recrawl_stale_ratio", .gauge,
            "Estimated share of the active recrawls' pages that have changed since their last visit.",
            Double(freshness.stale) / Double(max(1, freshness.pages)))
        writer.family("mocra_runs_limited", .gauge, "Active runs, by what limits their speed.")
        for cause in Bottleneck.allCases where cause.kind == cause {
            writer.sample(runs.count { $0.bottleneck?.kind == cause }, ["by": cause.key])
        }
        writer.family("mocra_outage", .gauge, "1 while our own resolver, network or proxy does not work.")
        for part in Outage.Part.allCases {
            writer.sample(outage?.part == part ? 1 : 0, ["part": part.rawValue])
        }
    }

    private func writeSinks(_ writer: inout MetricsWriter) {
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
    }

    private func writeStore(_ writer: inout MetricsWriter) {
        writer.family("mocra_parse_duration_seconds", .histogram, "Page parse time, by module and step.")
        for (place, times) in totals.parses.sorted(by: {
            ($0.key.module, $0.key.node) < ($1.key.module, $1.key.node)
        }) {
            writer.histogram(times, ["module": place.module, "node": place.node])
        }
        writer.family("mocra_module_errors_total", .counter, "Errors raised by module code.")
        writer.samples(totals.tallies) { tally in
            guard case .moduleError(let place, let kind) = tally else { return nil }
            return ["module": place.module, "node": place.node, "kind": kind.rawValue]
        }
        writer.family("mocra_store_write_seconds", .histogram, "Store write latency.")
        writer.histogram(totals.storeWrites, ["op": "commit"])
        writer.family("mocra_store_bytes_written_total", .counter, "Bytes written to stores in batches.")
        writer.sample(totals.storeBytes, ["op": "commit"])
        writer.family(
            "mocra_store_records_written_total", .counter, "Rows written to or deleted from stores.")
        writer.sample(totals.storeRecords, ["op": "commit"])
        writer.single(
            "mocra_body_copies_total", .counter, "Body copies, excluding kernel, TLS and decompression.",
            Double(totals.bodyCopies))
    }

    private func writeProcess(_ writer: inout MetricsWriter) {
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
        if let freeBytes {
            writer.single(
                "mocra_disk_free_bytes", .gauge, "Free space on the data directory's file system.",
                Double(freeBytes))
        }
    }
}

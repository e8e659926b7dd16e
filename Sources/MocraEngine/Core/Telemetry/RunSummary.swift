/// The final figures of a run.
public struct RunSummary: Sendable, Equatable {
    public var run: RunIdentifier
    public var outcome: RunOutcome
    /// The final progress: counters, ledger, skips, slowest hosts and notices.
    public var progress: RunProgress

    public init(run: RunIdentifier, outcome: RunOutcome, progress: RunProgress) {
        self.run = run
        self.outcome = outcome
        self.progress = progress
    }
}

extension RunSummary {
    /// Records that time ran out before the sinks had all items.
    mutating func leaveItems() {
        if outcome == .completed { outcome = .limited(.maxTime) }
        progress.notices.insert(
            RunNotice(
                url: "", kind: ErrorKind.sink.rawValue,
                message: "an output has not accepted all items: they are stored and will be sent on resume"),
            at: 0)
    }

    public var ledger: LedgerCounts { progress.ledger }
    public var durationMs: Int { progress.elapsedMs }
    public var pages: Int { progress.counters.pages }
    public var requests: Int { progress.counters.requests }
    public var retries: Int { progress.counters.retries }
    public var items: Int { progress.counters.items }
    public var bytes: Int { progress.counters.bytes }
    public var wireBytes: Int { progress.counters.wireBytes }
    package var statusClasses: StatusClasses { progress.counters.statusClasses }
    public var errors: [ErrorKind: Int] { progress.counters.errors }
    public var skips: [SkipReason: Int] { progress.skips }
    package var slowestHosts: [HostTiming] { progress.slowestHosts }
    public var notices: [RunNotice] { progress.notices }
    /// Why the result may be incomplete, whatever the outcome.
    public var warnings: [CrawlWarning] { progress.warnings }
    /// Items that sinks refused. An item counts once for each sink that refused it.
    public var itemsRefused: Int {
        warnings.filter { $0.severity == .refused }.reduce(0) { $0 + min($1.count, .max - $0) }
    }

    /// The summary for the user: several lines, the last one without a line feed.
    public func text() -> String {
        var lines: [String] = []
        let rate = HumanText.decimal(progress.pagesPerSecond)
        lines.append(
            "\(outcome): \(HumanText.count(pages, "page")), \(HumanText.bytes(bytes)) in"
                + " \(HumanText.duration(ms: durationMs)), \(rate) pages/s")
        let classes = statusClasses.named.map { "\($0.name) \(HumanText.count($0.count))" }
        if !classes.isEmpty { lines.append("status   " + classes.joined(separator: ", ")) }
        lines.append(
            "fetches  \(HumanText.count(requests)) (\(HumanText.retries(retries))),"
                + " \(HumanText.bytes(wireBytes)) received, \(HumanText.count(items, "item"))"
                + (itemsRefused > 0 ? " (\(HumanText.count(itemsRefused)) refused)" : ""))
        if let advice = progress.bottlenecks.mainAdvice { lines.append("speed    \(advice)") }
        if let changes = progress.changes { lines.append("changes  \(changes.text)") }
        if let freshness = progress.changes?.freshness { lines.append("index    \(freshness.text)") }
        if progress.counters.rendered > 0 {
            lines.append("rendered \(HumanText.count(progress.counters.rendered, "page"))")
        }
        if progress.suspended > 0 {
            lines.append("waiting  \(HumanText.count(progress.suspended)) for approval")
        }
        if !slowestHosts.isEmpty {
            let hosts = slowestHosts.map { "\($0.host) \($0.meanMs) ms (max \($0.maxMs))" }
            lines.append("slowest  " + hosts.joined(separator: ", "))
        }
        if !errors.isEmpty { lines.append("errors   " + Self.list(sortedErrors)) }
        if !sortedSkips.isEmpty { lines.append("skipped  " + Self.list(sortedSkips)) }
        for field in progress.missingFields {
            lines.append("missing  \(field)")
        }
        lines.append("ledger   \(ledger), duplicates \(ledger.duplicates)")
        for notice in notices {
            let place = notice.url.isEmpty ? "" : "\(HumanText.printable(notice.url)): "
            // Any traceback is left out here. The dead letter has it.
            let message = notice.message.split(separator: "\nTraceback ").first ?? ""
            lines.append("note     \(place)\(notice.kind): \(HumanText.printable(String(message)))")
        }
        if progress.noticesLeftOut > 0 {
            lines.append(
                "note     and \(HumanText.count(progress.noticesLeftOut)) more: see the items or mocra why"
            )
        }
        lines += (warnings.filter { !$0.mayMeanLoss } + warnings.filter(\.mayMeanLoss)).map(\.summaryLine)
        return lines.joined(separator: "\n")
    }

    /// The summary as one JSON object on one line.
    public func json() -> String {
        var writer = JSONWriter(capacity: 1_024)
        writeJSON(to: &writer)
        return String(decoding: writer.bytes, as: UTF8.self)
    }

    /// Most frequent first, then by name.
    private var sortedErrors: [(String, Int)] {
        Self.sorted(errors.map { ($0.key.rawValue, $0.value) })
    }

    private var sortedSkips: [(String, Int)] {
        Self.sorted(skips.map { ($0.key.rawValue, $0.value) })
    }

    private static func sorted(_ counts: [(String, Int)]) -> [(String, Int)] {
        counts.filter { $0.1 > 0 }.sorted { ($1.1, $0.0) < ($0.1, $1.0) }
    }

    private static func list(_ counts: [(String, Int)]) -> String {
        counts.map { "\($0.0) \(HumanText.count($0.1))" }.joined(separator: ", ")
    }
}

extension RunSummary: JSONRepresentable {
    /// Writes the object of `json()`.
    public func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("run", run.description)
        writer.field("outcome", outcomeName)
        if case .limited(let limit) = outcome { writer.field("limit", limit.rawValue) }
        writer.field("duration_ms", durationMs)
        writer.field("pages", pages)
        writer.field("pages_per_second", progress.pagesPerSecond)
        if let bottleneck = progress.bottlenecks.main { writer.field("limited_by", bottleneck.key) }
        writer.field("requests", requests)
        writer.field("retries", retries)
        if progress.counters.rendered > 0 { writer.field("rendered", progress.counters.rendered) }
        writer.field("items", items)
        if let changes = progress.changes { writer.field("changes", changes) }
        writer.field("items_refused", itemsRefused)
        writer.field("bytes", bytes)
        writer.field("wire_bytes", wireBytes)
        Self.write("status_classes", statusClasses.named.map { ($0.name, $0.count) }, to: &writer)
        if progress.suspended > 0 { writer.field("suspended", progress.suspended) }
        if progress.seedsUnread > 0 { writer.field("seeds_unread", progress.seedsUnread) }
        Self.write("errors", sortedErrors, to: &writer)
        Self.write("skipped", sortedSkips, to: &writer)
        if !progress.missingFields.isEmpty { writeMissingFields(to: &writer) }
        writeLedger(to: &writer)
        writeRules(to: &writer)
        writer.key("slowest_hosts")
        writer.beginArray()
        for host in slowestHosts {
            writer.beginObject()
            writer.field("host", host.host)
            writer.field("fetches", host.fetches)
            writer.field("mean_ms", host.meanMs)
            writer.field("max_ms", host.maxMs)
            writer.endObject()
        }
        writer.endArray()
        writer.key("warnings")
        writer.beginArray()
        for warning in warnings { writer.value(warning) }
        writer.endArray()
        writer.field("notices_left_out", progress.noticesLeftOut)
        writer.key("notices")
        writer.beginArray()
        for notice in notices {
            writer.beginObject()
            writer.field("url", notice.url)
            writer.field("kind", notice.kind)
            writer.field("message", notice.message)
            writer.endObject()
        }
        writer.endArray()
        writer.endObject()
    }

    private var outcomeName: String {
        switch outcome {
        case .limited: "limited"
        case .completed, .suspended, .stopped, .cancelled: outcome.description
        }
    }

    private func writeMissingFields(to writer: inout JSONWriter) {
        writer.key("missing_fields")
        writer.beginArray()
        for field in progress.missingFields {
            writer.beginObject()
            writer.field("module", field.module)
            writer.field("node", field.node)
            writer.field("field", field.field)
            writer.field("count", field.count)
            writer.field("items", field.items)
            writer.endObject()
        }
        writer.endArray()
    }

    private func writeRules(to writer: inout JSONWriter) {
        let counts: RuleCounts = progress.counters.rules
        let rules: [RuleCount] = RuleCount.Kind.listed.flatMap(counts.all)
        guard !rules.isEmpty else { return }
        if counts[.uncounted].matched > 0 { writer.field("rules_incomplete", true) }
        writer.key("rules")
        writer.beginArray()
        for rule in rules { writer.value(rule) }
        writer.endArray()
    }

    private func writeLedger(to writer: inout JSONWriter) {
        Self.write(
            "ledger",
            [
                ("discovered", ledger.discovered), ("done", ledger.done), ("queued", ledger.queued),
                ("leased", ledger.leased), ("filtered", ledger.filtered), ("dead", ledger.dead),
                ("duplicates", ledger.duplicates),
            ], to: &writer)
    }

    private static func write(_ name: String, _ members: [(String, Int)], to writer: inout JSONWriter) {
        writer.key(name)
        writer.beginObject()
        for (member, count) in members { writer.field(member, count) }
        writer.endObject()
    }
}

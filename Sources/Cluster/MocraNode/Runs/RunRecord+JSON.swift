import Foundation
import MocraEngine
import MocraFastPath

extension RunRecord {
    /// The same JSON as `NodeFiles.encoder` makes, at a fraction of its cost. Each run needs it three times.
    func json() throws -> [UInt8] {
        var writer = JSONWriter(capacity: 768)
        writer.beginObject()
        try writeMembers(to: &writer)
        writer.endObject()
        return writer.bytes
    }

    /// - Parameter marksNotes: Whether the warnings that mean no loss get `is_note`, which is not stored.
    func writeMembers(to writer: inout JSONWriter, marksNotes: Bool = false) throws {
        writer.field("account", account)
        writer.field("created_at", createdAt)
        writer.field("dead_letters", deadLetters)
        if let endedAt { writer.field("ended_at", endedAt) }
        if let epoch { try writer.encode("epoch", epoch) }
        writer.key("figures")
        try figures.write(to: &writer, marksNotes: marksNotes)
        writer.field("id", id)
        if let idempotencyKey { writer.field("idempotency_key", idempotencyKey) }
        if let isCancelled { writer.field("is_cancelled", isCancelled) }
        if let isCancelling { writer.field("is_cancelling", isCancelling) }
        if let isInPostProcess { writer.field("is_in_post_process", isInPostProcess) }
        if let isStopped { writer.field("is_stopped", isStopped) }
        if let isStream { writer.field("is_stream", isStream) }
        if let job { try writer.encode("job", job) }
        writer.map("meta", meta) { $0.string($1) }
        writer.field("modules", modules)
        if let node { writer.field("node", node) }
        writer.field("origin", origin.rawValue)
        if let pass { try writer.encode("pass", pass) }
        writer.field("platform", platform)
        writer.field("priority", priority)
        if let reason { writer.field("reason", reason) }
        if let scrapeJob { try writer.encode("scrape_job", scrapeJob) }
        if let settings { writer.field("settings", settings) }
        if let shards { writer.field("shards", shards) }
        if let startedAt { writer.field("started_at", startedAt) }
        writer.field("starts", starts)
        writer.field("state", state.rawValue)
        if let task {
            writer.key("task")
            writer.beginObject()
            if let input = task.input { writer.field("input", input) }
            writer.field("seeds", task.seeds)
            if let step = task.step { writer.field("step", step) }
            writer.endObject()
        }
        if let traceparent { writer.field("traceparent", traceparent) }
        if let usedMs { writer.field("used_ms", usedMs) }
    }
}

extension RunFigures {
    fileprivate func write(to writer: inout JSONWriter, marksNotes: Bool) throws {
        writer.beginObject()
        if let activity { try writer.encode("activity", activity) }
        if let backlog { try writer.encode("backlog", backlog) }
        if let bottleneck { writer.field("bottleneck", bottleneck) }
        writer.field("bytes", bytes)
        if let changes { try writer.encode("changes", changes) }
        if let duplicates { writer.field("duplicates", duplicates) }
        writer.field("duration_ms", durationMs)
        writer.map("errors", errors) { $0.int($1) }
        writer.field("items", items)
        writer.key("ledger")
        writer.beginObject()
        writer.field("dead", ledger.dead)
        writer.field("discovered", ledger.discovered)
        writer.field("done", ledger.done)
        writer.field("filtered", ledger.filtered)
        if let inTransit = ledger.inTransit { writer.field("in_transit", inTransit) }
        writer.field("leased", ledger.leased)
        writer.field("queued", ledger.queued)
        writer.endObject()
        writer.field("notices", notices)
        writer.field("pages", pages)
        writer.field("requests", requests)
        writer.field("retries", retries)
        if let rules { writer.objects("rules", rules, write: Self.writeMembers) }
        writer.map("skipped", skipped) { $0.int($1) }
        writer.map("status_classes", statusClasses) { $0.int($1) }
        writer.field("suspended", suspended)
        if let warnings {
            writer.objects("warnings", warnings) { writer, warning in
                Self.writeMembers(to: &writer, of: warning)
                if marksNotes, !warning.mayMeanLoss { writer.field("is_note", true) }
            }
        }
        if let wireBytes { writer.field("wire_bytes", wireBytes) }
        writer.endObject()
    }

    private static func writeMembers(to writer: inout JSONWriter, of count: RuleCount) {
        writer.field("example", count.example)
        writer.field("kind", count.kind.rawValue)
        writer.field("matched", count.matched)
        writer.field("refused", count.refused)
        writer.field("rule", count.rule)
    }

    private static func writeMembers(to writer: inout JSONWriter, of warning: CrawlWarning) {
        writer.field("cause", warning.cause)
        writer.field("code", warning.code)
        writer.field("count", warning.count)
        writer.field("example", warning.example)
        writer.field("remedy", warning.remedy)
        writer.field("severity", warning.severity.rawValue)
        writer.field("subject", warning.subject)
    }
}

extension JSONWriter {
    /// Writes a value through `NodeFiles.encoder`, which is slow.
    mutating func encode(_ value: some Encodable) throws {
        let bytes = Array(try NodeFiles.encoder.encode(value))
        raw(bytes.span)
    }

    fileprivate mutating func encode(_ name: String, _ value: some Encodable) throws {
        key(name)
        try encode(value)
    }

    fileprivate mutating func objects<Value>(
        _ name: String, _ values: [Value], write: (inout JSONWriter, Value) -> Void
    ) {
        key(name)
        beginArray()
        for value in values {
            beginObject()
            write(&self, value)
            endObject()
        }
        endArray()
    }

    fileprivate mutating func map<Value>(
        _ name: String, _ values: [String: Value], write: (inout JSONWriter, Value) -> Void
    ) {
        key(name)
        beginObject()
        for (name, value) in values.sorted(by: { $0.key < $1.key }) {
            key(name)
            write(&self, value)
        }
        endObject()
    }
}

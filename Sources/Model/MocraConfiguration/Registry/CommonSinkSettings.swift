/// The keys that every entry of `[[sinks]]` has, whatever its type. The registry reads them.
package struct CommonSinkSettings: Sendable, Equatable {
    private static let placeholders = ["run", "module", "time", "account", "directory"]

    /// The sink's name, which modules use to route items, and which metrics and readiness checks show.
    package private(set) var name: String?
    /// The region of the sink's destination, which must be the node's.
    package private(set) var dataRegion: String?
    /// Warnings about the entry, such as an unknown placeholder in `path`. Each begins with its key.
    package private(set) var warnings: [String] = []
    /// Whether a database keeps one current row per key.
    private(set) var upserts = false
    private var warmupAttempts: Int?
    private var warmupTimeoutMs: Int?
    private var warmupBackoffMs: Int?

    init() {}

    /// Records what is wrong with these keys, and leaves all others to the sink's type.
    init(_ entry: SinkEntry) {
        guard var table = TableReader(entry.value, entry.path, entry.faults) else { return }
        name = table.read("name", ConfigurationLayers.nameAccepted) { kind in
            if case .text(let text) = kind, ConfigurationLayers.isName(text) { text } else { nil }
        }
        dataRegion = table.text("data_region")
        upserts = table.flag("upsert") ?? false
        if let value = table.value("warmup"), var warmup = table.table("warmup", value) {
            warmupAttempts = warmup.count("attempts", 1...1_000)
            warmupTimeoutMs = warmup.count("timeout_ms", 1...3_600_000)
            warmupBackoffMs = warmup.count("backoff_ms", 1...30_000)
            warmup.finish()
        }
        warnings = Self.unknownPlaceholders(in: table.peek("path")?.string ?? "").map { word in
            let nearest = EditDistance.nearest(to: word, among: Self.placeholders)
            return "\(table.path(of: "path")): {\(word)} is not a placeholder, so it stays in the name; "
                + (nearest.map { "did you mean {\($0)}?" } ?? "accepted: {run}, {module}, {time}, {account}")
        }
    }

    /// The node's `[warmup]` with this sink's own values.
    package func warmup(over defaults: WarmupConfiguration) -> WarmupConfiguration {
        var warmup = defaults
        warmup.attempts = warmupAttempts ?? defaults.attempts
        warmup.timeoutMs = warmupTimeoutMs ?? defaults.timeoutMs
        warmup.backoffMs = warmupBackoffMs ?? defaults.backoffMs
        return warmup
    }

    private static func unknownPlaceholders(in path: String) -> [String] {
        path.split(separator: "{", omittingEmptySubsequences: false).dropFirst().compactMap { rest in
            let word = rest.firstIndex(of: "}").map { HumanText.printable(String(rest[..<$0])) }
            return word.flatMap { placeholders.contains($0) ? nil : $0 }
        }
    }
}

extension TableReader {
    /// Keeps `finish` from reporting the keys of `CommonSinkSettings`.
    mutating func acceptCommonSinkKeys() {
        for key in ["name", "upsert", "warmup", "data_region"] { _ = value(key) }
    }

    /// Reads `retry_base_ms` and `retry_max_ms`.
    mutating func backoff() -> (baseMs: Int?, maxMs: Int?) {
        let (baseMs, maxMs) = (count("retry_base_ms", 1...3_600_000), count("retry_max_ms", 1...3_600_000))
        if let baseMs, let maxMs, maxMs < baseMs {
            fault("retry_max_ms", "found \(maxMs), accepted: at least retry_base_ms")
        }
        return (baseMs, maxMs)
    }
}

extension [ConfiguredSink] {
    /// The name of each sink. One without a `name` has its type and position, such as `postgres-1`.
    package var names: [String] { enumerated().map { $1.common.name ?? "\($1.type)-\($0)" } }
}

import MocraConfiguration

/// A sink's settings other than its address.
struct ClientOptions: Sendable {
    var credentials: ClientCredentials = .keys(user: nil, passwordFile: nil)
    var caFile: String?
    var batch: Int = 1_000
    /// For connecting, and for each batch.
    var timeoutMs: Int = 30_000
    var retryBaseMs: Int = 250
    var retryMaxMs: Int = 10_000
    /// Whether a table keeps one row per key. An item without JSON then deletes its row.
    var upserts: Bool = false
    /// The run whose position a SQLite file keeps. Empty for none.
    var run: String = ""

    init() {}

    /// Reads the keys for batching, timeouts and backoff.
    init(_ settings: inout ComponentSettings) {
        batch = settings.integer("batch", in: 1...100_000) ?? batch
        timeoutMs = settings.integer("timeout_ms", in: 1...3_600_000) ?? timeoutMs
        let baseMs = settings.integer("retry_base_ms", in: 1...3_600_000)
        let maxMs = settings.integer("retry_max_ms", in: 1...3_600_000)
        retryBaseMs = baseMs ?? min(retryBaseMs, maxMs ?? .max)
        retryMaxMs = maxMs ?? max(retryMaxMs, retryBaseMs)
        if retryMaxMs < retryBaseMs { settings.reject("retry_max_ms", "accepted: at least retry_base_ms") }
    }
}

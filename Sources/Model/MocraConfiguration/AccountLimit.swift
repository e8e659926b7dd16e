// An entry of `limits.accounts[]`.

/// Limits on the runs of some accounts.
public struct AccountLimit: Sendable, Equatable {
    /// An account name, or a prefix such as `free-*`. The first matching entry applies.
    public var match: String
    /// Maximum concurrent runs of each matching account.
    public var runsMax: Int?
    /// Maximum queued runs of each matching account.
    public var queuedMax: Int?
    /// Maximum dispatches per second.
    public var rate: Double?
    /// Maximum URLs per run. A lower `frontier.max_pages` still applies.
    public var pagesMax: Int?
    /// Maximum size of an item as JSON, in bytes. A larger item fails its page like an error in the module.
    public var itemBytesMax: Int?
    /// Maximum bytes of each matching account's keys, values and locks in the shared cache.
    package var cacheBytesMax: Int?
    /// Maximum response bytes of each matching account's retained runs.
    package var retainedBytesMax: Int?

    /// Creates an entry without limits.
    public init(match: String) { self.match = match }

    /// Whether the entry applies to this account.
    public func matches(_ account: String) -> Bool {
        match.hasSuffix("*") ? account.hasPrefix(match.dropLast()) : account == match
    }
}

extension AccountLimit {
    private static let rateMax = 1_000_000.0

    /// Returns nil and records faults if the entry is invalid.
    init?(_ value: FileValue, _ path: String, _ faults: FaultList) {
        guard var table = TableReader(value, path, faults) else { return nil }
        let before = faults.faults.count
        self.init(match: table.text("match") ?? "")
        runsMax = table.count("max_runs", 1...1_000_000)
        queuedMax = table.count("max_queued", 1...1_000_000)
        rate = table.read("rate", "a number above 0, at most \(Int(Self.rateMax))") { kind in
            switch kind {
            case .integer(let value) where value > 0 && value <= Int(Self.rateMax): Double(value)
            case .number(let value) where value > 0 && value <= Self.rateMax: value
            default: nil
            }
        }
        pagesMax = table.count("max_pages", 1...1_000_000_000_000)
        itemBytesMax = table.bytes("item_bytes_max", 1...(1 << 30), "1 byte to 1 GiB, such as \"64KiB\"")
        cacheBytesMax = table.bytes("cache_bytes_max", 1...(64 << 20), "1 byte to 64 MiB, such as \"4MiB\"")
        retainedBytesMax = table.bytes("retained_bytes_max", 1...(1 << 60), "a size, such as \"20GB\"")
        if match.isEmpty {
            table.fault("match", "missing; use an account name or a pattern such as \"free-*\"")
        }
        table.finish()
        if faults.faults.count > before { return nil }
    }
}

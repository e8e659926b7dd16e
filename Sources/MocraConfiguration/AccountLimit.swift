// An entry of `limits.accounts[]`: what runs of some accounts may take of a node.
// Must not know runs.

/// What the runs of some accounts may take.
public struct AccountLimit: Sendable, Equatable {
    /// An account, or what several begin with: `free-*`. Of several entries that match the first one counts.
    public var match: String
    /// Runs at a time.
    public var runsMax: Int?
    /// Runs that are asked for a second.
    public var rate: Double?
    /// URLs fetched in a run, if `frontier.max_pages` is not less.
    public var pagesMax: Int?
    /// One item as JSON; a page that yields a larger one fails, as if its module had. Units: bytes.
    public var itemBytesMax: Int?

    /// No limit yet.
    public init(match: String) { self.match = match }

    /// Whether it is for this account.
    public func matches(_ account: String) -> Bool {
        match.hasSuffix("*") ? account.hasPrefix(match.dropLast()) : account == match
    }
}

extension AccountLimit {
    private static let rateMax = 1_000_000.0

    /// Nil, and faults, for an entry that is wrong.
    init?(_ value: FileValue, _ path: String, _ faults: FaultList) {
        guard var table = TableReader(value, path, faults) else { return nil }
        let before = faults.faults.count
        self.init(match: table.text("match") ?? "")
        runsMax = table.count("max_runs", 1...1_000_000)
        rate = table.read("rate", "a number above 0, at most \(Int(Self.rateMax))") { kind in
            switch kind {
            case .integer(let value) where value > 0 && value <= Int(Self.rateMax): Double(value)
            case .number(let value) where value > 0 && value <= Self.rateMax: value
            default: nil
            }
        }
        pagesMax = table.count("max_pages", 1...1_000_000_000_000)
        itemBytesMax = table.bytes("item_bytes_max", 1...(1 << 30), "1 byte to 1 GiB, such as \"64KiB\"")
        if match.isEmpty {
            table.fault("match", "missing; use an account name or a pattern such as \"free-*\"")
        }
        table.finish()
        if faults.faults.count > before { return nil }
    }
}

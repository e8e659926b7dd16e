import MocraFastPath

/// Makes a module remember its pages from one run to the next, and emit only the items that changed.
///
/// Items get the members `change`, `previous`, `_mocra_key` and `_mocra_id`. The run must be persistent.
/// Raise the module's `version` when its extraction changes, so that every page is read again.
public struct ChangeTracking: Sendable, Equatable {
    /// If set, the run does not end: it revisits each URL at an interval within this range.
    public var revisit: ClosedRange<Duration>?
    /// Whether unchanged items are emitted too. This turns conditional requests off.
    public var writesUnchanged: Bool
    package var rules: ComparisonRules = ComparisonRules()
    /// More members of a built-in module's items that are not compared.
    package var ignoredFields: [String] = []

    /// Tracks changes from run to run, or continuously with `revisit`.
    public init(revisit: ClosedRange<Duration>? = nil, writesUnchanged: Bool = false) {
        self.revisit = revisit
        self.writesUnchanged = writesUnchanged
    }

    package static let revisitAccepted =
        "MIN..MAX with the units s, m, h or d, such as 1h..30d, from 1s to 366d"

    /// Reads `1h..30d`. Nil for any other form.
    package static func revisit(_ text: String) -> ClosedRange<Duration>? {
        let units: [Character: Int] = ["s": 1, "m": 60, "h": 3_600, "d": 86_400]
        let parts = text.split(separator: "..", omittingEmptySubsequences: false)
        let bounds = parts.compactMap { part -> Int? in
            guard let unit = part.last.flatMap({ units[$0] }), let number = Int(part.dropLast()),
                (1...366 * 86_400 / unit).contains(number)
            else { return nil }
            return number * unit
        }
        guard parts.count == 2, bounds.count == 2, bounds[0] <= bounds[1] else { return nil }
        return Duration.seconds(bounds[0])...Duration.seconds(bounds[1])
    }
}

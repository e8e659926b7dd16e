/// Writes metric families.
///
/// Source: the Prometheus text exposition format, version 0.0.4.
package struct MetricsWriter {
    package enum Kind: String {
        case counter, gauge, histogram
    }

    package static let mediaType: String = "text/plain; version=0.0.4; charset=utf-8"

    package private(set) var text: String = ""
    private var family: String = ""

    package init() {}

    /// Begins a family; its samples follow.
    package mutating func family(_ name: String, _ kind: Kind, _ help: String) {
        family = name
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(kind.rawValue)\n"
    }

    package mutating func sample(_ value: Double, _ labels: KeyValuePairs<String, String> = [:]) {
        write("", value, labels.map { ($0.key, $0.value) })
    }

    package mutating func sample(_ value: Int, _ labels: KeyValuePairs<String, String> = [:]) {
        sample(Double(value), labels)
    }

    /// Writes a sample for each count whose key has labels, sorted by their values.
    package mutating func samples<Key>(
        _ counts: [Key: Int], _ labels: (Key) -> KeyValuePairs<String, String>?
    ) {
        let rows = counts.compactMap { key, count in labels(key).map { (labels: $0, count: count) } }
        for row in rows.sorted(by: { $0.labels.lexicographicallyPrecedes($1.labels) { $0.value < $1.value } })
        {
            sample(row.count, row.labels)
        }
    }

    /// A family with one sample.
    package mutating func single(_ name: String, _ kind: Kind, _ help: String, _ value: Double) {
        family(name, kind, help)
        sample(value)
    }

    /// Writes a histogram. `cumulated` has the count up to each bound, followed by the total.
    package mutating func histogram(
        bounds: [Double], cumulated: [Int], sum: Double, _ labels: KeyValuePairs<String, String> = [:]
    ) {
        let labels = labels.map { ($0.key, $0.value) }
        for (index, count) in cumulated.enumerated() {
            let bound = index < bounds.count ? Self.number(bounds[index]) : "+Inf"
            write("_bucket", Double(count), labels + [("le", bound)])
        }
        write("_sum", sum, labels)
        write("_count", Double(cumulated.last ?? 0), labels)
    }

    package mutating func histogram(_ times: DurationHistogram, _ labels: KeyValuePairs<String, String>) {
        histogram(
            bounds: PhaseTimes.boundsUs.map { Double($0) / 1_000_000 }, cumulated: times.cumulated,
            sum: Double(times.sumUs) / 1_000_000, labels)
    }

    private mutating func write(_ suffix: String, _ value: Double, _ labels: [(String, String)]) {
        text += family + suffix
        if !labels.isEmpty {
            text += "{" + labels.map { "\($0)=\"\(Self.escaped($1))\"" }.joined(separator: ",") + "}"
        }
        text += " \(Self.number(value))\n"
    }

    private static func escaped(_ text: String) -> String {
        guard text.utf8.contains(where: "\\\"\n".utf8.contains) else { return text }
        return text.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"").replacing("\n", with: "\\n")
    }

    private static func number(_ value: Double) -> String {
        value == value.rounded() && value.magnitude < 1e15 ? "\(Int(value))" : "\(value)"
    }
}

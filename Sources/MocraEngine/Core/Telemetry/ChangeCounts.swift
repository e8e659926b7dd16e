/// What a run that tracks changes has found, counted in items.
public struct ChangeCounts: Sendable, Equatable, Codable {
    /// What a run has spent on known and new pages, and the state of its history.
    public struct Freshness: Sendable, Equatable, Codable {
        /// The known pages that it has fetched again, and those that it has fetched for the first time.
        public var refreshed: Int = 0
        public var new: Int = 0
        /// The URLs that wait for a later pass, and those that exceeded that queue's bound.
        public var carried: Int = 0
        public var dropped: Int = 0
        /// The history's pages that have items.
        public var pages: Int = 0
        /// An estimate of how many of those have changed since their last visit.
        public var stale: Int = 0

        /// Creates counts that are all zero.
        public init() {}

        fileprivate static var fields: [(name: String, path: WritableKeyPath<Freshness, Int>)] {
            [
                ("refreshed", \.refreshed), ("new", \.new), ("carried", \.carried), ("dropped", \.dropped),
                ("pages", \.pages), ("stale", \.stale),
            ]
        }

        package static func + (left: Freshness, right: Freshness) -> Freshness {
            var sum = left
            for (_, path) in fields { sum[keyPath: path] += right[keyPath: path] }
            return sum
        }

        /// The line of a summary.
        var text: String {
            let permille = (1_000 * stale + pages / 2) / max(1, pages)
            return "\(HumanText.count(refreshed, "page")) refreshed, \(HumanText.count(new)) new;"
                + " about \(permille / 10).\(permille % 10)% of \(HumanText.count(pages)) stale"
                + (carried > 0 ? "; \(HumanText.count(carried, "URL")) carried over" : "")
                + (dropped > 0 ? ", \(HumanText.count(dropped)) dropped" : "")
        }
    }

    public var new = 0
    public var changed = 0
    public var removed = 0
    public var unchanged = 0
    /// Pages that answered a conditional request with 304.
    public var notModified = 0
    /// In a continuous run, the pages that are due and still wait for their host.
    public var overdue = 0
    /// Nil until the run has compared a page.
    public var freshness: Freshness?

    /// Creates counts that are all zero.
    public init() {}

    /// Each count with its name in JSON, in the order in which they are stored.
    package static var fields: [(name: String, path: WritableKeyPath<ChangeCounts, Int>)] {
        [
            ("new", \.new), ("changed", \.changed), ("removed", \.removed), ("unchanged", \.unchanged),
            ("not_modified", \.notModified), ("overdue", \.overdue),
        ]
    }

    package mutating func add(_ other: ChangeCounts) {
        new = new + other.new
        changed = changed + other.changed
        removed = removed + other.removed
        (unchanged, notModified) = (unchanged + other.unchanged, notModified + other.notModified)
        overdue += other.overdue
        if let more = other.freshness { freshness = (freshness ?? Freshness()) + more }
    }

    /// The line of a summary.
    var text: String {
        "\(HumanText.count(new)) new, \(HumanText.count(changed)) changed, \(HumanText.count(removed))"
            + " removed, \(HumanText.count(unchanged)) unchanged (\(HumanText.count(notModified, "page")) not"
            + " modified)" + (overdue > 0 ? ", \(HumanText.count(overdue, "page")) overdue" : "")
    }
}

extension ChangeCounts: JSONRepresentable {
    /// Writes an object with one member for each count.
    public func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        for (name, path) in Self.fields { writer.field(name, self[keyPath: path]) }
        if let freshness { writer.field("freshness", freshness) }
        writer.endObject()
    }
}

extension ChangeCounts.Freshness: JSONRepresentable {
    /// Writes an object with one member for each count.
    public func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        for (name, path) in Self.fields { writer.field(name, self[keyPath: path]) }
        writer.endObject()
    }
}

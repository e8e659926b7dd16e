/// What a run that tracks changes has found, counted in items.
public struct ChangeCounts: Sendable, Equatable, Codable {
    public var new = 0
    public var changed = 0
    public var removed = 0
    public var unchanged = 0
    /// Pages that answered a conditional request with 304.
    public var notModified = 0
    /// In a continuous run, the pages that are due and still wait for their host.
    public var overdue = 0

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
        writer.endObject()
    }
}

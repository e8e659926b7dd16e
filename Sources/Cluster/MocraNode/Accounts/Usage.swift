/// The totals of some runs.
struct Usage: Codable, Sendable {
    static let schema: APISchema = .object([
        .init("runs", .map(.integer(nil))), .init("pages", .integer(nil)), .init("requests", .integer(nil)),
        .init("items", .integer(nil)), .init("bytes", .integer(nil)), .init("dead_letters", .integer(nil)),
    ])

    /// By state.
    var runs: [String: Int] = [:]
    var pages: Int = 0
    var requests: Int = 0
    var items: Int = 0
    var bytes: Int = 0
    var deadLetters: Int = 0

    init() {}

    init(_ record: RunRecord) {
        let figures = record.figures
        runs = [record.state.rawValue: 1]
        pages = figures.pages
        requests = figures.requests
        items = figures.items
        bytes = figures.bytes + record.historyBytes
        deadLetters = record.deadLetters
    }

    init(_ all: some Sequence<Usage>) { for usage in all { add(usage) } }

    /// Wraps on overflow, because another region's response can hold any number.
    mutating func add(_ other: Usage, times factor: Int = 1) {
        for (state, count) in other.runs { runs[state, default: 0] &+= factor &* count }
        pages &+= factor &* other.pages
        requests &+= factor &* other.requests
        items &+= factor &* other.items
        bytes &+= factor &* other.bytes
        deadLetters &+= factor &* other.deadLetters
    }
}

extension CrawlWarning {
    /// Nil unless two columns differ only in case. DuckDB then returns the first one for both names.
    package static func similarColumns(_ names: [String], in place: String) -> CrawlWarning? {
        let names = names + [CSVTable.restName]
        let groups = Dictionary(grouping: Set(names)) { $0.lowercased() }.values.filter { $0.count > 1 }
        guard let example = groups.map({ $0.sorted().joined(separator: " and ") }).min() else { return nil }
        return CrawlWarning(
            "similar_columns", subject: place, count: groups.reduce(0) { $0 + $1.count }, example: example)
    }
}

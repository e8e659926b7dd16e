import MocraFastPath

/// What tells a view's links to something new from those that only recombine what is known.
extension WebURL {
    /// The parameters that count entries or pages, whatever value they start with.
    private static let pagerNames: Set<Substring> = ["page", "paged", "start", "offset", "from", "skip"]

    /// The hashes of the path's segments, and of each value with its name. A number means something else in
    /// each place, as a day does in each month, so it counts with the path before it.
    func parts(with pairs: [Substring]) -> [UInt64] {
        var parts: [UInt64] = []
        var place: UInt64 = 0
        for segment in path.utf8.split(separator: UInt8(ascii: "/")).map(Substring.init) {
            place = (place ^ segment.stableHash).scrambled
            let stem: Substring = Substring(segment.utf8.prefix { $0 != UInt8(ascii: ".") })
            parts.append(Self.number(stem) == nil ? segment.stableHash : place)
        }
        for pair in pairs {
            let name: Substring = Substring(pair.utf8.prefix { $0 != UInt8(ascii: "=") })
            let value: String = Substring(pair.utf8.dropFirst(name.utf8.count + 1)).formDecoded
            for entry in value[...].utf8.split(separator: UInt8(ascii: ",")).map(Substring.init) {
                let context: UInt64 = Self.number(entry) == nil ? 0 : place
                parts.append(name.stableHash.scrambled ^ entry.stableHash ^ context)
            }
            if value.isEmpty { parts.append(name.stableHash.scrambled) }
        }
        return parts
    }

    /// Whether it is `page` with one number raised, or with a page number added.
    ///
    /// - Parameter label: The text of the link.
    func isNextPage(of page: WebURL, label: String) -> Bool {
        let (own, other): ([Substring], [Substring]) = (
            path.split(separator: "/"), page.path.split(separator: "/")
        )
        guard own == other else {
            guard query == page.query, let last = own.last.flatMap(Self.number) else { return false }
            if own.dropLast() == other.dropLast() { return other.last.flatMap(Self.number) ?? last < last }
            return last == 2 && own.starts(with: other) && own.count <= other.count + 2
        }
        let earlier: [(name: Substring, value: Substring)] = page.queryParameters
        let changed = queryParameters.filter { each in !earlier.contains { $0 == each } }
        guard changed.count == 1, let number = Self.number(changed[0].value) else { return false }
        guard let before = earlier.first(where: { $0.name == changed[0].name }) else {
            return queryPairs.count == earlier.count + 1
                && (number == 2 || Int(label) != nil || Self.pagerNames.contains(changed[0].name))
        }
        return queryPairs.count == earlier.count && Self.number(before.value) ?? 0 < number
    }

    /// Identifies the URLs of its host whose paths have its shape, and that have a query if it has one.
    var shapeKey: UInt64 { "shape \(coarseShape)"[...].stableHash ^ hostHash }

    private static func number(_ text: Substring) -> Int? {
        text.utf8.allSatisfy(ASCII.isDigit) ? Int(text) : nil
    }
}

import MocraFastPath

/// A `follow` rule, which selects the links to request from a page.
struct DeclaredFollow: Sendable {
    var expression: PageExpression
    /// The step that parses the linked pages.
    var to: NodeKey
    /// Empty allows every URL.
    var include: URLPatterns
    var exclude: URLPatterns
    /// The most links to follow per page.
    var max: Int?

    func urls(of page: borrowing Response) -> [WebURL] {
        let faults = page.facts.faults
        let urls = expression.urls(of: page).filter { url in
            (include.isEmpty || include.match(url, faults: faults)) && !exclude.match(url, faults: faults)
        }
        return max.map { Array(urls.prefix($0)) } ?? urls
    }
}

/// An edge, which passes one step's items to another as inputs.
struct DeclaredEdge: Sendable {
    /// Which items take the edge.
    enum Choice: Sendable {
        case all
        case those(DeclaredCondition)
        /// The items that match no condition on the step's other edges.
        case others
    }

    var to: NodeKey
    var choice: Choice
    /// A list field. Each of its values becomes a separate input.
    var over: String?
    /// The join key, if the target step is a join.
    var joinKey: DeclaredTemplate?
}

/// A test on an item's field.
struct DeclaredCondition: Sendable {
    enum Operation: String, Sendable, CaseIterable {
        case equals, greater, less, contains, matches, exists
    }

    var field: String
    var operation: Operation
    var value: DeclaredValue
    /// The pattern for `matches`.
    var pattern: TextPattern?
    /// An unquoted YAML value as typed, for comparing with text.
    var spelling: String?

    func holds(for input: DeclaredInput) -> Bool {
        let found = input.fields[field] ?? .null
        let typed = spelling.map(DeclaredValue.text) ?? value
        switch operation {
        case .exists: return (found != .null) == (value != .boolean(false))
        case .equals:
            return found == value || found == typed || found.asNumber.map { $0 == value.asNumber } ?? false
        case .greater: return Self.compare(found, value) { $0 > $1 }
        case .less: return Self.compare(found, value) { $0 < $1 }
        case .contains:
            if case .text(let text) = found { return text.contains(typed.text) }
            return found.elements.contains { $0 == value || $0 == typed }
        case .matches:
            guard let pattern else { return false }
            return !TextMatches(pattern, in: [Array(found.text.utf8)], faults: ExtractionFaults()).isEmpty
        }
    }

    private static func compare(
        _ left: DeclaredValue, _ right: DeclaredValue, _ isRight: (Double, Double) -> Bool
    ) -> Bool {
        guard let left = left.asNumber, let right = right.asNumber else { return false }
        return isRight(left, right)
    }
}

// Where a page of a declared module leads to: links, and items that start other nodes.
// Must not know how pages are fetched.

import MocraFastPath

/// Links of a page that are followed.
struct DeclaredFollow: Sendable {
    var expression: PageExpression
    /// Whose pages they are.
    var to: NodeKey
    /// Empty: every URL counts.
    var include: URLPatterns
    var exclude: URLPatterns
    /// Of one page.
    var max: Int?

    func urls(of page: borrowing Response) -> [WebURL] {
        let faults = page.facts.faults
        let urls = expression.urls(of: page).filter { url in
            (include.isEmpty || include.match(url, faults: faults)) && !exclude.match(url, faults: faults)
        }
        return max.map { Array(urls.prefix($0)) } ?? urls
    }
}

/// From the items of one node to another one.
struct DeclaredEdge: Sendable {
    /// Which items go this way.
    enum Choice: Sendable {
        case all
        case those(DeclaredCondition)
        /// Those that no condition of the same node holds for.
        case others
    }

    var to: NodeKey
    var choice: Choice
    /// A field whose values each start the node once.
    var over: String?
    /// Of a node that waits for parts: what they are joined by.
    var joinKey: DeclaredTemplate?
}

/// Whether an item has a property.
struct DeclaredCondition: Sendable {
    enum Operation: String, Sendable, CaseIterable {
        case equals, greater, less, contains, matches, exists
    }

    var field: String
    var operation: Operation
    var value: DeclaredValue
    /// Of `matches`.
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

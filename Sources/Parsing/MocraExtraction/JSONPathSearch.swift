// Evaluates a compiled JSONPath query on a document. Source: RFC 9535, section 2.
internal import CMocraJSON

/// One evaluation of a query.
///
/// Complexity: O(values) for ordinary queries. Those such as `$..*..*` can be quadratic in the document's
/// size, so a step budget bounds the work.
struct JSONPathSearch {
    private let tree: JSONTree
    /// The node that `$` refers to.
    private let root: UInt32
    private var stepsLeft: Int
    private var patterns: [[UInt8]: TextPattern?] = [:]
    /// The results of the queries in filters that start at `$`, and so are the same for every value.
    private var absoluteResults: [Int: [UInt32]] = [:]
    private(set) var stepsSpent = 0
    /// Whether the step budget or a pattern's limit was exceeded, so that the results are incomplete.
    private(set) var isFailed = false

    /// The base budget, under a second of work. `init` adds a part in proportion to the document's size.
    private static let stepsMax = 4 << 20
    private static let foundSteps = 4
    /// The cost, in steps, of a regular expression that is read from the document.
    private static let patternSteps = 100_000

    init(_ tree: JSONTree, root: UInt32) {
        self.tree = tree
        self.root = root
        stepsLeft = Self.stepsMax + 16 * Int(tree.count)
    }

    /// The node numbers of the values that the query selects, in its order, including duplicates.
    mutating func nodes(_ query: JSONPathQuery, from current: UInt32) -> [UInt32] {
        var start = query.isRelative ? current : root
        var segments = query.segments[...]
        // Names lead to one value, which needs no lists.
        while let segment = segments.first, !segment.isDescendant, segment.selectors.count == 1,
            case .name(let name) = segment.selectors[0]
        {
            guard let member = member(name, of: start) else { return [] }
            spend(Self.foundSteps)
            start = member
            segments.removeFirst()
        }
        var found = [start]
        for segment in segments where !found.isEmpty {
            var next: [UInt32] = []
            for node in found where !isFailed {
                guard segment.isDescendant else {
                    for selector in segment.selectors { select(selector, in: node, current, &next) }
                    continue
                }
                // Selectors can match only in non-empty arrays and objects.
                for descendant in node..<tree[node].next where !isFailed && tree[descendant].count > 0 {
                    spend(1)
                    for selector in segment.selectors { select(selector, in: descendant, current, &next) }
                }
            }
            found = next
        }
        return found
    }

    private mutating func spend(_ steps: Int) {
        stepsLeft -= steps
        stepsSpent += steps
        if stepsLeft < 0 { isFailed = true }
    }

    private mutating func add(_ node: UInt32, to found: inout [UInt32]) {
        spend(Self.foundSteps)
        if !isFailed { found.append(node) }
    }

    // MARK: Selectors

    private mutating func select(
        _ selector: JSONPathSelector, in node: UInt32, _ current: UInt32, _ found: inout [UInt32]
    ) {
        let kind = tree.kind(of: node)
        guard kind == MOCRA_JSON_ARRAY || kind == MOCRA_JSON_OBJECT else { return }
        switch selector {
        case .name(let name):
            if let member = member(name, of: node) { add(member, to: &found) }
        case .index(let index):
            if let element = element(index, of: node) { add(element, to: &found) }
        case .wildcard:
            for child in children(of: node) { add(child, to: &found) }
        case .slice(let start, let end, let step):
            guard kind == MOCRA_JSON_ARRAY else { return }
            let elements = children(of: node)
            for place in Self.places(start, end, step, count: elements.count) {
                add(elements[place], to: &found)
            }
        case .filter(let condition):
            for child in children(of: node) where !isFailed && holds(condition, child) {
                add(child, to: &found)
            }
        }
    }

    private mutating func children(of node: UInt32) -> [UInt32] {
        var children: [UInt32] = []
        children.reserveCapacity(Int(tree[node].count))
        tree.forEachChild(of: node) { children.append($0) }
        spend(children.count)
        return children
    }

    private mutating func member(_ name: [UInt8], of node: UInt32) -> UInt32? {
        guard tree.kind(of: node) == MOCRA_JSON_OBJECT else { return nil }
        spend(Int(tree[node].count))
        return tree.member(name.span, of: node)
    }

    private mutating func element(_ index: Int, of node: UInt32) -> UInt32? {
        let count = Int(tree[node].count)
        let place = index < 0 ? count + index : index
        guard tree.kind(of: node) == MOCRA_JSON_ARRAY, (0..<count).contains(place) else { return nil }
        spend(place)
        var element = node + 1
        for _ in 0..<place { element = tree[element].next }
        return element
    }

    /// The indices that a slice selects (section 2.3.4.2.2).
    private static func places(_ start: Int?, _ end: Int?, _ step: Int, count: Int) -> StrideTo<Int> {
        func bounded(_ place: Int, _ range: ClosedRange<Int>) -> Int {
            min(max(place < 0 ? count + place : place, range.lowerBound), range.upperBound)
        }
        if step > 0 {
            return stride(
                from: bounded(start ?? 0, 0...count), to: bounded(end ?? count, 0...count), by: step)
        }
        guard step < 0, count > 0 else { return stride(from: 0, to: 0, by: 1) }
        return stride(
            from: start.map { bounded($0, -1...(count - 1)) } ?? (count - 1),
            to: end.map { bounded($0, -1...(count - 1)) } ?? -1, by: step)
    }

    // MARK: Filters

    private mutating func holds(_ condition: JSONPathCondition, _ current: UInt32) -> Bool {
        spend(1)
        switch condition {
        case .any(let alternatives):
            for alternative in alternatives where holds(alternative, current) { return true }
            return false
        case .all(let parts):
            for part in parts where !holds(part, current) { return false }
            return true
        case .not(let condition): return !holds(condition, current)
        case .exists(let query):
            if query.isSingular { return single(query, current) != nil }
            return !inner(query, current).isEmpty
        case .comparison(let left, let comparison, let right):
            return compare(value(left, current), comparison, value(right, current))
        case .matches(let subject, let pattern, let isWhole):
            guard let text = text(value(subject, current)),
                let pattern = compiled(pattern, isWhole: isWhole, current)
            else { return false }
            var search = TextSearch(pattern.compiled, text)
            var offsets: [UInt32] = []
            let isFound = search.next(into: &offsets)
            if search.isFailed { isFailed = true }
            spend(16 + text.count)
            return isFound
        }
    }

    private mutating func compiled(
        _ pattern: JSONPathPattern, isWhole: Bool, _ current: UInt32
    ) -> TextPattern? {
        switch pattern {
        case .compiled(let pattern): return pattern
        case .found(let operand):
            guard let text = text(value(operand, current)) else { return nil }
            let key = [isWhole ? 1 : 0] + text
            if let known = patterns[key] { return known }
            spend(Self.patternSteps)
            let pattern = isFailed ? nil : InteroperablePattern.compile(text, isWhole: isWhole)
            patterns[key] = .some(pattern)
            return pattern
        }
    }

    /// What a query inside a filter finds.
    private mutating func inner(_ query: JSONPathQuery, _ current: UInt32) -> [UInt32] {
        if let known = absoluteResults[query.end] { return known }
        let found = nodes(query, from: current)
        if !query.isRelative { absoluteResults[query.end] = found }
        return found
    }

    /// Evaluates a singular query, which selects at most one node.
    private mutating func single(_ query: JSONPathQuery, _ current: UInt32) -> UInt32? {
        query.isRelative ? follow(query, from: current) : inner(query, current).first
    }

    /// Follows the names and indices of a singular query.
    mutating func follow(_ query: JSONPathQuery, from start: UInt32) -> UInt32? {
        var node = start
        for segment in query.segments {
            let next: UInt32? =
                switch segment.selectors[0] {
                case .name(let name): member(name, of: node)
                case .index(let index): element(index, of: node)
                case .wildcard, .slice, .filter: preconditionFailure("the parser checks it")
                }
            guard let next else { return nil }
            node = next
        }
        return node
    }

    // MARK: Values

    private enum Value {
        case nothing
        case node(UInt32)
        case null
        case bool(Bool)
        case number([UInt8])
        case string([UInt8])
    }

    private mutating func value(_ operand: JSONPathOperand, _ current: UInt32) -> Value {
        switch operand {
        case .null: return .null
        case .bool(let value): return .bool(value)
        case .number(let digits): return .number(digits)
        case .string(let text): return .string(text)
        case .query(let query): return single(query, current).map(Value.node) ?? .nothing
        case .length(let operand): return length(value(operand, current))
        case .count(let query): return .number(Array("\(inner(query, current).count)".utf8))
        case .value(let query):
            let found = inner(query, current)
            return found.count == 1 ? .node(found[0]) : .nothing
        }
    }

    /// Section 2.4.4: characters of a string, elements, members.
    private mutating func length(_ value: Value) -> Value {
        if let text = text(value) {
            spend(text.count)
            return .number(Array("\(text.count { $0 & 0xC0 != 0x80 })".utf8))
        }
        guard case .node(let node) = value, [Kind.array, .object].contains(kind(value)) else {
            return .nothing
        }
        return .number(Array("\(tree[node].count)".utf8))
    }

    /// The unescaped bytes of a string; nil for any other value.
    private func text(_ value: Value) -> [UInt8]? {
        switch value {
        case .string(let text): text
        case .node(let node) where tree.kind(of: node) == MOCRA_JSON_STRING: tree.decoded(node)
        default: nil
        }
    }

    private enum Kind { case nothing, null, no, yes, number, string, array, object }

    private func kind(_ value: Value) -> Kind {
        switch value {
        case .nothing: return .nothing
        case .null: return .null
        case .bool(let value): return value ? .yes : .no
        case .number: return .number
        case .string: return .string
        case .node(let node):
            return switch tree.kind(of: node) {
            case MOCRA_JSON_NULL: .null
            case MOCRA_JSON_FALSE: .no
            case MOCRA_JSON_TRUE: .yes
            case MOCRA_JSON_NUMBER: .number
            case MOCRA_JSON_STRING: .string
            case MOCRA_JSON_ARRAY: .array
            default: .object
            }
        }
    }

    private func withBytes<Result>(_ value: Value, _ body: (Span<UInt8>) -> Result) -> Result {
        switch value {
        case .number(let bytes), .string(let bytes): body(bytes.span)
        case .node(let node): tree.withMeaning(node, body)
        case .nothing, .null, .bool: body(Span())
        }
    }

    // MARK: Comparing

    /// Only numbers and strings are ordered, and two missing values are equal (section 2.3.5.2.2).
    private mutating func compare(_ left: Value, _ comparison: JSONPathComparison, _ right: Value) -> Bool {
        let order = order(left, right)
        return switch comparison {
        case .equal: order == 0
        case .unequal: order != 0
        case .less: order.map { $0 < 0 } ?? false
        case .lessOrEqual: order.map { $0 <= 0 } ?? false
        case .greater: order.map { $0 > 0 } ?? false
        case .greaterOrEqual: order.map { $0 >= 0 } ?? false
        }
    }

    /// Negative, 0 or positive if `left` is less, equal or greater. Nil if they differ but have no order.
    private mutating func order(_ left: Value, _ right: Value) -> Int? {
        let kind = kind(left)
        guard kind == self.kind(right) else { return nil }
        switch kind {
        case .nothing, .null, .no, .yes: return 0
        case .number:
            return withBytes(left) { left in
                withBytes(right) { right in JSONNumber(left).compare(JSONNumber(right)) }
            }
        case .string: return withBytes(left) { left in withBytes(right) { Self.compare(left, $0) } }
        case .array, .object:
            guard case .node(let left) = left, case .node(let right) = right else { return nil }
            return areEqual(left, right) ? 0 : nil
        }
    }

    /// Compares by code point, which is also the byte order of UTF-8.
    private static func compare(_ left: Span<UInt8>, _ right: Span<UInt8>) -> Int {
        for index in 0..<min(left.count, right.count) where left[index] != right[index] {
            return left[index] < right[index] ? -1 : 1
        }
        return left.count - right.count
    }

    /// Compares two arrays or objects deeply. The parser limits their depth.
    private mutating func areEqual(_ left: UInt32, _ right: UInt32) -> Bool {
        spend(1)
        guard !isFailed else { return false }
        let kind = tree.kind(of: left)
        guard kind == tree.kind(of: right), tree[left].count == tree[right].count else { return false }
        guard kind == MOCRA_JSON_OBJECT else {
            guard kind == MOCRA_JSON_ARRAY else { return order(.node(left), .node(right)) == 0 }
            return zip(children(of: left), children(of: right)).allSatisfy { areEqual($0, $1) }
        }
        for value in children(of: left) {
            let name = tree.withMeaning(value - 1) { name in tree.member(name, of: right) }
            spend(Int(tree[right].count))
            guard let name, areEqual(value, name) else { return false }
        }
        return true
    }
}

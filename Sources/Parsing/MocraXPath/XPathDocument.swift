internal import CMocraHTML

/// Evaluates XPath 1.0 on a parsed page. It remembers work that the rows of a list would repeat.
///
/// Isolation: for one thread at a time.
package final class XPathDocument {
    /// One result of an expression.
    package enum Match: Equatable, Sendable {
        /// The root, an element or a text, by its number in the parser's tree.
        case node(UInt32)
        /// An attribute of this element, and the range of its value in the source.
        case attribute(UInt32, value: Range<UInt32>)
        /// A string or Boolean. `origin` is the element or text that it is a piece of, or 0.
        case string(String, origin: UInt32)
        case number(String)
    }

    /// One evaluation may take about a second, plus some passes over the tree. All together may take a few
    /// times that.
    private static let stepsMax = 20_000_000
    private static let stepsPerNode = 64
    private static let totalStepsMax = 60_000_000
    private static let totalStepsPerNode = 1_024
    /// The steps charged for the caller's handling of each result.
    private static let stepsPerMatch = 4
    private static let evaluatorsMax = 128

    /// The prefixes that expressions have used, and that nothing binds. The caller removes them.
    package var unknownPrefixes: [String] = []
    let index: NodeIndex
    private var totalStepsLeft: Int
    private var evaluators: [Evaluator] = []
    /// A module evaluates the same expressions in the same order for each row.
    private var nextEvaluator = 0
    private var knownNamespaces: Namespaces?
    private var ids: [[UInt8]: Int]?

    /// Complexity: one pass over the nodes.
    package init(_ markup: Markup) {
        index = NodeIndex(markup)
        totalStepsLeft = Self.totalStepsMax + Self.totalStepsPerNode * index.entries.count
    }

    /// The results in document order, or one computed value.
    ///
    /// - Parameter number: The context node's number in the parser's tree.
    package func evaluate(_ program: XPathProgram, from number: UInt32) throws(XPathError) -> [Match] {
        try run(program, from: number) { evaluator, focus throws(XPathError) in
            if let value = try computedValue(evaluator, focus) { return [value] }
            let nodes = try evaluator.nodes(program.root, focus)
            try index.spend(Self.stepsPerMatch * nodes.count)
            return nodes.map(match)
        }
    }

    /// The first of those results.
    package func first(_ program: XPathProgram, from number: UInt32) throws(XPathError) -> Match? {
        try run(program, from: number) { evaluator, focus throws(XPathError) in
            if let value = try computedValue(evaluator, focus) { return value }
            return try evaluator.first(program.root, focus).map(match)
        }
    }

    @inline(__always)
    private func run<Result>(
        _ program: XPathProgram, from number: UInt32, _ body: (Evaluator, Focus) throws(XPathError) -> Result
    ) throws(XPathError) -> Result {
        guard !index.markup.isCut else { throw .tooCostly }
        guard let entry = index.entry(ofNumber: number) else {
            throw .invalid(offset: 0, reason: "XPath cannot start inside a <template> element")
        }
        let steps = min(totalStepsLeft, Self.stepsMax + Self.stepsPerNode * index.entries.count)
        index.stepsLeft = steps
        index.stack.truncate(to: 0)
        defer { totalStepsLeft -= steps - max(0, index.stepsLeft) }
        do {
            return try body(try evaluator(for: program), Focus(Node(entry: entry)))
        } catch {
            // What they remember may be half written.
            evaluators.removeAll()
            throw error
        }
    }

    /// Nil if the program's result is a node-set.
    private func computedValue(_ evaluator: Evaluator, _ focus: Focus) throws(XPathError) -> Match? {
        let root = evaluator.program.root
        let type = evaluator.program.terms[root].type
        guard type != .nodes else { return nil }
        try evaluator.pushString(root, focus)
        let text = index.stack.string(from: 0)
        let origin = evaluator.origin.map { $0.isEntry ? index.entries[$0.entry].number : 0 }
        return type == .number ? .number(text) : .string(text, origin: origin ?? 0)
    }

    private func match(_ node: Node) -> Match {
        let number = index.entries[node.entry].number
        if node.isEntry { return .node(number) }
        guard let attribute = node.attribute else {
            return .string(knownNamespaces?.declarations[node.namespace ?? 0].uri ?? "", origin: 0)
        }
        let value = index.attributes[attribute].value
        return .attribute(number, value: value.start..<value.end)
    }

    private func evaluator(for program: XPathProgram) throws(XPathError) -> Evaluator {
        if nextEvaluator >= evaluators.count || evaluators[nextEvaluator].program !== program {
            if evaluators.count == Self.evaluatorsMax, !evaluators.contains(where: { $0.program === program })
            {
                evaluators.removeAll()
            }
            nextEvaluator = evaluators.firstIndex { $0.program === program } ?? evaluators.count
            if nextEvaluator == evaluators.count { evaluators.append(try Evaluator(program, self)) }
        }
        nextEvaluator += 1
        return evaluators[nextEvaluator - 1]
    }

    func namespaces() throws(XPathError) -> Namespaces {
        if let knownNamespaces { return knownNamespaces }
        let namespaces = try Namespaces(index)
        knownNamespaces = namespaces
        return namespaces
    }

    /// The first entry whose `id` attribute has this value.
    func entry(withID id: [UInt8]) throws(XPathError) -> Int? {
        if let ids { return ids[id] }
        var found: [[UInt8]: Int] = [:]
        let name = Array("id".utf8)
        for entry in index.entries.indices.reversed() {
            guard let attribute = try attribute(name, of: entry) else { continue }
            let start = index.stack.count
            try index.pushText(of: attribute)
            found[index.stack.copy(start..<index.stack.count)] = entry
            index.stack.truncate(to: start)
        }
        ids = found
        return found[id]
    }

    func attribute(_ name: [UInt8], of entry: Int) throws(XPathError) -> Node? {
        let markup = index.markup
        let all = try index.attributes(of: entry)
        try index.spend(1 + all.count)
        return all.first { markup.name(index.attributes[$0].name, equals: name.span, folds: !markup.isXML) }
            .map { Node(entry: entry, attribute: $0) }
    }
}

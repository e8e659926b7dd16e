// Location paths: XPath 1.0, section 2. The cost of a step stays linear in the page however many nodes it
// starts from, unless positions make it quadratic.

/// What an evaluator remembers of one step.
struct StepMemory {
    /// The last single node that reached the step, and what the rest of the path selected from it. The rows
    /// of a table reach the same ancestors.
    var lastOrigin: Node?
    var lastResult: [Node]?
    /// The following are by entry, and empty until they are needed. The results of the plain predicates:
    var verdicts: [Bool?] = []
    /// The next entry on the axis that may match, or 0.
    var skips: [Int32] = []
    /// The number of matches from an entry on, or 0.
    var counts: [UInt32] = []
}

extension Evaluator {
    func follow(_ steps: Range<Int>, from origin: Node) throws(XPathError) -> [Node] {
        guard program.steps[steps.lowerBound].axis != .filter else {
            return try follow(steps, from: [origin])
        }
        var output: [Node] = []
        try collect(steps.lowerBound, from: origin, into: &output)
        if !program.steps[steps.lowerBound].axis.isInDocumentOrder { output.reverse() }
        return steps.count == 1 ? output : try follow(steps.dropFirst(), from: output)
    }

    func follow(_ steps: Range<Int>, from input: [Node]) throws(XPathError) -> [Node] {
        var nodes = input
        var end = steps.lowerBound
        while end < steps.upperBound, !nodes.isEmpty {
            try index.spend(2)
            if nodes.count == 1 {
                if memories[end].lastOrigin == nodes[0], let known = memories[end].lastResult {
                    nodes = known
                    break
                }
                memories[end].lastOrigin = nodes[0]
                memories[end].lastResult = nil
            }
            nodes = try select(end, from: nodes)
            end += 1
        }
        for step in steps.lowerBound..<end
        where memories[step].lastOrigin != nil && memories[step].lastResult == nil {
            memories[step].lastResult = nodes
        }
        return nodes
    }

    private func select(_ step: Int, from input: [Node]) throws(XPathError) -> [Node] {
        let details = program.steps[step]
        var output: [Node] = []
        if details.axis == .filter {
            output =
                details.plain.isEmpty && details.limit < input.count ? Array(input[..<details.limit]) : input
            try index.spend(output.count)
            try filter(&output, from: 0, by: details.plain.lowerBound..<details.positional.upperBound)
            return output
        }
        try index.spend(input.count)
        if details.positional.isEmpty, input.count > 1 {
            try collectFromOutermost(step, of: input, into: &output)
        } else {
            var sortedCount = 0
            for origin in input {
                try collect(step, from: origin, into: &output)
                // Duplicates must not fill the memory.
                if output.count > 4 * sortedCount + (1 << 16) {
                    try sort(&output)
                    sortedCount = output.count
                }
            }
        }
        try sort(&output)
        return output
    }

    /// Brings nodes into document order, and removes duplicates.
    func sort(_ nodes: inout [Node]) throws(XPathError) {
        var sorted = 1
        while sorted < nodes.count, nodes[sorted - 1] < nodes[sorted] { sorted += 1 }
        guard sorted < nodes.count else { return }
        try index.spend(4 * nodes.count)
        nodes.sort()
        var previous: Node?
        nodes.removeAll { node in
            defer { previous = node }
            return node == previous
        }
    }

    /// Collects from only those origins whose axis is not part of another's. Positions must not matter.
    private func collectFromOutermost(_ step: Int, of input: [Node], into output: inout [Node])
        throws(XPathError)
    {
        let axis = program.steps[step].axis
        switch axis {
        case .preceding: try collect(step, from: input[input.count - 1], into: &output)
        case .following:
            let first = input.min { index.entries[$0.entry].end < index.entries[$1.entry].end }
            try collect(step, from: first ?? input[0], into: &output)
        case .descendant, .descendantOrSelf:
            var coveredEnd = 0
            for origin in input where origin.entry >= coveredEnd || !origin.isEntry {
                if origin.isEntry { coveredEnd = Int(index.entries[origin.entry].end) }
                try collect(step, from: origin, into: &output)
            }
        case .followingSibling, .precedingSibling:
            // The parents whose children have been collected, as long as they contain the current origin.
            var parents: [Int] = []
            for origin in axis == .followingSibling ? input : input.reversed()
            where origin.isEntry && origin.entry != 0 {
                while let last = parents.last,
                    !(last + 1..<Int(index.entries[last].end)).contains(origin.entry)
                {
                    parents.removeLast()
                }
                let parent = Int(index.entries[origin.entry].parent)
                guard parents.last != parent else { continue }
                parents.append(parent)
                try collect(step, from: origin, into: &output)
            }
        default: for origin in input { try collect(step, from: origin, into: &output) }
        }
    }

    /// Appends what a step selects from one node, in the order of its axis.
    private func collect(_ step: Int, from origin: Node, into output: inout [Node]) throws(XPathError) {
        let start = output.count
        let limit = program.steps[step].limit
        guard limit > 0 else { return }
        try forEachMatch(step, from: origin) { node in
            if output.isEmpty { output.reserveCapacity(8) }
            output.append(node)
            return output.count - start < limit
        }
        let positional = program.steps[step].positional
        if !positional.isEmpty, output.count > start { try filter(&output, from: start, by: positional) }
    }

    /// One of the nodes on the axis that pass the test and the plain predicates. Positions start at 1.
    func match(_ step: Int, at position: Int, from origin: Node) throws(XPathError) -> Node? {
        var found: Node?
        var count = 0
        try forEachMatch(step, from: origin) { node in
            count += 1
            if count == position { found = node }
            return count < position
        }
        return found
    }

    /// Applies predicates to the nodes from `start` on, which are in the order of their axis.
    private func filter(_ nodes: inout [Node], from start: Int, by predicates: Range<Int>) throws(XPathError)
    {
        for link in predicates {
            let predicate = program.links[link]
            let isNumber = program.terms[predicate].type == .number
            let size = nodes.count - start
            var end = start
            var candidates = 0..<size
            // `[3]` and `[last()]` name one position.
            if case .number(let number) = program.terms[predicate].operation {
                candidates = number >= 1 && number <= Double(size) ? Int(number) - 1..<Int(number) : 0..<0
            } else if case .call(.last) = program.terms[predicate].operation {
                candidates = candidates.suffix(1)
            }
            for offset in candidates {
                let focus = Focus(nodes[start + offset], position: offset + 1, size: size)
                guard
                    try isNumber ? number(predicate, focus) == Double(offset + 1) : boolean(predicate, focus)
                else { continue }
                nodes[end] = focus.node
                end += 1
            }
            nodes.removeLast(nodes.count - end)
        }
    }

    func count(_ term: Int, _ focus: Focus) throws(XPathError) -> Int {
        guard let step = simpleStep(term), program.steps[step].axis.isSideways,
            program.steps[step].axis != .preceding
        else { return try nodes(term, focus).count }
        // This makes a row's number, count(preceding-sibling::tr), cost the same in every row.
        if memories[step].counts.isEmpty { memories[step].counts = try table(of: 0) }
        var uncounted: [Int] = []
        var count: UInt32 = 0
        try forEachMatch(step, from: focus.node) { node in
            count = memories[step].counts[node.entry]
            if count == 0 { uncounted.append(node.entry) }
            return count == 0
        }
        for entry in uncounted.reversed() {
            count += 1
            memories[step].counts[entry] = count
        }
        return Int(count)
    }

    /// A value for each entry. The steps that it costs bound the memory of all such tables.
    func table<Value>(of value: Value) throws(XPathError) -> [Value] {
        try index.spend(index.entries.count * MemoryLayout<Value>.stride / 4)
        return Array(repeating: value, count: index.entries.count)
    }
}

// Comparisons: XPath 1.0, section 3.4.

extension Comparison {
    fileprivate var isEquality: Bool { self == .equal || self == .unequal }

    /// The comparison that holds when the operands change places.
    fileprivate var mirrored: Comparison {
        switch self {
        case .equal, .unequal: self
        case .less: .greater
        case .lessOrEqual: .greaterOrEqual
        case .greater: .less
        case .greaterOrEqual: .lessOrEqual
        }
    }

    fileprivate func holds(_ left: Double, _ right: Double) -> Bool {
        switch self {
        case .equal: left == right
        case .unequal: left != right
        case .less: left < right
        case .lessOrEqual: left <= right
        case .greater: left > right
        case .greaterOrEqual: left >= right
        }
    }
}

extension Evaluator {
    func compare(_ left: Int, _ comparison: Comparison, _ right: Int, _ focus: Focus) throws(XPathError)
        -> Bool
    {
        let (leftType, rightType) = (program.terms[left].type, program.terms[right].type)
        if leftType != .nodes, rightType == .nodes {
            return try compare(right, comparison.mirrored, left, focus)
        }
        if leftType == .boolean || rightType == .boolean, comparison.isEquality || leftType == .nodes {
            return comparison.holds(try boolean(left, focus) ? 1 : 0, try boolean(right, focus) ? 1 : 0)
        }
        if rightType == .nodes {
            return try compareSets(try nodes(left, focus), comparison, try nodes(right, focus))
        }
        if comparison.isEquality, leftType != .number, rightType != .number {
            let wanted = try pushString(right, focus)
            defer { index.stack.truncate(to: wanted.lowerBound) }
            return try anyString(of: left, focus) { text throws(XPathError) in
                index.stack.areEqual(text, wanted) == (comparison == .equal)
            }
        }
        guard leftType == .nodes else {
            return comparison.holds(try number(left, focus), try number(right, focus))
        }
        let bound = try number(right, focus)
        return try anyString(of: left, focus) { text throws(XPathError) in
            comparison.holds(try popNumber(text), bound)
        }
    }

    /// Whether a string, or the string-value of any node of a node-set, passes a test.
    @inline(__always)
    func anyString(of term: Int, _ focus: Focus, _ passes: (Range<Int>) throws(XPathError) -> Bool)
        throws(XPathError) -> Bool
    {
        let start = index.stack.count
        defer { index.stack.truncate(to: start) }
        guard program.terms[term].type == .nodes else { return try passes(try pushString(term, focus)) }
        if hasOneNodeAtMost(term) {
            guard let node = try first(term, focus) else { return false }
            return try passes(try pushText(of: node))
        }
        for node in try nodes(term, focus) {
            if try passes(try pushText(of: node)) { return true }
            index.stack.truncate(to: start)
        }
        return false
    }

    /// True for `.` and `@name`.
    private func hasOneNodeAtMost(_ term: Int) -> Bool {
        if case .context = program.terms[term].operation { return true }
        guard let step = simpleStep(term), program.steps[step].axis == .attribute,
            case .name(_, let folds) = tests[step]
        else { return false }
        return !folds || !index.markup.isXML
    }

    private func compareSets(_ left: [Node], _ comparison: Comparison, _ right: [Node]) throws(XPathError)
        -> Bool
    {
        guard !left.isEmpty, !right.isEmpty else { return false }
        guard comparison.isEquality else {
            let wantsLess = comparison == .less || comparison == .lessOrEqual
            return comparison.holds(
                try extreme(of: left, isLeast: wantsLess), try extreme(of: right, isLeast: !wantsLess))
        }
        let (few, many) = left.count < right.count ? (left, right) : (right, left)
        let start = index.stack.count
        defer { index.stack.truncate(to: start) }
        if few.count == 1 || comparison == .unequal {
            // Two sets have unequal strings if any string of either differs from one of them.
            let wanted = try pushText(of: few[0])
            for node in few.count == 1 ? many : many + few {
                if index.stack.areEqual(try pushText(of: node), wanted) == (comparison == .equal) {
                    return true
                }
                index.stack.truncate(to: wanted.upperBound)
            }
            return false
        }
        var strings: Set<[UInt8]> = []
        for node in few { strings.insert(try copy(try pushText(of: node))) }
        for node in many {
            index.stack.truncate(to: start)
            if strings.contains(try copy(try pushText(of: node))) { return true }
        }
        return false
    }

    /// A copy of a string. The steps that it costs bound the memory of all copies.
    func copy(_ text: Range<Int>) throws(XPathError) -> [UInt8] {
        try index.spend(4 + text.count / 8)
        return index.stack.copy(text)
    }

    /// The least or greatest number in a node-set; NaN if it has none.
    private func extreme(of nodes: [Node], isLeast: Bool) throws(XPathError) -> Double {
        var best = Double.nan
        for node in nodes {
            let number = try popNumber(try pushText(of: node))
            best = isLeast ? Double.minimum(best, number) : Double.maximum(best, number)
        }
        return best
    }
}

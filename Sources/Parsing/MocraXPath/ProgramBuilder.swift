/// Collects the terms and steps of a program, and works out how early each path may stop.
struct ProgramBuilder {
    private(set) var terms: [Term] = []
    private(set) var steps: [Step] = []
    private(set) var links: [Int] = []

    /// Returns the index of the new term.
    mutating func add(_ operation: Term.Operation, _ operands: [Int] = []) -> Int {
        var term = Term(operation: operation, type: Self.type(of: operation), operands: link(operands))
        term.usesNode = operation == .context || operation == .call(.lang)
        term.usesPosition = operation == .call(.position) || operation == .call(.last)
        for operand in operands {
            term.usesNode = term.usesNode || terms[operand].usesNode
            term.usesPosition = term.usesPosition || terms[operand].usesPosition
            term.height = max(term.height, terms[operand].height + 1)
            switch operation {
            case .or, .and, .call(.not), .call(.boolean): narrow(operand, wantsAny: true)
            case .call(.count), .call(.sum), .call(.id): break
            case .calculate, .negate, .call: narrow(operand, wantsAny: false)
            default: break
            }
        }
        terms.append(term)
        return terms.count - 1
    }

    mutating func addPath(from start: Int, _ path: [Step]) -> Int {
        guard !path.isEmpty else { return start }
        steps += path
        let term = add(.path(steps.count - path.count..<steps.count), [start])
        for step in path {
            for link in step.plain.lowerBound..<step.positional.upperBound {
                terms[term].height = max(terms[term].height, terms[links[link]].height + 1)
            }
        }
        return term
    }

    mutating func step(_ axis: Axis, _ test: Step.Test, predicates: [Int]) -> Step {
        for predicate in predicates { narrow(predicate, wantsAny: true) }
        let all = link(predicates)
        let first = all.first { terms[links[$0]].type == .number || terms[links[$0]].usesPosition }
        var step = Step(axis: axis, test: test)
        step.plain = all.lowerBound..<(first ?? all.upperBound)
        step.positional = step.plain.upperBound..<all.upperBound
        if let first { step.limit = lastPosition(of: terms[links[first]]) }
        return step
    }

    /// Lets a node-set stop early if only its first node matters, or only whether it has any.
    mutating func narrow(_ term: Int, wantsAny: Bool) {
        if terms[term].operation == .union {
            for link in terms[term].operands { narrow(links[link], wantsAny: wantsAny) }
        }
        guard case .path(let path) = terms[term].operation else { return }
        var testsRest = false
        for index in path where steps[index].positional.isEmpty && steps[index].axis != .filter {
            let axis = steps[index].axis
            let rest = index + 1..<path.upperBound
            if rest.isEmpty {
                if wantsAny || axis.isInDocumentOrder { steps[index].limit = 1 }
            } else if !testsRest,
                wantsAny
                    ? axis.isSideways
                    : axis == .followingSibling && rest.allSatisfy({ steps[$0].axis.descends })
            {
                testsRest = true
                steps[index].rest = rest
                steps[index].limit = 1
            }
        }
    }

    private mutating func link(_ list: [Int]) -> Range<Int> {
        links += list
        return links.count - list.count..<links.count
    }

    /// The last position at which a predicate can hold.
    private func lastPosition(of predicate: Term) -> Int {
        var bound = predicate
        if case .compare(let comparison) = predicate.operation,
            [.equal, .less, .lessOrEqual].contains(comparison),
            terms[links[predicate.operands.lowerBound]].operation == .call(.position)
        {
            bound = terms[links[predicate.operands.lowerBound + 1]]
        }
        guard case .number(let number) = bound.operation, number < 1e9 else { return .max }
        return Int(number)
    }

    private static func type(of operation: Term.Operation) -> ValueType {
        switch operation {
        case .string: .string
        case .number, .calculate, .negate: .number
        case .root, .context, .path, .union: .nodes
        case .or, .and, .compare: .boolean
        case .call(let function): function.type
        }
    }
}

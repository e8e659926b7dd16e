/// Parses XPath 1.0 by recursive descent. As in libxml2, a number may have an exponent.
struct XPathParser {
    private static let bytesMax = 1 << 14
    /// It bounds the recursion of both parsing and evaluation.
    private static let depthMax = 256
    /// Each comes before any operator that is a prefix of it.
    private static let operators: [(token: String, precedence: Int, operation: Term.Operation)] = [
        ("or", 0, .or), ("and", 1, .and), ("=", 2, .compare(.equal)), ("!=", 2, .compare(.unequal)),
        ("<=", 3, .compare(.lessOrEqual)), ("<", 3, .compare(.less)), (">=", 3, .compare(.greaterOrEqual)),
        (">", 3, .compare(.greater)), ("+", 4, .calculate(.add)), ("-", 4, .calculate(.subtract)),
        ("*", 5, .calculate(.multiply)), ("div", 5, .calculate(.divide)), ("mod", 5, .calculate(.modulo)),
    ]
    private static let nodeTypes: Set<String> = ["node", "text", "comment", "processing-instruction"]

    private(set) var scanner: XPathScanner
    var builder = ProgramBuilder()
    private var depth = 0
    /// The first wrong use of a function, variable or node type. A syntax error is reported before it.
    private var misuse: XPathError?

    init(_ text: String) throws(XPathError) {
        guard text.utf8.count <= Self.bytesMax else {
            throw .invalid(offset: Self.bytesMax, reason: "the expression is too long")
        }
        scanner = XPathScanner(text: Array(text.utf8))
    }

    /// Returns the term of the whole expression.
    mutating func parse() throws(XPathError) -> Int {
        let root = try expression()
        guard scanner.peek() == nil else { throw error() }
        if let misuse { throw misuse }
        return root
    }

    // MARK: Operators

    private mutating func expression(precedenceMin: Int = 0) throws(XPathError) -> Int {
        depth += 1
        defer { depth -= 1 }
        try check(depth: depth)
        var left = try unary()
        while let (token, precedence, operation) = takeOperator(precedenceMin) {
            var operands = [left, try expression(precedenceMin: precedence + 1)]
            // A long list of alternatives is one term, so that it adds no depth.
            while operation == .or || operation == .and, scanner.take(token) {
                operands.append(try expression(precedenceMin: precedence + 1))
            }
            left = builder.add(operation, operands)
            try check(depth: builder.terms[left].height)
        }
        try check(depth: builder.terms[left].height)
        return left
    }

    private mutating func takeOperator(_ precedenceMin: Int) -> (String, Int, Term.Operation)? {
        Self.operators.first { $0.precedence >= precedenceMin && scanner.take($0.token) }
    }

    private mutating func unary() throws(XPathError) -> Int {
        var signs = 0
        while scanner.take("-") { signs += 1 }
        var paths = [try path()]
        while scanner.take("|") { paths.append(try path()) }
        let operand = paths.count == 1 ? paths[0] : builder.add(.union, paths)
        guard signs > 0 else { return operand }
        return builder.add(signs.isMultiple(of: 2) ? .call(.number) : .negate, [operand])
    }

    // MARK: Paths

    private mutating func path() throws(XPathError) -> Int {
        var steps: [Step] = []
        let start: Int
        if let primary = try primary() {
            start = primary
            let predicates = try predicates()
            if !predicates.isEmpty { steps.append(builder.step(.filter, .node, predicates: predicates)) }
        } else if scanner.peek() == UInt8(ascii: "/") {
            start = builder.add(.root)
            var ahead = scanner
            ahead.at += 1
            if !(ahead.peek().map("/.@*".utf8.contains) ?? false), ahead.takeName() == nil {
                scanner.at += 1
                return start
            }
        } else {
            start = builder.add(.context)
            try step(after: &steps, isDeep: false)
        }
        while true {
            let isDeep = scanner.take("//")
            guard isDeep || scanner.take("/") else { return builder.addPath(from: start, steps) }
            try step(after: &steps, isDeep: isDeep)
        }
    }

    /// - Parameter isDeep: Whether the step follows `//`.
    private mutating func step(after steps: inout [Step], isDeep: Bool) throws(XPathError) {
        var step: Step
        if scanner.take("..") {
            step = Step(axis: .parent)
        } else if scanner.take(".") {
            // Only `(1)/.` needs the step, to fail, and `//.`.
            if !isDeep, !steps.isEmpty || builder.terms.last?.operation == .context { return }
            step = Step(axis: .self)
        } else {
            let axis = axis()
            let test = try nodeTest(on: axis)
            let predicates = try predicates()
            step = builder.step(axis, test, predicates: predicates)
        }
        if isDeep, step.axis == .child, step.positional.isEmpty {
            step.axis = .descendant
        } else if isDeep {
            let needsContainer = step.axis == .child || step.axis == .attribute
            steps.append(Step(axis: .descendantOrSelf, test: needsContainer ? .container : .node))
        }
        steps.append(step)
    }

    private mutating func axis() -> Axis {
        if scanner.take("@") { return .attribute }
        let start = scanner.at
        if let name = scanner.takeName(), let axis = Axis(rawValue: scanner.string(name.whole)),
            scanner.take("::")
        {
            return axis
        }
        scanner.at = start
        return .child
    }

    private mutating func nodeTest(on axis: Axis) throws(XPathError) -> Step.Test {
        if scanner.take("*") { return .anyName }
        let start = scanner.at
        guard let name = scanner.takeName() else { throw error() }
        guard scanner.take("(") else { return .name(whole: name.whole, local: name.local) }
        let type = scanner.string(name.whole)
        guard Self.nodeTypes.contains(type) else { throw error() }
        if type == "processing-instruction" { _ = try scanner.takeLiteral() }
        guard scanner.take(")") else { throw error() }
        if type == "node" || type == "text" { return type == "text" ? .text : .node }
        // No node of the tree is one, so a test of a node itself, as in `not(self::comment())`, is right.
        if axis != .self {
            _ = misused(at: start, "\(type)() is not supported; use a regular expression on the page instead")
        }
        return .nothing
    }

    private mutating func predicates() throws(XPathError) -> [Int] {
        var predicates: [Int] = []
        while scanner.take("[") {
            predicates.append(try expression())
            guard scanner.take("]") else { throw error("invalid predicate") }
        }
        return predicates
    }

    // MARK: Primary expressions

    /// Nil if a location path comes next.
    private mutating func primary() throws(XPathError) -> Int? {
        if scanner.take("(") {
            let inner = try expression()
            guard scanner.take(")") else { throw error() }
            return inner
        }
        if let literal = try scanner.takeLiteral() { return builder.add(.string(literal)) }
        if let number = scanner.takeNumber() { return builder.add(.number(number)) }
        let start = scanner.at
        if scanner.take("$") {
            guard scanner.takeName() != nil else { throw error() }
            return misused(at: start, "variables are not supported")
        }
        if let name = scanner.takeName().map({ scanner.string($0.whole) }), !Self.nodeTypes.contains(name),
            scanner.take("(")
        {
            return try call(name, at: start)
        }
        scanner.at = start
        return nil
    }

    private mutating func call(_ name: String, at start: Int) throws(XPathError) -> Int {
        let function = Function(rawValue: name)
        let unknown = function == nil ? misused(at: start, "unknown function \(name)()") : 0
        var arguments: [Int] = []
        if !scanner.take(")") {
            repeat { arguments.append(try expression()) } while scanner.take(",")
            guard scanner.take(")") else { throw error() }
        }
        guard let function else { return unknown }
        guard function.arity.contains(arguments.count) else {
            return misused(at: start, "\(name)() takes \(function.arityText)")
        }
        if arguments.isEmpty, function.arity == 0...1 { arguments = [builder.add(.context)] }
        return builder.add(.call(function), arguments)
    }

    // MARK: Errors

    private func error(_ reason: String = "invalid expression") -> XPathError {
        .invalid(offset: scanner.at, reason: reason)
    }

    private func check(depth: Int) throws(XPathError) {
        if depth > Self.depthMax { throw error("the expression is nested too deeply") }
    }

    /// Returns a term with which parsing can go on.
    private mutating func misused(at offset: Int, _ reason: String) -> Int {
        misuse = misuse ?? .invalid(offset: offset, reason: reason)
        return builder.add(.root)
    }
}

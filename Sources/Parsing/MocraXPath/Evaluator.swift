/// The context of an evaluation: XPath 1.0, section 1.
struct Focus {
    let node: Node
    let position: Int
    let size: Int

    init(_ node: Node, position: Int = 1, size: Int = 1) {
        self.node = node
        self.position = position
        self.size = size
    }
}

/// Evaluates the terms of one program on one document, with the conversions of XPath 1.0, sections 3 and 4.
///
/// A node-set is an array in document order. A string is pushed on the index's stack, and its user pops it.
final class Evaluator {
    /// The value of a term that uses neither the context node nor its position.
    private struct Constant {
        var nodes: [Node]?
        var number: Double?
        var string: (bytes: [UInt8], origin: Node?)?
    }

    static let typeError = XPathError.invalid(offset: 0, reason: "invalid type of operand or argument")

    let program: XPathProgram
    let index: NodeIndex
    unowned let document: XPathDocument
    /// By step.
    let tests: [NodeTest]
    let uris: [String]
    /// By step.
    var memories: [StepMemory]
    /// The node that the string which was pushed last is a piece of.
    var origin: Node?
    /// By term, once one of them is known.
    private var constants: [Constant] = []

    init(_ program: XPathProgram, _ document: XPathDocument) throws(XPathError) {
        self.program = program
        self.document = document
        index = document.index
        try index.spend(program.terms.count + program.steps.count)
        var resolver = NameResolver(program, document)
        tests = try program.steps.map { step throws(XPathError) in try resolver.resolve(step) }
        uris = resolver.uris
        memories = Array(repeating: StepMemory(), count: program.steps.count)
    }

    /// The term that is an operand or argument of another.
    @inline(__always)
    func operand(_ position: Int, of term: Int) -> Int {
        program.links[program.terms[term].operands.lowerBound + position]
    }

    private func remember(_ term: Int, _ update: (inout Constant) -> Void) {
        if constants.isEmpty { constants = Array(repeating: Constant(), count: program.terms.count) }
        update(&constants[term])
    }

    // MARK: Node-sets

    func nodes(_ term: Int, _ focus: Focus) throws(XPathError) -> [Node] {
        try index.spend(1)
        let isConstant = program.terms[term].isConstant
        if isConstant, !constants.isEmpty, let known = constants[term].nodes { return known }
        var nodes: [Node] = []
        switch program.terms[term].operation {
        case .root: return [Node(entry: 0)]
        case .context: return [focus.node]
        case .path(let steps):
            let start = operand(0, of: term)
            switch program.terms[start].operation {
            case .context: nodes = try follow(steps, from: focus.node)
            case .root: nodes = try follow(steps, from: Node(entry: 0))
            default: nodes = try follow(steps, from: try self.nodes(start, focus))
            }
        case .union:
            for link in program.terms[term].operands {
                nodes = try merge(nodes, try self.nodes(program.links[link], focus))
            }
        case .call(.id): nodes = try elements(withIDs: operand(0, of: term), focus)
        default: throw Self.typeError
        }
        if isConstant { remember(term) { $0.nodes = nodes } }
        return nodes
    }

    /// The first node of a node-set. Most predicates ask for it, and need no array.
    func first(_ term: Int, _ focus: Focus) throws(XPathError) -> Node? {
        if case .context = program.terms[term].operation { return focus.node }
        guard let step = onlyStep(term), let position = positionOfFirst(in: step) else {
            return try nodes(term, focus).first
        }
        return try match(step, at: position, from: focus.node)
    }

    /// The position on its axis of the first node that a step selects, if that is the same on every page.
    private func positionOfFirst(in step: Int) -> Int? {
        let (axis, positional) = (program.steps[step].axis, program.steps[step].positional)
        if positional.isEmpty { return axis.isInDocumentOrder ? 1 : nil }
        guard axis != .filter, positional.count == 1,
            case .number(let number) = program.terms[program.links[positional.lowerBound]].operation,
            let position = Int(exactly: number), position > 0
        else { return nil }
        return position
    }

    /// The step of a path that has only one, and starts at the context node.
    @inline(__always)
    private func onlyStep(_ term: Int) -> Int? {
        guard case .path(let steps) = program.terms[term].operation, steps.count == 1,
            case .context = program.terms[operand(0, of: term)].operation
        else { return nil }
        return steps.lowerBound
    }

    /// The same, if it uses no position.
    @inline(__always)
    func simpleStep(_ term: Int) -> Int? {
        guard let step = onlyStep(term), program.steps[step].positional.isEmpty else { return nil }
        return step
    }

    private func merge(_ left: [Node], _ right: [Node]) throws(XPathError) -> [Node] {
        if left.isEmpty || right.isEmpty { return left.isEmpty ? right : left }
        try index.spend(left.count + right.count)
        var both: [Node] = []
        both.reserveCapacity(left.count + right.count)
        var rest = 0
        for node in left {
            while rest < right.count, right[rest] <= node {
                if right[rest] != node { both.append(right[rest]) }
                rest += 1
            }
            both.append(node)
        }
        both += right[rest...]
        return both
    }

    // MARK: Booleans

    func boolean(_ term: Int, _ focus: Focus) throws(XPathError) -> Bool {
        switch program.terms[term].type {
        case .nodes: return try first(term, focus) != nil
        case .string:
            let text = try pushString(term, focus)
            index.stack.truncate(to: text.lowerBound)
            return !text.isEmpty
        case .boolean where !program.terms[term].isConstant: return try decide(term, focus)
        case .number, .boolean:
            let number = try number(term, focus)
            return number != 0 && !number.isNaN
        }
    }

    private func decide(_ term: Int, _ focus: Focus) throws(XPathError) -> Bool {
        try index.spend(2)
        switch program.terms[term].operation {
        case .or:
            for link in program.terms[term].operands where try boolean(program.links[link], focus) {
                return true
            }
            return false
        case .and:
            for link in program.terms[term].operands where try !boolean(program.links[link], focus) {
                return false
            }
            return true
        case .compare(let comparison):
            return try compare(operand(0, of: term), comparison, operand(1, of: term), focus)
        case .call(let function): return try booleanCall(function, term, focus)
        default: throw Self.typeError
        }
    }

    // MARK: Numbers

    func number(_ term: Int, _ focus: Focus) throws(XPathError) -> Double {
        try index.spend(1)
        if case .number(let number) = program.terms[term].operation { return number }
        let isConstant = program.terms[term].isConstant
        if isConstant, !constants.isEmpty, let known = constants[term].number { return known }
        let number =
            switch program.terms[term].type {
            case .nodes, .string: try popNumber(try pushString(term, focus))
            case .boolean: try decide(term, focus) ? 1.0 : 0.0
            case .number: try calculate(term, focus)
            }
        if isConstant { remember(term) { $0.number = number } }
        return number
    }

    private func calculate(_ term: Int, _ focus: Focus) throws(XPathError) -> Double {
        switch program.terms[term].operation {
        case .negate: return try -number(operand(0, of: term), focus)
        case .calculate(let arithmetic):
            let left = try number(operand(0, of: term), focus)
            let right = try number(operand(1, of: term), focus)
            return switch arithmetic {
            case .add: left + right
            case .subtract: left - right
            case .multiply: left * right
            case .divide: left / right
            case .modulo: left.truncatingRemainder(dividingBy: right)
            }
        case .call(let function): return try numberCall(function, term, focus)
        default: throw Self.typeError
        }
    }

    func popNumber(_ text: Range<Int>) throws(XPathError) -> Double {
        try spend(scanning: text)
        defer { index.stack.truncate(to: text.lowerBound) }
        return index.stack.withBytes(text, XPathNumber.parse)
    }

    // MARK: Strings

    /// Returns the string's range of the stack.
    @discardableResult
    func pushString(_ term: Int, _ focus: Focus) throws(XPathError) -> Range<Int> {
        let start = index.stack.count
        let isConstant = program.terms[term].isConstant
        if case .string(let literal) = program.terms[term].operation {
            let text = program.text
            index.stack.append(text.span.extracting(literal))
            origin = nil
        } else if isConstant, !constants.isEmpty, let known = constants[term].string {
            index.stack.append(known.bytes.span)
            origin = known.origin
        } else {
            try convert(term, focus)
            if isConstant {
                let bytes = try copy(start..<index.stack.count)
                remember(term) { $0.string = (bytes, origin) }
            }
        }
        try index.charge(pushedFrom: start)
        return start..<index.stack.count
    }

    private func convert(_ term: Int, _ focus: Focus) throws(XPathError) {
        switch program.terms[term].type {
        case .nodes:
            let node = try first(term, focus)
            if let node { try pushText(of: node) }
            origin = node
        case .string:
            guard case .call(let function) = program.terms[term].operation else { throw Self.typeError }
            try stringCall(function, term, focus)
        case .number:
            let text = XPathNumber.format(try number(term, focus))
            try index.spend(16)
            index.stack.append(text)
            origin = nil
        case .boolean:
            let text = try boolean(term, focus) ? "true" : "false"
            index.stack.append(text)
            origin = nil
        }
    }

    /// Pushes a node's string-value, and returns its range of the stack.
    @discardableResult
    func pushText(of node: Node) throws(XPathError) -> Range<Int> {
        let start = index.stack.count
        if let namespace = node.namespace {
            let uri = try document.namespaces().declarations[namespace].uri
            index.stack.append(uri)
            try index.charge(pushedFrom: start)
        } else {
            try index.pushText(of: node)
        }
        return start..<index.stack.count
    }

    /// Charges for reading a string byte by byte.
    @inline(__always)
    func spend(scanning text: Range<Int>) throws(XPathError) { try index.spend(text.count / 16) }
}

/// A parsed XPath 1.0 expression. It is immutable, so all threads and documents share it.
///
/// Shape: terms and steps refer to each other by index, so that evaluation counts no references.
package final class XPathProgram: Sendable {
    let terms: [Term]
    let steps: [Step]
    /// The lists of operands and predicates, as indexes of `terms`.
    let links: [Int]
    /// The expression's UTF-8. Literals and names are ranges of it.
    let text: [UInt8]
    let root: Int
    let namespaces: [String: String]

    /// - Parameters:
    ///   - namespaces: Namespace URIs by prefix. They override the document's prefixes.
    ///   - wantsFirst: Whether a resulting node-set may lack all but its first node.
    package init(_ text: String, namespaces: [String: String] = [:], wantsFirst: Bool = false)
        throws(XPathError)
    {
        var parser = try XPathParser(text)
        root = try parser.parse()
        if wantsFirst { parser.builder.narrow(root, wantsAny: false) }
        terms = parser.builder.terms
        steps = parser.builder.steps
        links = parser.builder.links
        self.text = parser.scanner.text
        self.namespaces = namespaces
    }

    /// Whether the result is the same from every node.
    package var isAbsolute: Bool { !terms[root].usesNode }
}

enum ValueType {
    case nodes, string, number, boolean
}

enum Comparison {
    case equal, unequal, less, lessOrEqual, greater, greaterOrEqual
}

enum Arithmetic {
    case add, subtract, multiply, divide, modulo
}

/// An expression or one of its subexpressions.
struct Term {
    enum Operation: Equatable {
        case string(Range<Int>)
        case number(Double)
        case root
        case context
        /// Steps that start at the only operand.
        case path(Range<Int>)
        case union
        case or
        case and
        case compare(Comparison)
        case calculate(Arithmetic)
        case negate
        case call(Function)
    }

    let operation: Operation
    let type: ValueType
    /// A range of `links`.
    let operands: Range<Int>
    /// The number of terms on the longest way down. Evaluation recurses this deep.
    var height = 1
    var usesNode = false
    var usesPosition = false

    var isConstant: Bool { !usesNode && !usesPosition }
}

enum Axis: String {
    case `self`, attribute, namespace, child, descendant
    case descendantOrSelf = "descendant-or-self"
    case followingSibling = "following-sibling"
    case following
    case precedingSibling = "preceding-sibling"
    case preceding, parent, ancestor
    case ancestorOrSelf = "ancestor-or-self"
    /// Predicates on a whole node-set, as in `(//a)[1]`. No expression can name it.
    case filter = ""

    /// Whether it stays within its origin.
    var descends: Bool {
        switch self {
        case .self, .attribute, .namespace, .child, .descendant, .descendantOrSelf: true
        default: false
        }
    }

    /// Whether the way on from one of its nodes is the same for every origin.
    var isSideways: Bool { isSibling || self == .following || self == .preceding }
    var isSibling: Bool { self == .followingSibling || self == .precedingSibling }
    var isInDocumentOrder: Bool { descends || self == .followingSibling || self == .following }
}

/// A location step: XPath 1.0, section 2.1.
struct Step {
    enum Test: Equatable {
        case node
        case text
        /// A comment or processing instruction. The tree has neither.
        case nothing
        /// The root or an element: what `//` has to visit before a step to children or attributes.
        case container
        case anyName
        /// A name, or `prefix:*`. Without a prefix, `local` is all of `whole`.
        case name(whole: Range<Int>, local: Range<Int>)
    }

    var axis: Axis
    var test = Test.node
    /// The predicates before the first that depends on a position. They are tested node by node.
    var plain = 0..<0
    /// The other predicates.
    var positional = 0..<0
    /// How many nodes of the axis can matter.
    var limit = Int.max
    /// The following steps, if a node matches only when they select something from it.
    var rest = 0..<0
}

/// The core function library: XPath 1.0, section 4.
enum Function: String {
    case last, position, count, id, name
    case localName = "local-name"
    case namespaceURI = "namespace-uri"
    case string, concat, contains, substring, translate
    case startsWith = "starts-with"
    case substringBefore = "substring-before"
    case substringAfter = "substring-after"
    case stringLength = "string-length"
    case normalizeSpace = "normalize-space"
    case boolean, not, `true`, `false`, lang
    case number, sum, floor, ceiling, round

    var type: ValueType {
        switch self {
        case .id: .nodes
        case .boolean, .not, .true, .false, .lang, .contains, .startsWith: .boolean
        case .last, .position, .count, .stringLength, .number, .sum, .floor, .ceiling, .round: .number
        case .name, .localName, .namespaceURI, .string, .concat, .substring, .translate, .substringBefore,
            .substringAfter, .normalizeSpace:
            .string
        }
    }

    /// How many arguments it takes. If the only one is optional, it defaults to the context node.
    var arity: ClosedRange<Int> {
        switch self {
        case .last, .position, .true, .false: 0...0
        case .name, .localName, .namespaceURI, .string, .stringLength, .normalizeSpace, .number: 0...1
        case .count, .id, .boolean, .not, .lang, .sum, .floor, .ceiling, .round: 1...1
        case .contains, .startsWith, .substringBefore, .substringAfter: 2...2
        case .substring: 2...3
        case .translate: 3...3
        case .concat: 2...Int.max
        }
    }

    var arityText: String {
        let (least, most) = (arity.lowerBound, arity.upperBound)
        if most == .max { return "\(least) arguments or more" }
        if most > least { return "\(least) or \(most) arguments" }
        return least == 1 ? "1 argument" : "\(least) arguments"
    }
}

// Finds the functions and other names in an XPath expression, so that they can be checked early. libxml2
// resolves a name only when evaluation reaches it, which may never happen on some pages.

/// The name tests and string literals of an XPath expression whose syntax has already been validated.
struct XPathNames {
    /// The name of an element or attribute in a step.
    struct Test {
        /// In characters.
        var range: Range<Int>
        /// The name, including its prefix.
        var name: String
        var prefix: String?
        var isAttribute: Bool
    }

    private struct Call {
        var name: String
        var start: Int
        var arguments = 0
    }

    /// How many arguments each function takes: XPath 1.0, section 4.
    private static let functions: [String: ClosedRange<Int>] = [
        "last": 0...0, "position": 0...0, "count": 1...1, "id": 1...1, "local-name": 0...1,
        "namespace-uri": 0...1, "name": 0...1, "string": 0...1, "concat": 2...Int.max, "starts-with": 2...2,
        "contains": 2...2, "substring-before": 2...2, "substring-after": 2...2, "substring": 2...3,
        "string-length": 0...1, "normalize-space": 0...1, "translate": 3...3, "boolean": 1...1, "not": 1...1,
        "true": 0...0, "false": 0...0, "lang": 1...1, "number": 0...1, "sum": 1...1, "floor": 1...1,
        "ceiling": 1...1, "round": 1...1,
    ]

    /// Node tests that look like function calls.
    private static let nodeTypes: Set = ["node", "text", "comment", "processing-instruction"]

    private(set) var tests: [Test] = []
    private(set) var literals: [String] = []
    /// After an operand, `*` and names such as `div` are operators: XPath 1.0, section 3.7.
    private var followsOperand = false
    private var axis = ""
    private let characters: [Character]
    private var at = 0
    /// The open parentheses; nil for one that is not a function call.
    private var calls: [Call?] = []

    var hasPrefixes: Bool { tests.contains { $0.prefix != nil } }

    /// Errors: `ExtractionError.selector` for a variable, an unknown function or a wrong number of arguments.
    init(_ text: String) throws(ExtractionError) {
        characters = Array(text)
        if let (offset, reason) = firstFault() { throw .selector(text, offset: offset, reason: reason) }
    }

    private mutating func firstFault() -> (Int, String)? {
        while at < characters.count {
            let character = characters[at]
            if !character.isWhitespace, character != ")", let call = calls.last ?? nil, call.arguments == 0 {
                calls[calls.count - 1]?.arguments = 1
            }
            switch character {
            case "'", "\"":
                let literal = characters[(at + 1)...].prefix { $0 != character }
                literals.append(String(literal))
                at = literal.endIndex
            case "$": return (at, "variables are not supported")
            case "," where !calls.isEmpty: calls[calls.count - 1]?.arguments += 1
            case "(": calls.append(nil)
            case ")":
                if let call = calls.popLast() ?? nil, let accepted = Self.functions[call.name],
                    !accepted.contains(call.arguments)
                {
                    return (call.start, "\(call.name)() takes \(Self.text(accepted))")
                }
            case _ where character.isLetter || character == "_":
                if let fault = takeName() { return fault }
                continue
            default: break
            }
            if !character.isWhitespace, character != ":" {
                followsOperand =
                    character == "*" ? !followsOperand : character.isNumber || ")].'\"".contains(character)
                axis = character == "@" ? "attribute" : ""
            }
            at += 1
        }
        return nil
    }

    private mutating func takeName() -> (Int, String)? {
        let start = at
        while at < characters.count, Self.isNamePart(characters[at]) { at += 1 }
        if followsOperand {
            followsOperand = false
            return nil
        }
        var prefix: String?
        if at + 1 < characters.count, characters[at] == ":", characters[at + 1] != ":" {
            prefix = String(characters[start..<at])
            at =
                characters[at + 1] == "*"
                ? at + 2 : characters[(at + 1)...].prefix(while: Self.isNamePart).endIndex
        }
        let rest = characters[at...].drop(while: \.isWhitespace)
        let name = String(characters[start..<at])
        defer { axis = rest.first == ":" ? name : "" }
        guard rest.first == "(" else {
            followsOperand = rest.first != ":"
            if followsOperand, axis != "namespace" {
                tests.append(
                    Test(range: start..<at, name: name, prefix: prefix, isAttribute: axis == "attribute"))
            }
            return nil
        }
        if Self.nodeTypes.contains(name) { return nil }
        guard Self.functions[name] != nil else { return (start, "unknown function \(name)()") }
        calls.append(Call(name: name, start: start))
        at = rest.startIndex + 1
        return nil
    }

    private static func isNamePart(_ character: Character) -> Bool {
        character.isLetter || character.isNumber || "_-.".contains(character)
    }

    private static func text(_ accepted: ClosedRange<Int>) -> String {
        if accepted.upperBound == .max { return "\(accepted.lowerBound) arguments or more" }
        if accepted.count > 1 { return "\(accepted.lowerBound) or \(accepted.upperBound) arguments" }
        return accepted.lowerBound == 1 ? "1 argument" : "\(accepted.lowerBound) arguments"
    }
}

// Parses and compiles a JSONPath query. Source: the grammar in RFC 9535, appendix A.

/// A recursive-descent parser for one query.
struct JSONPathParser {
    private let text: [UInt8]
    private var at = 0
    private var depth = 0

    /// The maximum length of a query, far above that of any handwritten one.
    private static let bytesMax = 1 << 14
    /// The maximum nesting of filters, parentheses and functions.
    private static let depthMax = 64
    /// Indices must be in I-JSON's range of exact integers (RFC 9535 section 2.1).
    private static let integerMax = 1 << 53 - 1

    static func parse(_ text: String) throws(JSONPathFault) -> JSONPathQuery {
        var parser = JSONPathParser(text: Array(text.utf8))
        guard parser.text.count <= bytesMax else {
            throw JSONPathFault(offset: bytesMax, reason: "the query is too long")
        }
        guard parser.take("$") else { throw parser.fault("a query must begin with $") }
        let query = try parser.query(isRelative: false)
        guard parser.at == parser.text.count else { throw parser.fault("unexpected character") }
        return query
    }

    private init(text: [UInt8]) { self.text = text }

    // MARK: Bytes

    /// The current byte, or 0 at the end. NUL is never valid in a query, so no rule accepts it.
    private var peek: UInt8 { at < text.count ? text[at] : 0 }

    private func fault(_ reason: String, at offset: Int? = nil) -> JSONPathFault {
        JSONPathFault(offset: offset ?? at, reason: reason)
    }

    private mutating func take(_ wanted: StaticString) -> Bool {
        let length = wanted.utf8CodeUnitCount
        guard text.count - at >= length else { return false }
        for index in 0..<length where unsafe text[at + index] != wanted.utf8Start[index] { return false }
        at += length
        return true
    }

    private mutating func require(_ wanted: StaticString) throws(JSONPathFault) {
        guard take(wanted) else { throw fault("expected \(wanted)") }
    }

    private mutating func skipSpaces() {
        while at < text.count, [0x20, 0x09, 0x0A, 0x0D].contains(text[at]) { at += 1 }
    }

    private mutating func nested<Result>(
        _ read: (inout JSONPathParser) throws(JSONPathFault) -> Result
    ) throws(JSONPathFault) -> Result {
        guard depth < Self.depthMax else { throw fault("nested too deeply") }
        depth += 1
        defer { depth -= 1 }
        return try read(&self)
    }

    // MARK: Segments

    /// Parses the segments after `$` or `@`.
    private mutating func query(isRelative: Bool) throws(JSONPathFault) -> JSONPathQuery {
        var segments: [JSONPathSegment] = []
        while true {
            let end = at
            skipSpaces()
            guard peek == UInt8(ascii: "[") || peek == UInt8(ascii: ".") else {
                // Trailing spaces are not part of the query.
                at = end
                return JSONPathQuery(isRelative: isRelative, segments: segments, end: end)
            }
            segments.append(try segment())
        }
    }

    private mutating func segment() throws(JSONPathFault) -> JSONPathSegment {
        let isDescendant = take("..")
        if take("[") { return JSONPathSegment(isDescendant: isDescendant, selectors: try selectors()) }
        if !isDescendant { try require(".") }
        if take("*") { return JSONPathSegment(isDescendant: isDescendant, selectors: [.wildcard]) }
        let start = at
        while Self.isNameByte(peek) || (at > start && ASCII.isDigit(peek)) { at += 1 }
        guard at > start else { throw fault("expected a name, * or [") }
        return JSONPathSegment(isDescendant: isDescendant, selectors: [.name(Array(text[start..<at]))])
    }

    private static func isNameByte(_ byte: UInt8) -> Bool {
        byte >= 0x80 || byte == UInt8(ascii: "_") || ASCII.isLetter(byte)
    }

    private mutating func selectors() throws(JSONPathFault) -> [JSONPathSelector] {
        var selectors: [JSONPathSelector] = []
        repeat {
            skipSpaces()
            selectors.append(try selector())
            skipSpaces()
        } while take(",")
        guard take("]") else { throw fault("expected , or ]") }
        return selectors
    }

    private mutating func selector() throws(JSONPathFault) -> JSONPathSelector {
        switch peek {
        case UInt8(ascii: "'"), UInt8(ascii: "\""): return .name(try string())
        case UInt8(ascii: "*"):
            at += 1
            return .wildcard
        case UInt8(ascii: "?"):
            at += 1
            skipSpaces()
            return .filter(try nested { parser throws(JSONPathFault) in try parser.condition() })
        case UInt8(ascii: "-"), UInt8(ascii: ":"), 0x30...0x39: return try place()
        default: throw fault("expected a selector: a quoted name, a number, *, a slice or ?")
        }
    }

    /// An index or a slice.
    private mutating func place() throws(JSONPathFault) -> JSONPathSelector {
        let start = peek == UInt8(ascii: ":") ? nil : try integer()
        skipSpaces()
        guard take(":") else {
            guard let start else { throw fault("expected a number") }
            return .index(start)
        }
        skipSpaces()
        let end = try optionalInteger()
        skipSpaces()
        guard take(":") else { return .slice(start: start, end: end, step: 1) }
        skipSpaces()
        return .slice(start: start, end: end, step: try optionalInteger() ?? 1)
    }

    private mutating func optionalInteger() throws(JSONPathFault) -> Int? {
        peek == UInt8(ascii: "-") || ASCII.isDigit(peek) ? try integer() : nil
    }

    private mutating func integer() throws(JSONPathFault) -> Int {
        let start = at
        let isNegative = take("-")
        let digits = at
        while ASCII.isDigit(peek) { at += 1 }
        guard at > digits else { throw fault("expected a digit") }
        guard text[digits] != UInt8(ascii: "0") || (at == digits + 1 && !isNegative) else {
            throw fault("an integer cannot have a leading zero or be -0", at: start)
        }
        guard let value = Int(String(decoding: text[digits..<at], as: UTF8.self)), value <= Self.integerMax
        else { throw fault("the number is too large", at: start) }
        return isNegative ? -value : value
    }

    // MARK: Filters

    private mutating func condition() throws(JSONPathFault) -> JSONPathCondition {
        var alternatives = [try conjunction()]
        while takeOperator("||") { alternatives.append(try conjunction()) }
        return alternatives.count == 1 ? alternatives[0] : .any(alternatives)
    }

    private mutating func conjunction() throws(JSONPathFault) -> JSONPathCondition {
        var parts = [try basic()]
        while takeOperator("&&") { parts.append(try basic()) }
        return parts.count == 1 ? parts[0] : .all(parts)
    }

    /// Consumes the operator and the spaces around it. Consumes nothing if the operator is absent.
    private mutating func takeOperator(_ wanted: StaticString) -> Bool {
        let start = at
        skipSpaces()
        guard take(wanted) else {
            at = start
            return false
        }
        skipSpaces()
        return true
    }

    private mutating func basic() throws(JSONPathFault) -> JSONPathCondition {
        let start = at
        if take("!") {
            skipSpaces()
            if peek == UInt8(ascii: "(") { return .not(try parenthesis()) }
            let inner = at
            return .not(try test(try expression(), at: inner))
        }
        if peek == UInt8(ascii: "(") { return try parenthesis() }
        let left = try expression()
        let end = at
        skipSpaces()
        guard let comparison = takeComparison() else {
            at = end
            return try test(left, at: start)
        }
        skipSpaces()
        let other = at
        let right = try expression()
        return .comparison(try operand(left, at: start), comparison, try operand(right, at: other))
    }

    private mutating func parenthesis() throws(JSONPathFault) -> JSONPathCondition {
        try nested { parser throws(JSONPathFault) in
            try parser.require("(")
            parser.skipSpaces()
            let condition = try parser.condition()
            parser.skipSpaces()
            try parser.require(")")
            return condition
        }
    }

    private mutating func takeComparison() -> JSONPathComparison? {
        if take("==") { return .equal }
        if take("!=") { return .unequal }
        if take("<=") { return .lessOrEqual }
        if take(">=") { return .greaterOrEqual }
        if take("<") { return .less }
        return take(">") ? .greater : nil
    }

    // MARK: Operands

    /// A parsed term whose role depends on its context: a query can be an existence test or a value.
    private enum Expression {
        case query(JSONPathQuery)
        case operand(JSONPathOperand)
        case condition(JSONPathCondition)
    }

    private func test(_ expression: Expression, at start: Int) throws(JSONPathFault) -> JSONPathCondition {
        switch expression {
        case .query(let query): return .exists(query)
        case .condition(let condition): return condition
        case .operand: throw fault("a value is not a condition: add a comparison", at: start)
        }
    }

    private func operand(_ expression: Expression, at start: Int) throws(JSONPathFault) -> JSONPathOperand {
        switch expression {
        case .operand(let operand): return operand
        case .query(let query) where query.isSingular: return .query(query)
        case .query: throw fault("only a query for a single value can be compared", at: start)
        case .condition: throw fault("match() and search() are conditions, not values", at: start)
        }
    }

    private mutating func expression() throws(JSONPathFault) -> Expression {
        switch peek {
        case UInt8(ascii: "@"), UInt8(ascii: "$"):
            at += 1
            return .query(try query(isRelative: text[at - 1] == UInt8(ascii: "@")))
        case UInt8(ascii: "'"), UInt8(ascii: "\""): return .operand(.string(try string()))
        case UInt8(ascii: "-"), 0x30...0x39: return .operand(try number())
        default: return try word()
        }
    }

    private mutating func word() throws(JSONPathFault) -> Expression {
        let start = at
        while ASCII.isLetter(peek) || ASCII.isDigit(peek) || peek == UInt8(ascii: "_") { at += 1 }
        let word = String(decoding: text[start..<at], as: UTF8.self)
        if take("(") {
            return try nested { parser throws(JSONPathFault) in try parser.function(word, at: start) }
        }
        switch word {
        case "true": return .operand(.bool(true))
        case "false": return .operand(.bool(false))
        case "null": return .operand(.null)
        default: throw fault("a condition must begin with @, $, a value or a function", at: start)
        }
    }

    /// Parses a function call, starting after its opening parenthesis.
    private mutating func function(_ name: String, at start: Int) throws(JSONPathFault) -> Expression {
        let result: Expression
        switch name {
        case "length": result = .operand(.length(try valueArgument()))
        case "count": result = .operand(.count(try queryArgument()))
        case "value": result = .operand(.value(try queryArgument()))
        case "match", "search":
            let subject = try valueArgument()
            try require(",")
            let isWhole = name == "match"
            var pattern = JSONPathPattern.found(try valueArgument())
            if case .found(.string(let text)) = pattern {
                pattern = .compiled(InteroperablePattern.compile(text, isWhole: isWhole))
            }
            result = .condition(.matches(subject, pattern, isWhole: isWhole))
        default:
            throw fault("unknown function: use length, count, match, search or value", at: start)
        }
        try require(")")
        return result
    }

    private mutating func valueArgument() throws(JSONPathFault) -> JSONPathOperand {
        skipSpaces()
        let start = at
        let argument = try operand(try expression(), at: start)
        skipSpaces()
        return argument
    }

    private mutating func queryArgument() throws(JSONPathFault) -> JSONPathQuery {
        skipSpaces()
        let start = at
        guard case .query(let query) = try expression() else {
            throw fault("expected a query such as @.items[*]", at: start)
        }
        skipSpaces()
        return query
    }
}

// MARK: Literals

extension JSONPathParser {
    private mutating func number() throws(JSONPathFault) -> JSONPathOperand {
        let start = at
        _ = take("-")
        let first = at
        try digits()
        guard text[first] != UInt8(ascii: "0") || at == first + 1 else {
            throw fault("a number cannot have a leading zero", at: start)
        }
        if take(".") { try digits() }
        if take("e") || take("E") {
            if !take("-") { _ = take("+") }
            try digits()
        }
        return .number(Array(text[start..<at]))
    }

    private mutating func digits() throws(JSONPathFault) {
        guard ASCII.isDigit(peek) else { throw fault("expected a digit") }
        while ASCII.isDigit(peek) { at += 1 }
    }

    /// Parses a string literal from its opening quote, and returns its unescaped value.
    private mutating func string() throws(JSONPathFault) -> [UInt8] {
        let start = at
        let quote = text[at]
        at += 1
        var meaning: [UInt8] = []
        while at < text.count, text[at] != quote {
            let byte = text[at]
            guard byte >= 0x20 else { throw fault("a control character: write it as \\u00…") }
            at += 1
            guard byte == UInt8(ascii: "\\") else {
                meaning.append(byte)
                continue
            }
            try escape(in: quote, &meaning)
        }
        guard at < text.count else { throw fault("unterminated string", at: start) }
        at += 1
        return meaning
    }

    /// Parses an escape sequence, starting after its backslash.
    private mutating func escape(in quote: UInt8, _ meaning: inout [UInt8]) throws(JSONPathFault) {
        let start = at - 1
        let kind = peek
        at += 1
        switch kind {
        case UInt8(ascii: "b"): meaning.append(0x08)
        case UInt8(ascii: "f"): meaning.append(0x0C)
        case UInt8(ascii: "n"): meaning.append(0x0A)
        case UInt8(ascii: "r"): meaning.append(0x0D)
        case UInt8(ascii: "t"): meaning.append(0x09)
        case UInt8(ascii: "/"), UInt8(ascii: "\\"), quote: meaning.append(kind)
        case UInt8(ascii: "u"):
            var units = [try hexadecimal()]
            if UTF16.isLeadSurrogate(units[0]), take("\\u") { units.append(try hexadecimal()) }
            let isWhole = units.count == 2 ? UTF16.isTrailSurrogate(units[1]) : !UTF16.isSurrogate(units[0])
            guard isWhole else { throw fault("unpaired surrogate", at: start) }
            meaning += Array(String(decoding: units, as: UTF16.self).utf8)
        default: throw fault("unknown escape sequence", at: start)
        }
    }

    private mutating func hexadecimal() throws(JSONPathFault) -> UInt16 {
        let digits = text[at..<min(at + 4, text.count)]
        guard digits.count == 4,
            digits.allSatisfy({ ASCII.isDigit($0) || (0x61...0x66).contains($0 | 0x20) }),
            let value = UInt16(String(decoding: digits, as: UTF8.self), radix: 16)
        else { throw fault("\\u needs four hexadecimal digits", at: at) }
        at += 4
        return value
    }
}

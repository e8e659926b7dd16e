/// Rewrites the JavaScript literal at the current token as JSON. Inside it, a value that is no literal,
/// such as a call, a variable or a function, becomes null.
struct LiteralConverter: ~Escapable {
    /// The brackets do not balance or nest too deeply, so the conversion cannot continue.
    struct Broken: Error {}

    private static let depthMax: Int = 128

    var tokens: ScriptTokens
    var output = ScalarWriter()
    /// Inside the argument of `JSON.parse`, where another such call is not followed.
    private let isNested: Bool

    @_lifetime(copy script)
    init(_ script: Span<UInt8>, isNested: Bool = false) {
        tokens = ScriptTokens(script)
        self.isNested = isNested
    }

    /// Returns false if the value is no literal. What was written for it is then to be discarded.
    mutating func convert(depth: Int = 0) throws(Broken) -> Bool {
        guard depth < Self.depthMax else { throw Broken() }
        if tokens.take("[") {
            try convertArray(depth: depth)
        } else if tokens.take("{") {
            try convertObject(depth: depth)
        } else if tokens.take(.string) {
            output.putString(tokens.text.extracting(tokens.previous.range))
        } else {
            return try convertWord(depth: depth)
        }
        return true
    }

    private mutating func convertWord(depth: Int) throws(Broken) -> Bool {
        let isNegated = tokens.take("!")
        let isNegative = !isNegated && tokens.take("-")
        if !isNegated, !isNegative { _ = tokens.take("+") }
        let word = tokens.current
        guard tokens.take(.word) else { return false }
        if isNegated {
            // Minifiers write !0 and !1.
            output.put(word: tokens.matches(word, "0") ? "true" : "false")
            return tokens.matches(word, "0") || tokens.matches(word, "1")
        }
        if isNegative {
            output.put("-")
        } else if tokens.matches(word, "true") || tokens.matches(word, "false")
            || tokens.matches(word, "null")
        {
            output.put(tokens.text.extracting(word.range))
            return true
        } else if tokens.matches(word, "JSON.parse"), tokens.take("(") {
            return try convertParseCall(depth: depth)
        } else if tokens.matches(word, "Object.freeze"), tokens.take("(") {
            let isLiteral = try convert(depth: depth + 1)
            return try endCall() && isLiteral
        }
        return output.putNumber(tokens.text.extracting(word.range))
    }

    // MARK: Arrays and objects

    private mutating func convertArray(depth: Int) throws(Broken) {
        output.put("[")
        let start = output.json.count
        while !tokens.take("]") {
            if output.json.count > start { output.put(",") }
            try convertInner(depth: depth, closing: "]")
            guard tokens.take(",") || tokens.current.kind == "]" else { throw Broken() }
        }
        output.put("]")
    }

    /// Methods, spreads, computed keys and shorthand members are left out.
    private mutating func convertObject(depth: Int) throws(Broken) {
        output.put("{")
        let start = output.json.count
        while !tokens.take("}") {
            let key = tokens.current
            if tokens.take(.word) || tokens.take(.string), tokens.take(":") {
                if output.json.count > start { output.put(",") }
                output.putString(tokens.text.extracting(key.range))
                output.put(":")
                try convertInner(depth: depth, closing: "}")
            } else {
                try skipExpression()
            }
            guard tokens.take(",") || tokens.current.kind == "}" else { throw Broken() }
        }
        output.put("}")
    }

    private mutating func convertInner(depth: Int, closing: ScriptTokens.Kind) throws(Broken) {
        let start = output.json.count
        if try convert(depth: depth + 1) {
            let next = tokens.current.kind
            if next == "," || next == closing { return }
            // A value directly after another one is a missing comma or an unescaped quote.
            if next == .string || next == "{" || tokens.isAtNewWord { throw Broken() }
        }
        output.cut(to: start)
        output.put(word: "null")
        try skipExpression()
    }

    /// Stops at the comma or closing bracket that ends an expression.
    private mutating func skipExpression() throws(Broken) {
        var depth = 0
        while true {
            switch tokens.current.kind {
            case .end: throw Broken()
            case ",", ";": if depth == 0 { return }
            case ")", "]", "}":
                if depth == 0 { return }
                depth -= 1
            case "(", "[", "{": depth += 1
            default: break
            }
            tokens.advance()
        }
    }

    // MARK: Calls

    /// Advances past the closing parenthesis. Returns whether it came next.
    private mutating func endCall() throws(Broken) -> Bool {
        if tokens.take(")") { return true }
        repeat { try skipExpression() } while tokens.take(",")
        guard tokens.take(")") else { throw Broken() }
        return false
    }

    /// Converts the argument that follows `JSON.parse(`.
    private mutating func convertParseCall(depth: Int) throws(Broken) -> Bool {
        let isEncoded =
            tokens.matches(tokens.current, "decodeURIComponent") && tokens.take(.word) && tokens.take("(")
        var isLiteral = false
        if !isNested, tokens.take(.string) {
            var quoted = ScalarWriter()
            quoted.putString(tokens.text.extracting(tokens.previous.range))
            var text = JSONString.unescaped(quoted.json.span.extracting(1..<quoted.json.count - 1))
            if isEncoded { text = Self.percentDecoded(text.span) }
            var inner = LiteralConverter(text.span, isNested: true)
            isLiteral = (try? inner.convert(depth: depth)) == true && inner.tokens.current.kind == .end
            output.json += inner.output.json
        }
        if isEncoded, try !endCall() { isLiteral = false }
        return try endCall() && isLiteral
    }

    private static func percentDecoded(_ text: Span<UInt8>) -> [UInt8] {
        var decoded: [UInt8] = []
        var position = 0
        while position < text.count {
            let byte = text[position]
            position += 1
            decoded.append(
                byte == UInt8(ascii: "%") ? UInt8(text.number(at: &position, radix: 16, digitsMax: 2)) : byte)
        }
        return decoded
    }
}

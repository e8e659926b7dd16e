internal import CMocraHTML

/// A formula as one line of TeX, without delimiters.
struct Formula: ~Copyable {
    private(set) var tex = TextBuffer()
    private(set) var isDisplay: Bool

    /// From source text. Its delimiters, if it has any, decide `isDisplay`.
    init(source: Bytes, isDisplay: Bool) {
        var source = source.droppingBlanks().trimmed()
        self.isDisplay = isDisplay
        if let delimiter = Delimiter(around: source) {
            source = source.dropFirst(delimiter.length).dropLast(delimiter.length)
            self.isDisplay = delimiter.isDisplay
        }
        source = source.withoutStyleCommand()
        // Comments are dropped, because on one line they would swallow the rest of the formula.
        var gap = false
        var at = 0
        while at < source.count {
            guard source[at] == "%" else {
                at += source[at] == "\\" ? 2 : 1
                continue
            }
            guard let comment = source.dropFirst(at).firstIndex(of: "\n") else { break }
            tex.append(collapsing: source.prefix(at), gap: &gap)
            source = source.dropFirst(at + comment)
            at = 1
        }
        tex.append(collapsing: source, gap: &gap)
        trimEnd()
    }

    /// From a node whose role is `math`. MathML without a source in TeX is translated.
    init(_ node: Node, in tree: PageTree) {
        switch tree[node].tag {
        case _ where tree[node].isText: self.init(source: tree.text(node), isDisplay: true)
        case .script:
            self.init(
                source: tree.firstText(in: node),
                isDisplay: tree.attribute(.type, of: node).contains("display"))
        case .math:
            let source = tree.texSource(ofMathML: node)
            self.init(source: source, isDisplay: tree.attribute("display", of: node).equals("block"))
            guard source.isEmpty else { return }
            tex = MathMLReader.tex(of: node, in: tree)
            trimEnd()
        default:
            let holders: [_ of StaticString] = ["data-math", "data-latex", "data-tex", "alt"]
            var source = Bytes()
            for index in holders.indices where source.isEmpty {
                source = tree.decodedAttribute(holders[index], of: node)
            }
            let isDisplay = tree.attribute(.classes, of: node).contains(anyOf: ["display", "math-block"])
            self.init(source: source, isDisplay: isDisplay || tree[node].tag == .div)
        }
    }

    /// A last backslash was a control space, and would escape the closing delimiter.
    private mutating func trimEnd() { tex.removeLast { $0 == "\\" || $0 == " " } }
}

/// What encloses a formula in text.
private enum Delimiter: Int {
    case parentheses, brackets, twoDollars, dollar

    var length: Int { self == .dollar ? 1 : 2 }
    var isDisplay: Bool { self == .brackets || self == .twoDollars }

    var closer: StaticString {
        switch self {
        case .parentheses: "\\)"
        case .brackets: "\\]"
        case .twoDollars: "$$"
        case .dollar: "$"
        }
    }

    init?(openingAt start: Int, in text: Bytes) {
        switch (text[orZero: start], text[orZero: start + 1]) {
        case ("\\", "("): self = .parentheses
        case ("\\", "["): self = .brackets
        case ("$", "$"): self = .twoDollars
        case ("$", _): self = .dollar
        default: return nil
        }
    }

    /// Nil unless the trimmed text is one formula, and not two with text between them.
    init?(around text: Bytes) {
        self.init(openingAt: 0, in: text)
        guard text.count > 2 * length, text.hasSuffix(closer),
            !text.dropFirst(length).dropLast(length).contains(closer)
        else { return nil }
    }
}

extension Span<UInt8> {
    /// Whether a text is one formula in TeX.
    var isTeX: Bool { trimmed().hasPrefix("\\begin{") || Delimiter(around: trimmed()) != nil }

    /// MediaWiki wraps every formula in a style command.
    @_lifetime(copy self)
    fileprivate func withoutStyleCommand() -> Bytes {
        guard let start = prefixLength(among: ["{\\displaystyle ", "{\\textstyle "]) else { return self }
        var at = start
        var depth = 1
        while at < count {
            if self[at] == "{" { depth += 1 }
            if self[at] == "}" { depth -= 1 }
            if depth == 0 { break }
            at += self[at] == "\\" ? 2 : 1
        }
        return at == count - 1 ? extracting(start..<at) : self
    }
}

/// Finds the formulas in a page's texts that a script would typeset.
struct FormulaFinder {
    /// Whether the page loads MathJax or KaTeX, once that has been looked up.
    private var hasTypesetter: Bool?
    /// By delimiter: the rest of the current text has no closing one.
    private var isExhausted = [4 of Bool](repeating: false)

    /// The next formula, with its delimiters. A `start` of 0 begins a new text.
    @inline(__always)
    mutating func next(in text: Bytes, from start: Int, of tree: PageTree) -> Range<Int>? {
        guard hasTypesetter != false else { return nil }
        if start == 0 {
            guard text.scan(for: { $0.equal("$") | $0.equal("\\") }) < text.count else { return nil }
            isExhausted = .init(repeating: false)
        }
        return search(text, from: start, of: tree)
    }

    private mutating func search(_ text: Bytes, from start: Int, of tree: PageTree) -> Range<Int>? {
        for at in start..<text.count {
            guard let delimiter = Delimiter(openingAt: at, in: text), !isExhausted[delimiter.rawValue] else {
                continue
            }
            if hasTypesetter == nil { hasTypesetter = tree.loadsTypesetter }
            guard hasTypesetter == true else { return nil }
            let rest = text.dropFirst(at + delimiter.length)
            guard let length = rest.firstIndex(of: Bytes(delimiter.closer)) else {
                isExhausted[delimiter.rawValue] = true
                continue
            }
            // Pandoc's rule tells "$x$" from two prices.
            let mayBePrices =
                rest.first.isSpace || rest[orZero: length - 1].isSpace || rest[orZero: length + 1].isDigit
            if length > 0, delimiter != .dollar || !mayBePrices {
                return at..<at + length + 2 * delimiter.length
            }
        }
        return nil
    }
}

extension PageTree {
    /// Scripts are near one end of a page, so only some nodes at each end are searched.
    fileprivate var loadsTypesetter: Bool {
        let nodesMax = 2048
        let bytesMax = 256
        func loads(_ script: Node) -> Bool {
            markup(script).prefix(bytesMax).contains(anyOf: ["mathjax", "katex"])
                || source(self[script].firstChild).prefix(bytesMax).contains(anyOf: ["mathjax", "katex"])
        }
        let nodes = listed()
        return nodes.indices.contains { index in
            let node = nodes[index]
            return (node < nodesMax || Int(node) >= count - nodesMax) && self[node].tag == .script
                && loads(node)
        }
    }

    @_lifetime(copy self)
    fileprivate func texSource(ofMathML math: Node) -> Bytes {
        var node = next(after: math, within: math)
        while node != 0 {
            if !self[node].isText, source(node).equals("annotation") {
                let encoding = attribute("encoding", of: node)
                if encoding.contains(anyOf: ["x-tex", "latex"]) || encoding.equals("tex") {
                    return firstText(in: node)
                }
            }
            node = next(after: node, within: math)
        }
        return decodedAttribute("alttext", of: math)
    }
}

/// Translates MathML to TeX.
private struct MathMLReader: Visitor, ~Copyable, ~Escapable {
    /// The TeX before, between and after the children of an element.
    private typealias Form = (
        open: StaticString, afterFirst: StaticString, afterOthers: StaticString, close: StaticString
    )

    private let tree: PageTree
    private var tex = TextBuffer()

    var isStopped: Bool { false }

    static func tex(of math: Node, in tree: PageTree) -> TextBuffer {
        var reader = MathMLReader(tree)
        reader.walk(math, in: tree)
        return reader.tex
    }

    @_lifetime(copy tree)
    private init(_ tree: PageTree) { self.tree = tree }

    mutating func enter(_ node: Node) -> Bool {
        if tree[node].isText {
            let text = tree.text(node).trimmed()
            if text.count == 1, text[0].isOne(of: "{}%&#$_") { tex.append("\\") }
            tex.append(collapsing: text)
            return false
        }
        let tag = tree[node].tag
        guard !tree.source(node).hasPrefix("annotation"), tag != .script, tag != .style else { return false }
        if tag != .math, case let previous = element(before: node), previous != 0 {
            let outer = form(of: tree[node].parent)
            tex.append(element(before: previous) == 0 ? outer.afterFirst : outer.afterOthers)
        }
        tex.append(form(of: node).open)
        return true
    }

    mutating func leave(_ node: Node) { tex.append(form(of: node).close) }

    private func element(before node: Node) -> Node {
        var node = tree[node].previous
        while tree[node].isText { node = tree[node].previous }
        return node
    }

    private func form(of node: Node) -> Form {
        switch tree.source(node) {
        case "mfrac": ("\\frac{", "}{", "", "}")
        case "msqrt": ("\\sqrt{", "", "", "}")
        case "mroot": ("{", "}^{1/{", "", "}}")
        case "msup", "mover": ("{", "}^{", "", "}")
        case "msub", "munder": ("{", "}_{", "", "}")
        case "msubsup", "munderover": ("{", "}_{", "}^{", "}")
        case "mtext": ("\\text{", "", "", "}")
        case "mfenced": ("(", ",", ",", ")")
        case "mtr": ("", " & ", " & ", "")
        case "mtable": ("\\begin{matrix}", " \\\\ ", " \\\\ ", "\\end{matrix}")
        default: ("", "", "", "")
        }
    }
}

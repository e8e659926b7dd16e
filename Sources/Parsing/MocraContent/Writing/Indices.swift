// The marks for superscripts and subscripts where there is no markup: in plain text and in code.

extension Span<UInt8> {
    /// Whether raised or lowered text would change the meaning of its base by joining it, as in 2^n and 10^6.
    /// Ordinals, signs such as ® and [1], and the numbers of a chemical formula do not.
    func needsIndexMark(after base: UInt8, isRaised: Bool) -> Bool {
        if isRaised, equals(anyOf: ["st", "nd", "rd", "th", "er", "re", "ère", "ème", "tm", "sm"]) {
            return false
        }
        if first.isDigit { return isRaised || !base.isLetter }
        let isGreek = first == 0xce || first == 0xcf
        return first.isLetter || isGreek || hasPrefix(anyOf: ["-", "+", "(", "−", "–"])
    }

    /// Whether raised or lowered text needs parentheses to show where it ends.
    var isCompoundIndex: Bool {
        if first == "(", last == ")" { return false }
        return indices.dropFirst().contains { at in
            let isOperator = self[at].isOne(of: " +-*/=^") || hasPrefix("−", at: at)
            return (self[at - 1].isDigit && self[at].isLetter) || (isOperator && at + 1 < count)
        }
    }
}

extension Page {
    /// What stands before and after a superscript in code. Both may be empty.
    func marks(ofExponent node: Node) -> (opener: StaticString, closer: StaticString) {
        let links = tree[node]
        guard self[node].hasText, !self[node].contents.has(.link), hasBase(node) else { return ("", "") }
        guard links.hasOneChild, tree[links.firstChild].isText else { return ("^(", ")") }
        let index = tree.text(links.firstChild).trimmed()
        guard index.needsIndexMark(after: 0, isRaised: true) else { return ("", "") }
        let runsOn = tree[links.next].isText && tree.source(links.next).first.isAlphanumeric
        return runsOn || index.isCompoundIndex ? ("^(", ")") : ("^", "")
    }

    /// A superscript at the start of a word is a label or a line number.
    private func hasBase(_ node: Node) -> Bool {
        let links = tree[node]
        if links.previous != 0 { return !tree.source(links.previous).last.isSpace }
        return self[links.parent].role != .pre && self[links.parent].role != .code
    }
}

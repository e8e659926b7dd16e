// The core function library: XPath 1.0, section 4.
internal import CMocraHTML

extension Evaluator {
    func booleanCall(_ function: Function, _ term: Int, _ focus: Focus) throws(XPathError) -> Bool {
        switch function {
        case .true, .false: return function == .true
        case .boolean, .not: return try boolean(operand(0, of: term), focus) == (function == .boolean)
        case .lang: return try isInLanguage(operand(0, of: term), focus)
        default:
            let text = try pushString(operand(0, of: term), focus)
            let part = try pushString(operand(1, of: term), focus)
            defer { index.stack.truncate(to: text.lowerBound) }
            if function == .startsWith { return index.stack.areEqual(text.prefix(part.count), part) }
            return try find(part, in: text) != nil
        }
    }

    func numberCall(_ function: Function, _ term: Int, _ focus: Focus) throws(XPathError) -> Double {
        switch function {
        case .last: return Double(focus.size)
        case .position: return Double(focus.position)
        case .count: return Double(try count(operand(0, of: term), focus))
        case .sum:
            var sum = 0.0
            for node in try nodes(operand(0, of: term), focus) {
                sum += try popNumber(try pushText(of: node))
            }
            return sum
        case .stringLength:
            let text = try pushString(operand(0, of: term), focus)
            try spend(scanning: text)
            defer { index.stack.truncate(to: text.lowerBound) }
            return Double(text.count { index.stack[$0].startsCharacter })
        case .floor: return try number(operand(0, of: term), focus).rounded(.down)
        case .ceiling: return try number(operand(0, of: term), focus).rounded(.up)
        case .round: return XPathNumber.round(try number(operand(0, of: term), focus))
        default: return try number(operand(0, of: term), focus)
        }
    }

    /// Pushes the result.
    func stringCall(_ function: Function, _ term: Int, _ focus: Focus) throws(XPathError) {
        if function == .name || function == .localName || function == .namespaceURI {
            if let node = try first(operand(0, of: term), focus) { try pushName(function, of: node) }
            origin = nil
            return
        }
        let text = try pushString(operand(0, of: term), focus)
        // What concat() and translate() make is in the user's notation, and no longer in the page's.
        let source = function == .concat || function == .translate ? nil : origin
        defer { origin = source }
        switch function {
        case .concat:
            for link in program.terms[term].operands.dropFirst() {
                try pushString(program.links[link], focus)
            }
        case .substringBefore, .substringAfter:
            let mark = try pushString(operand(1, of: term), focus)
            let kept = try find(mark, in: text).map {
                function == .substringBefore ? text.lowerBound..<$0 : $0 + mark.count..<text.upperBound
            }
            index.stack.keep(kept ?? text.prefix(0), at: text.lowerBound)
        case .substring:
            let first = XPathNumber.round(try number(operand(1, of: term), focus))
            let hasLength = program.terms[term].operands.count == 3
            let end =
                hasLength ? first + XPathNumber.round(try number(operand(2, of: term), focus)) : .infinity
            try spend(scanning: text)
            index.stack.keepCharacters(of: text, from: first, before: end)
        case .normalizeSpace:
            try spend(scanning: text)
            index.stack.normalizeSpace(from: text.lowerBound)
        case .translate:
            let old = try pushString(operand(1, of: term), focus)
            let new = try pushString(operand(2, of: term), focus)
            try index.spend(8 + (new.upperBound - text.lowerBound) / 8)
            index.stack.translate(text, from: old, to: new)
        default: break
        }
    }

    func elements(withIDs term: Int, _ focus: Focus) throws(XPathError) -> [Node] {
        var elements: [Node] = []
        _ = try anyString(of: term, focus) { text throws(XPathError) in
            for id in try copy(text).split(whereSeparator: \.isSpace) {
                try index.spend(8)
                if let entry = try document.entry(withID: Array(id)) { elements.append(Node(entry: entry)) }
            }
            return false
        }
        try sort(&elements)
        return elements
    }

    /// The offset of the first occurrence of one string in another.
    private func find(_ part: Range<Int>, in text: Range<Int>) throws(XPathError) -> Int? {
        guard !part.isEmpty else { return text.lowerBound }
        guard part.count <= text.count else { return nil }
        var starts = text.dropLast(part.count - 1)
        while let at = index.stack.firstIndex(of: index.stack[part.lowerBound], in: starts) {
            try index.spend(1 + part.count / 256)
            if index.stack.areEqual(at..<at + part.count, part) { return at }
            starts = at + 1..<starts.upperBound
        }
        return nil
    }

    private func pushName(_ function: Function, of node: Node) throws(XPathError) {
        let markup = index.markup
        if let namespace = node.namespace {
            let prefix = try document.namespaces().declarations[namespace].prefix
            if function != .namespaceURI { index.stack.append(prefix.span) }
            return
        }
        let resolved = function == .name || !markup.isXML ? nil : try document.namespaces().resolve(node)
        let entry = index.entries[node.entry]
        if function == .namespaceURI {
            index.stack.append(resolved?.uri ?? "")
        } else if node.isEntry, !markup.isXML, entry.isElement, entry.kind != MOCRA_HTML_OTHER.rawValue {
            index.stack.append(Markup.name(ofElement: entry.kind))
        } else {
            markup.append(resolved?.local ?? index.name(of: node), index.nameForm, to: &index.stack)
        }
    }

    /// Only XML has `xml:lang`.
    private func isInLanguage(_ term: Int, _ focus: Focus) throws(XPathError) -> Bool {
        let wanted = try pushString(term, focus)
        defer { index.stack.truncate(to: wanted.lowerBound) }
        let name = Array("xml:lang".utf8)
        var entry = focus.node.entry
        while entry != 0, index.markup.isXML {
            if let attribute = try document.attribute(name, of: entry) {
                let own = try pushText(of: attribute)
                return own.count >= wanted.count
                    && zip(own, wanted).allSatisfy {
                        index.stack[$0].lowercased == index.stack[$1].lowercased
                    }
                    && (own.count == wanted.count
                        || index.stack[own.lowerBound + wanted.count] == UInt8(ascii: "-"))
            }
            entry = Int(index.entries[entry].parent)
        }
        return false
    }
}

// Queries on a selection with XPath and regular expressions, and for JSON in scripts.
internal import CMocraHTML
internal import MocraFastPath
internal import MocraXPath

extension HTMLSelection {
    /// Evaluates an XPath expression, such as `.//a/@href`, from each node. Duplicates are removed.
    public func xpath(_ expression: String) -> HTMLSelection {
        union(expression, nodes.lazy.map { $0.xpath(expression) })
    }

    /// The matches of a regular expression in the text of each node.
    public func regex(_ pattern: String) -> TextMatches {
        TextMatches(pattern, in: texts.map { Array($0.utf8) }, faults: faults)
    }

    /// Runs a JSONPath query on the text of each node:
    /// `page.css("script[type='application/ld+json']").json("$.offers.price")`.
    ///
    /// Common mistakes, such as a raw line break in a string, are repaired. If no JSON block has a match, the
    /// object and array literals in JavaScript are searched. A block that is neither is skipped with a
    /// warning. The page fails only if it has no valid block.
    public func json(_ path: String) -> JSONSelection {
        let query: JSONPath
        do throws(ExtractionError) {
            query = try JSONPath.known(path)
        } catch {
            return JSONSelection(path, error, faults)
        }
        var found: [JSONNode] = []
        var literals: [JSONDocument] = []
        var invalid: [(node: HTMLNode, error: ExtractionError)] = []
        for node in nodes {
            let block = node.jsonBlock
            literals += block.literals
            switch block.document {
            case .success(let document): found += document.json(query).nodes
            case .failure(let error): if block.literals.isEmpty { invalid.append((node, error)) }
            }
        }
        if found.isEmpty { found = literals.flatMap { $0.json(query).nodes } }
        if found.isEmpty, let fault { return JSONSelection(path, fault, faults) }
        if invalid.count == nodes.count, let (node, error) = invalid.first,
            node.script == nil || !node.document.hasJSONScript
        {
            return JSONSelection(path, error, faults)
        }
        // JavaScript that is selected together with JSON blocks is not worth a warning.
        for (node, error) in invalid where found.isEmpty || node.script?.isDeclaredJSON ?? true {
            faults.warn(.skippedJSON(error, url: node.document.url.href))
        }
        return JSONSelection(path: path, nodes: found, faults: faults)
    }
}

extension HTMLNode {
    /// What an XPath expression finds from this element: `.//a/@href` within it, `//a` on the whole page.
    public func xpath(_ expression: String) -> HTMLSelection { document.xpath(expression, from: self) }

    /// As above, with a compiled expression, which may bind namespace prefixes.
    public func xpath(_ expression: XPathExpression) -> HTMLSelection {
        document.xpath(expression, from: self)
    }

    /// The first result of an expression. The search stops as early as it can.
    package func first(_ expression: XPathExpression) -> HTMLNode? {
        guard value == nil, computed == nil else { return nil }
        do {
            let match = try document.withXPath { xpath throws(XPathError) in
                try xpath.first(expression.programForFirst, from: number)
            }
            return match.map { HTMLNode($0, in: document) }
        } catch {
            document.faults.note(ExtractionError(error, in: expression.description))
            return nil
        }
    }

    fileprivate var isDeclaredJSON: Bool { self["type"]?.contains("json") ?? false }

    /// The node's text, parsed as JSON or JavaScript. The result is cached for a text over 1 KiB.
    var jsonBlock: JSONBlock {
        if computed == nil, let known = document.jsonBlocks[place] { return known }
        let text = writtenText
        let block = JSONBlock(text, mayBeScript: script?.isDeclaredJSON != true, faults: document.faults)
        if computed == nil, text.utf8.count > 1 << 10 { document.jsonBlocks[place] = block }
        return block
    }

    /// The script element that this node is, or is the text of.
    fileprivate var script: HTMLNode? {
        let node = document.node(number)
        let element = node.is_text ? HTMLNode(document: document, number: node.parent) : self
        return element.name == "script" ? element : nil
    }

    /// What a regular expression finds in the text.
    public func regex(_ pattern: String) -> TextMatches {
        TextMatches(pattern, in: [Array(text.utf8)], faults: document.faults)
    }

    /// Parses the node's text as JSON, as in a script, and runs a JSONPath query on it.
    public func json(_ path: String) -> JSONSelection {
        HTMLSelection(selector: path, nodes: [self], faults: document.faults).json(path)
    }
}

extension HTMLDocument {
    /// Evaluates an XPath 1.0 expression to elements, texts, attribute values or one computed value. An
    /// invalid expression matches nothing, and fails the page once the module returns.
    public func xpath(_ expression: String) -> HTMLSelection {
        xpath(expression, from: HTMLNode(document: self, number: 0))
    }

    /// As above, with a compiled expression.
    public func xpath(_ expression: XPathExpression) -> HTMLSelection {
        xpath(expression, from: HTMLNode(document: self, number: 0))
    }

    /// What a regular expression finds in the source of the page.
    public func regex(_ pattern: String) -> TextMatches {
        textSearches.matches(pattern, in: source, faults: faults)
    }

    func xpath(_ expression: String, from node: HTMLNode) -> HTMLSelection {
        do throws(ExtractionError) {
            return xpath(try XPathExpression.known(expression), from: node)
        } catch {
            return HTMLSelection(expression, error, faults)
        }
    }

    fileprivate func xpath(_ expression: XPathExpression, from node: HTMLNode) -> HTMLSelection {
        let text = expression.description
        // An attribute or a computed value has no descendants.
        guard node.value == nil, node.computed == nil else {
            return HTMLSelection(selector: text, nodes: [], faults: faults)
        }
        do {
            let matches = try withXPath { xpath throws(XPathError) in
                try xpath.evaluate(expression.program, from: node.number)
            }
            return HTMLSelection(
                selector: text, nodes: matches.map { HTMLNode($0, in: self) }, faults: faults)
        } catch {
            return HTMLSelection(text, ExtractionError(error, in: text), faults)
        }
    }
}

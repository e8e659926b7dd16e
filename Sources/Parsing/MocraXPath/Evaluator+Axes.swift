// Axes and node tests: XPath 1.0, sections 2.2 and 2.3.
internal import CMocraHTML

extension Evaluator {
    /// The end of an axis.
    private static var none: Int { -1 }
    /// A scan that passes more nodes than this records the gap for later scans.
    private static var missesMax: Int { 8 }

    /// Calls `body` with each node on the axis that passes the test and the plain predicates, until it
    /// returns false.
    @inline(__always)
    func forEachMatch(_ step: Int, from origin: Node, _ body: (Node) -> Bool) throws(XPathError) {
        let axis = program.steps[step].axis
        if axis == .attribute {
            guard origin.isEntry else { return }
            let all = try index.attributes(of: origin.entry)
            try index.spend(1 + all.count)
            for attribute in all {
                let node = Node(entry: origin.entry, attribute: attribute)
                if try hasName(node, step), try passesPredicates(node, step), !body(node) { return }
            }
            return
        }
        if axis == .namespace || !origin.isEntry {
            for node in try matchesBesideEntries(step, from: origin) where !body(node) { return }
        }
        var at = try seek(step, origin.entry, from: first(on: axis, from: origin))
        while at != Self.none {
            let isAncestor = axis == .preceding && index.entries[at].end > origin.entry
            if !isAncestor, !body(Node(entry: at)) { return }
            at = try seek(step, origin.entry, from: next(on: axis, after: at, origin.entry))
        }
    }

    /// The matching namespaces of an element, or an attribute or namespace itself if the axis includes it.
    private func matchesBesideEntries(_ step: Int, from origin: Node) throws(XPathError) -> [Node] {
        switch (program.steps[step].axis, tests[step]) {
        case (.self, .anyNode), (.descendantOrSelf, .anyNode), (.ancestorOrSelf, .anyNode):
            return try passesPredicates(origin, step) ? [origin] : []
        case (.namespace, let test) where origin.isEntry && index.entries[origin.entry].isElement:
            let namespaces = try document.namespaces()
            var nodes: [Node] = []
            for node in try namespaces.nodes(of: origin.entry) {
                let prefix = namespaces.declarations[node.namespace ?? 0].prefix
                let passes =
                    if case .name(let name, _) = test { prefix.elementsEqual(program.text[name]) } else {
                        try hasName(node, step)
                    }
                if passes, try passesPredicates(node, step) { nodes.append(node) }
            }
            return nodes
        default: return []
        }
    }

    /// The first entry on an axis.
    private func first(on axis: Axis, from origin: Node) -> Int {
        let at = origin.entry
        switch axis {
        // As in libxml2, an attribute stands for its element here.
        case .following: return next(on: axis, after: Int(index.entries[at].end) - 1, at)
        case .preceding: return next(on: axis, after: at, at)
        case .parent, .ancestor: return origin.isEntry ? next(on: .ancestor, after: at, at) : at
        case .ancestorOrSelf: return at
        case _ where !origin.isEntry: return Self.none
        case .self, .descendantOrSelf: return at
        case .child: return next(on: .descendant, after: at, at)
        default: return next(on: axis, after: at, at)
        }
    }

    @inline(__always)
    private func next(on axis: Axis, after at: Int, _ origin: Int) -> Int {
        switch axis {
        case .child, .followingSibling:
            let entry = index.entries[at]
            return entry.end < index.entries[Int(entry.parent)].end ? Int(entry.end) : Self.none
        case .descendant, .descendantOrSelf: return at + 1 < index.entries[origin].end ? at + 1 : Self.none
        case .following: return at + 1 < index.entries.count ? at + 1 : Self.none
        case .precedingSibling:
            return index.entries[at].previous != 0 ? Int(index.entries[at].previous) : Self.none
        case .preceding: return at > 1 ? at - 1 : Self.none
        case .ancestor, .ancestorOrSelf: return at != 0 ? Int(index.entries[at].parent) : Self.none
        case .self, .parent, .attribute, .namespace, .filter: return Self.none
        }
    }

    /// The first match on the axis from `start` on.
    @inline(never)
    private func seek(_ step: Int, _ origin: Int, from start: Int) throws(XPathError) -> Int {
        guard start != Self.none else { return start }
        let axis = program.steps[step].axis
        if axis.isSideways { return try seekSideways(step, from: start) }
        let kinds = tests[step].kinds
        var at = start
        while at != Self.none {
            if axis == .descendant || axis == .descendantOrSelf {
                let (first, end) = (at, Int(index.entries[origin].end))
                let entries = index.entries
                while at < end, !kinds.contains(entries[at].kind) { at += 1 }
                try index.spend(at - first)
                if at == end { return Self.none }
            }
            try index.spend(1)
            if kinds.contains(index.entries[at].kind), try passes(at, step) { break }
            at = next(on: axis, after: at, origin)
        }
        return at
    }

    /// On these axes the way on from a node does not depend on the origin, so each gap between matches is
    /// crossed node by node only once.
    private func seekSideways(_ step: Int, from start: Int) throws(XPathError) -> Int {
        let axis = program.steps[step].axis
        let kinds = tests[step].kinds
        func skip(_ at: Int) -> Int {
            let known = memories[step].skips.isEmpty ? 0 : Int(memories[step].skips[at])
            return known != 0 ? known : next(on: axis, after: at, 0)
        }
        var at = start
        var misses = 0
        while at != Self.none {
            try index.spend(1)
            if kinds.contains(index.entries[at].kind), try passes(at, step) { break }
            at = skip(at)
            misses += 1
        }
        guard misses > Self.missesMax else { return at }
        if memories[step].skips.isEmpty { memories[step].skips = try table(of: 0) }
        var passed = start
        while passed != at {
            let next = skip(passed)
            memories[step].skips[passed] = Int32(at)
            passed = next
        }
        return at
    }

    // MARK: Tests

    /// Tests an entry of the right kind.
    @inline(__always)
    private func passes(_ entry: Int, _ step: Int) throws(XPathError) -> Bool {
        try hasName(Node(entry: entry), step) ? passesPredicates(Node(entry: entry), step) : false
    }

    @inline(__always)
    private func hasName(_ node: Node, _ step: Int) throws(XPathError) -> Bool {
        switch tests[step] {
        case .anyNode: return true
        case .nothing: return false
        case .kinds(let kinds): return node.isEntry || kinds.lowerBound == 0
        case .name(let wanted, let folds):
            let name = index.name(of: node)
            guard name.count == wanted.count else { return false }
            let text = program.text
            return index.markup.name(name, equals: text.span.extracting(wanted), folds: folds)
        case let test: return try hasUnusualName(node, test)
        }
    }

    private func hasUnusualName(_ node: Node, _ test: NodeTest) throws(XPathError) -> Bool {
        let markup = index.markup
        let name = index.name(of: node)
        let text = program.text
        switch test {
        case .foldedName(let wanted):
            try index.spend(8 + name.count)
            return markup.string(name, MOCRA_HTML_FORM_RAW).lowercased().utf8.elementsEqual(text[wanted])
        case .prefix(let prefix):
            return markup.name(name, startsWith: text.span.extracting(prefix), folds: !markup.isXML)
        case .namespaced(let uri, let local):
            guard name.count >= local.count else { return false }
            let tail = SourceRange(start: name.end - UInt32(local.count), end: name.end)
            guard markup.name(tail, equals: text.span.extracting(local), folds: false),
                let resolved = try document.namespaces().resolve(node)
            else { return false }
            return (local.isEmpty || resolved.local.count == local.count) && resolved.uri == uris[uri]
        default: return false
        }
    }

    @inline(__always)
    private func passesPredicates(_ node: Node, _ step: Int) throws(XPathError) -> Bool {
        program.steps[step].plain.isEmpty && program.steps[step].rest.isEmpty ? true : try verdict(node, step)
    }

    private func verdict(_ node: Node, _ step: Int) throws(XPathError) -> Bool {
        // On the other axes, many origins reach the same node.
        let isRemembered = !program.steps[step].axis.descends && node.isEntry
        if isRemembered {
            if memories[step].verdicts.isEmpty { memories[step].verdicts = try table(of: nil) }
            if let known = memories[step].verdicts[node.entry] { return known }
        }
        var passes = true
        for link in program.steps[step].plain where passes {
            passes = try boolean(program.links[link], Focus(node))
        }
        let rest = program.steps[step].rest
        if passes, !rest.isEmpty { passes = try !follow(rest, from: [node]).isEmpty }
        if isRemembered { memories[step].verdicts[node.entry] = passes }
        return passes
    }
}

extension NodeTest {
    /// The kinds of entry that can pass.
    fileprivate var kinds: ClosedRange<UInt8> {
        switch self {
        case .kinds(let kinds): kinds
        case .anyNode: 0...Entry.text
        default: 0...Entry.root - 1
        }
    }
}

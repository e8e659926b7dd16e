internal import MocraJSON

/// The data in JavaScript source, as JSON. See `ScriptScanner` for what counts as a literal.
enum ScriptLiterals {
    /// A parsed literal, and the offset in the script at which it ends.
    typealias Literal = (document: JSONDocument, end: Int)

    /// A document takes about 600 bytes however short its literal is, so this many take 60 MB.
    static let countMax = 100_000

    /// The first values of a script. The rest of it is not read.
    ///
    /// - Parameter name: Nil finds all outermost objects and arrays.
    static func first(_ count: Int, in script: [UInt8], named name: String? = nil, faults: ExtractionFaults)
        -> [Literal]
    {
        let global = name.map { $0.hasPrefix("window.") ? String($0.dropFirst("window.".count)) : $0 }
        var found: [Literal] = []
        var scanner = ScriptScanner(script.span, name: global)
        while found.count < count, let literal = scanner.next() {
            let json = Array(String(decoding: literal.json, as: UTF8.self).utf8)
            if let document = try? JSONDocument(json.span, faults: faults) {
                found.append((document, literal.end))
            }
        }
        return found
    }

    /// All values of a script.
    ///
    /// - Parameter earlier: The number of values that the same search has found in other scripts.
    ///
    /// Errors: `ExtractionError.malformed`, at the first value beyond `countMax`.
    static func all(in script: [UInt8], named name: String? = nil, earlier: Int = 0, faults: ExtractionFaults)
        throws(ExtractionError) -> [Literal]
    {
        let found = first(countMax - earlier + 1, in: script, named: name, faults: faults)
        guard earlier + found.count > countMax, let end = found.last?.end else { return found }
        let before = script[..<end]
        let line = before[(before.lastIndex(of: 0x0A).map { $0 + 1 } ?? 0)...]
        throw .malformed(
            line: before.count { $0 == 0x0A } + 1, column: line.count { !UTF8.isContinuation($0) },
            reason: "over the limit of \(countMax) script literals per search")
    }
}

extension JSONSelection {
    /// The values that these scripts assign to `name`, or only the first of them.
    package init(js name: String, in scripts: [String], wantsFirst: Bool, faults: ExtractionFaults) {
        do throws(ExtractionError) {
            var nodes: [JSONNode] = []
            for script in scripts where nodes.isEmpty || !wantsFirst {
                let bytes = Array(script.utf8)
                let found =
                    wantsFirst
                    ? ScriptLiterals.first(1, in: bytes, named: name, faults: faults)
                    : try ScriptLiterals.all(in: bytes, named: name, earlier: nodes.count, faults: faults)
                nodes += found.map(\.document.root)
            }
            self.init(path: name, nodes: nodes, faults: faults)
        } catch {
            self.init(name, error, faults)
        }
    }
}

extension HTMLDocument {
    /// The values that the page's scripts assign or pass to a name: `js("__STATE__").json("$.items[*]")`.
    ///
    /// No script runs. Inside an object or array, a value that is not a literal becomes null.
    ///
    /// Errors: more than 100,000 values fail the page.
    ///
    /// Complexity: a pass over the scripts, the first time for each name.
    public func js(_ name: String) -> JSONSelection { js(name, wantsFirst: false) }

    package func js(_ name: String, wantsFirst: Bool) -> JSONSelection {
        scriptValues.value(for: "\(wantsFirst ? "first" : "all") \(name)") {
            JSONSelection(
                js: name, in: css("script").map(\.writtenText), wantsFirst: wantsFirst, faults: faults)
        }
    }
}

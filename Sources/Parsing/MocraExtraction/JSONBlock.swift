/// A text that should be JSON or contain some: a script, an attribute, a match of a pattern, a JSON string.
struct JSONBlock: Sendable {
    /// The result of parsing the whole text as JSON, with repairs if needed.
    let document: Result<JSONDocument, ExtractionError>
    /// The text's JavaScript literals, if it is not JSON.
    let literals: [JSONDocument]

    /// - Parameter mayBeScript: False for a block that is declared as JSON. A literal inside a broken one
    ///   would be mistaken for its root.
    init(_ text: String, mayBeScript: Bool = true, faults: ExtractionFaults) {
        do {
            document = .success(try EmbeddedJSON.document(text, faults: faults))
            literals = []
        } catch {
            let bytes = Array(text.utf8)
            var (found, failure): ([ScriptLiterals.Literal], ExtractionError) = ([], error)
            do throws(ExtractionError) {
                if mayBeScript { found = try ScriptLiterals.all(in: bytes, faults: faults) }
            } catch {
                failure = error
            }
            document = .failure(failure)
            // A text that starts with `{` or `[` must be one whole literal. Otherwise a part of broken JSON
            // would be mistaken for its root.
            let isLiteral = bytes.first { !ASCII.isWhitespace($0) }.map { "{[".utf8.contains($0) } ?? false
            let isWhole = found.count == 1 && bytes[found[0].end...].allSatisfy { $0 <= 0x20 || $0 == 0x3B }
            literals = isLiteral && !isWhole ? [] : found.map(\.document)
        }
    }
}

extension JSONSelection {
    /// Runs a query on texts that are JSON or JavaScript. Records an error if none of them parses.
    package init(_ path: String, inTexts texts: [String], faults: ExtractionFaults) {
        do throws(ExtractionError) {
            let query = try JSONPath.known(path)
            var found: [JSONNode] = []
            var errors: [ExtractionError] = []
            for block in texts.lazy.map({ JSONBlock($0, faults: faults) }) {
                switch block.document {
                case .success(let document): found += document.json(query).nodes
                case .failure(let error) where block.literals.isEmpty: errors.append(error)
                case .failure: found += block.literals.flatMap { $0.json(query).nodes }
                }
            }
            if let error = errors.first {
                guard errors.count < texts.count else { throw error }
                faults.warn(.skippedJSON(error, url: nil))
            }
            self.init(path: path, nodes: found, faults: faults)
        } catch {
            self.init(path, error, faults)
        }
    }

    /// What a query finds in each value. A string is parsed first, for JSON that is encoded twice.
    public func json(_ path: String) -> JSONSelection {
        guard fault == nil else { return self }
        var found: [JSONNode] = []
        for node in nodes {
            let inner =
                node.kind == .string
                ? JSONSelection(path, inTexts: [node.text], faults: faults) : node.json(path)
            guard inner.fault == nil else { return inner }
            found += inner.nodes
        }
        return JSONSelection(path: path, nodes: found, faults: faults)
    }
}

extension TextMatches {
    /// What a query finds in each match, which is JSON or a JavaScript literal.
    public func json(_ path: String) -> JSONSelection { JSONSelection(path, inTexts: texts, faults: faults) }
}

extension CrawlWarning {
    static func skippedJSON(_ error: ExtractionError, url: String?) -> CrawlWarning {
        CrawlWarning("invalid_embedded_json", example: url ?? "", cause: "a block was skipped: \(error)")
    }
}

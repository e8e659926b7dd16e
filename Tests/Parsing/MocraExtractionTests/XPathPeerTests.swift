// Compares XPath with libxml2. `MOCRA_XPATH_PAGES` sets the number of pages of each kind.
import CMocraHTML
import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraExtraction

/// Seeded random expressions and documents.
private struct XPathSamples {
    /// In a pattern, a capital letter stands for one of its alternatives. The first does not recurse.
    private static let grammar: [Character: [String]] = [
        "A": [
            "", "", "", "self::", "descendant::", "descendant-or-self::", "following-sibling::",
            "preceding-sibling::", "preceding::", "following::", "parent::", "ancestor::",
            "ancestor-or-self::",
        ],
        "T": ["*", "*", "node()", "text()", "N", "N", "N"],
        "S": [
            "AT", "AT", "AT[E]", "AT[1]", "AT[E][1]", "AT[2][E]", "AT[last()]", "AT[P]", "AT[Q]", "..", ".",
        ],
        "Q": ["position() < 3", "position() <= 2", "position() mod 2 = 1", "position() = last() - 1", "1.5"],
        "U": ["@*", "@M", "@M", "@*[2]", "attribute::node()[. = L]"],
        "P": [
            "AT", "S", "//S", "S/S", "//S/S", "//N//S", "../S", ".//S", "S/S/S", "/*/S", "U", "S/U", "//U",
            "//U/../S", "U/ancestor::*", "P | P", "(P)[E]", "(P)[Q]", "(P)/S",
        ],
        "L": ["'1'", "'2'", "''", "'a'", "' é b'", "'-1.5'", "'e'", "0", "2", "0.25"],
        "E": [
            "L", "P", "P", "L", "count(P)", "not(P)", "(E or E or E)", "(E and E or E)", "(E = E)",
            "(E != E)",
            "(P = P)", "(P != P)", "(P <= P)", "(E < E)", "(E >= E)", "(E + E * E)", "(E - E mod E)", "-(E)",
            "(E div 4)", "string(E)", "name(P)", "local-name(P)", "namespace-uri(P)", "sum(P)", "number(E)",
            "contains(E, E)", "starts-with(E, E)", "concat(E, E, E)", "string-length()", "string-length(E)",
            "normalize-space(E)", "substring(E, E)", "substring(P, 2, E)", "substring-before(E, E)",
            "substring-after(E, E)", "translate(E, E, E)", "translate(P, 'aé1 a', 'ßx')", "round(E)",
            "floor(E)",
            "ceiling(E)", "boolean(E)", "true()", "lang('de')",
        ],
    ]

    var random: SeededRandom
    var elements = ["a", "a", "b", "n:c", "n:*"]
    var attributes = ["id", "k", "n:c"]

    mutating func expression() -> String { expand(pick(["P", "P", "string(E)"]), depth: 4) }

    mutating func document(depth: Int = 4) -> String {
        let name = pick(["a", "a", "b", "n:c"])
        var xml = "<" + name + (depth == 4 ? " xmlns:n='urn:n'" : "")
        for attribute in attributes + ["xml:lang"] where pick([true, false, false]) {
            xml += " \(attribute)='\(pick(["1", "2", "", "de", "DE-at", "a&amp;é"]))'"
        }
        xml += ">"
        for _ in 0..<(depth == 0 ? 0 : pick(depth == 4 ? [3, 12] : [0, 0, 1, 2, 3])) {
            xml += pick(["", "", "1", "2", " a  é b", "&#49;.5"]) + document(depth: depth - 1)
        }
        return xml + pick(["", "1", "x"]) + "</\(name)>"
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int.random(in: values.indices, using: &random)]
    }

    private mutating func expand(_ pattern: String, depth: Int) -> String {
        var text = ""
        for symbol in pattern {
            guard let choices = symbol == "N" ? elements : symbol == "M" ? attributes : Self.grammar[symbol]
            else {
                text.append(symbol)
                continue
            }
            let recurses = "SPE".contains(symbol)
            text += expand(
                recurses && depth <= 0 ? choices[0] : pick(choices), depth: depth - (recurses ? 1 : 0))
        }
        return text
    }
}

@Suite("XPath beside libxml2", .timeLimit(.minutes(60)))
struct XPathPeerTests {
    private struct Question {
        var document: HTMLDocument
        /// The same tree, for libxml2.
        var xml: String
        var expressions: [String]
    }

    private static let python = TestData.packageRoot + "/.build/python/bin/python3"
    private static let script =
        TestData.packageRoot + "/Tests/Parsing/MocraExtractionTests/support/xpath_peer.py"
    private static let pageCount =
        ProcessInfo.processInfo.environment["MOCRA_XPATH_PAGES"].flatMap { Int($0) } ?? 20

    @Test("random expressions give libxml2's results on random XML")
    func randomDocuments() async throws {
        var samples = XPathSamples(random: SeededRandom(seed: 1))
        let questions = try (0..<Self.pageCount).map { _ in
            let xml = samples.document()
            let document = HTMLDocument(
                unsafe Array(xml.utf8).span.bytes, url: try WebURL("http://a.test/"),
                contentType: ContentType(essence: "text/xml"), faults: ExtractionFaults())
            return Question(
                document: document, xml: xml, expressions: (0..<200).map { _ in samples.expression() })
        }
        try await compare(questions)
    }

    @Test("random expressions give libxml2's results on real pages")
    func realPages() async throws {
        var samples = XPathSamples(
            random: SeededRandom(seed: 2), elements: ["a", "div", "li", "p", "span", "td", "meta", "nav"],
            attributes: ["href", "class", "id"])
        let files = try DocumentationPages.files()
        let questions = try (0..<Self.pageCount).map { page in
            let path = files[page * files.count / Self.pageCount]
            var text = String(
                decoding: try Data(contentsOf: URL(fileURLWithPath: path)).prefix(6_000), as: UTF8.self)
            // XML cannot express adjacent texts, or prefixes without a namespace.
            for mark in ["<!", "xmlns", "xml:"] { text = text.replacingOccurrences(of: mark, with: "x") }
            let document = HTMLDocument(text, url: try WebURL("http://a.test/"))
            return Question(
                document: document, xml: Self.xml(document.css(":root")[0]),
                expressions: (0..<100).map { _ in samples.expression() })
        }
        try await compare(questions)
    }

    private func compare(_ questions: [Question]) async throws {
        let lines = try questions.map {
            String(decoding: try JSONEncoder().encode([$0.xml] + $0.expressions), as: UTF8.self)
        }
        let peer = try await run(
            Self.python, [Self.script], input: .text(lines.joined(separator: "\n")), withinMs: 3_000_000)
        try #require(peer.ending == .exited(0), "\(peer.standardError)")
        let answers = try peer.standardOutput.split(separator: "\n").map {
            try JSONDecoder().decode([[String]]?.self, from: Data($0.utf8))
        }
        var differences: [String] = []
        var foundCount = 0
        for case (let question, let answer?) in zip(questions, answers) {
            let elements = question.document.css("*")
            let numbers = Dictionary(uniqueKeysWithValues: zip(elements.map(\.number), 0...))
            for (number, text) in question.expressions.enumerated() {
                let expression = try XPathExpression(text)
                let start = elements[number % elements.count]
                let nodes = start.xpath(expression).nodes
                let ours = nodes.compactMap { Self.describe($0, numbers) }
                let first = start.first(expression)
                if !ours.isEmpty { foundCount += 1 }
                guard ours != answer[number] || first != nodes.first else { continue }
                let difference = "\(ours.prefix(9)), not \(answer[number].prefix(9))"
                differences.append("\(text) from \(number % elements.count): \(difference)")
            }
        }
        #expect(
            differences.isEmpty, "\(differences.count): \(differences.prefix(12).joined(separator: "\n"))")
        #expect(foundCount > 40 * questions.count, "the expressions find next to nothing")
    }

    /// Formats a result as the Python script does. lxml leaves out the root.
    private static func describe(_ node: HTMLNode, _ numbers: [UInt32: Int]) -> String? {
        if node.isElement { return numbers[node.number].map { "<\($0)>" } }
        return node.value == nil ? node.text : "@\(numbers[node.number] ?? -1)=\(node.text)"
    }

    private static func xml(_ node: HTMLNode) -> String {
        let escaped = { (text: String) in text.unicodeScalars.map { "&#\($0.value);" }.joined() }
        let document = node.document
        guard node.isElement else { return escaped(node.decodedText(document.node(node.number))) }
        var xml = "<" + node.name
        document.forEachAttribute(of: node.number) { range, _ in
            let name = document.decoded(range.start..<range.end, MOCRA_HTML_FORM_NAME)
            xml += " \(name)='\(escaped(node[name] ?? ""))'"
            return true
        }
        xml += ">"
        var child = document.node(node.number).first_child
        while child != 0 {
            xml += Self.xml(HTMLNode(document: document, number: child))
            child = document.node(child).next
        }
        return xml + "</\(node.name)>"
    }
}

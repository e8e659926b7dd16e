// Compares JSONPath with a Python library for RFC 9535, on random documents.
import Foundation
import MocraExtraction
import TestSupport
import Testing

/// Random documents and queries, small enough that queries often match.
private struct JSONPathCases {
    var random: SeededRandom
    /// True while generating a query inside a filter. There the Python library reads `$` as the current
    /// value, although RFC 9535 §2.3.5 makes it the root.
    private var isInCondition = false

    init(random: SeededRandom) { self.random = random }

    private static let names = ["a", "b", "c", "\u{e9}", "a b", "0"]
    private static let scalars = [
        "null", "true", "false", "0", "1", "-1", "2", "1.0", "1e0", "10", "0.5", "\"\"", "\"a\"", "\"b\"",
        "\"ab\"",
        "\"\\u00e9\"", "\"aab\"",
    ]

    mutating func pick<Element>(_ choices: [Element]) -> Element { choices.randomElement(using: &random)! }
    mutating func chance(_ percent: Int) -> Bool { Int.random(in: 0..<100, using: &random) < percent }

    mutating func value(depth: Int) -> String {
        guard depth > 0, chance(75) else { return pick(Self.scalars) }
        let count = Int.random(in: 0...4, using: &random)
        if chance(50) {
            return "[" + (0..<count).map { _ in value(depth: depth - 1) }.joined(separator: ", ") + "]"
        }
        let names = Self.names.shuffled(using: &random).prefix(count)
        return "{" + names.map { "\"\($0)\": \(value(depth: depth - 1))" }.joined(separator: ", ") + "}"
    }

    mutating func query(_ root: String, depth: Int) -> String {
        root + (0..<Int.random(in: 0...3, using: &random)).map { _ in segment(depth: depth) }.joined()
    }

    private mutating func segment(depth: Int) -> String {
        let dots = chance(20) ? ".." : ""
        switch Int.random(in: 0..<10, using: &random) {
        case 0..<4: return (dots.isEmpty ? "." : dots) + pick(["a", "b", "c", "\u{e9}", "*"])
        case 4..<5 where depth > 0: return dots + "[?" + condition(depth: depth - 1) + "]"
        default:
            return dots + "["
                + (0...pick([0, 0, 0, 1])).map { _ in selector(depth: depth) }.joined(separator: ", ") + "]"
        }
    }

    private mutating func selector(depth: Int) -> String {
        let place = { (random: inout SeededRandom) in "\(Int.random(in: -4...4, using: &random))" }
        switch Int.random(in: 0..<10, using: &random) {
        case 0..<2: return "'\(pick(Self.names))'"
        case 2..<4: return place(&random)
        case 4: return "*"
        case 5..<7:
            let parts = (0..<pick([2, 3])).map { _ in chance(60) ? place(&random) : "" }
            return parts.joined(separator: ":")
        default: return depth > 0 ? "?" + condition(depth: depth - 1) : "0"
        }
    }

    private mutating func condition(depth: Int) -> String {
        switch Int.random(in: 0..<12, using: &random) {
        // A bare "@" always exists, but the Python library treats false, 0 and "" as missing.
        case 0: return "!" + query("@.a", depth: 0)
        case 1..<3:
            let root = pick(isInCondition ? ["@.a", "@[0]"] : ["@.a", "@[0]", "$.b"])
            let isNested = isInCondition
            isInCondition = true
            defer { isInCondition = isNested }
            return query(root, depth: depth)
        case 3 where depth > 0: return "(\(condition(depth: depth - 1)) || \(condition(depth: depth - 1)))"
        case 4 where depth > 0: return condition(depth: depth - 1) + " && " + condition(depth: depth - 1)
        case 5: return "match(\(operand()), '\(pick(["a*b", "[ab]", ".", "b|a+", "\\\\p{Ll}*"]))')"
        case 6: return "search(\(operand()), '\(pick(["a", "^a", "b$", "[^a]"]))')"
        default: return operand() + pick([" == ", " != ", " < ", " <= ", " > ", " >= "]) + operand()
        }
    }

    private mutating func operand() -> String {
        switch Int.random(in: 0..<10, using: &random) {
        case 0..<2: return pick(Self.scalars.filter { !$0.contains("\\") })
        case 2: return "length(\(single()))"
        case 3: return "count(\(query(pick(["@.*", "@.a"]), depth: 0)))"
        case 4: return "value(\(query(pick(["@.*", "@.a"]), depth: 0)))"
        default: return single()
        }
    }

    private mutating func single() -> String {
        pick(["@", "@", "@", isInCondition ? "@" : "$"])
            + pick(["", "", ".a", ".b", "[0]", "[-1]", "['a b']", ".a[0]"])
    }
}

@Suite struct JSONPathPeerTests {
    private static let python = TestData.packageRoot + "/.build/python/bin/python3"
    private static let script =
        TestData.packageRoot + "/Tests/Parsing/MocraExtractionTests/support/jsonpath_peer.py"

    @Test("random JSONPath queries match the same values as a Python library")
    func findsWhatThePeerFinds() async throws {
        let seed = UInt64.random(in: 0...UInt64.max)
        var cases = JSONPathCases(random: SeededRandom(seed: seed))
        var lines: [(document: JSONDocument, queries: [String])] = []
        var input = ""
        for _ in 0..<300 {
            let text = cases.value(depth: 4)
            let queries = (0..<20).map { _ in cases.query("$", depth: 2) }
            lines.append((try JSONDocument(text), queries))
            var writer = JSONWriter()
            writer.value(queries)
            input +=
                "{\"document\": \(text), \"queries\": \(String(decoding: writer.bytes, as: UTF8.self))}\n"
        }
        let answer = try await run(Self.python, [Self.script], input: .text(input))
        try #require(answer.ending == .exited(0), "\(answer.standardError)")
        let answers = answer.standardOutput.split(separator: "\n")
        try #require(answers.count == lines.count)
        var found = 0
        for ((document, queries), answer) in zip(lines, answers) {
            let theirs = try JSONDecoder().decode([[String]?].self, from: Data(answer.utf8))
            for (query, theirs) in zip(queries, theirs) where theirs != ["unknown"] {
                let ours = (try? JSONPath(query)).map { document.json($0).map(\.location) }
                #expect(ours == theirs, "seed \(seed): \(query) on \(document.root.text)")
                found += ours?.count ?? 0
            }
        }
        #expect(found > 1_000, "seed \(seed): the queries find next to nothing")
    }
}

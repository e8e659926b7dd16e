// Compares CSS selectors with parsel, Scrapy's selector library. Known differences are listed with their
// reasons. `MOCRA_PARSEL_PAGES` sets the number of pages, out of about 900.
import Foundation
import MocraExtraction
import MocraFastPath
import TestSupport
import Testing

@Suite("CSS selectors beside parsel", .timeLimit(.minutes(60)))
struct ParselPeerTests {
    private static let python = TestData.packageRoot + "/.build/python/bin/python3"
    private static let script =
        TestData.packageRoot + "/Tests/Parsing/MocraExtractionTests/support/parsel_peer.py"
    private static let pagesWanted =
        ProcessInfo.processInfo.environment["MOCRA_PARSEL_PAGES"].flatMap { Int($0) } ?? 30

    @Test("CSS selectors match the same elements as parsel, except for known differences")
    func findTheSame() async throws {
        let files = try DocumentationPages.files()
        // The first selectors check that both trees have the same structure.
        let depths = (1...8).map { Array(repeating: "*", count: $0).joined(separator: " > ") }
        let structure = depths + [":nth-child(2n+1)", ":nth-last-child(2n+1)"]
        let selectors = structure + SelectorPairs.make(200, seed: 1).map(\.css)
        let paths = stride(from: 0, to: files.count, by: max(1, files.count / Self.pagesWanted)).map {
            files[$0]
        }
        let question = String(decoding: try JSONEncoder().encode(selectors), as: UTF8.self)
        let peer = try await run(
            Self.python, [Self.script], input: .text(([question] + paths).joined(separator: "\n") + "\n"),
            withinMs: 3_000_000)
        try #require(peer.ending == .exited(0), "\(peer.standardError)")
        let answers = peer.standardOutput.split(separator: "\n").map { $0.split(separator: " ") }
        try #require(answers.count == paths.count)
        var (differences, same, explained) = ([String](), 0, [String: Int]())
        for (path, theirs) in zip(paths, answers) {
            let page = Array(try Data(contentsOf: URL(fileURLWithPath: path)))
            let document = HTMLDocument(
                unsafe page.span.bytes, url: try WebURL("http://a.test/"), charset: "utf-8")
            let isSameTree = zip(structure, theirs).allSatisfy { Self.answer(document, $0) == $1 }
            for (selector, theirs) in zip(selectors, theirs) {
                let ours = Self.answer(document, selector)
                if ours == theirs {
                    same += 1
                } else if theirs == "refused" {
                    explained["cssselect does not take it", default: 0] += 1
                } else if theirs == "late" {
                    explained["libxml2 takes too long", default: 0] += 1
                } else if !isSameTree {
                    // Stray end tags, tables without tbody, and the like.
                    explained["libxml2 sets wrong tags right in another way", default: 0] += 1
                } else if let reason = Self.reason(selector) {
                    explained[reason, default: 0] += 1
                } else {
                    differences.append("\(path): \(selector) gives \(ours), parsel has \(theirs)")
                }
            }
        }
        print("parsel: \(paths.count) pages, \(same) answers the same; else: \(explained)")
        #expect(
            same * 10 >= paths.count * selectors.count * 9,
            "too much is explained, and too little is the same")
        #expect(
            differences.isEmpty, "\(differences.count): \(differences.prefix(40).joined(separator: "\n"))")
    }

    /// Formats the matches as the Python script does.
    private static func answer(_ document: HTMLDocument, _ selector: String) -> String {
        let found = document.css(selector).compactMap { node -> String? in
            guard selector.contains("::") else {
                return "\(node.name)|\(node["class"] ?? "")|\(node["href"] ?? "")"
            }
            guard selector.hasSuffix("::text") else { return node.text }
            let text = node.text.trimmingCharacters(in: CharacterSet(charactersIn: " \n\t\r\u{C}"))
            return text.isEmpty ? nil : text
        }
        return "\(found.count):\(found.reduce(0) { $1.utf8.reduce($0) { $0 + Int($1) } })"
    }

    /// Why the two may differ.
    private static func reason(_ selector: String) -> String? {
        // These attributes' values ignore case (HTML Standard, "Case-sensitivity of selectors").
        let ignoresCase = ["[lang", "[rel", "[type"].contains { selector.contains($0) }
        return ignoresCase ? "cssselect heeds the case of all values" : nil
    }
}

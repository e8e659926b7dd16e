import CMocraHTML
import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraExtraction

@Suite("HTML tree construction")
struct TreeConstructionTests {
    /// An element with its attributes, or a text. Comments, namespaces and white space are not compared.
    private struct Line: Equatable {
        var depth: Int
        var name: String?
        var parts: [String]
    }

    private func tidy(_ lines: [Line]) -> [Line] {
        var joined: [Line] = []
        for line in lines {
            if line.name == nil, let last = joined.last, last.name == nil, last.depth == line.depth {
                joined[joined.count - 1].parts[0] += line.parts[0]
            } else {
                joined.append(line)
            }
        }
        return joined.compactMap { line in
            let parts = line.parts.map { $0.split(whereSeparator: \.isWhitespace).joined(separator: " ") }
            return parts == [""]
                ? nil : Line(depth: line.depth, name: line.name?.lowercased(), parts: parts.sorted())
        }
    }

    private func lines(of html: String) throws -> [Line] {
        let document = HTMLDocument(html, url: try WebURL("https://h.test/"))
        var (lines, number) = ([Line](), document.node(behind: 0))
        while number != 0 {
            let (raw, node) = (document.node(number), HTMLNode(document: document, number: number))
            let depth = sequence(first: raw.parent) { document.node($0).parent }.prefix { $0 != 0 }.count
            var attributes: [String: String] = [:]
            if !raw.is_text {
                document.forEachAttribute(of: number) { name, value in
                    let key = document.decoded(name.start..<name.end, MOCRA_HTML_FORM_RAW).lowercased()
                    attributes[key] =
                        attributes[key]
                        ?? document.decoded(value.start..<value.end, MOCRA_HTML_FORM_ATTRIBUTE)
                    return true
                }
            }
            let parts = raw.is_text ? [node.decodedText(raw)] : attributes.map { "\($0)=\($1)" }
            lines.append(Line(depth: depth, name: raw.is_text ? nil : node.name, parts: parts))
            number = document.node(behind: number)
        }
        return tidy(lines)
    }

    private func lines(ofDump dump: String) -> [Line] {
        var (lines, template): ([Line], Int?) = ([], nil)
        for entry in ("\n" + dump.trimmingCharacters(in: .newlines)).components(separatedBy: "\n| ")
            .dropFirst()
        {
            let scalars = entry.unicodeScalars.drop { $0 == " " }
            let (text, depth) = (String(scalars), (entry.unicodeScalars.count - scalars.count) / 2)
            let inner = String(scalars.dropFirst().dropLast())
            if let template, depth > template { continue }
            template = text == "content" ? depth : nil
            if scalars.first == "\"" {
                lines.append(Line(depth: depth, name: nil, parts: [inner]))
            } else if text.hasPrefix("<"), text.hasSuffix(">") {
                guard !text.hasPrefix("<!"), !text.hasPrefix("<?") else { continue }
                lines.append(Line(depth: depth, name: inner.components(separatedBy: " ").last, parts: []))
            } else if let equals = text.range(of: "=\"") {
                let name = text[..<equals.lowerBound].replacing("xmlns xmlns", with: "xmlns").replacing(
                    " ", with: ":")
                lines[lines.count - 1].parts.append(
                    "\(name.lowercased())=\(text[equals.upperBound...].dropLast())")
            }
        }
        return tidy(lines)
    }

    @Test("a repeated html or body tag adds the attributes that its element lacks")
    func repeatedTags() throws {
        let html =
            "<html lang=de><body id=a><p>x<body class='b\"&amp;' ID=c><html dir=rtl lang=en><body hidden>"
        let document = HTMLDocument(html, url: try WebURL("https://h.test/"))
        #expect(document.css("html[lang=de][dir=rtl] > body#a[hidden]::attr(class)").texts == ["b\"&"])
        #expect(document.source == Array(html.utf8))
    }

    @Test(
        "documents get the trees of html5lib's tests",
        .enabled(if: TestData.directory("html-tree") != nil, "the html-tree test data is absent"))
    func collection() throws {
        let directory = try #require(TestData.directory("html-tree"))
        var (count, wrong) = (0, [String]())
        for file in try FileManager.default.contentsOfDirectory(atPath: directory).sorted()
        where file.hasSuffix(".dat") {
            let text = "\n" + (try String(contentsOfFile: "\(directory)/\(file)", encoding: .utf8))
            for (index, test) in text.components(separatedBy: "\n#data\n").enumerated().dropFirst()
            where !test.contains("\n#document-fragment\n") && !test.contains("\n#script-on\n") {
                let html = String(
                    ("\n" + test).components(separatedBy: "\n#errors\n")[0].unicodeScalars.dropFirst())
                count += 1
                if try lines(of: html) != lines(ofDump: test.components(separatedBy: "\n#document\n")[1]) {
                    wrong.append("\(file.dropLast(4))/\(index)")
                }
            }
        }
        #expect(count > 1_500)
        // A frameset does not replace a body that has begun, and `selectedcontent` is not filled.
        let known =
            ["pending-spec-changes/1", "tests15/13"]
            + [46, 48, 73, 74, 75, 76, 77, 80].map { "tests19/\($0)" }
            + (48...52).map { "tests6/\($0)" } + ["webkit01/51"] + (45...48).map { "webkit02/\($0)" }
        #expect(wrong == known)
    }
}

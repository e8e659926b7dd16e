// PDFs and Markdown documents.
import MocraContent
import TestSupport
import Testing

/// A block as `pdftotext -bbox-layout` writes it. Lines are 12 points apart, and letters 5 points wide.
private func block(x: Int, y: Int, _ lines: String...) -> String {
    func area(_ left: Int, _ top: Int, _ letters: Int, _ height: Int) -> String {
        "xMin=\"\(left)\" yMin=\"\(top)\" xMax=\"\(left + 5 * letters)\" yMax=\"\(top + height)\""
    }
    var text = "<block \(area(x, y, lines.map(\.count).max() ?? 0, 12 * lines.count))>\n"
    for (number, line) in lines.enumerated() {
        text += "<line \(area(x, y + 12 * number, line.count, 10))>\n"
        var left = x
        for word in line.split(separator: " ") {
            text += "<word \(area(left, y + 12 * number, word.count, 10))>\(word)</word>\n"
            left += 5 * word.count + 5
        }
    }
    return text
}

private func page(_ blocks: String...) -> String {
    "<page width=\"600\" height=\"800\">\n" + blocks.joined() + "</page>\n"
}

private struct Converted {
    private(set) var html = ""
    private(set) var pages = (total: 0, withoutText: 0)

    init(_ input: String, isPDF: Bool = true) {
        let bytes = Array(input.utf8)
        let guarded = GuardedBytes(capacity: bytes.count + 1)
        (html, pages) = unsafe guarded.with(bytes, .beforeGuard) { data, count in
            let source = unsafe UnsafeBufferPointer(start: data, count: count)
            guard isPDF else {
                let anchors = MarkdownLinkScanner.anchors(of: unsafe source.span)
                return (String(decoding: anchors, as: UTF8.self), (0, 0))
            }
            let text = PDFText(layout: unsafe source.span)
            return (text.html, (text.pageCount, text.textlessPageCount))
        }
    }
}

struct DocumentTests {
    @Test(
        "wrapped PDF lines are joined, and only hyphens that split a word are removed",
        arguments: [
            ("take 10-", "15 ml", "take 10-15 ml"),
            ("take 10–", "15 ml", "take 10–15 ml"),
            ("the har-", "bour", "the harbour"),
            ("an anti-", "Roman", "an anti-Roman"),
            ("well-known, well-", "known", "well-known, well-known"),
            ("1. Cast off", "2. Row", "1. Cast off<br>2. Row"),
            (
                "The ferry leaves the north quay at dawn and", "calls",
                "The ferry leaves the north quay at dawn and calls"
            ),
        ])
    func linesOfAPDF(first: String, second: String, expected: String) {
        #expect(Converted(page(block(x: 50, y: 50, first, second))).html == "<p>" + expected)
    }

    @Test("a PDF table is read row by row")
    func aTableIsReadRowByRow() {
        let table = page(
            block(x: 50, y: 50, "Boat", "Gull", "Tern"), block(x: 200, y: 50, "Seats", "10"),
            block(x: 350, y: 50, "Fare", "4", "6"))
        #expect(
            Converted(table).html
                == "<table><tr><td>Boat<td>Seats<td>Fare<tr><td>Gull<td>10<td>4<tr><td>Tern<td><td>6</table>")
    }

    @Test("PDF conversion keeps a two-line table cell in one row")
    func aCellOfTwoLinesStaysInItsRow() {
        let table = page(
            block(x: 50, y: 50, "Gull"), block(x: 200, y: 50, "10"), block(x: 350, y: 50, "4"),
            block(x: 50, y: 64, "Arctic", "Tern"), block(x: 200, y: 70, "20"), block(x: 350, y: 70, "6"))
        #expect(Converted(table).html.hasSuffix("<tr><td>Arctic<br>Tern<td>20<td>6</table>"))
    }

    @Test("the text of two PDF columns is not interleaved")
    func columnsDoNotMix() {
        let line = "the boats that stayed too long lie on the mud"
        let paper = page(
            block(x: 310, y: 50, line, line, line, line), block(x: 50, y: 50, "Gull", "Tern"),
            block(x: 200, y: 50, "10", "20"))
        let paragraph = [line, line, line, line].joined(separator: " ")
        #expect(Converted(paper).html == "<table><tr><td>Gull<td>10<tr><td>Tern<td>20</table><p>" + paragraph)
    }

    @Test("PDF conversion reports the document's title and the number of pages without text")
    func theTitleAndEmptyPagesAreReported() {
        let pages = page(block(x: 50, y: 50, "Cover")) + page() + page()
        let document = Converted("<title>Fares</title>\n" + pages)
        #expect(document.html == "<title>Fares</title><p>Cover")
        #expect(document.pages.total == 3 && document.pages.withoutText == 2)
        #expect(Converted("<title>fares.docx</title>\n" + pages).html == "<p>Cover")
    }

    @Test(
        "a Markdown document yields its links, except those in code and comments",
        arguments: [
            ("- [a](/b): c [d](<e f> \"g\")", ["/b", "e f"]),
            ("[a](b_(c)) [![d](/image)](/e)", ["b_(c)", "/e"]),
            ("[a]: /b 'c'\n[^1]: note", ["/b"]),
            (
                "<https://e.org/a> or (https://e.org/b), https://e.org/c.",
                ["https://e.org/a", "https://e.org/b", "https://e.org/c"]
            ),
            ("[https://e.org/a](/b)", ["/b"]),
            ("`[a](/b)` \\[c](/d) <!-- [e](/f) -->\n```\n[g](/h)\n```\n[i\nj](/k)", ["/k"]),
        ])
    func linksOfMarkdown(markdown: String, targets: [String]) {
        #expect(Converted(markdown, isPDF: false).html == targets.map { "<a href=\"\($0)\"></a>" }.joined())
    }
}

import MocraFastPath
import TestSupport
import Testing

@testable import MocraConfiguration
@testable import MocraCore
@testable import MocraEngine
@testable import MocraExtraction

@Suite struct ExtractionLimitsTests {
    @Test(
        "Pagination warns at the default page limit, but not at an explicit one",
        arguments: ["", ", max = 10000"])
    func pageLimit(max: String) async throws {
        let text = """
            [[modules]]
            name = "m"
            start = "http://a.test/"
            nodes = [{ key = "n", fields = { id = "css:p" }, paginate = { page = "p"\(max) } }]
            """
        let modules = try DeclaredModule.read(try ConfigurationFile(name: "m.toml", .toml, Array(text.utf8)))
        let tester = try ModuleTester(modules[0])
        var request: Request = "http://a.test/?p=9999"
        request.notes[PaginationHistory.numberNote] = 9_999
        let before = try await tester.parse(try FixturePage("http://a.test/", html: "<p>a"), of: request)
        request = try #require(before.requests.first)
        let last = try await tester.parse(try FixturePage("http://a.test/", html: "<p>b"), of: request)
        #expect(last.requests.isEmpty && last.items.count == 1)
        #expect(last.warnings.map(\.severity) == (max.isEmpty ? [.limit] : []))
    }

    @Test(
        "costly CSS pseudo-classes match a list of 20,000 options within the extraction limits",
        arguments: ["select:has(.z) .a", ":nth-last-child(n of .a)", "option:not(:checked)"])
    func selectorsHandleLongLists(_ selector: String) throws {
        let page = "<select>" + String(repeating: "<option class=a>", count: 20_000) + "<option class=z>"
        #expect(HTMLDocument(page, url: try WebURL("http://a.test/")).css(selector).count == 20_000)
    }

    @Test("number, date and JSON conversion of random text gives a valid value or none")
    func randomTextIsConvertedOrReported() throws {
        var random = SeededRandom(seed: 1)
        let pieces = "1|0|12|234|2024|99999999999999999999|.|,| |'|-|/|:|$|k|pm|mar|٣|\u{301}|\"|\\|]|/*"
            .split(separator: "|")
        let pattern = try TextPattern("[0-9.]+")
        let reader = NumberReader(locale: nil, wantsInteger: false)
        for round in 0..<2_000 {
            let text = (0...round % 8).compactMap { _ in pieces.randomElement(using: &random) }.joined()
            for number in [reader.read(text), pattern.firstMatch(in: text).map { reader.read($0) }] {
                if let value = number?.value { #expect(Double(value) != nil, "\(text)") }
            }
            if let date = DateReader().read(text).value {
                #expect(DateReader().read("\(date)").value == date, "\(text)")
            }
            if let json = try? EmbeddedJSON.document("[\(text)]", faults: ExtractionFaults()) {
                #expect(json.root.kind == .array)
            }
        }
    }

    @Test("CSS and XPath find the same number of elements in randomly corrupted XML")
    func cssAndXPathAgreeOnDamagedXML() throws {
        var random = SeededRandom(seed: 2)
        let feed = """
            <!DOCTYPE feed [<!ENTITY e "<i>x</i>">]><feed xmlns="urn:a" xmlns:m='urn:m'><?p x?>
            <m:a m:k="1" xml:lang="de" id="">&e;<![CDATA[&e;]]></m:a><b xmlns=""><u:c/></b></feed>
            """
        for _ in 0..<500 {
            var bytes = Array(feed.utf8)
            for _ in 0..<3 {
                bytes.swapAt(
                    .random(in: bytes.indices, using: &random), .random(in: bytes.indices, using: &random))
            }
            let page = FixturePage(
                try WebURL("http://a.test/"), headers: [HeaderField("Content-Type", "text/xml")], body: bytes)
            let document = Response(page).document
            #expect(document.xpath("//* | //m:a | //b").count == document.css("*").count)
        }
    }
}

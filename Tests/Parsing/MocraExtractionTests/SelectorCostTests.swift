import MocraExtraction
import MocraFastPath
import Testing

/// On these tables, work that grows with the square of the rows would exceed the limits on steps.
@Suite("Selectors on long lists", .timeLimit(.minutes(5)))
struct SelectorCostTests {
    private static let rows = 20_000
    private static let table =
        "<h1>Teas</h1><table><tr><th>Id" + String(repeating: "<tr><td>1<td><a href=x>more</a>", count: rows)

    private func document() throws -> HTMLDocument {
        HTMLDocument(Self.table, url: try WebURL("http://a.test/"))
    }

    @Test(
        "XPath queries on a table of 20,000 rows stay within the selector engine's work limit",
        arguments: [
            "//tr//a/@href", "//td/..", "//td[1] | //tr/td[not(a)]", "//tr/following-sibling::tr",
            "//tr/following-sibling::tr[td][1]", "//tr/preceding-sibling::tr",
            "//tr[preceding::th[1] = 'Id']",
            "//tr[count(preceding-sibling::tr) > 0]", "//a[count(//a) > 1]", "//tr[following-sibling::tr/td]",
            "//a[ancestor::table[contains(., 'Id')]]", "//th/following::a", "//a[ancestor::table//th = 'Id']",
        ])
    func xpath(_ expression: String) throws { #expect(try document().xpath(expression).count == Self.rows) }

    @Test(
        "CSS selectors on a table of 20,000 rows stay within the selector engine's work limit",
        arguments: [
            "tr:first-child ~ tr", "tr:has(th) ~ tr ~ tr a, tr:nth-child(2) a", "tr:has(~ tr:last-child)",
            "tr:not(:has(~ .none)):has(a)", "table:has(tr:last-child) td:has(a)",
        ])
    func css(_ selector: String) throws { #expect(try document().css(selector).count == Self.rows) }

    @Test("a selector evaluated from each of 20,000 table rows stays within the work limit")
    func searchesFromEachRow() throws {
        let document = try document()
        let complete = document.css("tr:has(a)").count { row in
            row.xpath("//h1 | preceding-sibling::tr[th]").count == 2 && document.css("th").count == 1
                && row.css("table:has(tr:last-child) a").count == 1 && !document.regex("$").isEmpty
        }
        #expect(complete == Self.rows && document.fault == nil)
    }

    @Test("a JSONPath filter evaluates a root query once, not for each element of a large array")
    func aFilterEvaluatesAnAbsoluteQueryOnce() throws {
        let document = try JSONDocument("[" + String(repeating: "1,", count: Self.rows) + "2]")
        #expect(document.json("$[?@ < $[-1] && count($[*]) > 1]").count == Self.rows)
    }

    @Test("an XPath query with quadratic cost across rows fails as too costly")
    func quadraticWorkAcrossRowsFailsThePage() throws {
        let document = try document()
        let expression = "following-sibling::tr[last()]"
        #expect(document.css("tr").xpath(expression).count == 1)
        #expect(document.fault == .tooCostly(selector: expression))
    }
}

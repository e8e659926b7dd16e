import MocraFastPath
import Testing

@testable import MocraEngine

@Suite("Numbers and dates that depend on a page's markup")
struct PageLanguageTests {
    private func value(_ field: String, _ page: String, headers: [HeaderField] = []) async throws -> String {
        // Without the second field, an item whose value is null would be dropped.
        let step = "fields = { f = { \(field) }, n = 'xpath:1' }"
        let item = try #require(await parseDeclared(step, page, headers: headers).items.first)
        return String(item.dropFirst(#"{"f":"#.count).dropLast(#","n":"1"}"#.count))
    }

    @Test(
        "a page's language decides only the ambiguous values of its visible text",
        arguments: [
            ("de", "<p>1.299", "css = 'p', type = 'float'", "1299.0"),
            ("de-AT", "<p>2.450 €", "css = 'p::text', type = 'int'", "2450"),
            ("DE_xx", "<p>1,299 €", "xpath = '//p', type = 'float'", "1.299"),
            ("de", "<p>Nur 1.299 Euro", "css = 'p >> regex:[0-9.]+', type = 'float'", "1299.0"),
            ("de", "<p>1.299 Stück", "css = 'p', match = '[0-9]+', type = 'int'", "1299"),
            ("de", "<p>1.299<p>12,50", "css = 'p', type = 'list', of = 'float'", "[1299.0,12.5]"),
            ("fr", "<p>01/02/2024", "css = 'p', type = 'time'", #""2024-02-01T00:00:00.000Z""#),
            ("en", "<div lang=de><p>1.299", "css = 'p', type = 'float'", "1299.0"),
            ("de", "<p lang=en>1.299", "css = 'p', type = 'float'", "1.299"),
            ("en-US", "<p>01/02/2024", "css = 'p', type = 'time'", "null"),
            ("{{lang}}", "<p>1.299", "css = 'p', type = 'float'", "1.299"),
            ("de", "<p>1.299", "css = 'p', type = 'float', locale = 'en'", "1.299"),
            (
                "de", "<p>0.125<p>19.99<p>$1,299", "css = 'p', type = 'list', of = 'float'",
                "[0.125,19.99,1299.0]"
            ),
            ("de", "<p> 1.299", "xpath = 'normalize-space(//p[@a = /b or 1])', type = 'float'", "1299.0"),
            ("de", "<p>1,299", #"xpath = 'translate(//p, ",", ".")', type = 'float'"#, "1.299"),
            ("de", "<p title=1.299>x", "xpath = 'string(//p[. != 0]/@title)', type = 'float'", "1.299"),
            ("de", "<p>1,234", "css = 'p', type = 'int'", "1234"),
            ("de", "<p>12/25/24", "css = 'p', type = 'time'", #""2024-12-25T00:00:00.000Z""#),
            ("de", "<p title=1.299>", "css = 'p::attr(title)', type = 'float'", "1.299"),
            ("de", "<p hidden>1.299", "css = 'p', type = 'float'", "1.299"),
            ("de", "<script>1.299</script>", "css = 'script::text', type = 'float'", "1.299"),
            ("de", "<script>a = 1.299</script>", "regex = 'a = ([0-9.]+)', type = 'float'", "1.299"),
            ("de", #"<p>{"a": "1.299"}"#, "css = 'p >> json:$.a', type = 'float'", "1.299"),
        ])
    func language(_ tag: String, _ body: String, _ field: String, _ expected: String) async throws {
        #expect(try await value(field, "<html lang='\(tag)'>" + body) == expected)
    }

    @Test("Content-Language counts if it names one language and the page has no lang attribute")
    func contentLanguage() async throws {
        let field = "css = 'p', type = 'float'"
        let header = { [HeaderField("Content-Language", $0)] }
        #expect(try await value(field, "<p>1.299", headers: header("de")) == "1299.0")
        #expect(try await value(field, "<p>1.299", headers: header("de, en")) == "1.299")
        #expect(try await value(field, "<html lang=en><p>1.299", headers: header("de")) == "1.299")
        #expect(try await value(field, "<meta http-equiv=Content-Language content=de><p>1.299") == "1299.0")
    }

    @Test(
        "digits in adjacent elements give the price if the cents are marked, and otherwise null",
        arguments: [
            ("$<span>19</span><span class=cents>99</span>", "", "19.99"),
            ("1.299<i class='priceFraction'><b>95</b></i> EUR", "", "1299.95"),
            ("$1,299<small>00</small>.", "", "1299.0"),
            ("<s>$29<sup>99</sup></s> now $19<sup>99</sup>", ", match = 'now (.*)'", "19.99"),
            ("$<span>19</span><span>99</span>", "", "null"),
            ("$<span>19</span><span class='center recent'>99</span>", "", "null"),
            ("$<b>1,299</b><b>99</b>", ", match = '[0-9]+'", "null"),
            ("$<b>1</b><b>9</b><sup>99</sup>", "", "null"),
            ("10<sup>12</sup>", "", "null"),
            (String(repeating: "<i></i>", count: 100) + "$19<b>99</b>", "", "null"),
            ("$<b>19</b><b>.99</b>", "", "19.99"),
            ("$1<!-- -->299", "", "1299.0"),
            ("<div>1</div><div>299</div>", "", "1299.0"),
            ("<b>1</b><b>2</b> for $5", ", match = 'for (.*)'", "5.0"),
        ])
    func splitDigits(_ price: String, _ options: String, _ expected: String) async throws {
        #expect(try await value("css = 'main', type = 'float'" + options, "<main>" + price) == expected)
    }

    @Test(
        "split digits are not joined for an integer or in a chain",
        arguments: [
            "css = 'p', type = 'int'", "xpath = 'string(//p)', type = 'float'",
            "css = 'p >> regex:[0-9]+', type = 'float'",
        ])
    func splitDigitsElsewhere(_ field: String) async throws {
        #expect(try await value(field, "<p>$19<sup>99</sup>") == "null")
    }
}

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Numbers and dates that depend on a page's markup")
struct PageLanguageTests {
    private func value(_ field: String, _ page: String, headers: [HeaderField] = []) async throws -> String {
        // Without the second field, an item whose value is null would be dropped.
        let step = "fields = { f = { \(field) }, n = 'xpath:1' }"
        let item = try #require(await parseDeclared(step, page, headers: headers).items.first)
        return String(item.dropFirst(#"{"f":"#.count).dropLast(#","n":"1"}"#.count))
    }

    /// The texts, which "|" separates, as the values of one field.
    private func list(of type: String, _ tag: String, _ texts: String) async throws -> String {
        let cells = texts.split(separator: "|").map { $0.hasPrefix("<") ? String($0) : "<p>\($0)" }
        return try await value(
            "css = 'p', type = 'list', of = '\(type)'", "<html lang='\(tag)'>" + cells.joined())
    }

    @Test(
        "a page's language decides only the ambiguous values of its visible text",
        arguments: [
            ("de", "<p>1.299", "css = 'p', type = 'float'", "1299.0"),
            ("de-AT", "<p>2.450 €", "css = 'p::text', type = 'int'", "2450"),
            ("DE_xx", "<p>1.299 €", "xpath = '//p', type = 'float'", "1299.0"),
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
            ("", "<p>12.000", "css = 'p', type = 'int'", "12000"),
            ("de", "<p title=12.000>", "css = 'p::attr(title)', type = 'int'", "12"),
            ("it", "<p>1.859 €/l", "css = 'p', match = '[0-9.]+', type = 'float'", "null"),
            ("fa", "<p>1402/12/15", "css = 'p', type = 'time', format = '%Y/%m/%d'", "null"),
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

    @Test(
        "one mark before three digits is decided by the field's values, the currency or the language",
        arguments: [
            ("fr", "0.856|1.085|161.25", "0.856,1.085,161.25"),
            ("de", "1.085|0.856", "1.085,0.856"),
            ("de", "1.299 €|4.5", "null,4.5"),
            ("", "1.299|12,50 €", "1299.0,12.5"),
            ("en", "1,299 EUR|1,250,000 EUR", "1299.0,1250000.0"),
            ("it", "1,859 €/l|1,79 €/l", "1.859,1.79"),
            ("de", "1.299|12,50|19.99", "null,12.5,19.99"),
            ("de", "1.299|1.2k", "1299.0,1200.0"),
            ("de", "1.299|<p lang=en>19.99", "1299.0,19.99"),
            ("vi", "568,000 VND|150,000₫|150.000đ/kg", "568000.0,150000.0,150000.0"),
            ("id", "Rp 15,000|Rp. 15.000", "15000.0,15000.0"),
            ("", "151.235 JPY|150.25 JPY", "null,150.25"),
            ("ja", "151.235円|1,299円", "null,1299.0"),
            ("fr", "1.085|1,085|7", "null,null,7.0"),
            ("de", "1,299 €|1.299 € inkl. MwSt.|€ 1.299 netto", "null,1299.0,1299.0"),
            ("it", "1.859 €/l|1.859 € al litro|€/l 1.859|1.859 €", "null,null,null,1859.0"),
            ("de", "1.250 kg|3.125 %|52.231°|12.500 KWD|1.299 Euro", "null,null,null,null,1299.0"),
            ("es", "MX$12,999|S/ 1,299|1.299|1.299 MXN|1.299 €", "null,null,null,null,1299.0"),
            ("es-PE", "S/ 1,299|85,000 km", "1299.0,null"),
            ("en-US", "1,299|1.299|$1,299", "null,1.299,1299.0"),
            ("en-DE", "1.299|7", "null,7.0"),
            ("ar", "١٫٢٣٤", "1.234"),
        ])
    func oneMark(_ tag: String, _ texts: String, _ expected: String) async throws {
        #expect(try await list(of: "float", tag, texts) == "[\(expected)]")
    }

    @Test(
        "a multiplier is applied or makes the value null",
        arguments: [
            ("nl", "12 duizend|12 duizenden|12 fietsen", "12000,null,12"),
            ("pl", "12 tysięcy|2,5 mld zł", "12000,null"),
            ("vi", "12 N|12 ngày", "null,12"),
            ("es", "12 mil millones|12 mil m²|3 millones de euros", "12000000000,null,3000000"),
            ("de", "2 Billion|2 Mio. €", "null,2000000"),
            ("id", "$2M|2 juta", "null,2000000"),
            ("fr", "500 g|500 G", "500,null"),
            ("th", "12 ล้านบาท|12 บาท", "null,12"),
            ("sw", "elfu 12|watu 12", "null,12"),
            ("en", "12 duizend|3 thousand million|2 L|3 million users", "null,null,2,3000000"),
            ("en-IN", "2 L|2 lakh", "null,200000"),
        ])
    func multipliers(_ tag: String, _ texts: String, _ expected: String) async throws {
        #expect(try await list(of: "int", tag, texts) == "[\(expected)]")
    }

    @Test(
        "the page's language names the months, and another calendar's year is null",
        arguments: [
            ("pl", "5 listopada 2024", "2024-11-05"), ("hr", "5. listopada 2024.", "2024-10-05"),
            ("", "5 listopada 2024", nil), ("de", "31.02.24", nil),
            ("fa", "۱۴۰۲/۱۲/۱۵", nil), ("fa", "1402-12-15", nil), ("fa", "02/12/15", nil),
            ("fa", "2024/03/25", "2024-03-25"), ("en", "۱۴۰۲-۱۲-۱۵", nil), ("ar", "24/8/1445", nil),
            ("th", "5/3/67", nil), ("th", "5 มีนาคม 67", nil), ("th", "5 มีนาคม 2024", "2024-03-05"),
            ("", "2567-03-05", nil), ("ne", "2080/11/22", nil), ("ja", "H30/3/5", nil),
            ("", "1492-10-12", "1492-10-12"), ("de", "12. Oktober 1492", "1492-10-12"),
        ] as [(String, String, String?)])
    func dates(_ tag: String, _ text: String, _ day: String?) async throws {
        let date = try await value("css = 'p', type = 'time'", "<html lang='\(tag)'><p>" + text)
        #expect(date == day.map { "\"\($0)T00:00:00.000Z\"" } ?? "null")
    }

    @Test("the items of a page decide each other's values, field by field")
    func evidenceAcrossItems() async throws {
        let step =
            """
            each = 'css:li'
            fields = { a = { css = 'b', type = 'float' }, c = { css = 'i', type = 'float' } }
            """
        let page = "<html lang=de><li><b>1.085</b><i>1.085</i><li><b>0.85</b><i>0,85</i>"
        let items = try await parseDeclared(step, page).items
        #expect(items == [#"{"a":1.085,"c":1085.0}"#, #"{"a":0.85,"c":0.85}"#])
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

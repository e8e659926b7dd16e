import Foundation
import TestSupport
import Testing

@Suite("Numbers and dates in declared fields", .sharesMachine)
struct FieldConversionTests {
    /// Each row has the page's text, the value, and the code of the warning if there is one.
    private static let tables: [(String, String)] = [
        (
            "type = 'float'",
            """
            $1,299.50 | 1299.5
            1.234,56 € | 1234.56
            1&#8239;234,5 zł | 1234.5
            CHF 1’299.05 | 1299.05
            Rs.12,34,567.5 | 1234567.5
            −$.5 | -0.5
            ١٢٫٥ | 12.5
            0,125 kg | 0.125
            1.5e-1 | 0.15
            1.234 | 1.234 | ambiguous_decimal
            1,234 | null | ambiguous_value
            1.234 € | null | ambiguous_value
            $10 - $20 | null | conversion_failed
            1,23,4 | null | conversion_failed
            ($5.50) | null | conversion_failed
            (1,234.00) | null | conversion_failed
            5.00- EUR | null | conversion_failed
            $5 B&B | null | conversion_failed
            $19<sup>99</sup> | 19.99
            1.299<sup>95</sup> € | 1299.95
            <b>1</b><b>2.5</b> | null | ambiguous_value
            S/.25.5 | 25.5
            $1.2T | null | conversion_failed
            5 MEUR | null | conversion_failed
            (USD 5.00) | null | conversion_failed
            1½ | null | conversion_failed
            Call us | null | conversion_failed
            """
        ),
        (
            "type = 'int'",
            """
            In stock (22 available) | 22
            1,234 reviews | 1234
            1.234.567,- | 1234567
            1.299,- € | 1299
            1.1k | 1100
            $2.5M | 2500000
            1.2万円 | 12000
            85 m² | 85
            9,007,199,254,740,993.00 | 9007199254740993
            18K | null | conversion_failed
            3 milioni | null | conversion_failed
            A4 | null | conversion_failed
            4.5 | null | conversion_failed
            """
        ),
        ("type = 'float', locale = 'de'", "1,234 | 1.234\n19.99 | 19.99"),
        ("type = 'int', locale = 'pt_BR'", "R$ 1.234 | 1234"),
        ("type = 'float', locale = 'en'", "1.234 | 1.234"),
        (
            "type = 'float', match = '[0-9.]+'",
            "$1,299.50 | 1299.5\n12,5 € | 12.5\n1 299,5 € | 1299.5\n48.13,11.57 | 48.13\nSold out | null"
        ),
        ("type = 'int', match = '[0-9]+'", "$12.50 | 12\n£1,299 | 1299\n100,200 | 100 | partial_number"),
        ("type = 'float', match = '[0-9.]+'", "$1 299.5 | 1299.5\n1,299 EUR | null | ambiguous_value"),
        ("type = 'float', match = '[0-9.]+'", "-5.2 | 5.2 | partial_number\n$2.5M | 2.5 | partial_number"),
        ("type = 'int', match = '[0-9]+'", "12 duizend | 12 | partial_number\n5 m | 5\n3 12 | 3"),
        ("type = 'int', match = '([0-9]+),'", "$1,299 | 1"),
        ("type = 'bool', default = false", "Yes | true\nperhaps | false | conversion_failed"),
        (
            "type = 'time'",
            """
            Posted March 5th, 2024 at 2:30 p.m. EST | 2024-03-05T19:30
            5 Mar 2024 10:00 PM | 2024-03-05T22:00
            Tue, 05 Mar 2024 10:00:00 CET | 2024-03-05T09:00
            Sunday, 06-Nov-94 08:49:00 GMT | 1994-11-06T08:49
            7 Sep 02 00:00 -0130 | 2002-09-07T01:30
            Tue Mar 05 2024 10:00:00 GMT+0100 (Central European Time) | 2024-03-05T09:00
            5. März 2024, 14.30 Uhr | 2024-03-05T14:30
            mar. 2 avril 2024 à 9h05 | 2024-04-02T09:05
            5 марта 2024 г. | 2024-03-05T00:00
            5 marraskuuta 2024 | 2024-11-05T00:00
            2024年3月5日 下午3:20 | 2024-03-05T15:20
            25/12/2024 | 2024-12-25T00:00
            12/25/2024 12am | 2024-12-25T00:00
            20240305T101500Z | 2024-03-05T10:15
            PM 3:00 5 Mar 2024 | 2024-03-05T15:00
            Mar 5, 2024 10:00 -05:00 | 2024-03-05T15:00
            Tues, 5 Mar 24 1:2:0 GMT | 2024-03-05T01:02
            2024-03-05+01:00 | null | conversion_failed
            5 Mar 2024 noon | null | conversion_failed
            March 5, 2024 (PST) 9:00 am | 2024-03-05T17:00
            2024年3月5日 中午1:30 | 2024-03-05T13:30
            平成30年3月5日 | null | conversion_failed
            25/12/2567 | null | conversion_failed
            北京时间2024年3月5日 10:00 | null | conversion_failed
            1709632800 | 2024-03-05T10:00
            01/02/2024 | null | ambiguous_value
            31/02/2024 | null | conversion_failed
            March 5-12 | null | conversion_failed
            3 days ago | null | conversion_failed
            5 Mar 2024 10:00 IST | null | conversion_failed
            5 Mar 2024 10:00-12:00 | null | conversion_failed
            """
        ),
        ("type = 'time', locale = 'en-US'", "01/02/2024 | 2024-01-02T00:00"),
        ("type = 'time', locale = 'en-GB'", "01/02/24 | 2024-02-01T00:00"),
        ("type = 'time', locale = 'en'", "01/02/2024 | null | ambiguous_value"),
        (
            "type = 'time', format = '%d/%m/%Y %I.%M %p'",
            "01/02/2024 1.05 PM | 2024-02-01T13:05\n2024-02-01 | null | conversion_failed"
        ),
    ]

    @Test(
        "an extracted value is converted to its field's type, or the failed conversion is reported",
        arguments: tables)
    func converts(options: String, table: String) async throws {
        let rows = ModuleRun.rows(table)
        let page = rows.map { "<p>\($0[0])</p>" }.joined()
        let fields = rows.indices.map { "css = 'p:nth-child(\($0 + 1))', \(options)" } + ["css = 'p'"]
        let run = try await ModuleRun(ModuleRun.fields(fields)) { _ in page }
        for (index, row) in rows.enumerated() {
            #expect(
                run.field(index) == (row[1].contains("T") ? "\"\(row[1]):00.000Z\"" : row[1]), "\(row[0])")
            let isReported = run.messages.contains("\(row.count > 2 ? row[2] : "") m/n/f\(index) ")
            #expect(isReported == (row.count > 2), "\(row[0])")
        }
    }

    @Test("a module's locale applies to numbers parsed from text, but not to JSON or XPath numbers")
    func moduleLocale() async throws {
        let fields = [
            "json = '$.a', type = 'float'", "json = '$.b', type = 'int'", "xpath = '9 div 8', type = 'float'",
        ]
        let run = try await ModuleRun(ModuleRun.fields(fields), module: "locale = 'de'") { _ in
            #"{"a": 1.234, "b": "1.234"}"#
        }
        #expect(run.items == [#"{"f0":1.234,"f1":1234,"f2":1.125}"#])
    }

    @Test(
        "Failed field conversions are counted, and invalid field options are refused",
        arguments: [
            ("type = 'list', of = 'int'", "conversion_failed m/n/f0 (2)"),
            ("type = 'int', required = true", "could not be converted to int"),
            ("type = 'int', locale = 'en-UK'", "a language tag"),
            ("type = 'time', format = 'dd/MM'", "strptime"),
            ("locale = 'de'", "requires the type"),
        ])
    func reports(options: String, message: String) async throws {
        let run = try await ModuleRun(ModuleRun.fields(["css = 'p', " + options])) { _ in "<p>n/a<p>1<p>none"
        }
        #expect(run.messages.contains(message))
    }

    @Test("a YAML module keeps values such as 01234 as written, and reads files saved on Windows")
    func savedFiles() async throws {
        let origin = try ScriptedOrigin { .html("<p>\($0.head)\(String(decoding: $0.body, as: UTF8.self))") }
        let directory = try TemporaryDirectory()
        _ = try directory.write(
            "seeds.csv", "\u{FEFF}name,url\r\nA,\(origin.url("/a"))\r\nB,\(origin.url("/b"))\r\n")
        try FileManager.default.createDirectory(
            atPath: directory.file("secrets"), withIntermediateDirectories: true)
        _ = try directory.write("secrets/token", "\u{FEFF}# staging\r\nabc\r\n")
        let path = try directory.write(
            "m.YAML",
            """
            modules:
              - name: m
                start: {from: seeds.csv}
                headers: {X-Version: 1.10, X-Token: "{{secret.token}}"}
                nodes:
                  - key: page
                    request: {json: {zip: 01234, all: no, size: 5}}
                    fields:
                      echo: css:p
                      text: {css: b, default: no}
                      flag: {css: b, type: bool, default: no}
            """)
        let result = try await Mocra.run(["crawl", "--module", path] + ModuleRun.flags)
        #expect(result.standardError.contains("m.YAML:7: no is sent as false"))
        for part in [
            "POST /a ", "POST /b ", ": 1.10 ", ": abc ", #"\"01234\",\"all\":false,\"size\":5"#,
            #""no","flag":false"#,
        ] {
            #expect(result.standardOutput.contains(part), "\(result.standardError)")
        }
    }
}

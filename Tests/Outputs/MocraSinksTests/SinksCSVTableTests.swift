// Items as CSV rows: the choice of columns, cell formats, and fields that have no column.
import TestSupport
import Testing

@testable import MocraSinks

@Suite("Sinks: tables")
struct SinksCSVTableTests {
    private func table(_ columns: CSVColumns, _ lines: String...) throws -> String {
        var table = CSVTable(columns)
        var rows = try table.rows(Array((lines.joined(separator: "\n") + "\n").utf8))
        rows += try table.decide()
        return String(decoding: (table.header ?? []) + rows, as: UTF8.self)
            .replacingOccurrences("\r\n", "|")
    }

    @Test(
        "each JSON value becomes a correctly quoted CSV cell",
        arguments: [
            (#"{"a":"x"}"#, "x"), (#"{"a":""}"#, "\"\""), (#"{"a":null}"#, ""), ("{}", ""),
            (#"{"a":12.50}"#, "12.50"), (#"{"a":true}"#, "true"), (#"{"a" : -1e5 }"#, "-1e5"),
            (#"{"a":"1,5"}"#, "\"1,5\""), (#"{"a":"say \"x\""}"#, "\"say \"\"x\"\"\""),
            (#"{"a":"x\ny"}"#, "\"x\ny\""), (#"{"a":" x"}"#, "\" x\""), (#"{"a":"=1+1"}"#, "'=1+1"),
            (#"{"a":"\u00fc\ud83d\ude00\ud83d"}"#, "ü\u{1F600}\u{FFFD}"), (#"{"a":"\\\/\t"}"#, "\"\\/\t\""),
            (#"{"a":[1,"]",{"b":"}"}]}"#, "\"[1,\"\"]\"\",{\"\"b\"\":\"\"}\"\"}]\""),
            (#"{"\u0061":"x"}"#, "x"),
        ])
    func cell(line: String, cell: String) throws {
        #expect(try table(.only(["a", "b"]), line) == "a,b|\(cell),|")
        #expect(try table(.atLeast(["a"]), line) == "a,_other|\(cell),|")
    }

    @Test func `extra fields go in the last CSV column, unless columns are configured`() throws {
        let (one, two) = (#"{"a":1,"b":2}"#, #"{"c":"x","a":3,"a":4}"#)
        #expect(try table(.only(["b", "a"]), one, two) == "b,a|2,1|,3|")
        #expect(
            try table(.atLeast(["b"]), one, two)
                == #"b,_other|2,"{""a"":1}"|,"{""c"":""x"",""a"":3,""a"":4}"|"#)
        #expect(try table(.ofFirstItems, one, two) == #"a,b,c,_other|1,2,,|3,,x,"{""a"":4}"|"#)
        #expect(try table(.ofFirstItems, "{}") == #"_other|""|"#)
    }

    @Test func `CSV output takes its columns from the fields of the first hundred items`() throws {
        var table = CSVTable(.ofFirstItems)
        for number in 0..<99 { #expect(try table.rows(Array("{\"f\(number % 3)\":1}\n".utf8)) == []) }
        #expect(table.header == nil)
        #expect(try table.rows(Array("{\"last\":1}\n".utf8)).count { $0 == 10 } == 100)
        #expect(table.names == ["f0", "f1", "f2", "last"])
        #expect(
            String(decoding: try table.rows(Array("{\"late\":1}\n".utf8)), as: UTF8.self)
                == ",,,,\"{\"\"late\"\":1}\"\r\n")
    }

    @Test func `an empty CSV row is not written as a blank line`() throws {
        #expect(try table(.only(["a"]), "{}", #"{"a":null}"#) == #"a|""|""|"#)
    }

    @Test(arguments: [
        "[]", "1", "\"x\"", "", "{", "{\"a\"}", "{\"a\":}", "{\"a\":1", "{\"a\":1}x", "{\"a\":\"", "{,}",
    ])
    func `CSV refuses an item that is not an object`(line: String) {
        #expect(throws: CSVTable.Fault.self) { try table(.atLeast(["a"]), line) }
    }

    @Test func `a CSV header is parsed back into its columns`() throws {
        let names = ["plain", "a,b", "say \"x\"", "two\nlines", "", "ü"]
        let header = try #require(CSVTable(.only(names)).header)
        #expect(CSVTable.fields(ofFirstRow: header + Array("more".utf8)) == names)
        for length in 0..<header.count { #expect(CSVTable.fields(ofFirstRow: header[..<length]) == nil) }
    }
}

extension String {
    fileprivate func replacingOccurrences(_ old: String, _ new: String) -> String {
        split(separator: old, omittingEmptySubsequences: false).joined(separator: new)
    }
}

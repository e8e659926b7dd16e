import Testing

@testable import MocraSinks

@Suite("Sinks: formulas in tables")
struct FormulaEscapingTests {
    @Test(
        "text that a spreadsheet cannot evaluate is unchanged",
        arguments: [
            "+49 30 1234567", "+1 (555) 010-0100", "+44 (0)20 7946 0958", "+49 30/123 45-67", "+(49) 30 123",
            "+1 555 0100 x12", "+1.555.010.0100", "-20%", "-20 % off", "-5 °C", "-5kg", "-3 km/h", "-12 m²",
            "-$5.00", "-1.299,00 €", "-5.20", "-1e5", "-", "--", "+/-", "a=b", "+7 495 123-45-67",
        ])
    func harmless(text: String) { #expect(!FormulaEscaping.formulas.applies(to: Array(text.utf8))) }

    @Test(
        "a call, a reference or arithmetic is escaped",
        arguments: [
            "=1", " =1", "@x", "\t1", "\r1", "+SUM(A1:A9)", "-2+3+SUM(A1)", "+1-800-555-0100", "-2+3",
            "- 2 * 3",
            "-5%+3", "-1E5+2", "--5", "+(1)+(2)", "-A1", "-$A$1", "- item one", "+1 2+A1", "+1 2+sum (3)",
            "-1:2 3:4", "-2+3+cmd|' /C calc'!A0", "+1 2|x", "+1 x!A1", "+1&\"a\"", "-2^8", "+1 2,=3",
            "+1 2;+x",
            "+1 2\n+3", "+1 2＋3", "-1+name", "+1 2+_x",
        ])
    func formula(text: String) { #expect(FormulaEscaping.formulas.applies(to: Array(text.utf8))) }

    @Test("a file that was begun with all signed text escaped continues that way")
    func storedRule() throws {
        var table = CSVTable(.only(["+1 a"]))
        table.escaping = try #require(FormulaEscaping(rawValue: 1))
        try table.adopt(firstRowOf: Array("'+1 a\r\n".utf8))
        #expect(try table.rows(Array("{\"+1 a\":\"-20%\"}\n".utf8)) == Array("'-20%\r\n".utf8))
    }

    @Test("a table with tabs keeps the commas of an existing file")
    func storedSeparator() throws {
        var table = CSVTable(.only(["a", "b"]), separator: .tab)
        let line = Array("{\"a\":\"1,2\",\"b\":3}\n".utf8)
        #expect(try table.rows(line) == Array("1,2\t3\n".utf8))
        try table.adopt(firstRowOf: Array("a,b\r\n".utf8))
        #expect(try table.rows(line) == Array("\"1,2\",3\r\n".utf8))
    }
}

import TestSupport
import Testing

@Suite("mocra shell", .sharesMachine)
struct ShellTests {
    private static func origin() throws -> ScriptedOrigin {
        let page = """
            <h1>Größe</h1><p>\u{1B}[2J</p><ul><li><b class=md:price>7 €</b><li><b class=md:price>9 €</b></ul>
            <img alt="Green tea"><script id=data type=application/json>{"stock": [{"sku": "T-1"}]}</script>
            """
        return try ScriptedOrigin { _ in
            .response(headers: [("Content-Type", "text/html; charset=utf-8")], body: Array(page.utf8))
        }
    }

    @Test(
        "each mocra shell command prints its result",
        arguments: [
            ("css:h1", "Größe"), ("price[]=css:b::text", "7 €\n9 €"), ("css:script >> json:$..sku", "T-1"),
            ("xpath://h1\nhtml", "Größe\n<h1>Größe</h1>"), ("html img", #"<img alt="Green tea">"#),
            ("suggest 9 €", "css:ul > li:nth-of-type(2) > b\ncss:b.md\\:price\t(match 2 of 2)"),
            ("suggest green tea", "css:img::attr(alt)"),
            ("suggest T-1", "css:#data >> json:$['stock'][0]['sku']"),
        ])
    func command(_ input: String, _ output: String) async throws {
        let origin = try Self.origin()
        let result = try await Mocra.run(["shell", origin.url("/"), "--allow-private"], input: .text(input))
        expectEnded(result, ExitCode.done)
        #expect(result.standardOutput == output + "\n")
        withExtendedLifetime(origin) {}
    }

    @Test("mocra shell has line editing and history on a terminal")
    func editsLinesAndRemembersThem() async throws {
        let origin = try Self.origin()
        let script = TestData.packageRoot + "/Tests/Commands/IntegrationTests/support/shell_terminal.py"
        let result = try await run("/usr/bin/env", ["python3", script, try Mocra.binary(), origin.url("/")])
        #expect(result.ending == .exited(0), "\(result.standardError)")
        withExtendedLifetime(origin) {}
    }
}

import MocraFastPath
import TestSupport
import Testing

@testable import MocraConfiguration
@testable import MocraModel
@testable import MocraSinks

@Suite("Connection strings, proxy lists and YAML, as users' tools save them")
struct SettingsFilesTests {
    @Test("a Postgres connection file may have several lines and comments, but no unknown key")
    func multilineDSN() throws {
        let folder = try TemporaryDirectory()
        let path = try folder.write("a", "host=h\nuser=u # crawler\npassword='a #b'\nsslmode=require\n")
        let expected = ["host": "h", "user": "u", "password": "a #b", "sslmode": "require"]
        #expect(try PostgresDSN(path: path).parameters == expected)
        try folder.write("a", "host=h\nusr=u\nsslmode=require\n")
        #expect(throws: TextFileError.self) { try PostgresDSN(path: path) }
    }

    @Test("a proxy list may have a byte order mark, comments, a heading and CR line ends")
    func proxyLists() throws {
        let text = "\u{FEFF}a.test:1 # old.test:2\r# c.test:3\rProxy list\rb.test:4:me:p@ss\r"
        let file = try TextFile(Array(text.utf8), name: "list.txt")
        let proxies = ProxyDeclaration.proxies(in: file, isTrusted: false)
        #expect(proxies.map { "\($0) \($0.password)" } == ["http://a.test:1 ", "http://b.test:4 p@ss"])
    }

    @Test(
        "YAML values that look like numbers or Booleans stay text where text is expected",
        arguments: ["no", "01234", "1.10", "0x1F", "12:30", "1_000", "9:9:9:9:9:9:9:9:9:9:9:9:9"])
    func yamlScalars(text: String) throws {
        let folder = try TemporaryDirectory()
        let yaml = "api:\n  api_key: \(text)\npoliteness:\n  delay_ms: 0250\n  adaptive: no\n"
        var layers = ConfigurationLayers()
        layers.read(file: try folder.write("a.YML", yaml + "sinks:\n- type: postgres\n  table: \(text)\n"))
        let configuration = try layers.finish()
        #expect(configuration.api.apiKey == text && layers.sinks.first?.table == text)
        #expect(configuration.politeness.delayMs == 250 && !configuration.politeness.adaptive)
    }
}

// Built by scripts/check-consumer: renders a directory listing, and reads a value that a script computed.
import Foundation
import MocraBrowser
import MocraEngine

struct Rendered: Spider {
    static let name = "rendered"

    var start: [Request] {
        var request = Request(stringLiteral: CommandLine.arguments[1] + "_static/")
        request.render = RenderOptions(actions: [.evaluate("return location.pathname", as: "path")])
        return [request]
    }

    func parse(_ page: borrowing Response, into output: inout Output<[String: String?]>) throws {
        try output.emit(["path": page.rendering?.values["path"]?.text])
    }
}

var layers = ConfigurationLayers()
try layers.registry.register(.browser)
layers.read(environment: ["MOCRA_DOWNLOAD_CONFIG__ADDRESS_POLICY": "any"])
let engine = try Engine(configuration: layers.finish())
try engine.register(Rendered())
try engine.useDownloaders(of: layers)
try engine.add(JSONLinesSink(path: "rendered.jsonl"))
let summary = try await engine.run()
let items = try String(contentsOfFile: "rendered.jsonl", encoding: .utf8)
precondition(items.contains(#""path":"/_static/""#), items + summary.text())

// Built by scripts/check-consumer: writes a page's title to a Parquet file.
import Foundation
import MocraConnectors
import MocraEngine

struct Titles: Spider {
    static let name = "titles"
    var start: [Request] { [Request(stringLiteral: CommandLine.arguments[1])] }

    func parse(_ page: borrowing Response, into output: inout Output<[String: String?]>) throws {
        try output.emit(["title": page.title])
    }
}

var layers = ConfigurationLayers()
for type in SinkType.connectors { try layers.registry.register(type) }
layers.read(environment: ["MOCRA_DOWNLOAD_CONFIG__ADDRESS_POLICY": "any"])
let engine = try Engine(configuration: layers.finish())
try engine.register(Titles())
try engine.add(layers.registry.openSink("titles.parquet"))
let summary = try await engine.run()
let file = try Data(contentsOf: URL(filePath: "titles.parquet"))
precondition(summary.items == 1 && file.suffix(4) == Data("PAR1".utf8), summary.text())

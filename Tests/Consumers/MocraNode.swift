// Built by scripts/check-consumer: starts a node, waits until it is ready and stops it.
import Foundation
import MocraEngine
import MocraNode

struct Titles: Spider {
    static let name = "titles"
    var start: [Request] { [Request(stringLiteral: CommandLine.arguments[1])] }

    func parse(_ page: borrowing Response, into output: inout Output<[String: String?]>) throws {
        try output.emit(["title": page.title])
    }
}

var layers = ConfigurationLayers()
layers.read(environment: ["MOCRA_NAME": "consumer", "MOCRA_API__PORT": "0", "MOCRA_API__API_KEY": "test-key"])
let node = try NodeService(layers, modules: [NodeModule(Titles())])
let running = Task { try await node.run() }
let isReady = await node.isReady()
node.stop()
try await running.value
precondition(isReady)

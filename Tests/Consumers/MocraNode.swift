// Built by scripts/check-consumer: runs a node whose items go to a type of sink that this program registers.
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

struct Tally: SinkFactory, Sink {
    let label: String
    let lines: AsyncStream<String>.Continuation

    func makeSink(for context: SinkContext) -> any Sink { self }
    func write(_ items: ItemBatch) { lines.yield("\(label) \(items.count)") }
    func close() { lines.finish() }
}

let (lines, continuation) = AsyncStream.makeStream(of: String.self)
var layers = ConfigurationLayers()
try layers.registry.register(
    SinkType("tally") { [continuation] in Tally(label: $0.requiredString("label"), lines: continuation) })
layers.read(environment: [
    "MOCRA_NAME": "consumer", "MOCRA_DOWNLOAD_CONFIG__ADDRESS_POLICY": "any", "MOCRA_SINKS__0__TYPE": "tally",
    "MOCRA_SINKS__0__LABEL": "items:",
])
let node = try NodeService(layers, modules: [NodeModule(Titles())])
let running = Task { try await node.run() }
let received = await lines.reduce(into: []) { $0.append($1) }
node.stop()
try await running.value
precondition(received == ["items: 1"], "\(received)")

import Foundation
import Logging
import MocraEngine
import MocraNode
import ServiceLifecycle

/// Runs a node with a compiled module. Raft, Kafka and the API are enabled by the configuration alone.
@main
struct Main {
    static func main() async {
        let arguments = CommandLine.arguments
        guard arguments.count == 3 else { fail("usage: embed-node CONFIGURATION SEED_URL") }
        var layers = ConfigurationLayers()
        layers.read(file: arguments[1])
        layers.read(environment: ProcessInfo.processInfo.environment)
        do {
            let module = NewPages(seed: try Request(arguments[2], base: nil))
            let node = try NodeService(layers, modules: [NodeModule(module)])
            let group = ServiceGroup(
                services: [node], gracefulShutdownSignals: [.sigterm, .sigint],
                logger: Logger(label: "embed-node"))
            try await group.run()
        } catch {
            fail("error: \(error)")
        }
    }

    private static func fail(_ message: String) -> Never {
        FileHandle.standardError.write(Data((message + "\n").utf8))
        exit(1)
    }
}

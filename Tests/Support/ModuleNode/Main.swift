import Foundation
import Logging
import MocraEngine
import MocraNode
import ServiceLifecycle
import UnixSignals

/// A node with compiled modules, for Tests/Process/Cluster/shard_modules.py.
///
///     ModuleNode CONFIGURATION SEED_URL,SEED_URL,…
@main
struct Main {
    static func main() async throws {
        var layers = ConfigurationLayers()
        layers.read(file: CommandLine.arguments[1])
        let seeds = try CommandLine.arguments[2].split(separator: ",").map {
            try Request(String($0), base: nil)
        }
        let modules = [
            NodeModule(Members(seeds: seeds)), NodeModule(Crashing(seeds: seeds)),
            NodeModule(Lingering(seeds: seeds)),
            NodeModule(LockedOut(start: seeds)),
            NodeModule(Pooled(start: seeds)), NodeModule(Keyed(start: seeds)),
            NodeModule(Uploads(start: seeds)),
            NodeModule(HugeUploads(start: seeds)),
            NodeModule(Poisoned(start: seeds)),
        ]
        let node = try NodeService(layers, modules: modules, middleware: ["drafts": DropDrafts()])
        try await ServiceGroup(
            services: [node], gracefulShutdownSignals: [.sigterm], logger: Logger(label: "test")
        ).run()
    }
}

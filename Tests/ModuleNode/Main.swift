import Foundation
import MocraEngine
import MocraNode

/// A node with compiled modules, for Tests/Cluster/shard_modules.py.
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
            NodeModule(Members(seeds: seeds)), NodeModule(LockedOut(start: seeds)),
            NodeModule(Pooled(start: seeds)), NodeModule(Keyed(start: seeds)),
            NodeModule(Poisoned(start: seeds)),
        ]
        try await NodeService(layers, modules: modules, middleware: ["drafts": DropDrafts()]).run()
    }
}

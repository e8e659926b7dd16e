import ArgumentParser
internal import MocraCrawlCommand

extension ClusterCommand {
    struct RecoverShard: AsyncParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "recover-shard",
            abstract: "Continue a cluster shard whose journal is damaged, from the newest copy on any node.",
            discussion: """
                Without --force it only says what may be missing afterwards. If you can restore the \
                broker's data, do that instead.

                Example: mocra cluster recover-shard 3 --force
                """)

        @OptionGroup var node: NodeAddress
        @Argument(help: "Number of the cluster shard, from mocra cluster status.")
        var shard: Int
        @Flag(help: "Rewrite the journal, and accept the loss.")
        var force: Bool = false

        func run() async throws {
            let plan = try await node.ask(
                "/cluster/shards/\(shard)/recover", method: "POST", body: ["force": force])
            let (name, kept) = (plan["node"].text ?? "", plan["records_kept"].count)
            if plan["intact"].number != 0 {
                print("node \(name) has an intact copy of shard \(shard): nothing is missing")
            } else {
                print(
                    kept == 0
                        ? "no node has a copy of shard \(shard): it continues empty"
                        : "node \(name) has the newest copy of shard \(shard), with \(kept) of at least"
                            + " \(plan["records_known"].count) journal records")
                let runs = plan["runs"].texts
                print(
                    "may be missing: URLs of its domains that were found after that point, their items, and"
                        + " dead letters. Pages that it crawled after that point may be fetched again.")
                print("unfinished runs: \(runs.isEmpty ? "none" : runs.joined(separator: ", "))")
                for other in plan["unavailable"].texts {
                    print("node \(other) did not respond, and may have a newer copy: start it first")
                }
            }
            guard force else { throw ExitError(ExitError.wrongUse, "nothing was changed: add --force") }
            Terminal.printError(
                "mocra: node \(name) is rewriting the journal; see mocra cluster wait-healthy")
        }
    }
}

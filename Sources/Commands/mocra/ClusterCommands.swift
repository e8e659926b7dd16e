// `mocra cluster`: status and membership through a node's API.
import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct ClusterCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster", abstract: "Create, inspect and change a Raft cluster.",
        discussion: "Example: mocra cluster status --api http://127.0.0.1:8080 --key-file keys",
        subcommands: [
            Certs.self, Init.self, Join.self, Status.self, Ping.self, WaitHealthy.self, Add.self, Remove.self,
            Transfer.self, Recover.self, RecoverShard.self,
        ])

    struct Init: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "init",
            abstract: "Found a cluster with this node as its first member.",
            discussion: """
                Run it once, against one node. Nodes that list it in raft.peers then join by themselves. \
                It is refused if the node or one of its peers already belongs to a cluster.

                Example: mocra cluster init --api http://10.0.0.1:8080 --key-file keys
                """)

        @OptionGroup var node: NodeAddress

        func run() async throws {
            _ = try await node.ask("/cluster/init", method: "POST")
            let id = try await node.ask("/cluster/nodes")["cluster_id"].text ?? ""
            Terminal.printError("mocra: founded cluster \(id)")
        }
    }

    struct Join: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "join",
            abstract: "Make this node join the cluster of a peer.",
            discussion: "Example: mocra cluster join 10.0.0.1:7000 --api http://10.0.0.4:8080")

        @OptionGroup var node: NodeAddress
        @Argument(help: "Raft address of any member, as HOST:PORT.")
        var address: String

        func run() async throws {
            _ = try await node.ask("/cluster/join", method: "POST", body: ["address": address])
            Terminal.printError("mocra: joined through \(address)")
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show the leader, the members and the cluster shards.",
            discussion: "Example: mocra cluster status")

        @OptionGroup var node: NodeOptions

        func run() async throws {
            let status = try await node.ask("/cluster/nodes")
            if node.json { return status.printRaw() }
            print("cluster  \(status["cluster_id"].text ?? "none"), generation \(status["generation"].count)")
            print("leader   \(status["leader"].text ?? "none"), term \(status["term"].count)")
            print(
                "node     \(status["node"].text ?? ""), \(status["role"].text ?? ""),"
                    + " committed \(status["commit_index"].count), applied \(status["applied_index"].count)")
            let hasShards = status["shards"].count > 0
            if hasShards { try await printShards(handovers: status["handovers"].count) }
            for warning in status["warnings"].texts { print("warning  \(warning)") }
            let members = status["nodes"].list.map { member in
                let modules = member["modules"].names.map { "\($0)@\(member["modules"][$0].count)" }
                let state =
                    member["healthy"].number == 0
                    ? "unreachable" : member["live"].number == 0 ? "no lease" : "up"
                return ["name", "address", "role"].map { member[$0].text ?? "" } + [
                    member["fault"].text.map { "\($0) fault" } ?? state,
                    "\(member["runs"].count)",
                ] + (hasShards ? ["\(member["shards"].count)"] : []) + [modules.joined(separator: " ")]
            }
            guard !members.isEmpty else { return }
            let headings = ["NAME", "ADDRESS", "ROLE", "STATE", "RUNS"] + (hasShards ? ["SHARDS"] : [])
            let rows = [headings + ["MODULES"]] + members
            print("")
            for row in TextTable.aligned(rows) {
                print(row.joined(separator: "  ").trimmingCharacters(in: .whitespaces))
            }
        }

        private func printShards(handovers: Int) async throws {
            let shards = try await node.ask("/cluster/shards")["shards"].list
            let states = ["open", "moving", "unavailable"].map { state in
                "\(shards.count { $0["state"].text == state }) \(state)"
            }
            let inTransit = shards.reduce(0) { $0 + $1["in_transit"].count }
            let summary = states.joined(separator: ", ")
            print(
                "shards   \(summary); \(HumanText.count(handovers, "handover")),"
                    + " \(HumanText.count(inTransit, "link")) in transit"
            )
            for shard in shards {
                if let error = shard["error"].text {
                    print("warning  shard \(shard["shard"].count): \(error)")
                }
            }
        }
    }

    struct WaitHealthy: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "wait-healthy",
            abstract: "Wait until there is a leader and every member is reachable and can work.",
            discussion: """
                Use it between the steps of a rolling restart. It retries while the node's API is down, \
                and waits for unavailable cluster shards.

                Example: mocra cluster wait-healthy --nodes 3 --timeout 120
                """)

        @OptionGroup var node: NodeAddress
        @Option(help: ArgumentHelp("Minimum number of members.", valueName: "count"))
        var nodes = 1
        @Option(help: ArgumentHelp("Give up after this time.", valueName: "seconds"))
        var timeout = 60

        func validate() throws {
            guard nodes >= 1, 0...86_400 ~= timeout else {
                throw ValidationError("--nodes must be at least 1, and --timeout from 0 to 86400")
            }
        }

        func run() async throws {
            let deadline = LoopInstant.now().advanced(byMs: timeout * 1_000)
            while let problem = try await problem() {
                guard LoopInstant.now() < deadline else {
                    throw ExitError(
                        ExitError.failed, "the cluster is not healthy after \(timeout) s: \(problem)")
                }
                try await Task.sleep(for: .milliseconds(250))
            }
            Terminal.printError("mocra: the cluster is healthy")
        }

        private func problem() async throws -> String? {
            let (code, bytes): (Int, [UInt8])
            do {
                (code, bytes) = try await node.answer("/cluster/nodes")
            } catch let ending as ExitError where ending.code == ExitError.failed {
                return ending.message ?? "the node is unreachable"
            }
            // A wrong key or a standalone node is a permanent error, which `ask` throws with its explanation.
            let status = code == 200 ? NodeAnswer(bytes: bytes) : try await node.ask("/cluster/nodes")
            let members = status["nodes"].list
            guard status["leader"].text != nil else {
                return status["warnings"].texts.first ?? "there is no leader"
            }
            guard members.count >= nodes else { return "it has \(members.count) of \(nodes) nodes" }
            let down = members.filter { $0["healthy"].number == 0 || $0["live"].number == 0 }
            guard down.isEmpty else {
                let names = down.map {
                    ($0["name"].text ?? "") + ($0["fault"].text.map { " (\($0) fault)" } ?? "")
                }
                return "waiting for " + names.joined(separator: ", ")
            }
            let voters = members.count { $0["role"].text != "learner" }
            if voters < min(members.count, status["voters_wanted"].count) {
                return "a learner is still catching up"
            }
            // A node that has just restarted may report stale members from its log, so check its health too.
            let parts = NodeAnswer(bytes: try await node.answer("/health").bytes)["components"]
            if parts["raft"]["status"].text == "down" { return parts["raft"]["error"].text }
            if let problem = parts["job_lists"]["error"].text { return problem }
            return status["shards"].count > 0 ? try await shardProblem() : nil
        }

        private func shardProblem() async throws -> String? {
            let (code, bytes) = try await node.answer("/cluster/shards")
            guard code == 200 else { return "the state of the shards is unknown" }
            let shards = NodeAnswer(bytes: bytes)["shards"].list
            return shards.first { $0["state"].text == "unavailable" || $0["error"].text != nil }.map {
                "shard \($0["shard"].count) is unavailable: \($0["error"].text ?? "it is being opened")"
            }
        }
    }

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Add a running node that has not joined a cluster.",
            discussion: "Example: mocra cluster add 10.0.0.4:7000")

        @OptionGroup var node: NodeAddress
        @Argument(help: "Raft address of the new node, as HOST:PORT.")
        var address: String

        func run() async throws {
            _ = try await node.ask("/cluster/members", method: "POST", body: ["address": address])
            Terminal.printError("mocra: added \(address)")
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove a member.",
            discussion: """
                A reachable member first hands its cluster shards over. Its unsharded runs restart on other \
                nodes, and its item files and their dead letters stay on its disk.

                Example: mocra cluster remove node-3
                """)

        @OptionGroup var node: NodeAddress
        @Argument(help: "Name or id of the member.")
        var member: String

        func run() async throws {
            let segment = member.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? member
            _ = try await node.ask("/cluster/members/\(segment)", method: "DELETE", isSlow: true)
            Terminal.printError("mocra: removed \(member)")
        }
    }

    struct Transfer: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "transfer",
            abstract: "Transfer leadership to another voter.",
            discussion: "Example: mocra cluster transfer node-2")

        @OptionGroup var node: NodeAddress
        @Argument(help: "Name or id of the new leader (default: the most up-to-date voter).")
        var member: String?

        func run() async throws {
            _ = try await node.ask(
                "/cluster/transfer-leadership", method: "POST", body: member.map { ["to": $0] } ?? [:])
            Terminal.printError("mocra: leadership transferred")
        }
    }
}

import ArgumentParser
internal import Foundation
internal import MocraCluster
internal import MocraCrawlCommand
internal import MocraEngine

extension ClusterCommand {
    struct Ping: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ping",
            abstract: "Measure the round trip to the members of a cluster.",
            discussion: """
                By default a running node pings the other members. With --peers or --config, this command \
                connects to their Raft ports itself, and needs no node. Exits with 1 if one is unreachable.

                Example: mocra cluster ping
                Example: mocra cluster ping --peers 10.0.0.1:7000,10.0.0.2:7000 --config mocra.toml
                """)

        @OptionGroup var node: NodeOptions
        @Option(
            help: ArgumentHelp(
                "Raft addresses, separated by commas (default: raft.peers of --config).",
                valueName: "addresses"))
        var peers: String?
        @Option(
            help: ArgumentHelp(
                "A node's configuration, for its cluster name and TLS certificate.", valueName: "file"))
        var config: String?

        func run() async throws {
            let answer =
                peers == nil && config == nil ? try await node.ask("/cluster/ping") : try await ping()
            let members = answer["nodes"].list
            if node.json {
                answer.printRaw()
            } else {
                if members.isEmpty { Terminal.printError("mocra: this node knows no other member") }
                for member in members {
                    let time = "\(member["round_trip_ms"].number) ms"
                    let note = member["error"].text ?? member["note"].text
                    let words = [
                        member["address"].text, member["name"].text,
                        member["reachable"].number == 0 ? "unreachable" : time, note.map { "(\($0))" },
                    ]
                    print(words.compactMap(\.self).joined(separator: " "))
                }
            }
            if members.contains(where: { $0["reachable"].number == 0 }) { throw ExitError(ExitError.failed) }
        }

        /// Connects to each address, and returns the results in the API's form.
        private func ping() async throws -> NodeAnswer {
            let options = try config.map(Self.options)
            let addresses =
                peers?.split { $0 == "," || $0 == " " }.map(String.init) ?? options?.peers ?? []
            guard !addresses.isEmpty else {
                throw ExitError(
                    ExitError.wrongUse, "no address to ping: use --peers HOST:PORT, or set raft.peers")
            }
            var results: [[String: Any]] = []
            do {
                let ping = try PeerPing(as: options)
                let attempts = addresses.map { address in Task { try await ping.ping(address) } }
                for (address, attempt) in zip(addresses, attempts) {
                    var result: [String: Any] = ["address": address, "reachable": false]
                    do {
                        Self.describe(try await attempt.value, of: options?.clusterName, in: &result)
                    } catch ClusterError.unavailable(let reason) {
                        result["error"] = reason
                    }
                    results.append(result)
                }
            } catch let error as ClusterError {
                throw ExitError(error)
            }
            let json = try JSONSerialization.data(withJSONObject: ["nodes": results], options: .sortedKeys)
            return NodeAnswer(bytes: Array(json))
        }

        private static func describe(
            _ reply: PeerPing.Reply, of cluster: String?, in result: inout [String: Any]
        ) {
            (result["name"], result["cluster"]) = (reply.nodeName, reply.clusterName)
            guard cluster ?? reply.clusterName == reply.clusterName else {
                result["error"] = "it belongs to the cluster \"\(reply.clusterName)\""
                return
            }
            (result["reachable"], result["round_trip_ms"]) = (true, reply.roundTripMs)
            if !reply.isMember { result["note"] = "not a member yet" }
        }

        private static func options(in file: String) throws -> RaftOptions {
            let layers = try CrawlPlan.checkedLayers(file)
            let nodeName = layers.configuration.crawler.nodeID ?? ProcessInfo.processInfo.hostName
            guard let name = layers.name,
                let options = RaftOptions(
                    layers.configuration.raft, clusterName: name, nodeName: nodeName, directory: "")
            else { throw ExitError(ExitError.wrongUse, "--config \(file): the file needs a name and [raft]") }
            return options
        }
    }
}

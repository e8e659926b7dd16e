// The subcommands of `mocra cluster` that work on files, without a running node.
import ArgumentParser
internal import MocraCluster
internal import MocraCrawlCommand

extension ClusterCommand {
    struct Certs: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "certs",
            abstract: "Create a CA and node certificates for mutual TLS.",
            discussion: """
                Writes ca.pem, ca.key, and NODE.pem and NODE.key for each node. An existing CA in the \
                directory is reused, so the same command adds a node later. Nodes do not need ca.key.

                Example: mocra cluster certs --dir certs --cluster shop node-1 node-2 node-3
                """)

        @Option(help: ArgumentHelp("Directory for the files.", valueName: "directory"))
        var dir: String
        @Option(help: ArgumentHelp("The `name` of the nodes' configuration.", valueName: "name"))
        var cluster: String
        @Option(help: "Validity of the node certificates.")
        var days = 825
        @Argument(help: "Node names (crawler.node_id).")
        var nodes: [String]

        func validate() throws { try LocalPath.check(["--dir": dir]) }

        func run() throws {
            do throws(ClusterError) {
                let warning = try ClusterCertificates.make(
                    directory: dir, cluster: cluster, nodes: nodes, days: days)
                if let warning { Terminal.printError("warning: \(warning)") }
            } catch {
                throw ExitError(error)
            }
            Terminal.printError("mocra: wrote certificates for \(nodes.joined(separator: ", ")) to \(dir)")
        }
    }

    struct Recover: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "recover",
            abstract: "Make a stopped node the only member, after the majority is lost for good.",
            discussion: """
                Without --force it only prints the node's log position; compare the survivors and recover \
                the one with the highest term and index. Changes that never reached this node are lost. \
                The other nodes must remove their Raft directories and join again.

                Example: mocra cluster recover --force --data-dir data
                """)

        @Option(help: ArgumentHelp("The node's data directory (node.data_dir).", valueName: "directory"))
        var dataDir = "data"
        @Option(help: ArgumentHelp("The Raft directory, if raft.data_dir is set.", valueName: "directory"))
        var raftDir: String?
        @Flag(help: "Rewrite the membership.")
        var force = false

        func run() throws {
            let path = raftDir ?? dataDir + "/raft"
            do {
                let before = try RaftDirectory.inspect(path)
                print("member \(before.memberName), term \(before.term), last log index \(before.lastIndex)")
                Terminal.printError(
                    "warning: recovery loses the runs, cancellations, pauses, settings, cron firings and"
                        + " cache writes after log index \(before.lastIndex); other nodes' runs restart,"
                        + " unless they are sharded")
                guard force else {
                    throw ExitError(
                        ExitError.wrongUse, "nothing was changed: stop all other nodes, then add --force")
                }
                let after = try RaftDirectory.recover(path)
                Terminal.printError(
                    "mocra: recovered as generation \(after.generation); start this node first")
            } catch let error as ClusterError {
                throw ExitError(error)
            }
        }
    }
}

extension ExitError {
    init(_ error: ClusterError) {
        switch error {
        case .configuration, .refused: self.init(Self.wrongUse, error.description)
        case .storage: self.init(Self.disk, error.description)
        case .unavailable: self.init(Self.failed, error.description)
        }
    }
}

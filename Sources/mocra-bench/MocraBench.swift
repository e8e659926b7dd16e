import ArgumentParser
internal import Glibc

struct MocraBench: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mocra-bench",
        abstract: "Benchmark mocra on this machine.",
        discussion: """
            What can this machine crawl? Run mocra-bench without arguments.
            Did a change help? Add --save to any benchmark, and compare the files.
            How does the client do against your own server? Run fetch.

            Examples:
              mocra-bench --save before.json
              mocra-bench compare before.json after.json
              mocra-bench fetch --url http://127.0.0.1:8080/ --rate 1000 --seconds 30
            """,
        groupedSubcommands: [
            CommandGroup(
                name: "Machine capacity",
                subcommands: [CapacityCommand.self, AgedCommand.self, OriginCommand.self]),
            CommandGroup(name: "Saved result", subcommands: [CompareCommand.self, ReportCommand.self]),
            CommandGroup(name: "Load test", subcommands: [FetchCommand.self]),
            CommandGroup(
                name: "Crawl scenario",
                subcommands: [
                    WebCommand.self, BroadCommand.self, SiteCommand.self, RecrawlCommand.self,
                    FilesCommand.self, RunsCommand.self,
                    TasksCommand.self, ClusterCommand.self, AllCommand.self,
                ]),
            CommandGroup(
                name: "Component",
                subcommands: [
                    EngineCommand.self, FrontierCommand.self, HostsCommand.self, ParseCommand.self,
                    SelectorsCommand.self, CodecCommand.self, QueueCommand.self, RaftCommand.self,
                    RaftMemberCommand.self, RevisitCommand.self, OverheadCommand.self,
                ]),
        ],
        defaultSubcommand: CapacityCommand.self)
}

/// An error whose description is printed for the user.
struct BenchFailure: Error, CustomStringConvertible {
    var description: String
    var isWrongUse: Bool

    init(_ description: String, isWrongUse: Bool = false) {
        self.description = description
        self.isWrongUse = isWrongUse
    }
}

@main
enum Main {
    static func main() async {
        do {
            var command = try MocraBench.parseAsRoot()
            if var command = command as? any AsyncParsableCommand {
                try await command.run()
            } else {
                try command.run()
            }
        } catch {
            end(error)
        }
    }

    /// Prints the error on one line, and exits with `mocra`'s codes: 1 for a failure, 2 for a usage error.
    private static func end(_ error: any Error) -> Never {
        var text = "mocra-bench: \(MocraBench.message(for: error).replacing("\n", with: " "))\n"
        var code: Int32 = MocraBench.exitCode(for: error) == .validationFailure ? 2 : 1
        switch error {
        case let failure as BenchFailure:
            text = "mocra-bench: \(failure.description)\n"
            if failure.isWrongUse { code = 2 }
        case let ended as ArgumentParser.ExitCode:
            exit(ended.rawValue)
        default:
            if MocraBench.exitCode(for: error) == .success {
                print(MocraBench.fullMessage(for: error))
                exit(0)
            }
        }
        text.withUTF8 { memory in
            // A failure to write to standard error cannot be reported.
            _ = unsafe write(STDERR_FILENO, memory.baseAddress, memory.count)
        }
        exit(code)
    }
}

// The mocra command, which handles arguments, signals and exit codes. The work is done in the libraries.
import ArgumentParser
internal import MocraBrowser
internal import MocraConnectors
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraNode

struct Mocra: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mocra",
        abstract: "Crawl websites and extract structured data.",
        discussion: """
            Example: mocra crawl https://example.org/ -o pages.jsonl

            `mocra help TOPIC` shows one group of the options of crawl. `mocra crawl -h` lists the topics.

            `mocra -V` prints the mocra, kernel and library versions and the I/O driver.

            Exit codes:
              0   Success
              1   Failure
              2   Invalid usage or configuration
              3   Finished with dead letters, items rejected by a sink, or broken links
              4   Stopped by a limit, or awaiting approval
              5   Storage error
              11  Interrupted; shut down gracefully
              13  Forced to stop
            """,
        version: "mocra \(Engine.version)",
        groupedSubcommands: groups)

    private static let groups: [CommandGroup] = [
        CommandGroup(
            name: "Crawling",
            subcommands: [CrawlCommand.self, ScrapeCommand.self, FetchCommand.self, ReplayCommand.self]),
        CommandGroup(
            name: "Development",
            subcommands: [
                NewCommand.self, CheckCommand.self, ParseCommand.self, ShellCommand.self,
                ConfigurationCommand.self, DemoSiteCommand.self,
            ]),
        CommandGroup(
            name: "Crawl state",
            subcommands: [
                WhyCommand.self, LogCommand.self, DomainsCommand.self, SeedCommand.self,
                DeadLetterCommand.self, SuspensionCommand.self,
            ]),
        CommandGroup(
            name: "Node",
            subcommands: [
                RunCommand.self, StatusCommand.self, TopCommand.self, ModulesCommand.self,
                RunsCommand.self, DispatchCommand.self, PauseCommand.self, ResumeCommand.self,
                AccountsCommand.self, ClusterCommand.self, RegionsCommand.self, ServeCommand.self,
                MCPCommand.self,
            ]),
        CommandGroup(
            name: "Maintenance",
            subcommands: [
                BackupCommand.self, RestoreCommand.self, VerifyCommand.self, RebuildCommand.self,
                MigrateCommand.self, ShardCommand.self, DiagnosticsCommand.self, EncryptionCommand.self,
                DecryptCommand.self, IdentityCommand.self,
            ]),
    ]
}

@main
enum Main {
    static func main() async {
        if CommandLine.arguments.dropFirst() == ["-V"] { return await VersionText.print() }
        SystemAuthorities.export()
        NodeBackups.writer.callback = ScheduledBackupWriter()
        NodeJob.compiler.callback = CrawlJobCompiler()
        JobSubmission.sender.callback = { try await JobSender($0).run() }
        await Program.run(Mocra.self, sinks: SinkType.connectors, downloaders: [.browser])
    }
}

// The mocra command: arguments, signals, exit codes. What it does is in MocraEngine and MocraFastPath.
import ArgumentParser
internal import Glibc
internal import MocraEngine

struct Mocra: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mocra",
        abstract: "Crawl websites and extract structured data.",
        discussion: """
            Example: mocra crawl https://example.org/ -o pages.jsonl

            `mocra -V` prints the mocra, kernel and library versions and the I/O driver.

            Exit codes:
              0   Success
              1   Failure
              2   Invalid usage or configuration
              3   Finished with dead letters or items rejected by a sink
              4   Stopped by a limit, or awaiting approval
              5   Storage error
              11  Interrupted; shut down gracefully
              13  Forced to stop
            """,
        version: "mocra \(Engine.version)",
        groupedSubcommands: [
            CommandGroup(
                name: "Crawling", subcommands: [CrawlCommand.self, FetchCommand.self, ReplayCommand.self]),
            CommandGroup(
                name: "Development",
                subcommands: [
                    NewCommand.self, CheckCommand.self, ParseCommand.self, ShellCommand.self,
                    ConfigurationCommand.self, DemoSiteCommand.self,
                ]),
            CommandGroup(
                name: "Crawl state",
                subcommands: [
                    WhyCommand.self, LogCommand.self, DeadLetterCommand.self, SuspensionCommand.self,
                ]),
            CommandGroup(
                name: "Node",
                subcommands: [
                    RunCommand.self, StatusCommand.self, TopCommand.self, ModulesCommand.self,
                    RunsCommand.self, DispatchCommand.self, PauseCommand.self, ResumeCommand.self,
                    ClusterCommand.self,
                ]),
            CommandGroup(
                name: "Maintenance",
                subcommands: [
                    BackupCommand.self, RestoreCommand.self, VerifyCommand.self, RebuildCommand.self,
                    MigrateCommand.self, ShardCommand.self, DiagnosticsCommand.self,
                ]),
        ])
}

@main
enum Main {
    static func main() async {
        // A reader that goes away is an error to report, not a signal to die of.
        signal(SIGPIPE, SIG_IGN)
        raiseDescriptorLimit()
        if CommandLine.arguments.dropFirst() == ["-V"] { return await VersionText.print() }
        do {
            var command = try Mocra.parseAsRoot()
            if var command = command as? any AsyncParsableCommand {
                try await command.run()
            } else {
                try command.run()
            }
        } catch {
            end(error)
        }
    }

    /// A broad crawl needs thousands of connections, and a backup opens all files of a store at once. The
    /// usual soft limit of 1,024 exists only for programs that use select(2).
    private static func raiseDescriptorLimit() {
        var limit = rlimit()
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        guard unsafe getrlimit(resource, &limit) == 0 else { return }
        limit.rlim_cur = limit.rlim_max
        // If this fails, the pool is sized for the limit as it is.
        unsafe setrlimit(resource, &limit)
    }

    /// Says what went wrong in one line, and ends with the code that belongs to it.
    private static func end(_ error: any Error) -> Never {
        switch error {
        case let ending as Ending:
            if let message = ending.message { Terminal.printError("mocra: \(message)") }
            exit(ending.code)
        case let code as ArgumentParser.ExitCode:
            exit(code.rawValue)
        default:
            break
        }
        if let word = CommandLine.arguments.dropFirst().first, !word.hasPrefix("-") {
            let names = Mocra.configuration.subcommands.compactMap { $0.configuration.commandName }
            if !names.contains(word), word != "help" {
                let hint = EditDistance.nearest(to: word, among: names).map { "; did you mean \($0)?" } ?? ""
                Terminal.printError("mocra: unknown command \(word.debugDescription)\(hint)")
                exit(Ending.wrongUse)
            }
        }
        let code = Mocra.exitCode(for: error)
        if code == .success {
            // Help and version are what was asked for.
            print(Mocra.fullMessage(for: error))
            exit(Ending.done)
        }
        Terminal.printError("mocra: \(Mocra.message(for: error).replacing("\n", with: " "))")
        Terminal.printError("See --help for usage.")
        exit(code == .validationFailure ? Ending.wrongUse : Ending.failed)
    }
}

/// How a command ends when it is not simply done.
struct Ending: Error {
    static let done: Int32 = 0
    static let failed: Int32 = 1
    static let wrongUse: Int32 = 2
    static let deadLetters: Int32 = 3
    static let limited: Int32 = 4
    static let disk: Int32 = 5
    static let interrupted: Int32 = 11
    static let forced: Int32 = 13

    var code: Int32
    var message: String?

    init(_ code: Int32, _ message: String? = nil) {
        self.code = code
        self.message = message
    }
}

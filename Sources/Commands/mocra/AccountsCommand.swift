import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine

struct AccountsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "accounts", abstract: "Show the usage of accounts, or erase an account's data.",
        discussion: "Example: mocra accounts ls", subcommands: [List.self, Erase.self],
        defaultSubcommand: List.self)

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List accounts with the totals of their retained runs.",
            discussion: "Example: mocra accounts ls --json")

        @OptionGroup var node: NodeOptions

        func run() async throws {
            let answer = try await node.ask("/accounts")
            if node.json { return answer.printRaw() }
            for entry in answer["accounts"].list {
                let name = entry["account"].text ?? ""
                print("\(name.isEmpty ? "(no account)" : name)  \(entry["usage"].usageLine)")
            }
        }
    }

    struct Erase: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "erase",
            abstract: "Cancel an account's runs and erase its data.",
            discussion: """
                Erases the account's runs with their items, logs and dead letters, and its cache entries, on \
                every node. Backups and what sinks have written outside the runs' directories remain.

                Example: mocra accounts erase acme --yes
                """)

        @OptionGroup var node: NodeOptions
        @Argument(help: "Account name.")
        var account: String
        @Flag(help: "Confirm that the data is to be erased permanently.")
        var yes = false

        func run() async throws {
            // A URL's path cannot have the segments . and .., however they are encoded.
            guard !["", ".", ".."].contains(account) else {
                throw ExitError(ExitError.wrongUse, "\(account.debugDescription) is not a valid account name")
            }
            guard yes else {
                throw ExitError(ExitError.wrongUse, "this cannot be undone: add --yes to erase the account")
            }
            let segment = account.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? ""
            let answer = try await node.address.ask("/accounts/\(segment)", method: "DELETE", isSlow: true)
            if node.json { return answer.printRaw() }
            Terminal.printError(
                "mocra: erased \(answer["runs"].count) runs and \(answer["task_dead_letters"].count)"
                    + " dead letters of tasks")
            Terminal.printError(
                "mocra: not erased: backups, logs, settings, and output outside the runs' directories")
        }
    }
}

extension NodeAnswer {
    /// The totals of an account or a region.
    var usageLine: String {
        let runs = self["runs"]
        let total = runs.names.reduce(0) { $0 &+ runs[$1].count }
        return
            "\(HumanText.count(total, "run")) (\(runs["running"].count) running,"
            + " \(runs["queued"].count) queued),"
            + " \(HumanText.count(self["pages"].count, "page")),"
            + " \(HumanText.count(self["items"].count, "item")),"
            + " \(self["bytes"].count) bytes,"
            + " \(HumanText.count(self["dead_letters"].count, "dead letter"))"
    }
}

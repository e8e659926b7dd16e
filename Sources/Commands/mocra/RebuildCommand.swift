import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine

struct RebuildCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebuild",
        abstract: "Recompute a crawl's counters from its stored URLs.",
        discussion: """
            Use it when mocra verify reports that the ledger is unreadable or disagrees with the frontier. \
            It also restores the seen-set entries of queued URLs. Stop the crawl or its node first. It \
            cannot repair damaged files: restore a backup for that. Version 0.1.0 cannot read the result.

            Example: mocra rebuild --state data/runs/ID
            """)

    @Option(
        help: ArgumentHelp(
            "Crawl state directory (default: the only crawl in .mocra).", valueName: "directory"))
    var state: String?

    func run() async throws {
        let path = try StatePath.find(state)
        let rebuild: RunRebuild
        do {
            rebuild = try await RunRebuild(directory: path)
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
        print("before   \(rebuild.oldLedger?.description ?? "unreadable")")
        print("after    \(rebuild.ledger)")
        print("seen-set entries restored: \(rebuild.repairedSeenRows)")
        if rebuild.oldLedger == nil {
            Terminal.printError("mocra: the counts of items, errors and duplicates restart at 0")
        }
        guard rebuild.lostURLs > 0 else { return }
        throw ExitError(
            ExitError.disk,
            "queued URLs missing from the frontier: \(rebuild.lostURLs). The crawl can resume but will not"
                + " fetch them; restore a backup to get them back")
    }
}

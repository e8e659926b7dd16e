import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine

/// The option that selects a persistent crawl, for commands that read or change its state.
struct KeptCrawl: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Crawl state directory (default: the only crawl in .mocra).", valueName: "directory"))
    var state: String?

    /// Opens the crawl for the duration of `body`, and converts store errors to an `ExitError`.
    func open<Result>(
        changing: Bool = false, _ body: (StoredRun) async throws -> Result
    ) async throws -> Result {
        let path = try StatePath.find(state)
        if changing, RunDirectory(path).belongsToNode {
            throw ExitError(
                ExitError.wrongUse,
                "\(path) belongs to a node: change it through the node's API (for mocra dlq, use --api URL)")
        }
        do {
            let run = changing ? try StoredRun(changing: path) : try StoredRun(reading: path)
            do {
                let result = try await body(run)
                await run.close()
                return result
            } catch {
                await run.close()
                throw error
            }
        } catch let error as StoreError {
            throw ExitError(error.exitCode, error.description)
        }
    }
}

extension RunDirectory {
    /// Whether it is one of a node's runs. A crash may have left one without its record file.
    var belongsToNode: Bool { isShared || FileManager.default.fileExists(atPath: recordPath) }
}

import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraNode

struct MigrateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "migrate",
        abstract: "Move a node's format 2 runs into its shared store.",
        discussion: """
            Version 0.1.0 gave each run its own database. A node still opens those, but they take more disk \
            space and memory than runs in the shared store. Stop the node first. An interrupted migration \
            loses nothing: run the command again. Version 0.1.0 cannot read the runs afterwards.

            Example: mocra migrate data --dry-run
            """)

    @Argument(help: ArgumentHelp("The node's data directory.", valueName: "directory"))
    var directory = "data"
    @Flag(help: "List the runs that would be moved, and change nothing.")
    var dryRun = false

    func run() async throws {
        let files = FileManager.default
        if RunDirectory(directory).belongsToNode {
            throw ExitError(
                ExitError.wrongUse,
                "\(directory) is one run of a node: pass the node's data directory instead")
        }
        if CrawlState.exists(directory), !files.fileExists(atPath: directory + "/runs") {
            return print("\(directory) holds a single crawl, which is upgraded in place when it resumes")
        }
        guard files.fileExists(atPath: directory + "/runs") else {
            throw ExitError(ExitError.wrongUse, "\(directory) is not a node's data directory: it has no runs")
        }
        do {
            if dryRun { try list() } else { try await migrate() }
        } catch let error as StoreError {
            throw ExitError(error.exitCode, error.description)
        } catch NodeError.store(let error) {
            throw ExitError(error.exitCode, error.description)
        } catch let error as NodeError {
            throw ExitError(ExitError.disk, error.description)
        }
    }

    private func list() throws {
        let runs = try StoreMigration(dataDirectory: directory).pendingRuns()
        for run in runs { print("run \(run.id): \(HumanText.bytes(run.bytes))") }
        print("runs to move: \(runs.count)")
        if let bytes = runs.map(\.requiredBytes).max() {
            print("free space needed: \(HumanText.bytes(bytes))")
        }
    }

    private func migrate() async throws {
        let lock = try StoreDirectory(directory).lock()
        defer { StoreDirectory.unlock(lock) }
        let node = NodeFiles(path: directory)
        if let warning = node.ownerWarning { Terminal.printError("mocra: \(warning)") }
        let store = try SharedStore(dataDirectory: directory)
        do {
            _ = try RunRecords(node, store) { Terminal.printError("mocra: \($0)") }.load()
            try await moveRuns(into: store)
        } catch {
            await store.close()
            throw error
        }
        await store.close()
    }

    private func moveRuns(into store: SharedStore) async throws {
        let migration = StoreMigration(dataDirectory: directory)
        try migration.deleteRetiredStores()
        let runs = try migration.pendingRuns()
        var damaged = 0
        for run in runs {
            do throws(StoreError) {
                print("run \(run.id): \(HumanText.count(try await migration.move(run, into: store), "row"))")
            } catch {
                // One damaged run need not keep the others from moving.
                guard case .corrupt = error else { throw error }
                Terminal.printError("mocra: run \(run.id) was not moved: \(error)")
                damaged += 1
            }
        }
        print("runs moved: \(runs.count - damaged)")
        if damaged > 0 { throw ExitError(ExitError.disk) }
    }
}

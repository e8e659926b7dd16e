// `mocra verify`: whether a kept crawl's directory is whole.
import ArgumentParser
internal import Foundation
internal import MocraEngine
internal import MocraNode

struct VerifyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "verify",
        abstract:
            "Reads the stores and web archives of a crawl or a node, and names each fault with its place.",
        discussion: """
            Changes nothing. Exit code 0: whole; 5: damaged. Of a crawl that comes again at times it reads \
            the last run, of a node all runs and its own files. Files of items have no sums, and are not read.

            Example: mocra verify .mocra/docs.example.org
            Example: mocra verify data
            Example: mocra verify pages.warc.gz
            """)

    @Argument(
        help: ArgumentHelp(
            "The crawl's directory, a node's data_dir, or one archive.", valueName: "directory"))
    var directory: String
    @Flag(help: "Print one JSON object.")
    var json = false

    func run() async throws {
        let faults = archiveFaults() + nodeFaults()
        for fault in faults { Terminal.printError("mocra: \(fault)") }
        if !Self.isArchive(directory) { try verifyStores() }
        if !faults.isEmpty { throw Ending(Ending.disk) }
    }

    private static func isArchive(_ path: String) -> Bool {
        path.hasSuffix(".warc") || path.hasSuffix(".warc.gz")
    }

    /// Of the archive that is named, or of all below the directory.
    private func archiveFaults() -> [String] {
        let below =
            FileManager.default.enumerator(atPath: directory + "/")?.map { "\(directory)/\($0)" } ?? []
        return ([directory] + below).filter(Self.isArchive).sorted().compactMap { path in
            let found = WARCVerification(path: path)
            if !json, found.fault == nil {
                print(
                    "\(path): \(found.records) records" + (found.isTorn ? ", and the start of one more" : ""))
            }
            return found.fault
        }
    }

    /// A crawl has none of these files.
    private func nodeFaults() -> [String] {
        guard FileManager.default.fileExists(atPath: directory + "/runs") else { return [] }
        do throws(NodeError) {
            try NodeFiles(path: directory).verify()
            return []
        } catch {
            return [error.description]
        }
    }

    private func verifyStores() throws {
        let runs = Self.runs(ofNode: directory)
        guard runs.isEmpty else { return try verify(runs) }
        // Messages about damage name the store itself, which lies in the crawl's directory.
        let isStore = !CrawlState.exists(directory) && directory.hasSuffix("/store")
        let isOne = isStore || FileManager.default.fileExists(atPath: directory + "/store")
        let directory = isOne ? directory : try StatePath.find(directory)
        let report = try Self.report(isStore ? String(directory.dropLast("/store".count)) : directory)
        if json { print(Self.json(report)) } else { Self.show(report) }
        if !report.isWhole { throw Ending(Ending.disk) }
    }

    /// Of a node, one after the other, whatever the ones before came to.
    private func verify(_ runs: [String]) throws {
        var (shown, isWhole) = ([String](), true)
        for run in runs {
            if !json { print("run \(run)") }
            do throws(Ending) {
                let report = try Self.report("\(directory)/runs/\(run)")
                if json { shown.append(Self.json(report)) } else { Self.show(report) }
                isWhole = isWhole && report.isWhole
            } catch {
                Terminal.printError("mocra: run \(run): \(error.message ?? "it cannot be read")")
                isWhole = false
            }
        }
        if json { print("[" + shown.joined(separator: ",\n") + "]") }
        if !isWhole { throw Ending(Ending.disk) }
    }

    /// Those that have begun; empty where the directory is no node's.
    private static func runs(ofNode directory: String) -> [String] {
        let files = FileManager.default
        return ((try? files.contentsOfDirectory(atPath: directory + "/runs")) ?? []).filter { run in
            guard let record = files.contents(atPath: "\(directory)/runs/\(run)/run.json") else {
                return false
            }
            let facts = try? JSONSerialization.jsonObject(with: record) as? [String: Any]
            return facts?["starts"] as? Int != 0
        }.sorted()
    }

    private static func report(_ run: String) throws(Ending) -> StoreVerification.Report {
        do throws(StoreError) {
            return try KeptRun.verify(run)
        } catch {
            throw Ending(error.exitCode, error.description)
        }
    }

    private static func show(_ report: StoreVerification.Report) {
        for table in StoreTable.allCases {
            guard let found = report.tables[table], found.rows > 0 else { continue }
            print("\(table.rawValue): \(found.rows) rows, \(found.bytes) bytes")
        }
        for fault in report.faults { print("fault: \(fault)") }
        let left = report.faultCount - report.faults.count
        if left > 0 { print("and \(left) more") }
        let format = report.format.map { "format \($0)" } ?? "format unknown"
        print(report.isWhole ? "whole (\(format))" : "damaged: \(report.faultCount) faults (\(format))")
    }

    private static func json(_ report: StoreVerification.Report) -> String {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("path", report.path)
        writer.field("whole", report.isWhole)
        if let format = report.format { writer.field("format", format) }
        writer.key("tables")
        writer.beginObject()
        for table in StoreTable.allCases {
            guard let found = report.tables[table] else { continue }
            writer.key(table.rawValue)
            writer.beginObject()
            writer.field("rows", found.rows)
            writer.field("bytes", found.bytes)
            writer.endObject()
        }
        writer.endObject()
        writer.field("fault_count", report.faultCount)
        writer.field("faults", report.faults.map(\.description))
        writer.endObject()
        return String(decoding: writer.bytes, as: UTF8.self)
    }
}

// `mocra verify`: whether a kept crawl's directory is whole.
import ArgumentParser
internal import Foundation
internal import MocraEngine
internal import MocraNode

struct VerifyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "verify",
        abstract:
            "Check stored state and WARC files for corruption.",
        discussion: """
            Reports each error with its location and changes nothing. Exits with code 0 if the data is \
            intact and 5 if it is damaged.

            For a scheduled crawl, checks the latest run. For a node, checks all runs and the node's own \
            files. Item files have no checksums and are not checked.

            Example: mocra verify .mocra/docs.example.org
            Example: mocra verify data
            Example: mocra verify pages.warc.gz
            """)

    @Argument(
        help: ArgumentHelp(
            "Crawl state directory, node data directory or WARC file.", valueName: "directory"))
    var directory: String
    @Flag(help: "Print the report as JSON.")
    var json = false

    func run() async throws {
        let faults = fileFaults()
        if Self.isArchive(directory) {
            print(json ? filesJSON(faults) : faults.first.map { "error: \($0)" } ?? "intact")
        } else {
            try verifyStores(beside: faults)
        }
        if !faults.isEmpty { throw Ending(Ending.disk) }
    }

    private static func isArchive(_ path: String) -> Bool {
        path.hasSuffix(".warc") || path.hasSuffix(".warc.gz")
    }

    /// Of a node's own files, and of the archive that is named or those below the directory.
    private func fileFaults() -> [String] {
        let files = FileManager.default
        var (faults, completed) = ([String](), [String]())
        do throws(NodeError) {
            if files.fileExists(atPath: directory + "/runs") {
                completed = try NodeFiles(path: directory).verify()
            }
        } catch {
            faults.append(error.description)
        }
        faults += SharedCache.verify(dataDirectory: directory)
        let below = files.enumerator(atPath: directory + "/")?.map { "\(directory)/\($0)" } ?? []
        for path in ([directory] + below).filter(Self.isArchive).sorted() {
            let found = WARCVerification(path: path)
            let text =
                "\(path): \(found.records) records" + (found.isTorn ? ", followed by a truncated record" : "")
            // A run that goes on cuts off what is torn.
            let isCut = found.isTorn && (path == directory || completed.contains { path.contains($0) })
            if let fault = found.fault ?? (isCut ? text : nil) {
                faults.append(fault)
            } else if !json {
                print(text)
            }
        }
        return faults
    }

    private func filesJSON(_ faults: [String]) -> String {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("path", directory)
        writer.field("whole", faults.isEmpty)
        writer.field("fault_count", faults.count)
        writer.field("faults", faults)
        writer.endObject()
        return String(decoding: writer.bytes, as: UTF8.self)
    }

    /// The faults of other files come last, so that nobody takes "intact" for the verdict.
    private func verifyStores(beside faults: [String]) throws {
        defer { for fault in faults where !json { print("error: \(fault)") } }
        let runs = Self.runs(ofNode: directory)
        guard runs.isEmpty else { return try verify(runs, beside: faults) }
        // Messages about damage name the store itself, which lies in the crawl's directory.
        let isStore = !CrawlState.exists(directory) && directory.hasSuffix("/store")
        let isOne = isStore || FileManager.default.fileExists(atPath: directory + "/store")
        // A node that has used its cache but has no run yet.
        if !isOne, SharedCache.exists(dataDirectory: directory) {
            return print(json ? "[\(filesJSON(faults))]" : faults.isEmpty ? "intact (no runs)" : "damaged")
        }
        let directory = isOne ? directory : try StatePath.find(directory)
        let report = try Self.report(isStore ? String(directory.dropLast("/store".count)) : directory)
        if json { print(Self.json(report, beside: faults)) } else { Self.show(report) }
        if !report.isWhole { throw Ending(Ending.disk) }
    }

    /// Of a node, one after the other, whatever the ones before came to.
    private func verify(_ runs: [String], beside faults: [String]) throws {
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
        if !faults.isEmpty { shown.append(filesJSON(faults)) }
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
        for fault in report.faults { print("error: \(fault)") }
        let left = report.faultCount - report.faults.count
        if left > 0 { print("and \(left) more") }
        let format = report.format.map { "format \($0)" } ?? "format unknown"
        let faults = "\(report.faultCount) error\(report.faultCount == 1 ? "" : "s")"
        print(report.isWhole ? "intact (\(format))" : "damaged: \(faults) (\(format))")
    }

    private static func json(_ report: StoreVerification.Report, beside faults: [String] = []) -> String {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("path", report.path)
        writer.field("whole", report.isWhole && faults.isEmpty)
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
        writer.field("fault_count", report.faultCount + faults.count)
        writer.field("faults", report.faults.map(\.description) + faults)
        writer.endObject()
        return String(decoding: writer.bytes, as: UTF8.self)
    }
}

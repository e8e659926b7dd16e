// `mocra verify`: checks stored state and WARC files for corruption.
import ArgumentParser
internal import Foundation
internal import MocraBackup
internal import MocraCrawlCommand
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

            For a scheduled crawl, checks the latest run. For a node, checks all runs, the Raft log and \
            the node's own files. Item files are checked only if they are encrypted.

            Example: mocra verify .mocra/docs.example.org
            Example: mocra verify data
            Example: mocra verify pages.warc.gz
            """)

    @Argument(
        help: ArgumentHelp(
            "Crawl state directory, node data directory or WARC file.", valueName: "directory"))
    var directory: String
    @Option(
        help: ArgumentHelp(
            "The node's raft.data_dir, if it is not `raft` in the data directory.", valueName: "directory"))
    var raftDir: String?
    @Flag(help: "Print the report as JSON.")
    var json = false

    func validate() throws {
        guard raftDir == nil || FileManager.default.fileExists(atPath: directory + "/runs") else {
            throw ValidationError("--raft-dir: \(directory) is not a node's data directory")
        }
    }

    mutating func run() async throws {
        // Messages about damage name the shared store, which is checked with all of its runs.
        let suffix = SharedStore.path(in: "")
        if directory.hasSuffix(suffix) { directory.removeLast(suffix.count) }
        var faults = fileFaults()
        let shared = try sharedStore()
        let runs = Self.runs(ofNode: directory, in: shared)
        // Each shared run's report repeats the shared store's faults, so add them only if there is none.
        if !runs.contains(where: { RunDirectory("\(directory)/runs/\($0)").isShared }),
            let report = shared?.report
        {
            faults += report.faults.map { "\(report.path): \($0)" }
        }
        if Self.isArchive(directory) {
            print(json ? filesJSON(faults) : faults.first.map { "error: \($0)" } ?? "intact")
        } else if let raft = raftDir ?? defaultRaftDirectory {
            try verify(runs, in: shared, raft: raft, beside: faults)
        } else if !runs.isEmpty {
            try verify(runs, in: shared, raft: nil, beside: faults)
        } else {
            try verifyStore(isNode: shared != nil, beside: faults)
        }
        if !faults.isEmpty { throw ExitError(ExitError.disk) }
    }

    private func sharedStore() throws(ExitError) -> SharedStoreVerification? {
        let path = SharedStore.path(in: directory)
        guard FileManager.default.fileExists(atPath: path) else { return nil }
        do throws(StoreError) {
            return try SharedStoreVerification(path: path)
        } catch .foreign(_, reason: "it is empty") where !Self.hasSharedRuns(directory) {
            // A process was killed while it created the store.
            return nil
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }

    private static func hasSharedRuns(_ directory: String) -> Bool {
        // A directory without readable runs is not a node's.
        let runs = (try? FileManager.default.contentsOfDirectory(atPath: directory + "/runs")) ?? []
        return runs.contains { RunDirectory("\(directory)/runs/\($0)").isShared }
    }

    /// `raft` in the directory, or the directory itself if it is a live or restored Raft directory.
    private var defaultRaftDirectory: String? {
        let files = FileManager.default
        if files.fileExists(atPath: directory + "/raft/store") { return directory + "/raft" }
        let marks = [RaftFiles.liveMarkerName, RaftFiles.recordName]
        return marks.contains { files.fileExists(atPath: directory + "/" + $0) } ? directory : nil
    }

    private static func isArchive(_ path: String) -> Bool {
        path.hasSuffix(".warc") || path.hasSuffix(".warc.gz")
    }

    /// The errors in a node's own files, and in the named WARC file or those below the directory.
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
        let sealed = SealedFileCheck(directory)
        faults += SharedCache.verify(dataDirectory: directory) + sealed.damage + sealed.keyErrors.sorted()
        let below = files.enumerator(atPath: directory + "/")?.map { "\(directory)/\($0)" } ?? []
        for path in ([directory] + below).filter(Self.isArchive).sorted() {
            let found = WARCVerification(path: path)
            let text =
                "\(path): \(HumanText.count(found.records, "record"))"
                + (found.isTorn ? ", followed by a truncated record" : "")
            // A torn last record is an error only if no resume will truncate it.
            let isCut = found.isTorn && (path == directory || completed.contains { path.contains($0) })
            if let fault = found.fault ?? (isCut ? text : nil) {
                faults.append(fault)
            } else if !json {
                print(text)
            }
        }
        return faults
    }

    private func filesJSON(_ faults: [String], path: String? = nil, raft: RaftReport? = nil) -> String {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("path", path ?? directory)
        writer.field("whole", faults.isEmpty)
        writer.field("fault_count", faults.count)
        writer.field("faults", faults)
        if let raft {
            writer.key("raft")
            raft.write(to: &writer)
        }
        writer.endObject()
        return String(decoding: writer.bytes, as: UTF8.self)
    }

    /// Errors in other files are printed last, so that "intact" is not mistaken for the overall result.
    private func verifyStore(isNode: Bool, beside faults: [String]) throws {
        defer { for fault in faults where !json { print("error: \(fault)") } }
        // Corruption messages name the `store` subdirectory, so accept that path too.
        let isStore = !CrawlState.exists(directory) && directory.hasSuffix("/store")
        let isOne = isStore || FileManager.default.fileExists(atPath: directory + "/store")
        // A node that has no run yet.
        if !isOne, isNode || SharedCache.exists(dataDirectory: directory) {
            return print(json ? "[\(filesJSON(faults))]" : faults.isEmpty ? "intact (no runs)" : "damaged")
        }
        let directory = isOne ? directory : try StatePath.find(directory)
        let report = try Self.report(isStore ? String(directory.dropLast("/store".count)) : directory)
        let isCrawl: Bool = !isStore && RunDirectory(directory).nodeDirectory == nil
        let own: [String] = isCrawl ? CrawlState.faults(in: directory) : []
        if json { print(Self.json(report, beside: faults + own)) } else { Self.show(report, beside: own) }
        if !report.isWhole || !own.isEmpty { throw ExitError(ExitError.disk) }
    }

    /// Verifies each of a node's runs, and continues after a damaged one.
    private func verify(
        _ runs: [String], in shared: SharedStoreVerification?, raft: String?, beside faults: [String]
    ) throws {
        defer { for fault in faults where !json { print("error: \(fault)") } }
        var (shown, isWhole) = ([String](), true)
        for run in runs {
            if !json { print("run \(run)") }
            do throws(ExitError) {
                let report = try Self.report("\(directory)/runs/\(run)", in: shared)
                if json { shown.append(Self.json(report)) } else { Self.show(report) }
                isWhole = isWhole && report.isWhole
            } catch {
                Terminal.printError("mocra: run \(run): \(error.message ?? "it cannot be read")")
                isWhole = false
            }
        }
        if let raft {
            let (isIntact, report) = try verifyRaft(raft)
            if json { shown.append(report) } else { print(report) }
            isWhole = isWhole && isIntact
        }
        if !faults.isEmpty { shown.append(filesJSON(faults)) }
        if json { print("[" + shown.joined(separator: ",\n") + "]") }
        if !isWhole { throw ExitError(ExitError.disk) }
    }

    private func verifyRaft(_ path: String) throws(ExitError) -> (isIntact: Bool, report: String) {
        var (report, faults) = (RaftReport?.none, [String]())
        do throws(ExitError) {
            report = raftDir == nil ? try RaftReport(path) : try RaftReport.required(path)
        } catch {
            guard error.code == ExitError.disk else { throw error }
            faults = [error.message ?? "it cannot be read"]
        }
        guard json else {
            let intact = "intact (\(report?.text ?? "the node has not joined a cluster"))"
            return (faults.isEmpty, "raft \(path)\n" + (faults.first.map { "error: \($0)" } ?? intact))
        }
        return (faults.isEmpty, filesJSON(faults, path: path, raft: report))
    }

    /// The runs that have started; empty unless the directory is a node's.
    private static func runs(ofNode directory: String, in shared: SharedStoreVerification?) -> [String] {
        let files = FileManager.default
        return ((try? files.contentsOfDirectory(atPath: directory + "/runs")) ?? []).filter { run in
            let place = RunDirectory("\(directory)/runs/\(run)")
            if let shared, place.isShared { return shared.hasStarted(place) }
            guard let record = (try? SmallFile.load(place.recordPath)).map({ Data($0) }) else {
                return false
            }
            let facts = try? JSONSerialization.jsonObject(with: record) as? [String: Any]
            return facts?["starts"] as? Int != 0
        }.sorted()
    }

    private static func report(_ run: String, in shared: SharedStoreVerification? = nil) throws(ExitError)
        -> StoreVerification.Report
    {
        do throws(StoreError) {
            return try StoredRun.verify(run, in: shared)
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }

    private static func show(_ report: StoreVerification.Report, beside others: [String] = []) {
        for table in StoreTable.allCases {
            guard let found = report.tables[table], found.rows > 0 else { continue }
            print("\(table.rawValue): \(HumanText.count(found.rows, "row")), \(found.bytes) bytes")
        }
        for fault in report.faults.map(\.description) + others { print("error: \(fault)") }
        let left = report.faultCount - report.faults.count
        if left > 0 { print("and \(left) more") }
        let format = report.format.map { "format \($0)" } ?? "format unknown"
        let faults = HumanText.count(report.faultCount + others.count, "error")
        print(report.isWhole && others.isEmpty ? "intact (\(format))" : "damaged: \(faults) (\(format))")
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

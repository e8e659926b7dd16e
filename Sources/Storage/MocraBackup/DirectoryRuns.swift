import Foundation
import MocraEngine

/// The runs in a data or state directory, as far as their output matters to a backup or a restore.
package struct DirectoryRuns {
    /// The fields that matter here, of a standalone crawl's `crawl.json` and of a node's `run.json`.
    private struct Record: Decodable {
        var output: String?
        var moreOutputs: [String]?
        var isFinished: Bool?
        var state: String?
    }

    private let path: String

    package init(in path: String) { self.path = path }

    /// The item files of unfinished runs that are outside the directory, and so not in its backups.
    ///
    /// This only informs the operator, so a run that cannot be read is left out.
    package func omittedFiles() -> [String] {
        let crawls = crawlDirectories.filter {
            record($0 + "/crawl.json").map { $0.isFinished != true } == true
        }
        let runs = directories(in: path + "/runs").filter {
            ["queued", "running", "suspended"].contains(record($0 + "/run.json")?.state ?? "")
        }
        let shared = runs.isEmpty ? nil : try? SharedStore(reading: SharedStore.path(in: path))
        defer { shared?.release() }
        let files = (crawls + runs).flatMap { (try? StoredOutput.externalFiles(of: $0, in: shared)) ?? [] }
        return Set(files).sorted()
    }

    /// Starts a new incarnation in a directory that has just been restored.
    func markRestored() throws(StoreError) {
        unsafe unlink(path + "/" + Incarnation.identityFileName)
        _ = try Incarnation.identity(of: path)
        var incarnation = Incarnation(restoredAtMs: WallClockInstant.now().milliseconds)
        try incarnation.write(to: path + "/" + Incarnation.fileName)
        for crawl in crawlDirectories {
            guard let plan = record(crawl + "/crawl.json") else { continue }
            incarnation.outputs = [plan.output].compactMap(\.self) + (plan.moreOutputs ?? [])
            try incarnation.write(to: crawl + "/" + Incarnation.crawlFileName)
        }
    }

    /// Where a standalone crawl may be: the directory itself, and the runs of its schedule.
    private var crawlDirectories: [String] { [path] + directories(in: path + "/runs/crawl") }

    private func directories(in folder: String) -> [String] {
        ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).map { folder + "/" + $0 }
    }

    /// Nil if the file is missing or damaged. A run does not resume then either.
    private func record(_ path: String) -> Record? {
        (try? SmallFile.read(path, bytesMax: .max)).flatMap {
            try? JSONDecoder().decode(Record.self, from: Data($0))
        }
    }
}

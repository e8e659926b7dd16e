internal import Foundation
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

/// A crawl's state directory, which this process has locked.
package final class CrawlState {
    let path: String
    /// Set for a fresh start. The old state is deleted only in `begin`, once the new crawl is validated.
    var isReplaced = false
    /// Whether the new crawl is the next pass of the old one, and keeps its history.
    var keepsHistory = false
    private let lock: Int32
    /// The stored plan that a resume has replaced.
    private var previous: CrawlPlan?

    /// `.mocra/HOST` for the first seed, with `_PORT` for a non-default port.
    static func defaultPath(_ starts: [WebURL]) -> String? {
        guard let first = starts.first else { return nil }
        let name = first.host + (first.port.map { "_\($0)" } ?? "")
        let safe = name.map { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) ? $0 : "_" }
        return ".mocra/" + String(safe)
    }

    package static func exists(_ path: String) -> Bool {
        FileManager.default.fileExists(atPath: path + "/store")
    }

    /// The state directories in `.mocra`, by name.
    static func all() -> [String] {
        // A missing or unreadable directory has no crawls.
        ((try? FileManager.default.contentsOfDirectory(atPath: ".mocra")) ?? []).sorted()
            .map { ".mocra/" + $0 }.filter { newest(in: $0) != nil }
    }

    /// The directory if it holds a crawl, or else that of its schedule's latest run. Nil if there is neither.
    static func newest(in path: String) -> String? {
        if exists(path) { return path }
        let files = FileManager.default
        let runs = (try? files.contentsOfDirectory(atPath: path + "/runs/crawl")) ?? []
        // The runs are named by their times.
        return runs.sorted().last { exists("\(path)/runs/crawl/\($0)") }.map { "\(path)/runs/crawl/\($0)" }
    }

    /// Creates the directory if necessary, and locks it.
    package init(_ path: String) throws {
        self.path = path
        do throws(FileDescriptor.Failure) {
            try DurableFile.makeDirectories(path, mode: 0o700, parentMode: 0o700)
        } catch {
            throw ExitError(
                ExitError.disk,
                "\(path) cannot be created (\(error.reason)): choose another"
                    + " with --state DIR, or use --no-state")
        }
        lock = unsafe open(path + "/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard lock >= 0 else {
            throw ExitError(
                ExitError.disk,
                "\(path) cannot be written (\(unsafe String(cString: strerror(errno)))): choose another"
                    + " with --state DIR, or use --no-state")
        }
        guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
            close(lock)
            throw ExitError(
                ExitError.wrongUse,
                "\(path) is in use by another mocra process: stop that one first, or choose another with"
                    + " --state DIR")
        }
    }

    deinit { close(lock) }

    /// Whether the last crawl here has crashed or failed. Its lock file then has a byte.
    var wasInterrupted: Bool { lseek(lock, 0, SEEK_END) > 0 }

    /// A failure is ignored, because the mark only keeps a crawl with unfinished outputs from moving.
    func setRunning(_ isRunning: Bool) { _ = ftruncate(lock, isRunning ? 1 : 0) }

    /// The stored plan; nil in a new directory.
    package func plan() throws -> CrawlPlan? {
        guard let plan = try Self.plan(in: path) else { return nil }
        // A restored crawl continues beside its original's files, under other names.
        guard try incarnation() == nil else { return plan }
        return MovedFolder(plan, state: path)?.apply(to: plan) ?? plan
    }

    /// Nil unless the crawl here comes from a backup.
    func incarnation() throws(StoreError) -> Incarnation? {
        try Incarnation(in: path, file: Incarnation.crawlFileName)
    }

    /// As `plan()`, for a directory that another process may be using.
    package static func plan(in path: String) throws -> CrawlPlan? {
        let planPath = planPath(in: path)
        guard let data = try CrawlPlan.stored(at: planPath) else { return nil }
        do {
            var plan = try JSONDecoder().decode(CrawlPlan.self, from: data)
            guard plan.format == CrawlPlan().format else {
                throw ExitError(
                    ExitError.wrongUse,
                    "\(planPath) has format \(plan.format), this version supports"
                        + " \(CrawlPlan().format): use the version that wrote it, or another directory")
            }
            if let checksum = plan.checksum {
                plan.checksum = nil
                guard checksum == Self.checksum(of: try Self.encoded(plan)) else {
                    throw ExitError(
                        ExitError.disk,
                        "\(planPath) is damaged, or was changed by hand: restore it, or start again with"
                            + " --fresh")
                }
            }
            return plan
        } catch let ending as ExitError {
            throw ending
        } catch {
            throw ExitError(
                ExitError.disk,
                "\(planPath) cannot be read (\(Self.reason(error))): restore it, or start again with --fresh")
        }
    }

    /// Stores the plan, which is durable on return.
    package func write(_ plan: CrawlPlan) throws { try write(plan, home: URL(fileURLWithPath: path).path) }

    /// Takes back the outputs and the relocated paths of a resume whose outputs were refused. The rest of
    /// its plan stays, because the store may already have its seeds.
    func restorePaths(in refused: CrawlPlan) throws {
        guard let previous else { return }
        var plan = MovedFolder(previous, state: path)?.revert(refused, to: previous) ?? refused
        plan.output = previous.output
        plan.moreOutputs = previous.moreOutputs
        plan.fields = previous.fields
        plan.rotate = previous.rotate
        plan.rotateTime = previous.rotateTime
        plan.outputSecret = previous.outputSecret
        plan.outputArray = previous.outputArray
        plan.upsert = previous.upsert
        try write(plan, home: previous.home)
    }

    /// Removes the plan of a crawl whose settings were refused before it had a store. It has nothing to
    /// resume, and the corrected command should not need `--fresh`.
    func forgetIfRefused(_ error: EngineError) throws {
        guard error.exitCode == ExitError.wrongUse, previous == nil, !Self.exists(path) else { return }
        try remove(planPath)
    }

    /// Earlier versions stored nothing about an archive, so only its files tell where it continues.
    func requireUnrecordedArchives(_ archives: [String]) throws {
        guard let stored = try plan(), stored.home == nil, try incarnation() == nil else { return }
        let known = stored.outputs.compactMap(OutputFiles.resolved)
        for archive in archives where OutputFiles.resolved(archive).map(known.contains) == true {
            if stored.rotates ? !NumberedFiles(archive).numbers().isEmpty : OutputFiles.exists(archive) {
                continue
            }
            let cause =
                stored.rotates
                ? "its parts are gone, and the older mocra that wrote them did not store their numbers:"
                    + " move the last part back"
                : "it is gone, with the pages already written: restore it"
            throw ExitError(ExitError.failed, "\(archive): \(cause), or resume with another output")
        }
    }

    private func write(_ plan: CrawlPlan, home: String?) throws {
        var plan = plan
        // Paths become absolute, because the crawl may resume from another directory.
        plan.changePaths { URL(fileURLWithPath: $0).path }
        plan.home = home
        plan.checksum = nil
        do {
            plan.checksum = Self.checksum(of: try Self.encoded(plan))
            try DurableFile.replace(planPath, Array(try Self.encoded(plan)))
        } catch {
            throw ExitError(
                ExitError.disk,
                "\(planPath) cannot be written (\(Self.reason(error))): check its disk's free space and its"
                    + " permissions, then resume; progress is saved")
        }
    }

    private static func encoded(_ plan: CrawlPlan) throws -> Data {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        return try encoder.encode(plan)
    }

    private static func checksum(of data: Data) -> String {
        let fingerprint = URLFingerprint(Array(data).span)
        return String(fingerprint.high, radix: 16) + "-" + String(fingerprint.low, radix: 16)
    }

    /// Stores the plan of a starting crawl. With `isReplaced`, it first deletes the earlier crawl's state.
    func begin(_ plan: CrawlPlan) throws {
        previous = isReplaced ? nil : try Self.plan(in: path)
        if isReplaced {
            try clear(for: plan)
            try remove(path + "/" + Incarnation.crawlFileName)
        }
        (isReplaced, keepsHistory) = (false, false)
        try write(plan)
        // Copies of seed lists that a replaced crawl, or one that failed to start, left behind.
        let used = Set((plan.seedFiles ?? []).map(\.fileName))
        for name in (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
        where SeedFile.isOwnName(name) && !used.contains(name) {
            try remove(path + "/" + name)
        }
    }

    /// Deletes an earlier crawl's state. The store is renamed first, so that a crash cannot leave a partial
    /// one that looks corrupt.
    private func clear(for plan: CrawlPlan) throws {
        if keepsHistory, Self.exists(path) {
            do throws(StoreError) {
                try CrawlHistory.beginPass(in: path)
            } catch {
                throw ExitError(error.exitCode, error.description)
            }
            // A pass with other options reads every page again, and so rebuilds the index of duplicates.
            if try self.plan()?.siteDefinition != plan.siteDefinition {
                try remove(path + CrawlPlan.indexName)
            }
            return
        }
        let (store, dropped) = (path + "/store", path + "/store.dropped")
        try remove(dropped)
        // Without a plan or a database, these names are not a crawl's.
        guard [planPath, store + "/CURRENT"].contains(where: FileManager.default.fileExists) else { return }
        guard unsafe rename(store, dropped) == 0 || errno == ENOENT else {
            throw ExitError(
                ExitError.disk, "\(store) cannot be removed: \(unsafe String(cString: strerror(errno)))")
        }
        try remove(path + CrawlPlan.indexName)
        try remove(planPath)
        try remove(dropped)
    }

    private func remove(_ path: String) throws {
        guard FileManager.default.fileExists(atPath: path) else { return }
        do {
            try FileManager.default.removeItem(atPath: path)
        } catch {
            throw ExitError(ExitError.disk, "\(path) cannot be removed: \(Self.reason(error))")
        }
    }

    private var planPath: String { Self.planPath(in: path) }

    static func planPath(in path: String) -> String { path + "/crawl.json" }

    private static func reason(_ error: any Error) -> String {
        if let failure = error as? FileDescriptor.Failure { return failure.reason }
        return (error as NSError).localizedDescription.trimmingCharacters(in: CharacterSet(charactersIn: "."))
    }
}

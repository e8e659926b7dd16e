internal import Foundation
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

/// The seeds that `mocra seed` has added to a crawl since its last start.
///
/// An addition stays here even after a running crawl has queued it, because the wider scope is only in
/// memory. The next start moves all additions into the crawl's plan.
///
/// Shape: a directory for each addition in `added-seeds`, with a `SeedFile`, its `record.json`, and the
/// empty file `queued` once a running crawl has taken it. Its name ends in `.new` until it is complete.
struct SeedInbox: Sendable {
    struct Addition: Sendable {
        let path: String

        var isQueued: Bool { unsafe access(path + "/queued", F_OK) == 0 }

        /// Whether no crawl has taken it, be that while running or at its start.
        var isWaiting: Bool { unsafe !isQueued && access(path, F_OK) == 0 }

        func open() throws(StoreError) -> SeedFile {
            let bytes = Data(try SmallFile.load(path + "/record.json") ?? [])
            // The decoder's message would not help.
            guard let record = try? JSONDecoder().decode(SeedFile.Record.self, from: bytes) else {
                throw .io(path: path, reason: "it is damaged: delete it, and add its seeds again")
            }
            return try SeedFile(record, directory: path)
        }

        func markQueued() throws(StoreError) { try DurableFile.save(path + "/queued", []) }

        func remove() {
            // The rename keeps a crash from leaving half an addition.
            let dropped = path + SeedInbox.incompleteSuffix
            unsafe rename(path, dropped)
            // What stays is ignored, or else adopted again as duplicates.
            try? FileManager.default.removeItem(atPath: dropped)
        }
    }

    private static let incompleteSuffix: String = ".new"

    private let directory: String

    init(state: String) { directory = state + "/added-seeds" }

    /// The complete additions, oldest first.
    func additions() throws(StoreError) -> [Addition] {
        guard unsafe access(directory, F_OK) == 0 else { return [] }
        // The error says no more than that.
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: directory) else {
            throw .io(path: directory, reason: "it cannot be read: check its permissions")
        }
        return names.filter { !$0.hasSuffix(Self.incompleteSuffix) && $0.first?.isNumber == true }.sorted()
            .map { Addition(path: directory + "/" + $0) }
    }

    /// Stores the seeds that `fill` appends, durably. Concurrent commands need no lock.
    func add(_ fill: (SeedFileWriter) throws -> Void) throws -> (addition: Addition, count: Int) {
        let path = "\(directory)/\(WallClockInstant.now().milliseconds)-\(UInt32.random(in: 0 ... .max))"
        let incomplete = path + Self.incompleteSuffix
        try DataDirectory.make(directory)
        try DataDirectory.make(incomplete)
        // After the rename, there is nothing to remove.
        defer { try? FileManager.default.removeItem(atPath: incomplete) }
        let writer = try SeedFileWriter(directory: incomplete)
        try fill(writer)
        let record = try writer.finish().record
        try DurableFile.save(incomplete + "/record.json", Array(try JSONEncoder().encode(record)))
        do throws(FileDescriptor.Failure) {
            try DurableFile.move(incomplete, to: path)
            try DurableFile.syncDirectory(FilePaths.folder(of: directory))
        } catch {
            throw ExitError(ExitError.disk, "\(path) cannot be written (\(error.reason))")
        }
        return (Addition(path: path), record.count)
    }
}

extension CrawlPlan {
    /// Why the crawl takes no added seeds; nil if it does.
    var seedRefusal: String? {
        if isList == true { return "is a list, and takes no other seeds" }
        return module == nil ? nil : "runs a \(moduleFlag) file, and takes no added seeds"
    }

    /// Each seed's host gets its copy of a `--cookie` only when the crawl starts.
    var takesSeedsWhileRunning: Bool { seedRefusal == nil && cookies?.pairs.isEmpty != false }
}

extension CrawlState {
    /// Copies the added seeds into one seed list of the plan. A new crawl gets only those that the one
    /// before it never queued. Remove the returned additions once the plan is stored.
    func adoptAddedSeeds(into plan: inout CrawlPlan, isResumed: Bool, isFresh: Bool) throws
        -> [SeedInbox.Addition]
    {
        do {
            let all = try SeedInbox(state: path).additions()
            let wanted = all.filter { isResumed || !$0.isQueued }
            guard !wanted.isEmpty else { return all }
            if isFresh {
                Terminal.printError("mocra: warning: --fresh discards the waiting seeds of mocra seed")
                return all
            }
            if let refusal = plan.seedRefusal {
                throw ExitError(
                    ExitError.wrongUse,
                    "\(path) has waiting seeds of mocra seed, but this crawl \(refusal): run `mocra crawl"
                        + " --resume \(path)`, or discard them with --fresh")
            }
            let record = try copy(wanted)
            if plan.seedFiles?.contains(record) != true { plan.seedFiles = (plan.seedFiles ?? []) + [record] }
            return all
        } catch let error as StoreError {
            throw ExitError(error.exitCode, error.description)
        }
    }

    private func copy(_ additions: [SeedInbox.Addition]) throws(StoreError) -> SeedFile.Record {
        let writer = try SeedFileWriter(directory: path)
        for addition in additions { try writer.append(contentsOf: try addition.open()) }
        return try writer.finish().record
    }
}

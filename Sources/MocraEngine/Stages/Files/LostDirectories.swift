import Glibc
import MocraFastPath
import Synchronization

/// Warns if a directory of Markdown or saved files is removed after the run has written to it.
///
/// ```
/// meta row "directory/" | role: the directory, once it has a file
/// ```
///
/// The row of a recrawl's saved files is in its history, because later passes do not save them again.
final class LostDirectories: Feature, VerdictStage {
    private final class Directory: Sendable {
        let key: [UInt8]
        let isInHistory: Bool
        let watch: DirectoryWatch
        /// Whether the files of an earlier process were gone at the start.
        let wasLost: Bool
        let isStored: Atomic<Bool>

        init(_ path: String, key: [UInt8], isInHistory: Bool, _ store: FeatureStore?) {
            (self.key, self.isInHistory) = (key, isInHistory)
            watch = DirectoryWatch(path)
            let rows: (any Store)? = isInHistory ? store.map(HistoryOpening.database) : store?.rows
            // The run's own reads report a store that fails.
            let row: [UInt8]? = try? rows?.value(isInHistory ? HistoryKeys.table : .meta, key)
            let earlier: String? = row.map { String(decoding: $0, as: UTF8.self) }
            wasLost = earlier.map { Self.isEmpty($0) && Self.isEmpty(path) } ?? false
            isStored = Atomic(
                store == nil || FilePaths.urlScheme(of: path) != nil || earlier == path && !wasLost)
            if wasLost { store?.submit { batch, _ in self.write(nil, to: &batch) } }
        }

        func write(_ path: String?, to batch: inout StoreBatch) {
            let table: StoreTable = isInHistory ? HistoryKeys.table : .meta
            var row = StoreBatch()
            if let path { row.put(table, key, Array(path.utf8)) } else { row.delete(table, key) }
            if isInHistory { batch.append(unprefixed: row) } else { batch.append(contentsOf: row) }
        }

        /// Whether it is gone, or has only hidden files. One that cannot be read may have any.
        private static func isEmpty(_ path: String) -> Bool {
            guard let directory = unsafe opendir(path) else { return errno == ENOENT }
            defer { unsafe closedir(directory) }
            while let entry = unsafe readdir(directory) {
                if unsafe entry.pointee.d_name.0 != CChar(UInt8(ascii: ".")) { return false }
            }
            return true
        }
    }

    private let directories: [Directory]

    init?(_ context: FeatureContext, _ options: RunOptions) {
        // A shard's rows move between nodes, and its files do not.
        let store: FeatureStore? = context.isShard ? nil : context.store
        // A role stays the same when its directory moves with the crawl's state.
        func key(role: String) -> [UInt8] { Array("directory/\(role)".utf8) }
        var rows: [String: (key: [UInt8], isInHistory: Bool)] = [:]
        for (index, path) in options.outputDirectories.enumerated() {
            rows[path] = (key(role: "output/\(index)"), false)
        }
        for module in context.modules {
            for case let path? in module.nodes.map(\.rules?.saving?.directory) {
                if let store, module.changes?.writesUnchanged == false {
                    rows[path] = (HistoryOpening.keys(of: module, store, options).savedFiles, true)
                } else {
                    rows[path] = (key(role: "files/\(module.name)"), false)
                }
            }
        }
        guard !rows.isEmpty else { return nil }
        directories = rows.map { Directory($0, key: $1.key, isInHistory: $1.isInHistory, store) }
    }

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict else { return verdict }
        for each in directories where !each.isStored.load(ordering: .relaxed) && each.watch.hasFiles {
            attempt.changes.append { batch, _ in
                each.write(each.watch.directory, to: &batch)
                each.isStored.store(true, ordering: .relaxed)
            }
        }
        return verdict
    }

    func stop() async {
        for each in directories { DirectoryWatch.check(each.watch.directory) }
    }

    func report(to progress: inout RunProgress) {
        for each in directories {
            if each.wasLost {
                progress.counters.warnings.add(
                    .directoryLost(each.watch.directory, ofPasses: each.isInHistory))
            }
            guard each.watch.hasLostFiles else { continue }
            progress.counters.warnings.add(
                CrawlWarning(
                    CrawlWarning.outputIncompleteCode, subject: each.watch.directory,
                    cause: "it was moved or deleted during the crawl, and lacks the files from before that",
                    remedy: "restore those files, or crawl again"))
        }
    }
}

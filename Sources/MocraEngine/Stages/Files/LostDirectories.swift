import Glibc
import MocraFastPath
import Synchronization

/// Warns if a directory of Markdown or saved files is removed after the run has written to it.
///
/// ```
/// meta row "directory/" | role: the directory, once it has a file
/// ```
final class LostDirectories: Feature, VerdictStage {
    private final class Directory: Sendable {
        let key: [UInt8]
        let watch: DirectoryWatch
        /// Whether the files of an earlier process were gone at the start.
        let wasLost: Bool
        let isStored: Atomic<Bool>

        /// - Parameter role: It stays the same when the directory moves with the crawl's state.
        init(_ path: String, role: String, _ store: FeatureStore?) {
            key = Array("directory/\(role)".utf8)
            watch = DirectoryWatch(path)
            // The run's own reads report a store that fails.
            let earlier = (try? store?.rows.value(.meta, key)).map { String(decoding: $0, as: UTF8.self) }
            wasLost = earlier.map { Self.isEmpty($0) && Self.isEmpty(path) } ?? false
            isStored = Atomic(
                store == nil || FilePaths.urlScheme(of: path) != nil || earlier == path && !wasLost)
            if wasLost { store?.submit { [key] batch, _ in batch.delete(.meta, key) } }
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
        var roles: [String: String] = [:]
        for (index, path) in options.outputDirectories.enumerated() { roles[path] = "output/\(index)" }
        for module in context.modules {
            for case let path? in module.nodes.map(\.rules?.saving?.directory) {
                roles[path] = "files/\(module.name)"
            }
        }
        guard !roles.isEmpty else { return nil }
        // A shard's rows move between nodes, and its files do not.
        directories = roles.map { Directory($0, role: $1, context.isShard ? nil : context.store) }
    }

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict else { return verdict }
        for each in directories where !each.isStored.load(ordering: .relaxed) && each.watch.hasFiles {
            attempt.changes.append { batch, _ in
                batch.put(.meta, each.key, Array(each.watch.directory.utf8))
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
            if each.wasLost { progress.counters.warnings.add(.directoryLost(each.watch.directory)) }
            guard each.watch.hasLostFiles else { continue }
            progress.counters.warnings.add(
                CrawlWarning(
                    code: CrawlWarning.outputIncompleteCode, subject: each.watch.directory,
                    cause: "it was moved or deleted during the crawl, and lacks the files from before that",
                    remedy: "restore those files, or crawl again"))
        }
    }
}

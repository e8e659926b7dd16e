// What a running job can gain without a restart: seeds, block lists and exclusions.

internal import Foundation
package import MocraEngine
internal import MocraFastPath
internal import Synchronization

extension CrawlJobCompiler {
    package func isAddition(_ job: StoredJob, to earlier: StoredJob) -> Bool {
        // A restart reports a job that does not decode.
        guard let new = try? Stored(job), let old = try? Stored(earlier) else { return false }
        var rest = new.plan
        rest.blockLists = old.plan.blockLists
        if new.plan.takesSeedsWhileRunning {
            rest.starts = old.plan.starts
            rest.bareStarts = old.plan.bareStarts
            rest.seedFiles = old.plan.seedFiles
        }
        if new.fixedExclusions == old.fixedExclusions { rest.exclude = old.plan.exclude }
        return rest == old.plan && new.maxTime == old.maxTime
    }

    package func additions(
        of job: StoredJob, since base: StoredJob, reusing known: JobAdditions, in place: JobPlace
    ) throws -> JobAdditions {
        let (stored, first) = (try Stored(job), try Stored(base))
        if stored.addedExclusions != nil || first.addedExclusions != nil {
            guard stored.exclusionsPath(in: place) != nil else { throw JobRefusal("it has no pattern file") }
        }
        try stored.writeExclusions(in: place)
        let (plan, earlier) = (stored.plan, first.plan)
        var additions = JobAdditions()
        for name in plan.blockLists.orEmpty where !earlier.blockLists.orEmpty.contains(name) {
            additions.blockLists[name] =
                try known.blockLists[name] ?? BlockList(path: "\(place.lists)/\(name)")
        }
        let rules = settings(of: base, in: place).0.frontier.canonicalization
        func add(_ record: SeedFile.Record, _ open: () throws -> SeedFile) throws {
            if let same = known.seeds.first(where: { $0.file.record == record }) {
                return additions.seeds.append(same)
            }
            let file = try open()
            additions.seeds.append((file, try SeedIndex(of: [file], canonicalization: rules)))
        }
        if case let starts = plan.starts.dropFirst(earlier.starts.count), !starts.isEmpty {
            let writer = try SeedFileWriter(directory: nil)
            for start in starts {
                try writer.append(
                    Seed(try WebURL(start), isBareDomain: plan.bareStarts.orEmpty.contains(start)))
            }
            let file = try writer.finish()
            try add(file.record) { file }
        }
        for record in plan.seedFiles ?? [] where earlier.seedFiles?.contains(record) != true {
            try add(record) { try SeedFile(record, directory: place.lists) }
        }
        return additions
    }
}

extension CrawlJobCompiler.Stored {
    /// Several engines of a node may write the same file.
    private static let writing: Mutex<Void> = Mutex(())

    /// The changed job. Its new exclusions can reach a running engine if it keeps those that the engine has
    /// in its settings.
    init(_ job: CrawlJob, after earlier: Self) {
        self.init(job)
        let fixed = earlier.fixedExclusions
        let added = plan.exclude.words.filter { !fixed.contains($0) }
        // In a file, such a pattern would be a comment.
        guard fixed.isSubset(of: plan.exclude.words), !added.contains(where: { $0.hasPrefix("#") }) else {
            return
        }
        addedExclusions.orEmpty = added
    }

    fileprivate var fixedExclusions: Set<String> {
        Set(plan.exclude.words).subtracting(addedExclusions.orEmpty)
    }

    /// The pattern file that the job's engines watch. Each node writes its own. A list has no links to
    /// exclude, and a setting cannot name a path with white space.
    func exclusionsPath(in place: JobPlace) -> String? {
        plan.isList == true || place.lists.contains(where: \.isWhitespace) ? nil : "\(place.lists)/exclude"
    }

    func planWithoutAddedExclusions(in place: JobPlace) -> CrawlPlan {
        guard let addedExclusions, exclusionsPath(in: place) != nil else { return plan }
        var rest = plan
        rest.exclude.words = plan.exclude.words.filter { !addedExclusions.contains($0) }
        return rest
    }

    func writeExclusions(in place: JobPlace) throws {
        guard let path = exclusionsPath(in: place) else { return }
        let lines = ["# The patterns of --exclude that were added to the job."] + addedExclusions.orEmpty
        let bytes = Array(lines.map { $0 + "\n" }.joined().utf8)
        try Self.writing.withLock { _ in
            guard try SmallFile.load(path) != bytes else { return }
            try StoreDirectory(place.lists).make()
            try DurableFile.save(path, bytes)
        }
    }
}

extension CrawlJob {
    /// A line for each option of `earlier` that this job has replaced or dropped.
    func losses(since earlier: CrawlJob) -> [String] {
        JobOption.all.compactMap { option in
            let new = option.value(in: self)
            guard let old = option.value(in: earlier), old != new else { return nil }
            // Only these values are sure to have no secret, and no name of the node's own.
            let showsValues = option.key != nil || option.name == "max-time"
            switch (old, new) {
            case (.texts(let old), .texts(let new)?):
                let dropped = old.filter { !new.contains($0) }
                guard !dropped.isEmpty else { return nil }
                let values =
                    showsValues
                    ? dropped.joined(separator: " ") : "(\(HumanText.count(dropped.count, "value")))"
                return "the change replaces the earlier \(option.flag) \(values)"
            case (.text(let text), _) where showsValues:
                return new == nil
                    ? "the earlier \(option.flag) \(text) no longer applies: give it again to keep it"
                    : "the change replaces the earlier \(option.flag) \(text)"
            default: return "the change \(new == nil ? "drops" : "replaces") the earlier \(option.flag)"
            }
        }
    }
}

// What a running job can gain without a restart: seeds, block lists and URL patterns.

package import MocraEngine
internal import MocraFastPath

extension CrawlJobCompiler {
    package func isAddition(_ job: StoredJob, to earlier: StoredJob) -> Bool {
        // A restart reports a job that does not decode.
        guard let new = try? Stored(job), let old = try? Stored(earlier) else { return false }
        var rest = new.plan
        rest.blockLists = old.plan.blockLists
        if new.plan.takesSeedsWhileRunning {
            rest.starts = old.plan.starts
            rest.bareStarts = old.plan.bareStarts
            rest.namedStarts = old.plan.namedStarts
            rest.seedFiles = old.plan.seedFiles
        }
        // A recrawl must know from its start that its scope is another than the last pass's.
        if new.plan.changes == nil {
            rest.include = old.plan.include
            rest.exclude = old.plan.exclude
            rest.includeLists = old.plan.includeLists
            rest.excludeLists = old.plan.excludeLists
        }
        var series = job.series
        series?.seedDigests = earlier.series?.seedDigests ?? []
        return rest == old.plan && new.maxTime == old.maxTime && series == earlier.series
            && Self.ranksFile(of: job) == Self.ranksFile(of: earlier)
    }

    package func additions(
        of job: StoredJob, since base: StoredJob, reusing known: JobAdditions, in place: JobPlace
    ) throws -> JobAdditions {
        let (plan, earlier) = (try Stored(job).plan, try Stored(base).plan)
        let first: FrontierConfiguration = settings(of: base, in: place).0.frontier
        var additions = JobAdditions()
        let node: FrontierConfiguration = place.configuration.frontier
        let replaced = JobPatterns.Source(first, over: node)
        let patterns = JobPatterns.Source(settings(of: job, in: place).0.frontier, over: node)
        additions.patterns =
            patterns == known.patterns?.source ?? replaced
            ? known.patterns : try JobPatterns(patterns, replacing: replaced)
        for name in plan.blockLists.orEmpty where !earlier.blockLists.orEmpty.contains(name) {
            additions.blockLists[name] =
                try known.blockLists[name] ?? BlockList(path: "\(place.lists)/\(name)")
        }
        let rules = first.canonicalization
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

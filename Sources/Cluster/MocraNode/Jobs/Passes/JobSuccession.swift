import Foundation
import MocraEngine

/// Decides whether a submitted job may take a name, and with it the history of that name's earlier passes.
struct JobSuccession {
    /// The new run, whose job has been checked.
    let record: RunRecord
    /// The latest pass with its account and name.
    let earlier: RunRecord?

    /// Why the job is refused. Nil if it may start.
    var refusal: String? {
        let series: JobSeries? = record.job?.series
        guard let name = record.name, !name.isEmpty else {
            return series.map { _ in "a job with --changes, --revisit or --every needs a --name" }
        }
        if series?.bringsHistory == true, !record.account.isEmpty {
            return
                "a history cannot move into an account, since its items would get other keys: omit --account"
        }
        guard let earlier, let known = earlier.job?.series else { return nil }
        let subject = "job \(name.debugDescription)"
        let change = "change it with --attach"
        guard earlier.state.isOver, !earlier.isScheduled else {
            return "\(subject) is \(earlier.state.isOver ? "scheduled" : "running"): \(change), or stop it"
        }
        // A schedule without a history leaves nothing that the next job could harm.
        guard known.hasHistory || series == nil else { return nil }
        let remedy = "choose another --name, or run `mocra runs \(earlier.id) --delete-history`"
        guard let series, series.hasHistory else {
            return
                "\(subject) has \(known.hasHistory ? "a history: add --changes" : "a schedule: add --every"),"
                + " \(remedy)"
        }
        guard record.job?.movedCrawl == nil else { return "\(subject) has a history already: \(remedy)" }
        guard series.outputs.sorted() == known.outputs.sorted() else {
            return "\(subject) has other outputs, which have its earlier rows: \(remedy)"
        }
        let hasSameSeeds = series.seedDigests.allSatisfy(known.seedDigests.contains)
        return hasSameSeeds ? nil : "\(subject) has other seeds: \(change), \(remedy)"
    }

    /// The job with what it inherits: its other lists of seeds, and the blocks of a moved crawl. It blocks.
    func inheriting(from lists: JobLists) throws -> StoredJob? {
        guard var job = record.job, let earlier, earlier.hasHistory else { return record.job }
        job.series?.seedDigests = earlier.job?.series?.seedDigests ?? []
        guard let name = earlier.job?.movedCrawl else { return job }
        guard !lists.missingFiles(of: earlier).contains(name) else {
            throw APIError(
                503, "not_ready", "this node has no copy of the job's lists yet", retryAfterS: 10)
        }
        try FileManager.default.linkItem(
            atPath: lists.path(name, of: earlier), toPath: lists.path(name, of: record))
        try DurableFile.syncDirectory(lists.directory(of: record))
        job.files.append(name)
        job.hasImported = true
        return job
    }
}

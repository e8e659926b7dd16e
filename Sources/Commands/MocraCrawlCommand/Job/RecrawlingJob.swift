// What a node checks and stores for a job with a history or a schedule.
internal import MocraEngine
internal import MocraFastPath

extension CrawlJob {
    /// How many lists of seeds identify one job.
    private static let seedDigestsMax: Int = 8

    /// Whether its runs are the passes of one crawl.
    var isSeries: Bool { plan.changes != nil || every != nil }

    /// Refuses the options for recrawls that do not go together on a node.
    func checkSeries() throws {
        try plan.checkChanges()
        guard every != nil || timeZone == nil else {
            throw JobRefusal("--time-zone requires --every with a cron expression")
        }
        guard every == nil || plan.changes?.revisit == nil else {
            throw JobRefusal("a crawl with --revisit never ends: omit --every")
        }
        guard plan.changes != nil || !confirmsRemovals && !adoptsRows else {
            throw JobRefusal("--confirm-removals and --adopt-rows require --changes or --revisit")
        }
        guard plan.changes == nil || plan.content?.dropsDuplicates != true else {
            throw JobRefusal(
                "--drop-duplicates is not available with --changes on a node, since its index ends with each"
                    + " pass: use --documents")
        }
    }

    /// The series of a new job, whose lists are in `directory`. Nil for a job that runs once.
    func series(in directory: String) throws -> JobSeries? {
        guard isSeries else { return nil }
        let digest = try plan.seedDigest(of: plan.starts, plan.seedFiles ?? [], in: directory)
        return try scheduling(
            JobSeries(hasHistory: plan.changes != nil, seedDigests: [digest], outputs: plan.namedOutputs))
    }

    /// The series of a job that has been changed.
    ///
    /// - Parameter seedDigest: That of the change's lists, if it has any.
    func series(after earlier: JobSeries?, seedDigest: String?) throws -> JobSeries? {
        guard isSeries else { return nil }
        guard var series = earlier, series.hasHistory == (plan.changes != nil) else {
            let flag = plan.changes == nil ? "--every" : "--changes"
            throw JobRefusal("a job cannot gain \(flag): submit a new one with that option and a --name")
        }
        if let seedDigest, !series.seedDigests.contains(seedDigest) {
            if series.seedDigests.count == Self.seedDigestsMax { series.seedDigests.remove(at: 1) }
            series.seedDigests.append(seedDigest)
        }
        return try scheduling(series)
    }

    private func scheduling(_ earlier: JobSeries) throws -> JobSeries {
        var series = earlier
        series.every = every
        series.timeZone = timeZone
        series.confirmsRemovals = confirmsRemovals
        series.adoptsRows = adoptsRows
        _ = try series.schedule()
        return series
    }
}

extension CrawlPlan {
    /// Identifies a set of seeds, whatever their order and ranks. A list's inputs are identified in order.
    func seedDigest(of starts: [String], _ records: [SeedFile.Record], in directory: String) throws -> String
    {
        guard isList != true else { return records.map(\.digest).joined(separator: " ") }
        var hashes: [UInt64] = try starts.map { try WebURL($0).fingerprint.low }
        for record in records {
            try SeedFile(record, directory: directory).forEach { hashes.append($0.fingerprint.low) }
        }
        hashes.sort()
        var sum: UInt64 = 0
        for index in hashes.indices where index == 0 || hashes[index] != hashes[index - 1] {
            sum &+= hashes[index]
        }
        return String(sum, radix: 16)
    }
}

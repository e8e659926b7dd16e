internal import MocraEngine
internal import MocraFastPath

/// Stores the seeds that are added to a job, so that its record stays small however many changes it has.
struct JobSeedFiles {
    /// Up to this size, seeds stay in the record, which a cluster replicates at once.
    private static let inlineMax: (count: Int, bytes: Int) = (100, 16 << 10)
    /// Beyond this many files, a new one absorbs the last ones that are not much larger. Their number then
    /// grows with the logarithm of the seeds, and a seed is copied only as often.
    private static let separateFilesMax: Int = 16

    let directory: String

    /// Returns all of the job's files. The seeds that it has put into one leave `changes`.
    ///
    /// - Parameter rest: The copies of the large lists in `list`.
    func adding(
        _ list: StartList, _ rest: [SeedFile.Record], of changes: inout CrawlPlan, to earlier: CrawlPlan
    ) throws
        -> [SeedFile.Record]
    {
        var added = rest
        let starts = earlier.starts.adding(changes.starts)
        if starts.count > earlier.starts.count,
            starts.count > Self.inlineMax.count || starts.joined().utf8.count > Self.inlineMax.bytes
        {
            let writer = try SeedFileWriter(directory: directory)
            for seed in list.seeds { try writer.append(seed) }
            added.append(try writer.finish().record)
            changes.starts = []
            changes.bareStarts = nil
            changes.namedStarts = nil
        }
        var files = earlier.seedFiles ?? []
        for record in added where !files.contains(record) { files = try merging(record, into: files) }
        return files
    }

    private func merging(_ record: SeedFile.Record, into earlier: [SeedFile.Record]) throws -> [SeedFile
        .Record]
    {
        var kept = earlier
        var group = [try SeedFile(record, directory: directory)]
        // This node may not have copied an earlier file yet.
        while kept.count >= Self.separateFilesMax, let last = kept.last,
            last.count <= 2 * group.reduce(0, { $0 + $1.record.count }),
            let file = try? SeedFile(last, directory: directory)
        {
            kept.removeLast()
            group.insert(file, at: 0)
        }
        guard group.count > 1 else { return kept + [record] }
        let writer = try SeedFileWriter(directory: directory)
        for file in group { try writer.append(contentsOf: file) }
        return kept + [try writer.finish().record]
    }
}

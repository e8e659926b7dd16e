import Dispatch
import MocraFastPath
import Synchronization

/// Keeps the records of a run's outputs current, and reports the outputs that lack a part of the run.
///
/// Isolation: any thread.
final class OutputRecords: Sendable {
    private let records: Mutex<[String: OutputRecord]>
    private let restartedArchives: [String]
    private let restartedOutputs: [String]
    private let lostParts: [String]
    private let databases: [String: any DatabaseFileSink]
    private let archives: [WARCSink]
    private let writer: StoreWriter

    /// Stores the records of outputs that have passed their check.
    init(_ check: OutputCheck, _ writer: StoreWriter) {
        records = Mutex(check.records)
        restartedArchives = check.restartedArchives
        restartedOutputs = check.restartedOutputs
        lostParts = check.lostParts
        databases = Dictionary(uniqueKeysWithValues: check.databases)
        archives = check.sinks.compactMap { $0.sink as? WARCSink }
        self.writer = writer
        var batch = check.changes
        for (name, record) in check.records { batch.put(.meta, OutputRecord.key(name), record.bytes) }
        writer.submitWithNext(batch)
        for (name, sink) in check.sinks {
            guard let files = (sink as? any FileSink)?.files else { continue }
            files.onUpdate.callback = { [weak self, unowned files] in self?.store($0, name, files) }
        }
    }

    /// Adds an output's record to the commit of its position.
    ///
    /// - Parameter items: Those that it has received since the last one.
    func put(_ name: String, _ files: OutputFiles?, items: Int, _ batch: inout StoreBatch) {
        for part in files?.unannounced ?? [] { OutputRecord.put(part, name, &batch) }
        change(name, &batch) { record in
            record.items += items
            record.end = files?.end
            if let database = databases[name] { record.databasePosition = database.databasePosition }
        }
    }

    private func change(_ name: String, _ batch: inout StoreBatch, _ edit: (inout OutputRecord) -> Void) {
        let bytes = records.withLock { records -> [UInt8]? in
            guard var record = records[name] else { return nil }
            edit(&record)
            records[name] = record
            return record.bytes
        }
        if let bytes { batch.put(.meta, OutputRecord.key(name), bytes) }
    }

    /// Runs on the sink's own thread, which it may block.
    private func store(_ update: OutputFiles.Update, _ name: String, _ files: OutputFiles) -> SinkError? {
        var changes = StoreBatch()
        if case .whole(let digest) = update {
            change(name, &changes) { $0.wholeDigest = digest }
        } else {
            put(name, files, items: 0, &changes)
        }
        if case .progress = update {
            writer.submitWithNext(changes)
            return nil
        }
        let done = DispatchSemaphore(value: 0)
        let failure = CallbackSlot<StoreError>()
        writer.submit { [changes] in
            $0.append(contentsOf: changes)
        } then: { error in
            failure.callback = error
            done.signal()
        }
        done.wait()
        if case .full? = failure.callback { return .diskFull(path: files.path) }
        return failure.callback.map { .cannotWrite(path: files.path, reason: "\($0)") }
    }

    func warnings(_ counters: RunCounters) -> [CrawlWarning] {
        let unsorted = archives.compactMap(\.unsortedIndex).map {
            CrawlWarning(
                "index_unsorted", subject: $0, count: 1,
                cause: "it is too large to sort during a stop, and replay tools need it sorted")
        }
        let restarted = restartedOutputs.map {
            CrawlWarning(
                CrawlWarning.outputMovedCode, subject: SinkNames.subject(of: $0),
                cause:
                    "its file was moved away or has lost rows, so it starts again without the earlier items")
        }
        let lost = lostParts.map { CrawlWarning.directoryLost(SinkNames.subject(of: $0)) }
        return unsorted + restarted + lost + incompleteOutputs(counters)
    }

    private func incompleteOutputs(_ counters: RunCounters) -> [CrawlWarning] {
        let all = records.withLock { $0 }
        // A restored run's files have a warning of their own.
        guard !all.keys.contains(where: Incarnation.isContinuation) else { return [] }
        let restarted = restartedArchives.map {
            CrawlWarning(
                CrawlWarning.outputIncompleteCode, subject: SinkNames.subject(of: $0), count: 1,
                cause: "it no longer has the earlier passes, to whose bodies its revisit records refer",
                remedy: "replay it together with the earlier file, or crawl again with --fresh")
        }
        return restarted
            + all.compactMap { name, record in
                let total = record.isArchive ? counters.pages : counters.items
                let missed = record.missed + max(0, total - (record.absentSince ?? total))
                let mayBeUnfinished = record.absentSince != nil && record.end?.length ?? 0 > 0
                // One that was left out before it got anything, such as a mistyped bucket, has no part.
                let wasNeverUsed: Bool = record.absentSince == record.missed && !mayBeUnfinished
                guard missed > 0, !wasNeverUsed else { return nil }
                return CrawlWarning(
                    CrawlWarning.outputIncompleteCode, subject: SinkNames.subject(of: name), count: missed,
                    cause:
                        "it lacks the \(record.isArchive ? "pages" : "items") from while it was not one of"
                        + " this crawl's outputs",
                    remedy: CrawlWarning.otherOutputsRemedy
                        + (mayBeUnfinished ? "; after a crash, first resume with it to finish its file" : ""))
            }
    }
}

extension CrawlWarning {
    package static let outputIncompleteCode: String = "output_incomplete"
    fileprivate static let otherOutputsRemedy: String =
        "read it together with the other outputs, or crawl again with all of them"

    /// Finished files may have been shipped on purpose, so only the start that finds them gone says so.
    package static func directoryLost(_ place: String, ofPasses: Bool = false) -> CrawlWarning {
        let option: String = ofPasses ? "--write-unchanged" : "--fresh"
        return CrawlWarning(
            "output_directory_lost", subject: place,
            remedy: "unless you have moved them on purpose, restore them or crawl again with \(option)")
    }
}

extension RunProgress {
    /// Gives all outputs that were added or left out one line. A dated `-o` adds one with every resume.
    package mutating func joinIncompleteOutputs() {
        var all = counters.warnings.remove(code: CrawlWarning.outputIncompleteCode)
        let first = all.partition { $0.remedy.hasPrefix(CrawlWarning.otherOutputsRemedy) }
        let joined = all[first...].sorted { $0.subject > $1.subject }
        if joined.count > 1 {
            all.removeSubrange(first...)
            all.append(
                CrawlWarning(
                    CrawlWarning.outputIncompleteCode, count: joined.count, example: joined[0].subject,
                    cause: "each of these outputs has only a part of the crawl",
                    remedy: "read them together; --json lists what each one lacks"))
        }
        counters.warnings.add(contentsOf: all)
    }
}

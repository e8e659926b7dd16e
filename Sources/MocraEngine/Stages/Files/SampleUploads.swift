import MocraFastPath

/// Follows a sharded run's files until their tar shard is in the bucket, and requeues those of a lost one.
///
/// Unlike the page of a lost WARC record, such a file gets a second item, because the first names the lost
/// tar shard.
struct SampleUploads: Sendable {
    private static let batchPages: Int = 1_000

    let parts: ArchiveUploads

    /// Nil unless the run is sharded and its sink uploads.
    init?(_ context: FeatureContext, _ output: PartOutput?, _ sink: (any SampleSink)?) {
        guard let sink = sink as? any PageUploadingSink, let parts = ArchiveUploads(context, output, [sink])
        else { return nil }
        self.parts = parts
    }

    /// Makes the commit that ends a page add its row.
    func track(_ attempt: Attempt, _ file: SavedFile) {
        guard let shard = file.sample?.shard else { return }
        let page: OutputPage = parts.output.page(attempt, attempt.entry.payload, parts.store.modules)
        let rows: OutputPages = OutputPages(inTarShard: shard, on: parts.output.disk)
        attempt.changes.append { [parts] batch, _ in parts.add(page, to: rows, &batch) }
    }

    func start(_ services: RunServices) {
        parts.recover(.tar) { unconfirmed throws(EngineError) in
            for rows in unconfirmed { try await settle(rows, services) }
        }
    }

    private func settle(_ rows: OutputPages, _ services: RunServices) async throws(EngineError) {
        do throws(SinkError) {
            if try await parts.adopt(rows) { return }
        } catch {
            if Task.isCancelled { return }
            throw .sink(error)
        }
        do throws(StoreError) {
            try await parts.store.waitForStart()
            var last: OutputPage?
            while !Task.isCancelled, await !services.isStopping() {
                let pages: [OutputPage] = try await read(rows, after: last)
                guard !pages.isEmpty else { return }
                last = pages.last
                _ = try await parts.store.queueAgain { batch, effects throws(StoreError) in
                    try take(pages, from: rows, &batch, &effects)
                }
            }
        } catch {
            throw .store(error)
        }
    }

    private func read(_ rows: OutputPages, after last: OutputPage?) async throws(StoreError) -> [OutputPage] {
        try await BlockingPool.disk.run { [store = parts.store.rows] () throws(StoreError) in
            try rows.read(after: last, limit: Self.batchPages, in: store)
        }
    }

    /// Removes the pages' rows, and returns the requests that can be repeated.
    private func take(
        _ pages: [OutputPage], from rows: OutputPages, _ batch: inout StoreBatch,
        _ effects: inout CommitEffects
    ) throws(StoreError) -> [QueueCandidate] {
        var candidates: [QueueCandidate] = []
        for page in pages {
            rows.remove(page, &batch)
            guard let candidate = try page.candidate(parts.store.modules, in: parts.store.rows) else {
                let reason: String = "its request cannot be repeated"
                parts.output.log("\(page.url) is missing from the tar shards: \(reason)")
                effects.warnings.append(.archiveIncomplete(page, reason: reason))
                continue
            }
            effects.warnings.append(.tarShardLost(rows.parts[0], page))
            candidates.append(candidate)
        }
        return candidates
    }
}

extension CrawlWarning {
    fileprivate static func tarShardLost(_ name: String, _ page: OutputPage) -> CrawlWarning {
        CrawlWarning("tar_shard_lost", subject: name, example: page.url)
    }
}

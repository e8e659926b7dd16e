import MocraFastPath
import Synchronization

/// Keeps a row for each page of a shard until the WARC part with its response is in the bucket.
///
/// The row is part of the page's commit, so the shard's next owner knows what a lost disk took with it.
///
/// Isolation: any thread.
final class ArchiveUploads: Sendable {
    let output: PartOutput
    let store: FeatureStore
    private let sinks: [any ArchiveUploadingSink]
    /// The parts that have rows, each until its upload. They are in `queue` too.
    private let waiting: Mutex<Set<OutputPages>> = Mutex([])
    private let queue: AsyncStream<OutputPages>
    private let producer: AsyncStream<OutputPages>.Continuation

    /// Nil unless a shard has archives that upload.
    init?(_ context: FeatureContext, _ output: PartOutput?) {
        guard let output, let store = context.store else { return nil }
        let sinks = context.plan.sinks.compactMap { $0 as? any ArchiveUploadingSink }
        guard !sinks.isEmpty else { return nil }
        self.output = output
        self.store = store
        self.sinks = sinks
        (queue, producer) = AsyncStream.makeStream()
    }

    /// Makes the commit that ends a page add its row.
    func track(_ attempt: Attempt, turn: ArchivedFacts.Turn?) {
        var page = output.page(attempt, attempt.page, store.modules)
        page.turn = turn
        attempt.changes.append { [self, page] batch, _ in add(page, &batch) }
    }

    /// Adds the row of a page that the archives have written. Isolation: the store thread.
    ///
    /// The response may be in an earlier part than the row says. That is safe, since parts upload in order.
    func add(_ page: OutputPage, _ batch: inout StoreBatch) {
        let pages = OutputPages(in: sinks.map(\.lastPart), on: output.disk)
        pages.put(page, &batch)
        follow(pages)
    }

    /// Takes over the rows of an earlier engine if their parts are in the bucket, or wait on this node.
    /// Returns false if a part is lost.
    func adopt(_ pages: OutputPages) async throws(SinkError) -> Bool {
        guard pages.parts.count == sinks.count else { return false }
        for (sink, part) in zip(sinks, pages.parts) {
            guard try await sink.has(part: part) else { return false }
        }
        follow(pages)
        return true
    }

    private func follow(_ pages: OutputPages) {
        if waiting.withLock({ $0.insert(pages).inserted }) { producer.yield(pages) }
    }

    /// Removes the rows of each part once it is uploaded. Returns after `finish`, or when it is cancelled.
    func confirm() async throws(EngineError) {
        for await pages in queue {
            do throws(SinkError) {
                for (sink, part) in zip(sinks, pages.parts) { try await sink.waitForUpload(of: part) }
            } catch {
                if Task.isCancelled { return }
                throw .sink(error)
            }
            do throws(StoreError) {
                try await store.write { [self] batch in
                    // A page that commits after this adds its part again.
                    waiting.withLock { _ = $0.remove(pages) }
                    pages.removeAll(&batch)
                }
            } catch {
                throw .store(error)
            }
        }
    }

    /// Starts the upload of the open parts that have pages of this shard. Call it after the last page.
    func finish() async {
        await store.flush()
        for pages in waiting.withLock({ $0 }) {
            for (sink, part) in zip(sinks, pages.parts) { sink.flush(part: part) }
        }
        producer.finish()
    }
}

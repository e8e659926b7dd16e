import MocraFastPath
import Synchronization

/// Keeps a row for each page of a shard until the part with its response or its file is in the bucket.
///
/// The row is part of the page's commit, so the shard's next owner knows what a lost disk took with it.
///
/// Isolation: any thread.
final class ArchiveUploads: Sendable {
    let output: PartOutput
    let store: FeatureStore
    private let context: FeatureContext
    private let sinks: [any PageUploadingSink]
    private let recovery: Mutex<Task<Void, Never>?> = Mutex(nil)
    /// The parts that have rows, each until its upload. They are in `queue` too.
    private let waiting: Mutex<Set<OutputPages>> = Mutex([])
    private let queue: AsyncStream<OutputPages>
    private let producer: AsyncStream<OutputPages>.Continuation

    /// Nil unless a shard has such sinks.
    init?(_ context: FeatureContext, _ output: PartOutput?, _ sinks: [any PageUploadingSink]) {
        guard let output, let store = context.store, !sinks.isEmpty else { return nil }
        self.context = context
        self.output = output
        self.store = store
        self.sinks = sinks
        (queue, producer) = AsyncStream.makeStream()
    }

    /// Adds the row of a page that the sinks have written. Isolation: the store thread.
    func add(_ page: OutputPage, to pages: OutputPages, _ batch: inout StoreBatch) {
        pages.put(page, &batch)
        follow(pages)
    }

    /// Gives `job` the parts that earlier engines have left unconfirmed. The run does not end before it.
    func recover(
        _ format: OutputPages.Format,
        with job: @escaping @Sendable ([OutputPages]) async throws(EngineError) -> Void
    ) {
        let parts: [OutputPages]
        do throws(StoreError) {
            parts = try OutputPages.unconfirmed(format, in: store.rows)
        } catch {
            return context.fail(.store(error))
        }
        guard !parts.isEmpty else { return }
        let hold = context.hold()
        output.recoveries.add(1, ordering: .releasing)
        let task = Task { [context, output] in
            do throws(EngineError) {
                try await job(parts)
            } catch {
                context.fail(error)
            }
            output.recoveries.subtract(1, ordering: .releasing)
            hold.release()
        }
        recovery.withLock { $0 = task }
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
        let task = recovery.withLock { $0.take() }
        task?.cancel()
        await task?.value
        await store.flush()
        for pages in waiting.withLock({ $0 }) {
            for (sink, part) in zip(sinks, pages.parts) { sink.flush(part: part) }
        }
        producer.finish()
    }
}

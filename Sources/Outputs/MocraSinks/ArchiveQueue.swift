internal import Dispatch
import MocraFastPath
import Synchronization

/// The pages on their way to an archive's writer. They are encoded on all cores, and keep their order.
///
/// Isolation: any thread.
package final class ArchiveQueue: Sendable {
    package typealias Page = (page: EncodedPage, receipt: ArchiveReceipt)

    private struct Gathered: Sendable {
        let page: ArchivedPage
        let receipt: ArchiveReceipt
        let onEncoded: @Sendable () -> Void
    }

    private struct State {
        var machine: ArchiveBatchMachine = ArchiveBatchMachine()
        var gathered: [Gathered] = []
    }

    private static let syncPages: Int = 32

    package let encoder: ArchiveEncoder
    private let state: Mutex<State> = Mutex(State())
    private let jobs: OrderedJobs<Page> = OrderedJobs()
    /// The number of finished jobs that have not been taken. A batch is counted just before its `onEncoded`.
    private let encodedCount: Atomic<Int> = Atomic(0)

    package init(isCompressed: Bool) { encoder = ArchiveEncoder(isCompressed: isCompressed) }

    /// Whether to write now. A sync costs the writer as much as several pages, so it lets half of a backlog
    /// gather, and syncs that while the other half is encoded.
    package var hasBatch: Bool {
        jobs.hasFinished && encodedCount.load(ordering: .acquiring) >= min(Self.syncPages, jobs.count / 2)
    }

    package var isEmpty: Bool { state.withLock { $0.gathered.isEmpty && jobs.count == 0 } }

    /// - Parameter onEncoded: Called on another thread, when `hasBatch` may have become true. Of the pages
    ///   that are encoded together, only the last one's is called.
    package func add(_ page: ArchivedPage, onEncoded: @escaping @Sendable () -> Void) -> ArchiveReceipt {
        let receipt = ArchiveReceipt()
        state.withLock { state in
            state.gathered.append(Gathered(page: page, receipt: receipt, onEncoded: onEncoded))
            let action = state.machine.added(bytes: page.bodyBytes, mayWait: page.mayWait, at: .now())
            run(action, &state.gathered)
        }
        return receipt
    }

    /// The pages that are ready, in order. With `waiting`, blocks until all are.
    package func takeEncoded(waiting: Bool = false) -> [Page] {
        if waiting { state.withLock { run($0.machine.flush(), &$0.gathered) } }
        var pages: [Page] = []
        while let page = waiting ? jobs.waitForNext() : jobs.takeFinished() { pages.append(page) }
        encodedCount.subtract(pages.count, ordering: .releasing)
        return pages
    }

    /// Runs under the lock of `state`, which keeps the batches in order.
    private func run(_ action: ArchiveBatchMachine.Action, _ gathered: inout [Gathered]) {
        switch action {
        case .wait: break
        case .encode: encode(exchange(&gathered, with: []))
        case .setTimer(let instant):
            let delay = DispatchTimeInterval.milliseconds(LoopInstant.now().milliseconds(to: instant))
            DispatchQueue.global().asyncAfter(deadline: .now() + delay) { [self] in
                state.withLock { run($0.machine.timerFired(at: .now()), &$0.gathered) }
            }
        }
    }

    private func encode(_ batch: [Gathered]) {
        let count = batch.count
        let onEncoded = batch.last?.onEncoded
        jobs.submit(count: count) {
            Array(zip(batch, HashedResponse.all(of: batch.map(\.page))))
        } job: { [encoder] gathered, response in
            (encoder.encode(gathered.page, response), gathered.receipt)
        } onFinish: { [self] in
            encodedCount.add(count, ordering: .releasing)
            onEncoded?()
        }
    }
}

import MocraFastPath
import Synchronization

/// A sink that takes something of each page instead of items.
package protocol ArchiveSink: Sink {
    /// A run begins. If `isDurable`, a page counts as written once the disk has it.
    func begin(isDurable: Bool, _ facts: [(name: String, value: String)])
}

/// A sink that takes responses.
package protocol ResponseSink: ArchiveSink {
    /// Takes a page without waiting. The caller waits for the receipt before it gives the next one.
    func add(_ page: ArchivedPage) -> ArchiveReceipt
}

/// Writes each response with its request to an archive (WARC 1.1), with an index beside it.
///
/// Shape: `pages.warc.gz` compresses each record as its own gzip member, and `pages.warc` is plain. A
/// repeated body is stored as a `revisit` record. `pages.cdxj` is the index, which is sorted when the crawl
/// ends. Unless `download_config.warc_bodies` is `received`, bodies are stored decoded, and their original
/// coding headers are renamed, as in `X-Crawler-Content-Encoding`. Request headers are stored as sent,
/// including secrets.
///
/// A page is done only once its response is archived, so a crash can duplicate a page but never lose one.
/// Items are ignored.
public final class WARCSink: Sink, ResponseSink, FileSink {
    /// The path as given.
    public let path: String

    private struct State {
        var isWriting = false
        var isClosed = false
        var isDurable = false
        var isInterrupted: Bool = false
        var hasSkippedSort: Bool = false
        var failure: SinkError?
    }

    private let state = Mutex(State())
    package let files: OutputFiles
    private let series: Mutex<WARCSeries>
    private let queue: ArchiveQueue
    private let thread = NamedThread(name: "mocra-archive")

    public var name: String { "warc:\(path)" }

    /// The directory of its files. Nil for a device or a descriptor, such as standard output.
    package var directory: String? {
        guard path != "-", !path.hasPrefix("/dev/"), !path.hasPrefix("/proc/") else { return nil }
        return path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
    }

    /// Opens the archive. With `appending`, an existing file is truncated after its last whole record.
    /// Otherwise the first page replaces it.
    ///
    /// - Parameters:
    ///   - rotateBytes: The size at which to start a new file, or nil for one file. Files are named
    ///     `pages-00001.warc.gz` and so on.
    ///   - facts: Extra fields for each file's `warcinfo` record, such as `operator`.
    ///
    /// Errors: `SinkError`.
    public init(
        path: String, appending: Bool = false, rotateBytes: Int? = nil, facts: [(String, String)] = []
    ) throws(SinkError) {
        self.path = path
        queue = ArchiveQueue(isCompressed: OutputCompression(path: path) == .gzip)
        let files = OutputFiles(path: path, format: "warc", rotateBytes: rotateBytes, appending: appending)
        self.files = files
        series = Mutex(try WARCSeries(files, WARCFiles.Options(facts: facts.map { ($0.0, $0.1) })))
        files.onDue.callback = { [weak self] in self?.endAgedPart() }
    }

    package func check(_ claim: OutputClaim) throws(SinkError) { try WARCSeries.check(claim, of: files) }

    package func resume(at end: FileEnd) async throws(SinkError) {
        try await BlockingPool.disk.run { [self] () throws(SinkError) in
            try series.withLock { series throws(SinkError) in try series.resume(at: end) }
        }
    }

    /// A stop has a deadline, so `close` must not sort a large index.
    package func runIsInterrupted() { state.withLock { $0.isInterrupted = true } }

    /// The index's path, if `close` has not sorted it.
    package var unsortedIndex: String? {
        state.withLock { $0.hasSkippedSort } ? WARCFiles.indexPath(path) : nil
    }

    /// Does nothing, since an archive stores pages and not items.
    public func write(_ items: ItemBatch) async throws(SinkError) {}

    public func close() async throws(SinkError) {
        let isFirst = state.withLock { state in
            defer { state.isClosed = true }
            return !state.isClosed
        }
        guard isFirst else { return }
        let failure = await Awaiter<SinkError?>.wait { awaiter in
            thread.post { [self] in
                write(queue.takeEncoded(waiting: true))
                var failure = state.withLock { $0.failure }
                do throws(SinkError) {
                    let hasFailed = failure != nil
                    let isInterrupted = state.withLock { $0.isInterrupted }
                    let hasSkippedSort = try series.withLock { series throws(SinkError) in
                        try series.close(hasFailed: hasFailed, isInterrupted: isInterrupted)
                        return series.hasSkippedSort
                    }
                    state.withLock { $0.hasSkippedSort = hasSkippedSort }
                } catch {
                    failure = failure ?? error
                }
                awaiter.resume(failure)
            }
        }
        thread.stop()
        if let failure { throw failure }
    }

    // MARK: Pages

    /// Starts a run. If `isDurable`, a page counts as written only once it is synced.
    package func begin(isDurable: Bool, _ facts: [(name: String, value: String)]) {
        state.withLock { $0.isDurable = isDurable }
        series.withLock { $0.tell(facts) }
    }

    /// Queues a page without waiting. Callers wait for each receipt before adding more, which bounds the
    /// queue.
    package func add(_ page: ArchivedPage) -> ArchiveReceipt {
        state.withLock { state in
            guard let failure = state.failure ?? (state.isClosed ? .closed(path: path) : nil) else {
                return queue.add(page) { [self] in wakeWriter() }
            }
            let receipt = ArchiveReceipt()
            receipt.tell(failure)
            return receipt
        }
    }

    private func endAgedPart() {
        state.withLock { state in
            if !state.isClosed { thread.post { [self] in write([]) } }
        }
    }

    private func wakeWriter() {
        state.withLock { state in
            guard !state.isClosed, !state.isWriting, queue.hasBatch else { return }
            state.isWriting = true
            thread.post { [self] in writeAll() }
        }
    }

    /// Writes batches of encoded pages while there are any, with one commit each.
    private func writeAll() {
        while true {
            let isIdle = state.withLock { state in
                state.isWriting = queue.hasBatch
                return !state.isWriting
            }
            if isIdle { return }
            write(queue.takeEncoded())
        }
    }

    private func write(_ pages: [ArchiveQueue.Page]) {
        guard !pages.isEmpty || files.isFull() else { return }
        let (failure, isDurable) = state.withLock { ($0.failure, $0.isDurable) }
        // After a failure, a revisit could refer to a record that is not in the file.
        if let failure { return end(pages, with: failure) }
        var unsettled = pages
        do throws(SinkError) {
            try series.withLock { series throws(SinkError) in
                for (page, _) in pages { try series.append(page, from: queue.encoder) }
                try series.startCommit(isDurable: isDurable) { [self] in end(pages, with: $0) }
                unsettled = []
                try series.finishPartIfFull()
            }
        } catch {
            end(unsettled, with: error)
        }
    }

    private func end(_ pages: [ArchiveQueue.Page], with failure: SinkError?) {
        if let failure { state.withLock { $0.failure = $0.failure ?? failure } }
        for (_, receipt) in pages { receipt.tell(failure) }
    }
}

/// Carries the result of archiving a page from the archive's thread to the waiting lane.
package final class ArchiveReceipt: Sendable {
    private enum State: Sendable {
        case running
        case awaited(Awaiter<SinkError?>)
        case over(SinkError?)
    }

    private let state = Mutex(State.running)

    package init() {}

    package func tell(_ failure: SinkError?) {
        let awaiter = state.withLock { state -> Awaiter<SinkError?>? in
            if case .awaited(let awaiter) = state { return awaiter }
            state = .over(failure)
            return nil
        }
        awaiter?.resume(failure)
    }

    /// Waits until the page is written or has failed. Call it once.
    package func wait() async -> SinkError? {
        await Awaiter.wait { awaiter in
            let known = state.withLock { state -> SinkError?? in
                if case .over(let failure) = state { return .some(failure) }
                state = .awaited(awaiter)
                return nil
            }
            if let failure = known { awaiter.resume(failure) }
        }
    }
}

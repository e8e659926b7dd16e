import Synchronization

/// The sinks of a sharded run on one node, which the engines of all its shards there write to.
///
/// A shard moves between nodes, so it cannot rewind a sink: every item gets a `_mocra_id`, and arrives at
/// least once. A file's committed length is stored beside the run, so that a crash leaves no partial record.
package final class SharedSinks: Sendable {
    private let sinks: [any Sink]
    private let queues: [SinkQueue]

    /// - Parameters:
    ///   - sinks: Opened for appending, with names that are the same on every node.
    ///   - warn: Reports a file that has lost items since this node wrote them.
    package init(
        _ sinks: [(name: String, sink: any Sink)], run: RunIdentifier, directory: String,
        escapesFormulas: Bool, warn: (String) -> Void
    ) async throws(SinkError) {
        var queues: [SinkQueue] = []
        for (_, sink) in sinks { (sink as? any UploadingSink)?.share() }
        for (name, sink) in sinks where !(sink is any ArchiveSink) {
            (sink as? any ItemUploadingSink)?.setEscapesFormulas(escapesFormulas)
            (sink as? CSVSink)?.escapesFormulas = escapesFormulas
            try (sink as? any ServerSink)?.sender.refused.restore(run)
            let queue = SinkQueue(
                sink, name: name, positionPath: "\(directory)/\(name)\(Self.positionSuffix)")
            if let warning = try await queue.resume(run) { warn(warning) }
            queues.append(queue)
        }
        (self.sinks, self.queues) = (sinks.map(\.sink), queues)
    }

    package static let positionSuffix: String = ".position"

    /// The sinks for one more engine, which does not close them.
    package func makeShares() -> [any Sink] {
        queues.map(SinkShare.init) + sinks.filter { $0 is any ArchiveSink }
    }

    package var uploading: [any UploadingSink] { sinks.compactMap { $0 as? any UploadingSink } }

    /// Makes `close` write the manifests of the sinks that upload.
    ///
    /// - Parameter missingNodes: Those that were lost before they had uploaded their parts.
    package func runHasCompleted(missingNodes: [String]) {
        for case let sink as any PageUploadingSink in sinks { sink.setMissingNodes(missingNodes) }
        for sink in uploading { sink.runHasCompleted() }
    }

    package var warnings: [CrawlWarning] {
        sinks.flatMap { ($0 as? any WarningSource)?.warnings ?? [] } + queues.flatMap(\.loss.warnings)
    }

    /// Aborts deliveries that nobody waits for, and closes every sink. Returns the first error.
    package func close() async -> SinkError? {
        for queue in queues { await queue.stop() }
        // Each may have to wait for its server.
        return await withTaskGroup(of: SinkError?.self) { group in
            for sink in sinks {
                group.addTask {
                    do throws(SinkError) {
                        try await sink.close()
                        return nil
                    } catch {
                        return error
                    }
                }
            }
            return await group.reduce(nil) { $0 ?? $1 }
        }
    }
}

/// Gives one sink the items of several engines, with one commit for all that wait. An engine that is
/// cancelled stops waiting, and does not disturb the delivery.
private actor SinkQueue {
    private typealias Waiter = AsyncStream<SinkError?>.Continuation

    /// How long items gather after a commit.
    private static let gather: Duration = .milliseconds(100)
    /// No file is this long, so `resume` warns and appends.
    private static let lostPosition: UInt64 = 1 << 40 - 1

    nonisolated let sink: any Sink
    nonisolated let name: String
    nonisolated let loss: OutputLoss
    private let positionPath: String
    private var waiting: [(batches: [ItemBatch], waiter: Waiter)] = []
    private var worker: Task<Void, Never>?
    private var isDelivering: Bool = false
    /// Whether the position file has the fixed length that lets a commit overwrite it.
    private var hasPaddedPosition: Bool = false
    private var failure: SinkError?

    init(_ sink: any Sink, name: String, positionPath: String) {
        self.sink = sink
        self.name = name
        self.positionPath = positionPath
        let place = (sink as? any FileSink)?.files.place ?? (sink as? any DatabaseFileSink)?.databasePath
        loss = OutputLoss(at: positionPath + ".lost", of: place ?? name)
    }

    /// Drops what an earlier process wrote after its last commit. Returns a warning if the file is shorter.
    func resume(_ run: RunIdentifier) async throws(SinkError) -> String? {
        // The next delivery reports a failure.
        (sink as? any FileSink)?.files.onDue.callback = { [weak self] in
            _ = Task { [self] in try? await self?.deliver([]) }
        }
        let text: [UInt8]?
        do throws(StoreError) {
            text = try SmallFile.load(positionPath)
        } catch {
            throw .cannotOpen(path: positionPath, reason: "\(error)")
        }
        guard let position = text == nil ? 0 : UInt64(String(decoding: text ?? [], as: UTF8.self)) else {
            throw .cannotOpen(path: positionPath, reason: "it does not hold a number")
        }
        if let database = sink as? any DatabaseFileSink, let path = database.databasePath {
            let exists = ExistingFile.hasContent(path)
            guard await database.missingItems(of: run, at: Int(clamping: position)) > 0 else { return nil }
            return try await goOn(without: path, exists: exists)
        }
        guard text != nil else {
            try await commit()
            return nil
        }
        do throws(SinkError) {
            try await sink.rewind(to: position)
            return nil
        } catch .changed(let path, _) {
            // `work` has noted what it saw.
            return try await goOn(
                without: path, exists: position != Self.lostPosition && OutputFiles.exists(path))
        }
    }

    /// One node's lost file must not stop the other sinks and shards.
    ///
    /// - Parameter exists: Whether a shorter file is there. One that is gone may have been renamed.
    private func goOn(without path: String, exists: Bool) async throws(SinkError) -> String {
        if exists || !loss.isKnown { loss.note(exists ? .lost : .moved) }
        try await commit()
        return "\(path) was moved, deleted or shortened: its earlier items are not written again"
    }

    func deliver(_ batches: [ItemBatch]) async throws(SinkError) {
        if let failure { throw failure }
        let (results, waiter) = AsyncStream<SinkError?>.makeStream()
        waiting.append((batches, waiter))
        if worker == nil { worker = Task { await work() } }
        for await result in results {
            if let result { throw result }
            return
        }
        throw .closed(path: name)
    }

    func stop() async {
        failure = failure ?? .closed(path: name)
        if isDelivering { (sink as? any ServerSink)?.sender.abort() }
        worker?.cancel()
        await worker?.value
    }

    private func work() async {
        while !waiting.isEmpty {
            preconditionIsolated()
            let group = exchange(&waiting, with: [])
            var result = failure
            isDelivering = true
            do throws(SinkError) {
                if result == nil {
                    for batch in group.flatMap(\.batches) { try await sink.write(batch) }
                    try await commit()
                }
            } catch {
                (result, failure) = (error, error)
                if case .refused(_, let reason) = error,
                    [SinkError.disturbedReason, SinkError.movedReason].contains(reason)
                {
                    loss.note(reason == SinkError.movedReason ? .moved : .lost)
                    // Reopening must not cut a file that has taken the name.
                    try? store(sink is any FileSink ? Self.lostPosition : 0)
                }
            }
            isDelivering = false
            for (_, waiter) in group { waiter.yield(result) }
            // `stop` cuts the pause short.
            try? await Task.sleep(for: Self.gather)
        }
        worker = nil
    }

    private func commit() async throws(SinkError) {
        let database = (sink as? any DatabaseFileSink).flatMap { $0.databasePath == nil ? nil : $0 }
        guard let position = try await sink.commit() ?? database.map({ UInt64($0.databasePosition) }) else {
            return
        }
        try store(position)
        try await (sink as? any FileSink)?.commitIsRecorded()
    }

    private func store(_ position: UInt64) throws(SinkError) {
        let digits = Array("\(position)".utf8)
        let text = [UInt8](repeating: UInt8(ascii: "0"), count: 20 - digits.count) + digits
        do throws(FileDescriptor.Failure) {
            if hasPaddedPosition { return try DurableFile.overwrite(positionPath, text) }
            try DurableFile.replace(positionPath, text)
            hasPaddedPosition = true
        } catch {
            throw .cannotWrite(path: positionPath, reason: error.reason)
        }
    }
}

/// One engine's use of a shared sink. It holds the engine's items until their commit.
package final class SinkShare: Sink, WarningSource {
    private let queue: SinkQueue
    private let batches: Mutex<[ItemBatch]> = Mutex([])
    /// Asked before each delivery, which fails if it returns false.
    package let permitsSending: CallbackSlot<@Sendable () -> Bool> = CallbackSlot()
    /// Set if a commit only puts items on this node's disk, and they are delivered with a later upload.
    package let receipts: UploadReceipts?

    fileprivate init(_ queue: SinkQueue) {
        self.queue = queue
        receipts = (queue.sink as? any ItemUploadingSink).map { UploadReceipts($0) }
    }

    package var name: String { queue.name }
    /// Whether an item that is delivered again is written again. A table and a bucket recognize it.
    package var writesRepeats: Bool { receipts == nil && !(queue.sink is any UpsertingSink) }
    package var warnings: [CrawlWarning] { queue.loss.warnings }
    package var commitBytes: ClosedRange<Int> { queue.sink.commitBytes }

    package func write(_ items: ItemBatch) async throws(SinkError) { batches.withLock { $0.append(items) } }

    package func commit() async throws(SinkError) -> UInt64? {
        let taken = batches.withLock { exchange(&$0, with: []) }
        guard !taken.isEmpty else { return nil }
        guard permitsSending.callback?() ?? true else { throw .closed(path: name) }
        try await queue.deliver(taken)
        return nil
    }

    package func close() async throws(SinkError) {}
}

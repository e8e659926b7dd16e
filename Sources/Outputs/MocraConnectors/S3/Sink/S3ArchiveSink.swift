internal import Glibc
internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Delivers responses to a bucket, as WARC parts that each have their own index and can be read alone.
///
/// A page is done once the local part has it. A resumed run uploads the parts that an earlier process left,
/// and a sharded run fetches the pages of a lost node's parts again.
final class S3ArchiveSink: ArchiveUploadingSink, WarningSource {
    /// How long a flush waits for the node's other shards, which usually stop at the same time.
    private static let flushMs: Int = 150

    private let uploader: PartUploader
    private let spool: ArchiveSpool
    private let events: AsyncStream<ArchiveSpool.Event>.Continuation
    private let task: Task<Void, Never>
    private let isClosed = Atomic(false)

    init(_ uploader: PartUploader, _ context: SinkContext) {
        let (stream, events) = AsyncStream<ArchiveSpool.Event>.makeStream()
        let spool = ArchiveSpool(uploader, context, events)
        self.uploader = uploader
        self.spool = spool
        self.events = events
        task = Task.detached { await spool.run(stream) }
    }

    deinit { events.finish() }

    var name: String { uploader.name }
    var warnings: [CrawlWarning] { uploader.warnings }

    func write(_ items: ItemBatch) async throws(SinkError) {}

    func begin(isDurable: Bool, _ facts: [(name: String, value: String)]) {
        events.yield(.begin(isDurable: isDurable, facts))
    }

    func add(_ page: ArchivedPage) -> ArchiveReceipt {
        spool.pages.add(page) { [events, spool, name] in
            guard spool.pages.hasBatch else { return }
            if case .terminated = events.yield(.pages) { spool.refuseWaitingPages(.closed(path: name)) }
        }
    }

    func wait(for receipt: ArchiveReceipt) async -> SinkError? {
        defer { if Task.isCancelled { uploader.setUrgent(false, for: receipt) } }
        return await withTaskCancellationHandler {
            await receipt.wait()
        } onCancel: {
            uploader.setUrgent(true, for: receipt)
        }
    }

    func close() async throws(SinkError) {
        guard !isClosed.exchange(true, ordering: .acquiringAndReleasing) else { return }
        uploader.setUrgent(true, for: self)
        events.yield(.close)
        events.finish()
        await task.value
        try await uploader.close()
    }

    var lastPart: String { spool.ids.withLock { $0.last } }

    func has(part: String) async throws(SinkError) -> Bool {
        try await spool.queueLeftovers()
        return number(of: part) != nil ? true : try await uploader.isUploaded(part)
    }

    func flush(part: String) {
        guard let number = number(of: part) else { return }
        Task { [events] in
            // Nothing cancels this task.
            try? await Task.sleep(for: .milliseconds(Self.flushMs))
            events.yield(.aged(part: number))
        }
    }

    func waitForUpload(of part: String) async throws(SinkError) {
        if let number = number(of: part) { try await uploader.waitForUpload(of: number) }
    }

    private func number(of part: String) -> Int? { spool.ids.withLock { $0.numbers[part] } }

    func setMissingNodes(_ names: [String]) { uploader.setMissingNodes(names) }
    func setPatience(_ patience: UploadPatience) { uploader.patience.callback = patience }
    func isStalled(since start: LoopInstant) -> Bool { uploader.isStalled(since: start) }
    func share() { uploader.share() }
    func runHasCompleted() { uploader.runHasCompleted() }
}

/// Writes the open WARC part, and seals it by size or age.
private actor ArchiveSpool {
    enum Event {
        case begin(isDurable: Bool, [(name: String, value: String)])
        case pages
        case aged(part: Int)
        case close
    }

    nonisolated let pages: ArchiveQueue
    /// The parts that this process has opened or found on its disk, and the one that it opened last.
    nonisolated let ids: Mutex<(numbers: [String: Int], last: String)> = Mutex(([:], "none"))

    private nonisolated let thread = NamedThread(name: "mocra-archive")
    private let uploader: PartUploader
    private let context: SinkContext
    private let events: AsyncStream<Event>.Continuation
    private var options = WARCFiles.Options()
    private var (hasBegun, isDurable) = (false, false)
    private var number = 1
    private var part: WARCFiles?
    private var timer: Task<Void, Never>?

    nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe thread.asUnownedSerialExecutor() }

    init(_ uploader: PartUploader, _ context: SinkContext, _ events: AsyncStream<Event>.Continuation) {
        self.uploader = uploader
        self.context = context
        self.events = events
        pages = ArchiveQueue(isCompressed: uploader.destination.compression == .gzip)
        options.keepsPageCache = true
    }

    deinit { thread.stop() }

    nonisolated func refuseWaitingPages(_ error: SinkError) {
        for (_, receipt) in pages.takeEncoded() { receipt.tell(error) }
    }

    func run(_ stream: AsyncStream<Event>) async {
        for await event in stream {
            preconditionIsolated()
            do throws(SinkError) {
                switch event {
                case .begin(let isDurable, let facts): (self.isDurable, options.facts) = (isDurable, facts)
                case .pages: try await writePages()
                case .aged(let part): if part == number { try sealAged() }
                case .close:
                    try await writePages(waiting: true)
                    try begin()
                    try seal()
                }
            } catch {
                uploader.fail(error)
                refuseWaitingPages(error)
            }
        }
        timer?.cancel()
        refuseWaitingPages(.closed(path: uploader.name))
    }

    /// Starts to upload the parts that an earlier process left.
    func queueLeftovers() throws(SinkError) {
        try begin()
        try uploader.start()
    }

    /// Writes the waiting pages with one sync. With `waiting`, it includes those that are not encoded yet.
    private func writePages(waiting: Bool = false) async throws(SinkError) {
        guard waiting ? !pages.isEmpty : pages.hasBatch else { return }
        try queueLeftovers()
        if part?.byteCount ?? 0 >= uploader.destination.rotateBytes {
            try await uploader.waitForRoomUnlessUrgent()
            if uploader.hasRoom { try seal() }
        }
        let batch = pages.takeEncoded(waiting: waiting)
        do throws(SinkError) {
            if part == nil { try open() }
            for (page, _) in batch { try part?.append(page, from: pages.encoder) }
            try part?.startCommit(isDurable: isDurable, record: nil) { [uploader] failure in
                if let failure { uploader.fail(failure) }
                for (_, receipt) in batch { receipt.tell(failure) }
            }
        } catch {
            // The next start cuts off a partial record.
            part = nil
            for (_, receipt) in batch { receipt.tell(error) }
            throw error
        }
        if part?.byteCount ?? 0 >= uploader.destination.rotateBytes, uploader.hasRoom { try seal() }
    }

    private func open() throws(SinkError) {
        pages.encoder.forgetBodies()
        part = try WARCFiles(
            path: uploader.spool.path(of: uploader.name(of: number)), appending: false, options)
        if isDurable { try uploader.spool.sync() }
        let id = uploader.names.id(of: uploader.name(of: number))
        ids.withLock { [number] ids in
            ids.numbers[id] = number
            ids.last = id
        }
        startTimer(ms: uploader.destination.rotateMs)
    }

    private func startTimer(ms: Int) {
        timer = Task { [events, number] in
            if (try? await Task.sleep(for: .milliseconds(ms))) != nil { events.yield(.aged(part: number)) }
        }
    }

    private func sealAged() throws(SinkError) {
        if uploader.hasRoom { try seal() } else { startTimer(ms: 1_000) }
    }

    private func seal() throws(SinkError) {
        guard part != nil else { return }
        defer { part = nil }
        timer?.cancel()
        try part?.close()
        enqueue(number, uploader.name(of: number))
        number += 1
    }

    private func enqueue(_ number: Int, _ name: String) {
        let index = WARCFiles.indexPath(name)
        uploader.add(
            SealedPart(number: number, source: name) { [spool = uploader.spool] () throws(SinkError) in
                let responses = try spool.forEachBlock(of: index) { _ throws(SinkError) in }
                return (.init(file: name, name: name), responses, .init(file: index, name: index))
            })
    }

    private func begin() throws(SinkError) {
        guard !hasBegun else { return }
        let spool = uploader.spool
        number = try uploader.begin(isResuming: context.isResuming) {
            part, name, isUploaded throws(SinkError) in
            var isEmpty = isUploaded
            if !isEmpty {
                var files = try WARCFiles(path: spool.path(of: name), appending: true, options)
                isEmpty = files.byteCount == 0
                try files.close()
            }
            if isEmpty {
                for file in [WARCFiles.indexPath(name), name] { try spool.remove(file) }
            } else {
                let id: String = uploader.names.id(of: name)
                ids.withLock { $0.numbers[id] = part }
                enqueue(part, name)
            }
        }
        hasBegun = true
    }
}

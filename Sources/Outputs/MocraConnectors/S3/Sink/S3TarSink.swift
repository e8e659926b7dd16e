internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Delivers saved files to a bucket, as tar shards.
///
/// A page is done once the local shard has its file. A resumed run uploads the shards that an earlier process
/// left, and a sharded run fetches the files of a lost node's shards again. A part's id is its file name.
final class S3TarSink: SampleSink, PageUploadingSink, WarningSource {
    /// Identifies a page that waits for room.
    private final class Caller: Sendable {}

    /// How long a flush waits for the node's other engines, which usually stop at the same time.
    private static let flushMs: Int = 150

    private let uploader: PartUploader
    private let spool: TarSpool
    private let writer: TarWriter
    private let isClosed: Atomic<Bool> = Atomic(false)

    init(_ uploader: PartUploader, _ context: SinkContext) {
        let spool = TarSpool(uploader, isResuming: context.isResuming)
        let writer = TarWriter(spool, name: uploader.name) { uploader.fail($0) }
        spool.onDue.callback = { [weak writer] in writer?.checkAge() }
        self.uploader = uploader
        self.spool = spool
        self.writer = writer
    }

    var name: String { uploader.name }
    var warnings: [CrawlWarning] { uploader.warnings }

    func write(_ items: ItemBatch) async throws(SinkError) {}

    func begin(isDurable: Bool, _ facts: [(name: String, value: String)]) { writer.setDurable(isDurable) }

    func add(_ sample: TarSample) async throws(SinkError) -> SavedFile {
        if !uploader.hasRoom { try await waitForRoom() }
        return try await writer.add(sample)
    }

    /// A page that is cancelled belongs to a run that stops, and is written even though the spool is full.
    private func waitForRoom() async throws(SinkError) {
        let caller = Caller()
        // The node's other engines may go on writing to the sink.
        defer { if Task.isCancelled { uploader.setUrgent(false, for: caller) } }
        let failure = await withTaskCancellationHandler { () -> SinkError? in
            do throws(SinkError) {
                try await uploader.waitForRoomUnlessUrgent()
                return nil
            } catch {
                return error
            }
        } onCancel: {
            uploader.setUrgent(true, for: caller)
        }
        if let failure, !Task.isCancelled { throw failure }
    }

    func close() async throws(SinkError) {
        guard !isClosed.exchange(true, ordering: .acquiringAndReleasing) else { return }
        uploader.setUrgent(true, for: self)
        // The uploader has the writer's failure, and throws it.
        try? await writer.close()
        try await uploader.close()
    }

    func has(part: String) async throws(SinkError) -> Bool {
        try await writer.perform { [spool] () throws(SinkError) in try spool.queueLeftovers() }
        guard spool.partNumber(of: part) == nil else { return true }
        return try await uploader.isUploaded(uploader.names.id(of: part))
    }

    func flush(part: String) {
        if let number = spool.partNumber(of: part) { _ = spool.finish(number, afterMs: Self.flushMs) }
    }

    func waitForUpload(of part: String) async throws(SinkError) {
        if let number = spool.partNumber(of: part) { try await uploader.waitForUpload(of: number) }
    }

    func setMissingNodes(_ names: [String]) { uploader.setMissingNodes(names) }
    func setPatience(_ patience: UploadPatience) { uploader.patience.callback = patience }
    func isStalled(since start: LoopInstant) -> Bool { uploader.isStalled(since: start) }
    func share() { uploader.share() }
    func runHasCompleted() { uploader.runHasCompleted() }
}

/// The shards in a sink's spool directory.
///
/// Guard of `@unchecked Sendable`: only the writer's thread uses it, apart from `dueNumber` and `numbers`.
private final class TarSpool: TarShards, @unchecked Sendable {
    let onDue: CallbackSlot<@Sendable () -> Void> = CallbackSlot()
    private(set) var current: TarFile?
    private let uploader: PartUploader
    private let isResuming: Bool
    private var hasBegun: Bool = false
    private var number: Int = 1
    private var timer: Task<Void, Never>?
    /// The last shard that has reached its age.
    private let dueNumber: Atomic<Int> = Atomic(0)
    /// By name, the shards that this process has opened or found on its disk.
    private let numbers: Mutex<[String: Int]> = Mutex([:])

    init(_ uploader: PartUploader, isResuming: Bool) {
        self.uploader = uploader
        self.isResuming = isResuming
    }

    func partNumber(of name: String) -> Int? { numbers.withLock { $0[name] } }

    /// Finishes a shard later, if it is then still open.
    func finish(_ number: Int, afterMs ms: Int) -> Task<Void, Never> {
        Task.detached { [weak self] in
            guard (try? await Task.sleep(for: .milliseconds(ms))) != nil, let self else { return }
            dueNumber.max(number, ordering: .releasing)
            onDue.callback?()
        }
    }

    /// Starts to upload the shards that an earlier process left.
    func queueLeftovers() throws(SinkError) {
        try begin()
        try uploader.start()
    }

    func open() throws(SinkError) -> TarFile {
        if let current { return current }
        try queueLeftovers()
        let name: String = uploader.name(of: number)
        let shard = try TarFile(path: uploader.spool.path(of: name), .replacing)
        current = shard
        numbers.withLock { [number] in $0[name] = number }
        timer = finish(number, afterMs: uploader.destination.rotateMs)
        return shard
    }

    func isFull(_ shard: TarFile) -> Bool {
        shard.byteCount >= uploader.destination.rotateBytes || dueNumber.load(ordering: .acquiring) == number
    }

    func committed(_ shard: TarFile) throws(SinkError) {}

    func finish(_ shard: TarFile) throws(SinkError) {
        timer?.cancel()
        current = nil
        enqueue(number, uploader.name(of: number), samples: shard.sampleCount, mayExist: false)
        number += 1
    }

    func close() throws(SinkError) {
        try begin()
        guard let current else { return }
        try current.commit(isDurable: true)
        try finish(current)
    }

    private func enqueue(_ number: Int, _ name: String, samples: Int, mayExist: Bool) {
        uploader.add(
            SealedPart(number: number, source: name, mayExist: mayExist) { () throws(SinkError) in
                (.init(file: name, name: name), samples, nil)
            })
    }

    private func begin() throws(SinkError) {
        guard !hasBegun else { return }
        let spool = uploader.spool
        number = try uploader.begin(isResuming: isResuming) { part, name, isUploaded throws(SinkError) in
            let shard = isUploaded ? nil : try TarFile(path: spool.path(of: name), .continuing(synced: 0))
            guard let shard, shard.sampleCount > 0 else { return try spool.remove(name) }
            try shard.commit(isDurable: true)
            numbers.withLock { $0[name] = part }
            // If the original of a restored run has uploaded the shard, its copy has these samples and more.
            enqueue(part, name, samples: shard.sampleCount, mayExist: uploader.names.incarnation != nil)
        }
        hasBegun = true
    }
}

internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Delivers saved files to a bucket, as tar shards.
///
/// A page is done once the local shard has its file. A resumed run uploads the shards that an earlier process
/// left.
final class S3TarSink: SampleSink, UploadingSink, WarningSource {
    private let uploader: PartUploader
    private let writer: TarWriter
    private let isClosed: Atomic<Bool> = Atomic(false)

    init(_ uploader: PartUploader, _ context: SinkContext) {
        let spool = TarSpool(uploader, isResuming: context.isResuming)
        let writer = TarWriter(spool, name: uploader.name)
        spool.onDue.callback = { [weak writer] in writer?.checkAge() }
        self.uploader = uploader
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
        let failure = await withTaskCancellationHandler { () -> SinkError? in
            do throws(SinkError) {
                try await uploader.waitForRoomUnlessUrgent()
                return nil
            } catch {
                return error
            }
        } onCancel: {
            uploader.setUrgent(true, for: self)
        }
        if let failure, !Task.isCancelled { throw failure }
    }

    func close() async throws(SinkError) {
        guard !isClosed.exchange(true, ordering: .acquiringAndReleasing) else { return }
        uploader.setUrgent(true, for: self)
        do throws(SinkError) {
            try await writer.close()
        } catch {
            uploader.fail(error)
        }
        try await uploader.close()
    }

    func setPatience(_ patience: UploadPatience) { uploader.patience.callback = patience }
    func isStalled(since start: LoopInstant) -> Bool { uploader.isStalled(since: start) }
    func share() { uploader.share() }
    func runHasCompleted() { uploader.runHasCompleted() }
}

/// The shards in a sink's spool directory.
///
/// Guard of `@unchecked Sendable`: only the writer's thread uses it, apart from `dueNumber`.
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

    init(_ uploader: PartUploader, isResuming: Bool) {
        self.uploader = uploader
        self.isResuming = isResuming
    }

    func open() throws(SinkError) -> TarFile {
        if let current { return current }
        try begin()
        try uploader.start()
        let shard = try TarFile(path: uploader.spool.path(of: uploader.name(of: number)), .replacing)
        current = shard
        timer = Task.detached { [weak self, number, ms = uploader.destination.rotateMs] in
            guard (try? await Task.sleep(for: .milliseconds(ms))) != nil, let self else { return }
            dueNumber.store(number, ordering: .releasing)
            onDue.callback?()
        }
        return shard
    }

    func isFull(_ shard: TarFile) -> Bool {
        shard.byteCount >= uploader.destination.rotateBytes || dueNumber.load(ordering: .acquiring) == number
    }

    func committed(_ shard: TarFile) throws(SinkError) {}

    func finish(_ shard: TarFile) throws(SinkError) {
        timer?.cancel()
        current = nil
        enqueue(number, uploader.name(of: number), samples: shard.sampleCount)
        number += 1
    }

    func close() throws(SinkError) {
        try begin()
        guard let current else { return }
        try current.commit(isDurable: true)
        try finish(current)
    }

    private func enqueue(_ number: Int, _ name: String, samples: Int) {
        uploader.add(
            SealedPart(number: number, source: name) { () throws(SinkError) in
                (.init(file: name, name: name), samples, nil)
            })
    }

    private func begin() throws(SinkError) {
        guard !hasBegun else { return }
        let spool = uploader.spool
        guard isResuming, let uploaded = try uploader.resume() else {
            try uploader.begin()
            hasBegun = true
            return
        }
        let names = uploader.names
        let left = try spool.files().compactMap { name in names.part(named: name).map { ($0, name) } }
        for (part, name) in left.sorted(by: <) {
            let shard =
                uploaded.contains(part)
                ? nil : try TarFile(path: spool.path(of: name), .continuing(synced: 0))
            guard let shard, shard.sampleCount > 0 else {
                try spool.remove(name)
                continue
            }
            try shard.commit(isDurable: true)
            enqueue(part, name, samples: shard.sampleCount)
        }
        number = (uploaded.union(left.map(\.0)).max() ?? 0) + 1
        hasBegun = true
    }
}

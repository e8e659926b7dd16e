internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// A part that takes no more data, and how to turn it into objects.
struct SealedPart: Sendable {
    /// A file in the spool directory, and its name in the bucket.
    struct Object: Sendable {
        var file: String
        var name: String
    }

    /// The part's object, its number of items, and an index that accompanies it.
    typealias Prepared = (object: Object, items: Int, index: Object?)

    var number: Int
    /// The file to remove after the upload.
    var source: String
    /// Whether an object with its name takes its place, instead of being replaced.
    var mayExist: Bool = false
    /// Produces the files to upload. It blocks.
    var prepare: @Sendable () throws(SinkError) -> Prepared
}

/// Uploads a sink's parts in parallel, publishes them in order, and writes its manifest.
final class PartUploader: Sendable {
    private struct State {
        var names: PartNames?
        /// Set if the spool's ledger has parts of an earlier writer, whose manifest lists them already.
        var partialManifestKey: String?
        var isShared = false
        var misfits = (count: 0, column: "")
        /// The sealed parts in upload order. A part stays first until its upload has finished.
        var queue: [SealedPart] = []
        /// By number, the parts of `queue` that only wait to be published.
        var staged: [Int: Result<PartTransfer.Staged, any Error>] = [:]
        /// Whether an archive's pages wait for the queue, and the callers that cannot wait any longer.
        var holdsPages: Bool = false
        var urgent: Set<ObjectIdentifier> = []
        var lastUploaded = 0
        var hasUnlistedParts: Bool = false
        var hasManifestWarning: Bool = false
        var isVerified = false
        var writesManifest = false
        var missingNodes: [String] = []
        var closedAt: LoopInstant?
        var failure: SinkError?
        var task: Task<Void, Never>?
        var waiters: [AsyncStream<Void>.Continuation] = []

        var isClosing: Bool { closedAt != nil }
    }

    private static let encoding: BlockingPool = BlockingPool(
        name: "mocra-encode", threadsMax: ResourcePlan.process.partEncoders)

    let name: String
    let destination: S3Destination
    let spool: SpoolDirectory
    let client: S3Client
    let patience: CallbackSlot<UploadPatience> = CallbackSlot()
    /// Sealed parts that may wait on the disk.
    private let queueMax: Int
    private let transfer: PartTransfer
    private let context: SinkContext
    private let state = Mutex(State())

    init(_ destination: S3Destination, _ context: SinkContext) throws(SinkError) {
        let place = destination.location.place
        name = destination.target
        (self.destination, self.context) = (destination, context)
        spool = try SpoolDirectory(in: context.directory, for: name)
        do throws(AWSError) {
            client = try S3Client(destination.location, retryMs: nil, onTrouble: context.reportTrouble)
        } catch {
            spool.removeIfTemporary()
            throw .refused(place: place, reason: error.message)
        }
        queueMax = PartTransfer.partsInFlight(ofBytes: destination.rotateBytes)
        transfer = PartTransfer(client, spool) { context.onWarning("\(place): \($0)") }
    }

    deinit {
        if state.withLock({ $0.queue.isEmpty }) { spool.removeIfTemporary() }
    }

    var isShared: Bool { state.withLock { $0.isShared } }
    var misfits: (count: Int, column: String) { state.withLock { $0.misfits } }
    var hasRoom: Bool { state.withLock { $0.queue.count < queueMax } }

    /// Whether the parts that an earlier process of a sharded run has left are to be uploaded.
    var uploadsLeftovers: Bool { context.uploadsLeftovers }

    var warnings: [CrawlWarning] {
        guard context.incarnation != nil, !context.isSharded else { return [] }
        if context.isStream {
            return [.outputRestored(name, remedy: "read all parts, and deduplicate on task_id")]
        }
        let remedy = context.isInCluster ? "deduplicate on _mocra_id" : "skip the manifest's superseded parts"
        return [.outputRestored(name, remedy: remedy)]
    }

    func setMissingNodes(_ names: [String]) { state.withLock { $0.missingNodes = names } }

    func share() { state.withLock { $0.isShared = true } }

    func isStalled(since start: LoopInstant) -> Bool {
        client.health.isGraceOver(ms: StoreHealth.shardGraceMs, since: start, at: .now())
    }

    func addMisfits(_ count: Int, _ column: String) {
        state.withLock {
            $0.misfits = ($0.misfits.count + count, $0.misfits.count > 0 ? $0.misfits.column : column)
        }
    }

    func runHasCompleted() { state.withLock { $0.writesManifest = true } }

    // MARK: Parts

    /// Prepares the spool directory for a new run. Blocks.
    func begin() throws(SinkError) {
        let time = context.time.isEmpty ? AWSSigner.timestamp(.now()) : context.time
        var names = destination.names(
            run: context.runID ?? "\(time)-\(Self.randomToken())",
            module: context.modules.isEmpty ? "crawl" : context.modules.joined(separator: "+"), time: time,
            account: context.accountSegment)
        names.incarnation = context.incarnation?.id
        if context.continuesUnsharded { names.hasPlainParts = true }
        names.writer = context.isInCluster || isShared ? Self.randomToken() : names.incarnation
        try spool.clear()
        // A backup lists the files before it copies them, and must not miss the record of an upload.
        _ = try spool.ledger()
        try spool.write(names, to: SpoolDirectory.namesFile)
        state.withLock { $0.names = names }
    }

    /// Continues the run in the spool directory, and returns its uploaded parts. Nil without one. Blocks.
    func resume() throws(SinkError) -> Set<Int>? {
        guard var names = try spool.read(PartNames.self, from: SpoolDirectory.namesFile) else { return nil }
        if let id = context.incarnation?.id, names.incarnation != id {
            // An earlier incarnation may have uploaded other content under the names that come next.
            (names.writer, names.incarnation) = (id, id)
            // Items name their tar shards, so the waiting ones keep their names.
            if destination.format != .tar { try spool.renameParts(to: names) }
            try spool.write(names, to: SpoolDirectory.namesFile)
        }
        for file in try spool.files() where file.hasSuffix(PartEncoder.outputSuffix) {
            try spool.remove(file)
        }
        state.withLock { $0.partialManifestKey = names.partialManifestKey }
        // The waiting WARC parts of a sharded run keep the names of their files.
        if isShared { names.writer = Self.randomToken() }
        if context.continuesUnsharded { names.hasPlainParts = true }
        state.withLock { $0.names = names }
        return Set(
            try spool.ledger().compactMap {
                names.part(named: String($0.key.dropFirst(names.directory.count)))
            })
    }

    /// The names of the run's objects. Available only after `begin` or `resume`.
    var names: PartNames {
        guard let names = state.withLock({ $0.names }) else { preconditionFailure("the run has not begun") }
        return names
    }

    func name(of part: Int) -> String { names.name(of: part) }

    /// Queues a part, even if the queue is full. No upload begins before `start` is called.
    func add(_ part: SealedPart) { change { $0.queue.append(part) } }

    /// Starts uploading if that has not begun, and throws the error that has ended it, if any.
    func start() throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            if let failure = state.failure { throw failure }
            if state.task == nil { state.task = Task.detached { await self.run() } }
        }
    }

    /// Makes every later call fail, unless an earlier error already does.
    func fail(_ error: SinkError) { change { $0.failure = $0.failure ?? error } }

    func waitForRoom() async throws(SinkError) { try await wait { $0.queue.count < queueMax } }

    func waitForRoomUnlessUrgent() async throws(SinkError) {
        state.withLock { $0.holdsPages = true }
        defer { state.withLock { $0.holdsPages = false } }
        try await wait { $0.queue.count < queueMax || !$0.urgent.isEmpty }
    }

    func setUrgent(_ isUrgent: Bool, for caller: AnyObject) {
        let id = ObjectIdentifier(caller)
        change { state -> Void in
            if isUrgent { state.urgent.insert(id) } else { state.urgent.remove(id) }
        }
    }

    /// Waits until the server has confirmed that the destination can be written.
    func waitUntilVerified() async throws(SinkError) { try await wait { $0.isVerified } }

    func waitForUpload(of part: Int) async throws(SinkError) { try await wait { $0.lastUploaded >= part } }

    /// Whether the bucket has a part, given as `PartNames.id`.
    func isUploaded(_ id: String) async throws(SinkError) -> Bool {
        do throws(AWSError) {
            return try await S3Objects(client: client).head(names.key(ofID: id)) != nil
        } catch {
            throw error.isClosed ? .closed(path: name) : refusal(error.message)
        }
    }

    // MARK: Closing

    /// Uploads the queued parts and, if the run has completed, its manifest.
    ///
    /// - Parameter isOptional: Whether journals also hold the parts' items and will deliver them again. The
    /// uploads then get only three seconds, unless the run has completed or was cancelled.
    func close(isOptional: Bool = false) async throws(SinkError) {
        let (hasWork, writesManifest) = change { state in
            state.closedAt = .now()
            return (
                state.failure == nil
                    && (state.writesManifest || !state.queue.isEmpty || state.hasUnlistedParts),
                state.writesManifest
            )
        }
        // The failure is thrown below.
        if hasWork { try? start() }
        let task = state.withLock { $0.task }
        let isBrief = isOptional && !writesManifest && !context.isRunCancelled()
        if !hasWork {
            task?.cancel()
        } else if isBrief {
            _ = await TimeLimit.result(withinMs: 3_000) { await task?.value }
            task?.cancel()
        }
        await task?.value
        if task != nil, state.withLock({ !$0.queue.isEmpty }) {
            // A resume aborts those that are left.
            let cleanup = Task { [transfer] in try await transfer.abortUnfinished() }
            _ = await TimeLimit.result(withinMs: 500) { await cleanup.result }
            cleanup.cancel()
            _ = await cleanup.result
        }
        await client.close()
        let (failure, isEmpty) = change { state in
            (exchange(&state.failure, with: state.failure ?? .closed(path: name)), state.queue.isEmpty)
        }
        if isEmpty {
            spool.removeIfTemporary()
        } else if !isBrief {
            context.onWarning("\(name): the data that was not uploaded is in \(spool.path)")
        }
        if let failure { throw failure }
    }

    // MARK: The uploading task

    private func run() async {
        await withTaskGroup(of: Void.self) { group in
            group.addTask { await self.watch() }
            group.addTask { await self.upload() }
            await group.next()
            group.cancelAll()
        }
    }

    /// Fails the sink and returns when waiting for the store has to end.
    private func watch() async {
        var busySince = LoopInstant.now()
        while (try? await Task.sleep(for: .milliseconds(250))) != nil {
            let now = LoopInstant.now()
            let health = client.health
            let state = state.withLock { $0 }
            if state.isVerified, state.queue.isEmpty, !state.isClosing, health.failingCount == 0 {
                busySince = now
            }
            let error = refusal(health.reason)
            if let patience = patience.callback, let interruptedAt = patience.interruptedAt,
                health.isGraceOver(since: max(busySince, interruptedAt), at: now)
            {
                patience.abandon(with: error)
                return fail(error)
            }
            if givesUp(state, health, busySince: busySince, at: now) { return fail(error) }
        }
    }

    private func givesUp(_ state: State, _ health: StoreHealth, busySince: LoopInstant, at now: LoopInstant)
        -> Bool
    {
        if let patience = patience.callback {
            // In a cluster, a run without state may have been taken over.
            let isUntried = patience.isNewRun && !health.isReached && !context.isInCluster
            return isUntried && health.isIdle(since: busySince, at: now)
        }
        guard let closedAt = state.closedAt else {
            return !state.isShared && state.holdsPages && health.isIdle(since: busySince, at: now)
        }
        // A node repeats the uploads of its sharded and its cancelled runs. Shards have already waited.
        if state.isShared { return isStalled(since: busySince) }
        let isRepeated = spool.isPersistent && !state.writesManifest
        return isRepeated
            ? health.isGraceOver(since: closedAt, at: now) : health.isIdle(since: closedAt, at: now)
    }

    private func upload() async {
        let objects = S3Objects(client: client)
        do {
            try await objects.checkWritable(names.directory + name(of: 0))
            try await transfer.abortUnfinished()
            try await BlockingPool.disk.run { [spool] () throws(SinkError) in
                try spool.write(true, to: SpoolDirectory.verifiedFile)
            }
            change { $0.isVerified = true }
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { await self.stageParts() }
                defer { group.cancelAll() }
                try await publishParts(objects)
            }
        } catch {
            // Whoever cancels the task reports why.
            guard !Task.isCancelled else { return }
            fail(error as? SinkError ?? refusal((error as? AWSError)?.message ?? "\(error)"))
        }
    }

    /// Prepares the parts in order, since the first decides the columns, and sends them concurrently. A
    /// part's error waits for its turn, so that the earlier parts are still published.
    private func stageParts() async {
        await withDiscardingTaskGroup { group in
            var last = 0
            func next(_ state: State) -> SealedPart? {
                state.queue.prefix(queueMax).first { $0.number > last }
            }
            while !Task.isCancelled, (try? await wait { next($0) != nil }) != nil,
                let part = state.withLock({ next($0) })
            {
                last = part.number
                do throws(SinkError) {
                    let files = try await Self.encoding.run(part.prepare)
                    group.addTask { await self.stage(part, files) }
                } catch {
                    return change { $0.staged[part.number] = .failure(error) }
                }
            }
        }
    }

    private func stage(_ part: SealedPart, _ files: SealedPart.Prepared) async {
        let number: Int = part.number
        let isFirstInQueue = state.withLock { $0.queue.first?.number == number }
        do {
            let staged = try await transfer.stage(
                files, in: names.directory, isFirstInQueue: isFirstInQueue, mayExist: part.mayExist)
            change { $0.staged[number] = .success(staged) }
        } catch {
            change { $0.staged[number] = .failure(error) }
        }
    }

    private func publishParts(_ objects: S3Objects) async throws {
        // An earlier process may have died between an upload and its manifest.
        var isListed = !context.isResuming
        var listedAt = LoopInstant.now()
        while true {
            let (count, isIdle, isClosing) = state.withLock {
                ($0.lastUploaded, $0.queue.isEmpty, $0.isClosing)
            }
            let isDue = listedAt.milliseconds(to: .now()) >= PartManifest.pauseMs(parts: count)
            if !isListed, !isClosing, isDue {
                try await writePartialManifest(objects)
                isListed = true
                listedAt = .now()
            } else if !isListed, !isClosing, isIdle {
                try await Task.sleep(for: .milliseconds(100))
                continue
            }
            try await wait { !$0.queue.isEmpty || $0.isClosing }
            guard let part = state.withLock({ $0.queue.first }) else { break }
            try await publish(part)
            isListed = false
        }
        if state.withLock({ $0.writesManifest }) {
            try await writeManifest(objects)
        } else if !isListed {
            try await writePartialManifest(objects)
        }
    }

    private func publish(_ part: SealedPart) async throws {
        try await wait { $0.staged[part.number] != nil }
        guard let staged = try state.withLock({ $0.staged.removeValue(forKey: part.number) })?.get() else {
            preconditionFailure("only this task takes staged parts")
        }
        let uploaded = try await transfer.publish(staged, in: names.directory)
        let files = [staged.files.index?.file, staged.files.object.file, part.source].compactMap(\.self)
        try await BlockingPool.disk.run { [spool] () throws(SinkError) in
            try spool.record(uploaded)
            for file in files { try spool.remove(file) }
        }
        change { state in
            state.lastUploaded = state.queue.removeFirst().number
            state.hasUnlistedParts = true
        }
    }

    private func writePartialManifest(_ objects: S3Objects) async throws {
        let own = try await BlockingPool.disk.run { [spool] () throws(SinkError) in try spool.ledger() }
        guard !own.isEmpty else { return }
        var manifest = Manifest(own, names, destination, missingNodes: [])
        manifest.complete = false
        do throws(AWSError) {
            let key = state.withLock { $0.partialManifestKey } ?? names.partialManifestKey
            try await objects.put(key, manifest.jsonLine, type: "application/json", isOptional: true)
        } catch {
            // A bucket that lets no object be replaced still gets all parts, and the final manifest.
            try Task.checkCancellation()
            if !state.withLock({ exchange(&$0.hasManifestWarning, with: true) }) {
                context.onWarning("\(name): cannot update the partial manifest: \(error.message)")
            }
        }
        state.withLock { $0.hasUnlistedParts = false }
    }

    private func writeManifest(_ objects: S3Objects) async throws {
        let own = try await BlockingPool.disk.run { [spool] () throws(SinkError) in try spool.ledger() }
        var parts = names.writer == nil ? own : try await Manifest.listParts(names, in: objects)
        if names.incarnation != nil, !context.isInCluster, !context.isStream {
            let keys = Set(own.map(\.key))
            for index in parts.indices where !keys.contains(parts[index].key) {
                parts[index].superseded = true
            }
        }
        let manifest = Manifest(parts, names, destination, missingNodes: state.withLock { $0.missingNodes })
        try await objects.put(names.manifestKey, manifest.jsonLine, type: "application/json")
        let partial =
            names.writer == nil
            ? [names.partialManifestKey]
            : try await objects.list("\(names.directory)_\(names.stem)").filter(names.isPartialManifest)
        for key in partial {
            // One that cannot be deleted must not go on saying that the run is incomplete.
            if await objects.tryToDelete(key) { continue }
            try await objects.put(key, manifest.jsonLine, type: "application/json")
        }
    }

    // MARK: Helpers

    private func refusal(_ reason: String) -> SinkError {
        .refused(place: destination.location.place, reason: reason)
    }

    /// `PartNames.writerDigits` hexadecimal digits.
    static func randomToken() -> String {
        String(String(UInt64.random(in: 1 << 48..<1 << 49), radix: 16).dropFirst())
    }

    /// Changes the state and wakes all waiters.
    private func change<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
        let (value, waiters) = state.withLock { (body(&$0), exchange(&$0.waiters, with: [])) }
        for waiter in waiters { waiter.finish() }
        return value
    }

    private func wait(until isMet: (State) -> Bool) async throws(SinkError) {
        while true {
            let changes = try state.withLock { state throws(SinkError) -> AsyncStream<Void>? in
                if let failure = state.failure { throw failure }
                if isMet(state) { return nil }
                guard !Task.isCancelled else {
                    // A shard's engine recognizes its own cancellation by `closed`.
                    guard !state.isShared, let error = client.health.lastError else {
                        throw .closed(path: name)
                    }
                    throw refusal(error.message)
                }
                let (changes, waiter) = AsyncStream<Void>.makeStream()
                state.waiters.append(waiter)
                return changes
            }
            guard let changes else { return }
            for await _ in changes {}
        }
    }
}

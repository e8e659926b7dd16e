internal import Glibc
internal import MocraConfiguration
internal import Synchronization

/// Appends items to the open part as JSON Lines, and seals it by size or age.
///
/// In a persistent run, a position is `part number << 40 | length`. A part is sealed only when the engine has
/// recorded the position of its end, so a rewind never reaches into an uploaded part, and each item is in one
/// object. In a sharded run the files are not synced, because the journal has the items until their upload.
actor ItemSpool {
    private static let lengthBits: UInt64 = 40
    static let fileSuffix = ".items"
    /// How long a flush waits for the node's other shards, which usually stop at the same time.
    private static let flushMs = 150

    /// Items that are not in the file yet.
    nonisolated let buffer = Mutex<[UInt8]>([])
    nonisolated let escapesFormulas = Atomic(true)

    private nonisolated let thread = NamedThread(name: "mocra-spool")
    private let uploader: PartUploader
    private let encoder: PartEncoder
    private let warn: @Sendable (String) -> Void
    private var hasBegun = false
    /// Whether the engine records positions.
    private var isTracked = false
    private var isClosed = false

    private var number = 1
    private var file: FileDescriptor?
    private var length = 0
    private var committedLength = 0
    private var recordedLength = 0
    /// The open part has reached its size or age.
    private var isDue = false
    /// The deliveries of shards that are not journalled yet, and keep the open part from being sealed.
    private var holds: Int = 0
    private var timer: Task<Void, Never>?

    nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe thread.asUnownedSerialExecutor() }

    init(_ uploader: PartUploader, _ context: SinkContext) {
        (self.uploader, warn) = (uploader, context.onWarning)
        encoder = PartEncoder(
            destination: uploader.destination, spool: uploader.spool, columns: context.columns,
            fieldTypes: context.fieldTypes, onProgress: uploader.client.noteProgress,
            onMisfits: uploader.addMisfits, onWarning: context.onWarning)
    }

    deinit { thread.stop() }

    var lastPart: Int { length > 0 ? number : number - 1 }

    private var directory: SpoolDirectory { uploader.spool }
    private var isDurable: Bool { directory.isPersistent && !uploader.isShared }
    private var isSealable: Bool {
        isDue && length > 0 && holds == 0 && (!isTracked || recordedLength == length)
    }

    // MARK: Writing

    /// Called when items enter the empty buffer. Starts the uploader and the open part's age timer.
    func expectItems() throws(SinkError) {
        try begin()
        try uploader.start()
        if timer == nil { seal(afterMs: uploader.destination.rotateMs) }
    }

    /// Moves the buffer to the open part. Waits while that is full and the uploader has no room for it.
    func drain() async throws(SinkError) {
        guard buffer.withLock({ !$0.isEmpty }) else { return }
        try expectItems()
        while isSealable {
            preconditionIsolated()
            try await uploader.waitForRoom()
            sealIfDue()
        }
        try append()
        sealIfDue()
    }

    func commit() async throws(SinkError) -> UInt64? {
        try begin()
        if isDurable {
            try uploader.start()
            // Items stay in the engine until the destination is verified, so a wrong URL can be corrected
            // without losing them.
            if length > 0 || buffer.withLock({ !$0.isEmpty }) { try await uploader.waitUntilVerified() }
        }
        try await drain()
        guard isDurable else {
            guard !uploader.isShared else { return nil }
            seal(afterMs: 0)
            try await uploader.waitForUpload(of: lastPart)
            return nil
        }
        if length > committedLength {
            try perform { () throws(SinkError) in
                try directory.access(Self.name(number)) { _ throws(FileDescriptor.Failure) in try file?.sync()
                }
                if committedLength == 0 { try directory.sync() }
            }
            committedLength = length
        }
        return UInt64(number) << Self.lengthBits | UInt64(length)
    }

    func commitIsRecorded() {
        guard isDurable else { return }
        (isTracked, recordedLength) = (true, committedLength)
        sealIfDue()
    }

    /// As `ItemUploadingSink.holdOpenPart`. A part that is due takes no further delivery.
    func hold() async throws(SinkError) -> (number: Int, id: String) {
        try begin()
        while isDue, length > 0 {
            preconditionIsolated()
            try uploader.start()
            guard !isClosed else { throw .closed(path: uploader.name) }
            if holds == 0 {
                try await uploader.waitForRoom()
                sealIfDue()
            } else if (try? await Task.sleep(for: .milliseconds(10))) == nil {
                throw .closed(path: uploader.name)
            }
        }
        holds += 1
        return (number, uploader.names.id(of: uploader.name(of: number)))
    }

    func release() {
        holds -= 1
        sealIfDue()
    }

    func flush() { if length > 0 { seal(afterMs: Self.flushMs) } }

    /// Seals what may be uploaded. A failure goes to the uploader, which reports it when it is closed.
    func close() {
        isClosed = true
        timer?.cancel()
        try? perform { () throws(SinkError) in
            try begin()
            if !isTracked { try append() }
            // Whether the last position was recorded is unknown, so the next start decides.
            guard committedLength == recordedLength || !isTracked else { return }
            if isTracked, length > recordedLength {
                try directory.access(Self.name(number)) { _ throws(FileDescriptor.Failure) in
                    try file?.truncate(to: recordedLength)
                }
                length = recordedLength
            }
            if length > 0 { seal() }
        }
    }

    private func append() throws(SinkError) {
        let lines = buffer.withLock { exchange(&$0, with: []) }
        guard !lines.isEmpty else { return }
        try perform { () throws(SinkError) in
            try directory.access(Self.name(number)) { path throws(FileDescriptor.Failure) in
                if file == nil { file = try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_TRUNC) }
                try file?.write(lines)
            }
        }
        length += lines.count
        if length >= uploader.destination.rotateBytes { isDue = true }
        if timer == nil { seal(afterMs: uploader.destination.rotateMs) }
    }

    // MARK: Sealing

    private func sealIfDue() {
        guard isSealable, !isClosed else { return }
        if uploader.hasRoom { seal() } else { seal(afterMs: 0) }
    }

    private func seal(afterMs waitMs: Int) {
        guard !isClosed else { return }
        timer?.cancel()
        timer = Task {
            do {
                try await Task.sleep(for: .milliseconds(waitMs))
                guard !Task.isCancelled else { return }
                if !isTracked { try append() }
                isDue = true
                try await uploader.waitForRoom()
                guard !Task.isCancelled else { return }
                if length == 0 { (isDue, timer) = (false, nil) }
                sealIfDue()
            } catch {
                // The timer was replaced, or the uploader has failed, which the next write reports.
            }
        }
    }

    private func seal() {
        enqueue(number)
        timer?.cancel()
        number = number + 1
        file = nil
        isDue = false
        timer = nil
        length = 0
        committedLength = 0
        recordedLength = 0
        if buffer.withLock({ !$0.isEmpty }) { seal(afterMs: uploader.destination.rotateMs) }
    }

    private func enqueue(_ part: Int) {
        let (source, name) = (Self.name(part), uploader.name(of: part))
        uploader.add(
            SealedPart(number: part, source: source) { [encoder] () throws(SinkError) in
                let (file, items) = try encoder.encode(source)
                return (SealedPart.Object(file: file, name: name), items, nil)
            })
    }

    // MARK: Starting

    /// Starts a new run, unless `rewind` has continued one. A shared sink keeps only its columns.
    private func begin() throws(SinkError) {
        guard !hasBegun else { return }
        try perform { () throws(SinkError) in
            if uploader.uploadsLeftovers, let uploaded = try uploader.resume() {
                return try enqueueLeftovers(except: uploaded)
            }
            var format = PartEncoder.Format(escapesFormulas: escapesFormulas.load(ordering: .relaxed))
            if uploader.isShared {
                format =
                    try directory.read(PartEncoder.Format.self, from: SpoolDirectory.formatFile) ?? format
            }
            try uploader.begin()
            try directory.write(format, to: SpoolDirectory.formatFile)
        }
        hasBegun = true
    }

    /// Queues the parts of a cancelled sharded run, whose journals will not deliver their items again.
    private func enqueueLeftovers(except uploaded: Set<Int>) throws(SinkError) {
        let parts = try directory.files().compactMap(Self.part).sorted()
        for part in parts where !uploaded.contains(part) {
            // A crash may have cut the last line.
            var length = 0
            _ = try directory.forEachBlock(of: Self.name(part)) { length += $0.count }
            try directory.access(Self.name(part)) { path throws(FileDescriptor.Failure) in
                try FileDescriptor(path, flags: O_WRONLY).truncate(to: length)
            }
            if length > 0 { enqueue(part) }
        }
        number = (uploaded.union(parts).max() ?? 0) + 1
    }

    /// Cuts the open part at the position and seals it, since its upload may have begun.
    func rewind(to position: UInt64) throws(SinkError) {
        let (last, lastLength) = (
            Int(position >> Self.lengthBits), Int(position & (1 << Self.lengthBits - 1))
        )
        let sealedEnd = lastLength > 0 ? last + 1 : last
        isTracked = true
        guard let uploaded = try uploader.resume(), last > 0 else {
            if sealedEnd <= 1 { return }
            throw .changed(path: directory.path, committed: UInt64(lastLength))
        }
        let files = Set(try directory.files())
        for part in 1..<sealedEnd where !uploaded.contains(part) {
            let (name, committed) = (Self.name(part), part == last ? lastLength : 0)
            var isComplete = files.contains(name)
            if isComplete, part == last {
                isComplete = try directory.access(name) { path throws(FileDescriptor.Failure) in
                    let file = try FileDescriptor(path, flags: O_WRONLY)
                    guard try file.size() >= lastLength else { return false }
                    try file.truncate(to: lastLength)
                    return true
                }
            }
            guard isComplete else {
                throw .changed(path: directory.path(of: name), committed: UInt64(committed))
            }
            enqueue(part)
        }
        for part in files.compactMap(Self.part) where part >= sealedEnd || uploaded.contains(part) {
            try directory.remove(Self.name(part))
        }
        (hasBegun, number) = (true, max(sealedEnd, (uploaded.max() ?? 0) + 1))
        if number > sealedEnd {
            warn(
                "\(uploader.name) has parts newer than the run's state, so items may be repeated")
        }
    }

    // MARK: Helpers

    private static func name(_ part: Int) -> String { "\(part)\(fileSuffix)" }

    /// The inverse of `name`.
    private static func part(_ name: String) -> Int? {
        name.hasSuffix(fileSuffix) ? Int(name.dropLast(fileSuffix.count)) : nil
    }

    /// A failed write may have left part of a line, so the sink fails for good.
    private func perform(_ body: () throws(SinkError) -> Void) throws(SinkError) {
        do throws(SinkError) {
            try body()
        } catch {
            uploader.fail(error)
            throw error
        }
    }
}

import MocraFastPath

/// A body on its way to its spool, from one response or several.
///
/// Guard of `@unchecked Sendable`: one fetch at a time uses it, and awaits each call before the next.
package final class BodyTransfer: @unchecked Sendable {
    /// The first response, with as much of its body as tells the type.
    let opening: OwnedAnswer
    package var machine: DownloadMachine
    var cookies: DownloadCookies = DownloadCookies()
    /// Set once the body has failed for lack of disk space.
    private(set) var need: DiskSpace.Need?
    /// Nil unless the body is saved.
    private let writer: FileWriter?
    private let spool: BodySpool
    private let limits: SpoolLimits
    /// Where the spool may be, the best first.
    private let directories: [String]
    /// How much of the body the result has in memory.
    private let keptBytes: Int
    private let isRead: Bool
    /// Whether the spool is copied to an archive or a tar shard.
    private let isCopied: Bool
    /// The free space that the body must leave; nil until the disk has been measured.
    private var floorBytes: Int?
    private var claimedBytes: Int?

    /// - Parameter response: The first one, with the bytes that have been read.
    init(
        _ machine: DownloadMachine, _ response: OwnedAnswer, to request: FetchRequest, writer: FileWriter?,
        saving: FileSaving?, _ use: BodyUse, _ limits: SpoolLimits
    ) {
        let type = response.declaredType
        self.machine = machine
        var head = response
        head.body = Array(response.body.prefix(512))
        opening = head
        self.writer = writer
        spool = writer?.spool ?? BodySpool()
        self.limits = limits
        let saved: [String] =
            saving.map { RemoteFiles.store(for: $0.directory) == nil ? [$0.directory] : [] } ?? []
        directories = (writer == nil ? limits.directories : saved) + [TemporaryFiles.parent]
        // A document that is declared as text is still converted from the spool.
        let isDocument = unsafe DocumentFormat.of(body: response.body.span.bytes, type: nil, name: "") != nil
        isRead = use.reads(
            isDocument ? ContentType.parse(ContentType.binary) : type, at: request.url, isSaved: writer != nil
        )
        // An archive takes a body that fits from memory, where it can hash several at once.
        let isKept = isRead || use.isArchived || writer == nil || type?.isText == true
        keptBytes = isKept ? limits.memoryBytesMax(for: request, type) : 0
        isCopied = use.isArchived || saving?.fillsShards == true
        cookies.take(from: response.headers, of: request.url)
        _ = unsafe self.machine.received(response.body.span.bytes)
    }

    deinit { limits.space.release(claimedBytes ?? 0) }

    /// Writes the bytes that the machine has settled, if any.
    func flush() async throws(FetchError) {
        try checkSize()
        guard let bytes = machine.takeSettled() else { return }
        do throws(SinkError) {
            try await append(bytes)
        } catch {
            throw failure(error)
        }
        try await checkSpace()
        limits.space.noteProgress()
    }

    /// Writes the last bytes, and returns what looks like one unbroken response.
    func finish() async throws(FetchError) -> OwnedAnswer {
        try checkSize()
        let bytes = machine.takeRest()
        var answer = opening
        do throws(SinkError) {
            answer.body = try await writtenStart()
            answer.body += bytes.prefix(keptBytes - answer.body.count)
            answer.savedFile = try await writer?.finish(with: bytes, patience: limits.patience)
            if writer == nil { try await append(bytes) }
        } catch {
            throw failure(error)
        }
        answer.spool = answer.body.count < spool.size ? spool : nil
        answer.isTruncated = isRead && answer.spool != nil
        answer.isBodySkipped = false
        return answer
    }

    private func checkSize() throws(FetchError) {
        guard writer != nil, let limit = limits.fileBytesMax, expectedBytes > limit else { return }
        throw FetchError(
            kind: .tooLarge, code: "TOO_LARGE",
            message: "the file is larger than \(HumanText.bytes(limit)) (--save-max-size, or"
                + " download_config.max_file_size)", isRetryable: false)
    }

    private var expectedBytes: Int { max(machine.total ?? 0, machine.size) }

    /// Reads the start of the body back, so that it takes no memory while a slow download lasts.
    private func writtenStart() async throws(SinkError) -> [UInt8] {
        guard keptBytes > 0, spool.size > 0 else { return [] }
        do throws(BodySpool.Failure) {
            return try await BlockingPool.disk.run { [spool, keptBytes] () throws(BodySpool.Failure) in
                try spool.read(bytesMax: keptBytes)
            }
        } catch {
            throw .cannotWrite(path: directories[0], reason: error.reason)
        }
    }

    private func append(_ bytes: [UInt8]) async throws(SinkError) {
        guard let writer else { return try await spool.append(bytes, inOneOf: limits.directories) }
        try await writer.append(bytes)
    }

    /// Fails a large body that would reach the reserve. Smaller ones cross it, which pauses the run.
    private func checkSpace() async throws(FetchError) {
        guard expectedBytes > limits.bodyBytesMax, let free = await DiskSpace.freeBytes(in: directories)
        else {
            return
        }
        let space: DiskSpace = limits.space
        // A disk that has less than the reserve from the start is none that the run watches.
        let floor: Int = floorBytes ?? (free.bytes >= space.reserveBytes ? space.reserveBytes : 0)
        floorBytes = floor
        let whole: Int = min(expectedBytes, 1 << 60) * (isCopied ? 2 : 1)
        if space.claim(whole - spool.size, of: free.bytes - floor, replacing: claimedBytes) {
            claimedBytes = whole - spool.size
            return
        }
        // A body of unknown size would otherwise start again as soon as its own bytes are free.
        need = DiskSpace.Need(
            directory: free.directory, bytes: machine.total == nil ? 2 * whole : whole, floorBytes: floor)
        throw FetchError(
            kind: .tooLarge, code: "DISK_RESERVE",
            message: "the disk of \(free.directory) has no space for a body of"
                + " \(HumanText.bytes(expectedBytes)): \(HumanText.bytes(free.bytes)) are free, and"
                + " --disk-reserve is \(HumanText.bytes(space.reserveBytes))", isRetryable: false)
    }

    private func failure(_ error: SinkError) -> FetchError {
        limits.fail(error)
        return FetchError(kind: .cancelled, code: "CANCELLED", message: error.description, isRetryable: false)
    }
}

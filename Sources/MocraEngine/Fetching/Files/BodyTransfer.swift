import MocraFastPath

/// A body on its way to its spool, from one response or several.
///
/// Guard of `@unchecked Sendable`: one fetch at a time uses it, and awaits each call before the next.
final class BodyTransfer: @unchecked Sendable {
    static let diskReserveCode: String = "DISK_RESERVE"

    /// The first response, with as much of its body as tells the type.
    let opening: OwnedAnswer
    var machine: DownloadMachine
    var cookies: DownloadCookies = DownloadCookies()
    /// The result, with the start of the body.
    private var answer: OwnedAnswer
    /// Nil unless the body is saved.
    private let writer: FileWriter?
    private let spool: BodySpool
    private let limits: SpoolLimits
    private let keptBytes: Int
    private let isRead: Bool
    /// Whether the spool is copied to an archive or a tar shard.
    private let isCopied: Bool
    /// The free space that the body must leave; nil until the disk has been measured.
    private var floorBytes: Int?

    /// - Parameter response: The first one, with the bytes that have been read.
    init(
        _ machine: DownloadMachine, _ response: OwnedAnswer, to request: FetchRequest, writer: FileWriter?,
        fillsShards: Bool, _ use: BodyUse, _ limits: SpoolLimits
    ) {
        let type = response.declaredType
        self.machine = machine
        answer = response
        answer.body = Array(response.body.prefix(512))
        opening = answer
        answer.body = []
        self.writer = writer
        spool = writer?.spool ?? BodySpool()
        self.limits = limits
        // A document that is declared as text is still converted from the spool.
        let isDocument = unsafe DocumentFormat.of(body: response.body.span.bytes, type: nil, name: "") != nil
        isRead = use.reads(
            isDocument ? ContentType.parse(ContentType.binary) : type, at: request.url, isSaved: writer != nil
        )
        // An archive takes a body that fits from memory, where it can hash several at once.
        let isKept = isRead || use.isArchived || writer == nil || type?.isText == true
        keptBytes = isKept ? limits.memoryBytesMax(for: request, type) : 0
        isCopied = use.isArchived || fillsShards
        cookies.take(from: response.headers, of: request.url)
        _ = unsafe self.machine.received(response.body.span.bytes)
    }

    /// Writes the bytes that the machine has settled, if any.
    func flush() async throws(FetchError) {
        try checkSize()
        guard let bytes = machine.takeSettled() else { return }
        keep(bytes)
        do throws(SinkError) {
            try await append(bytes)
        } catch {
            throw failure(error)
        }
        try await checkSpace()
    }

    /// Writes the last bytes, and returns what looks like one unbroken response.
    func finish() async throws(FetchError) -> OwnedAnswer {
        try checkSize()
        let bytes = machine.takeRest()
        keep(bytes)
        do throws(SinkError) {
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

    private func keep(_ bytes: [UInt8]) { answer.body += bytes.prefix(keptBytes - answer.body.count) }

    private func append(_ bytes: [UInt8]) async throws(SinkError) {
        guard let writer else { return try await spool.append(bytes, inOneOf: limits.directories) }
        try await writer.append(bytes)
    }

    /// Fails a large body that would reach the reserve. Smaller ones cross it, which pauses the run:
    /// otherwise every later file would fail.
    private func checkSpace() async throws(FetchError) {
        guard expectedBytes > limits.bodyBytesMax, let path = spool.path,
            let measured = await BlockingPool.disk.run({ DiskGuard.freeBytes(of: path) })
        else { return }
        let free = Int(clamping: measured)
        // A disk that has less than the reserve from the start is none that the run watches.
        let floor = floorBytes ?? (free >= limits.reserveBytes ? limits.reserveBytes : 0)
        floorBytes = floor
        guard expectedBytes > (free - floor + spool.size) / (isCopied ? 2 : 1) else { return }
        throw FetchError(
            kind: .tooLarge, code: Self.diskReserveCode,
            message: "the disk has no space for a body of \(HumanText.bytes(expectedBytes)):"
                + " \(HumanText.bytes(free)) are free, and --disk-reserve is"
                + " \(HumanText.bytes(limits.reserveBytes))", isRetryable: false)
    }

    private func failure(_ error: SinkError) -> FetchError {
        limits.fail(error)
        return FetchError(kind: .cancelled, code: "CANCELLED", message: error.description, isRetryable: false)
    }
}

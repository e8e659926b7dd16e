import MocraFastPath
import Synchronization

/// Fetches a response as a stream, and decides from its headers whether the body goes to a file.
///
/// A file has its own size limit, and no total timeout while its run has time. The idle timeout and the
/// minimum rate still apply.
/// A broken one continues within the same fetch if it can, so its response looks like an unbroken one.
/// Any other body is collected within the usual limits.
final class BodySaver: Sendable {
    /// Whether a response with these headers and first bytes may go to a file before any stage has seen it.
    typealias Rule = @Sendable ([HeaderField], [UInt8]) -> Bool

    let saving: FileSaving
    private let mayStream: Rule?
    private let patience: UploadPatience?
    /// Whether the start of a saved body stays in memory even if it is not text, as an archive needs.
    private let keepsBodies: Bool
    /// The defaults for a request without limits of its own.
    private let timeoutMs: Int
    private let bodyBytesMax: Int
    private let fileBytesMax: Int?
    private let host: any DownloadHost
    /// Whether the run has reached its time limit.
    private let isOvertime: @Sendable () -> Bool
    /// Ends the run. The fetch then fails as cancelled, which leaves its page queued.
    private let fail: @Sendable (SinkError) -> Void

    private final class Progress: Sendable {
        let isOver: Atomic<Bool> = Atomic(false)
    }

    /// A file on its way to its writer, from one stream or several.
    private struct Transfer {
        let writer: FileWriter
        let keptBytes: Int
        let timeoutAt: LoopInstant
        var ranges: RangeContinuation?
        var buffer: [UInt8]
        var written: Int = 0
        /// The last bytes that were written, as many as a continuation may repeat.
        var tail: [UInt8] = []

        var size: Int { written + buffer.count }
        var overlap: [UInt8] { (tail + buffer).suffix(ranges?.overlap ?? 0) }
    }

    private static let writeBytes = 256 << 10

    init(
        _ saving: FileSaving, keepsBodies: Bool, _ limits: FetchConfiguration, fileBytesMax: Int?,
        mayStream: Rule?, patience: UploadPatience?, host: any DownloadHost,
        isOvertime: @escaping @Sendable () -> Bool, fail: @escaping @Sendable (SinkError) -> Void
    ) {
        self.fileBytesMax = fileBytesMax
        self.mayStream = mayStream
        self.patience = patience
        self.host = host
        self.isOvertime = isOvertime
        self.saving = saving
        self.keepsBodies = keepsBodies
        self.fail = fail
        (timeoutMs, bodyBytesMax) = (limits.timeoutMs, limits.maxResponseSizeBytes)
    }

    /// Call it on the loop's thread.
    func fetch(
        _ request: FetchRequest, on loop: RingLoop, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        let startedAt = LoopInstant.now()
        var unlimited = request
        unlimited.timeoutMs = request.timeoutMs ?? timeoutMs
        unlimited.bodyBytesMax = 1 << 60
        unlimited.mediaBytesMax = nil
        unlimited.keepsPartialBody = true
        var stream = try await loop.stream(unlimited)
        let progress = Progress()
        defer { progress.isOver.store(true, ordering: .relaxed) }
        // A stream does not report when its request was sent, so `requested` is called once the response
        // begins.
        if let requested { loop.post { if !progress.isOver.load(ordering: .relaxed) { requested() } } }
        var answer = OwnedAnswer(status: stream.status, headers: stream.headers)
        answer.timing = DownloadTiming(stream.timing)
        answer.connection = stream.connection
        answer.remoteAddress = stream.connection?.address
        let typeField = ContentType.field(in: answer.headers)
        let type = typeField.flatMap(ContentType.parse)
        let length = stream.header("content-length").flatMap { Int($0) }.map { max(0, $0) }
        var limit = request.bodyBytesMax ?? bodyBytesMax
        while !FileSaving.tellsType(answer.body), try await Self.read(&stream, into: &answer.body) {}
        let headers = answer.headers
        let header = { (name: String) in
            name == "content-type" ? typeField : headers.first { $0.isNamed(name) }?.value
        }
        if mayStream?(headers, answer.body) != false,
            let writer = saving.writer(
                for: request.url.foldingSpelling, status: stream.status, head: answer.body, header: header)
        {
            stream.liftTotalTimeout()
            let keptBytes = keepsBodies || type?.isText != false ? limit : 0
            // The length of a compressed body is not that of the file.
            if header("content-encoding") == nil { try checkSize(length ?? 0) }
            var transfer = Transfer(
                writer: writer, keptBytes: keptBytes,
                timeoutAt: startedAt.advanced(byMs: request.timeoutMs ?? timeoutMs),
                ranges: RangeContinuation(unlimited, status: answer.status, headers: headers),
                buffer: answer.body)
            answer.body = []
            var failure = try await save(&stream, &transfer, in: &answer)
            while let broken = failure {
                failure = try await saveRest(&transfer, after: broken, on: loop, in: &answer)
            }
        } else {
            // An error page under a file's type is read, so that it is not mistaken for a skipped file.
            let isMedia = unsafe type?.isText == false && !FileSaving.isNoFile(answer.body.span.bytes)
            let mediaLimit = isMedia ? request.mediaBytesMax : nil
            if let mediaLimit { limit = length ?? 0 > mediaLimit ? 0 : mediaLimit }
            try await collect(&stream, upTo: limit, in: &answer)
            answer.isBodySkipped = answer.isTruncated && mediaLimit != nil
        }
        // A stream does not count the bytes on the wire.
        let received = answer.savedFile?.size ?? answer.body.count
        answer.wireBytes = answer.headers.reduce(min(length ?? received, received)) {
            $0 + $1.name.utf8.count + $1.value.utf8.count + 4
        }
        answer.timing.totalUs = Int((LoopInstant.now().nanoseconds - startedAt.nanoseconds) / 1_000)
        return Download(answer)
    }

    private func collect(
        _ stream: inout FetchStream, upTo limit: Int, in answer: inout OwnedAnswer
    ) async throws(FetchError) {
        while answer.body.count <= limit, try await Self.read(&stream, into: &answer.body) {}
        answer.isTruncated = answer.body.count > limit || stream.isTruncated()
        answer.body.removeLast(max(0, answer.body.count - limit))
    }

    /// Returns the error that has broken the stream, or nil once the file is complete.
    private func save(
        _ stream: inout FetchStream, _ transfer: inout Transfer, in answer: inout OwnedAnswer
    ) async throws(FetchError) -> FetchError? {
        while answer.savedFile == nil {
            var isOpen = true
            while isOpen, transfer.buffer.count < Self.writeBytes {
                do throws(FetchError) {
                    isOpen = try await Self.read(&stream, into: &transfer.buffer)
                    if !isOpen { try Self.checkEnd(of: stream, transfer) }
                } catch {
                    return error
                }
                try checkSize(transfer.size)
                // Once the run's time is over, the total timeout applies again. Failing as cancelled leaves
                // the page queued.
                guard !isOpen || LoopInstant.now() < transfer.timeoutAt || !isOvertime() else {
                    throw FetchError(
                        kind: .cancelled, code: "CANCELLED", message: "the run's time is over",
                        isRetryable: false)
                }
            }
            try await write(&transfer, isLast: !isOpen, in: &answer)
        }
        return nil
    }

    /// Passes the buffer to the file.
    private func write(_ transfer: inout Transfer, isLast: Bool, in answer: inout OwnedAnswer)
        async throws(FetchError)
    {
        let buffer = exchange(&transfer.buffer, with: [])
        transfer.written += buffer.count
        transfer.tail = buffer.suffix(RangeContinuation.overlapBytesMax)
        answer.body += buffer.prefix(transfer.keptBytes - answer.body.count)
        do throws(SinkError) {
            guard isLast else { return try await transfer.writer.append(buffer) }
            answer.savedFile = try await transfer.writer.finish(with: buffer, patience: patience)
        } catch {
            fail(error)
            throw FetchError(
                kind: .cancelled, code: "CANCELLED", message: error.description, isRetryable: false)
        }
        answer.isTruncated = transfer.keptBytes > 0 && answer.savedFile?.size != answer.body.count
    }

    /// Requests the rest of a broken download once. Returns as `save`, and throws `failure` if the download
    /// must start again.
    ///
    /// Swift 6.3 never finishes compiling an asynchronous loop that replaces its stream, if it has debug
    /// information and TSan.
    private func saveRest(
        _ transfer: inout Transfer, after failure: FetchError, on loop: RingLoop, in answer: inout OwnedAnswer
    ) async throws(FetchError) -> FetchError? {
        let offset = transfer.size
        guard failure.isRetryable, !isOvertime(), let (request, pauseMs) = transfer.ranges?.next(at: offset)
        else { throw failure }
        try await host.takeTurn(afterMs: pauseMs)
        let startedAt = LoopInstant.now()
        var stream: FetchStream
        do throws(FetchError) {
            stream = try await loop.stream(request)
        } catch {
            guard Task.isCancelled else { return failure }
            throw .cancellation
        }
        stream.liftTotalTimeout()
        let (status, headers) = (stream.status, stream.headers)
        await host.report(status: status, headers: headers, startedAt: startedAt)
        switch transfer.ranges?.received(status: status, headers: headers) {
        case .continues?:
            let overlap = transfer.overlap
            var bytes: [UInt8] = []
            do throws(FetchError) {
                while bytes.count < overlap.count, try await Self.read(&stream, into: &bytes) {}
            } catch {
                return error
            }
            guard bytes.starts(with: overlap) else { throw failure }
            transfer.buffer += bytes.dropFirst(overlap.count)
            return try await save(&stream, &transfer, in: &answer)
        case .refused?: return failure
        case .complete?:
            try await write(&transfer, isLast: true, in: &answer)
            return nil
        case .startsAgain?, nil: throw failure
        }
    }

    private static func checkEnd(of stream: borrowing FetchStream, _ transfer: Transfer) throws(FetchError) {
        guard stream.isTruncated() || transfer.ranges?.isEnd(transfer.size) == false else { return }
        throw FetchError(
            kind: .reset, code: "TRUNCATED", message: "the server did not confirm the end of the file",
            isRetryable: true)
    }

    private func checkSize(_ bytes: Int) throws(FetchError) {
        guard let fileBytesMax, bytes > fileBytesMax else { return }
        throw FetchError(
            kind: .tooLarge, code: "TOO_LARGE",
            message: "the file is larger than \(HumanText.bytes(fileBytesMax)) (--save-max-size, or"
                + " download_config.max_file_size)", isRetryable: false)
    }

    /// Appends the next piece. False at the end of the body.
    private static func read(
        _ stream: inout FetchStream, into bytes: inout [UInt8]
    ) async throws(FetchError) -> Bool {
        guard let piece = try await stream.next() else { return false }
        piece.withBytes { span in unsafe span.withUnsafeBytes { unsafe bytes.append(contentsOf: $0) } }
        return true
    }
}

/// A lane that can stream bodies to files.
protocol SavingLane {
    func fetch(
        _ request: FetchRequest, cache: CacheUse?, saver: BodySaver, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download
}

extension DownloadLane {
    /// Fetches with `saver` if there is one and the lane can stream. Otherwise it returns the body in memory.
    @inline(__always)
    func fetch(
        _ request: FetchRequest, cache: CacheUse?, savingWith saver: BodySaver?,
        requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        guard let saver, let lane = self as? any SavingLane else {
            return try await fetch(request, cache: cache, requested: requested)
        }
        return try await lane.fetch(request, cache: cache, saver: saver, requested: requested)
    }
}

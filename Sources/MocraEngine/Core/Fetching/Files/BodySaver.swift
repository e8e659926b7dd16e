package import MocraFastPath
package import Synchronization

/// Fetches a response whose body may go to a spool, and runs the actions of its `DownloadMachine`.
///
/// A step that saves files gets each response as a stream. Any other gets it as usual, and asks for the rest
/// only if it is too large for memory. A spooled body has no total timeout while its run has time. The idle
/// timeout and the minimum rate still apply.
package final class BodySaver: Sendable {
    /// Whether a response with these headers and first bytes may go to a file before any stage has seen it.
    package typealias Rule = @Sendable ([HeaderField], [UInt8]) -> Bool

    /// What the fetch and the stages around it tell each other.
    package struct Notes {
        /// Whether a redirect's source can renew the URL.
        package var isSigned: Bool = false
        /// Before the fetch, a download to continue. After it, one whose URL was refused.
        package var interrupted: BodyTransfer?
        /// Whether the URL has served a request for the rest, even if the download then started again.
        package var wasServed: Bool = false
        /// Set if the body has failed for lack of disk space.
        package var need: DiskSpace.Need?

        package init(isSigned: Bool = false, interrupted: BodyTransfer? = nil) {
            self.isSigned = isSigned
            self.interrupted = interrupted
        }
    }

    /// How the requests for the rest of a body have ended.
    private enum Outcome {
        case response(OwnedAnswer)
        case mustRestart(FetchError)
    }

    /// What one fetch knows while it runs.
    private struct Fetch {
        let loop: RingLoop
        let timeoutAt: LoopInstant
        var requested: (@Sendable () -> Void)?
        /// The response to an ordinary fetch of the same request, which was too large. It is dropped once
        /// another response feeds the spool.
        var cut: OwnedAnswer?
        /// Why the latest response or request has failed.
        var failure: FetchError = FetchError(
            kind: .reset, code: "TRUNCATED", message: "the server did not confirm the end of the file",
            isRetryable: true)
        /// The response to a URL that seems to have expired.
        var refusal: OwnedAnswer?
    }

    private final class Progress: Sendable {
        let isOver: Atomic<Bool> = Atomic(false)
    }

    package let saving: FileSaving?
    package let notes: Mutex<Notes> = Mutex(Notes())
    private let use: BodyUse
    private let limits: SpoolLimits
    private let mayStream: Rule?
    private let host: any DownloadHost

    package init(
        _ saving: FileSaving?, _ use: BodyUse, _ limits: SpoolLimits, mayStream: Rule?, host: any DownloadHost
    ) {
        self.saving = saving
        self.use = use
        self.limits = limits
        self.mayStream = mayStream
        self.host = host
    }

    /// Call it on the loop's thread.
    func fetch(
        _ request: FetchRequest, on loop: RingLoop, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        let startedAt = LoopInstant.now()
        var cut: OwnedAnswer?
        if saving == nil, notes.withLock({ $0.interrupted == nil }) {
            let download = Download(try await loop.fetch(request, requested: requested))
            guard download.isTruncated, request.method == "GET" else { return download }
            var answer = download.owned()
            answer.isBodySkipped = download.isBodySkipped
            guard use.spools(answer, of: request.url) else { return download }
            cut = answer
        }
        return Download(
            try await stream(request, after: &cut, on: loop, requested: requested, since: startedAt))
    }

    /// - Parameter cut: As `Fetch.cut`, which takes it over.
    @inline(never)
    private func stream(
        _ request: FetchRequest, after cut: inout OwnedAnswer?, on loop: RingLoop,
        requested: (@Sendable () -> Void)?,
        since startedAt: LoopInstant
    ) async throws(FetchError) -> OwnedAnswer {
        var fetch = Fetch(
            loop: loop, timeoutAt: startedAt.advanced(byMs: request.timeoutMs ?? limits.timeoutMs),
            requested: cut == nil ? requested : nil)
        fetch.cut = cut.take()
        let progress = Progress()
        defer { progress.isOver.store(true, ordering: .relaxed) }
        if let requested = fetch.requested {
            fetch.requested = { loop.post { if !progress.isOver.load(ordering: .relaxed) { requested() } } }
        }
        var answer: OwnedAnswer = try await download(request, &fetch)
        // A stream does not count the bytes on the wire.
        let received = answer.spool?.size ?? answer.body.count
        let length = CacheRules.value("content-length", answer.headers).flatMap { Int($0) } ?? received
        answer.wireBytes = answer.headers.reduce(max(0, min(length, received))) {
            $0 + $1.name.utf8.count + $1.value.utf8.count + 4
        }
        answer.timing.totalUs = Int((LoopInstant.now().nanoseconds - startedAt.nanoseconds) / 1_000)
        return answer
    }

    /// Continues from the bytes that there are, or else starts from the first.
    private func download(_ request: FetchRequest, _ fetch: inout Fetch) async throws(FetchError)
        -> OwnedAnswer
    {
        var transfer = notes.withLock { $0.interrupted.take() }
        if let transfer {
            transfer.machine.renew(unlimited(request))
            // This fetch's rules have to remember their choice too.
            _ = writer(for: transfer.opening, of: request.url)
        }
        if let cut = fetch.cut {
            try await host.takeTurn(afterMs: 0)
            if !cut.body.isEmpty, CacheRules.value("accept-ranges", cut.headers) == "bytes" {
                transfer = self.transfer(cut, to: request, writer: nil)
                transfer?.machine.paused()
            }
        }
        if let transfer = transfer.take(), transfer.machine.canContinue {
            let action = try await requestRest(transfer, &fetch)
            if case .response(let answer) = try await run(action, transfer, &fetch) { return answer }
            try await host.takeTurn(afterMs: 0)
        }
        let answer = try await start(request, &fetch)
        // A URL that works only once keeps what it has delivered.
        guard let cut = fetch.cut, answer.status != 200,
            ErrorKind(status: answer.status)?.isTransient != true,
            notes.withLock({ $0.interrupted == nil })
        else { return answer }
        return cut
    }

    /// Sends the request itself, and decides from the start of its response where the body goes.
    private func start(_ request: FetchRequest, _ fetch: inout Fetch) async throws(FetchError) -> OwnedAnswer
    {
        var stream = try await open(unlimited(request), &fetch)
        var answer = Self.head(of: stream)
        while !FileSaving.tellsType(answer.body), try await Self.read(&stream, into: &answer.body) {}
        let type = answer.declaredType
        var limit = limits.memoryBytesMax(for: request, type)
        let writer =
            mayStream?(answer.headers, answer.body) == false ? nil : writer(for: answer, of: request.url)
        let length = DownloadMachine.length(in: answer.headers) ?? 0
        if writer != nil || length > limit && request.method != "HEAD" && use.spools(answer, of: request.url)
        {
            stream.liftTotalTimeout()
            let transfer = transfer(answer, to: request, writer: writer)
            switch try await run(try await receive(stream, transfer, &fetch), transfer, &fetch) {
            case .response(let answer): return answer
            case .mustRestart(let failure): throw failure
            }
        }
        // An error page under a file's type is read, so that it is not mistaken for a skipped file.
        let isMedia = unsafe type?.isText == false && !FileSaving.isNoFile(answer.body.span.bytes)
        let mediaLimit = isMedia ? request.mediaBytesMax : nil
        if let mediaLimit { limit = length > mediaLimit ? 0 : mediaLimit }
        try await collect(&stream, upTo: limit, in: &answer)
        answer.isBodySkipped = answer.isTruncated && mediaLimit != nil
        return answer
    }

    /// Runs the machine's actions until the download has ended.
    private func run(_ first: DownloadMachine.Action, _ transfer: BodyTransfer, _ fetch: inout Fetch)
        async throws(FetchError) -> Outcome
    {
        var action = first
        while case .request(let pauseMs) = action {
            guard fetch.failure.isRetryable, !limits.isOvertime() else { throw fetch.failure }
            try await host.takeTurn(afterMs: pauseMs)
            action = try await requestRest(transfer, &fetch)
        }
        if action == .finish { return .response(try await transfer.finish()) }
        guard action == .expire, let refusal = fetch.refusal else { return .mustRestart(fetch.failure) }
        notes.withLock { $0.interrupted = transfer }
        return .response(refusal)
    }

    /// Sends the machine's next request, and passes on all of its response.
    ///
    /// Swift 6.3 never finishes compiling an asynchronous loop that replaces its stream, if it has debug
    /// information and TSan.
    private func requestRest(_ transfer: BodyTransfer, _ fetch: inout Fetch) async throws(FetchError)
        -> DownloadMachine.Action
    {
        var request = transfer.machine.nextRequest
        transfer.cookies.add(to: &request)
        let startedAt = LoopInstant.now()
        var stream: FetchStream
        do throws(FetchError) {
            stream = try await open(request, &fetch)
        } catch {
            if Task.isCancelled { throw .cancellation }
            return transfer.machine.ended(isOrderly: false)
        }
        var answer = Self.head(of: stream)
        await host.report(status: answer.status, headers: answer.headers, startedAt: startedAt)
        transfer.cookies.take(from: answer.headers, of: request.url)
        if answer.status < 300 { notes.withLock { $0.wasServed = true } }
        let action = transfer.machine.responded(status: answer.status, headers: answer.headers)
        if action == .expire {
            // The status is all that counts.
            try? await collect(&stream, upTo: limits.bodyBytesMax, in: &answer)
            fetch.refusal = answer
        }
        guard action == .receive else { return action }
        stream.liftTotalTimeout()
        return try await receive(stream, transfer, &fetch)
    }

    /// Passes on a response's body, until the machine wants something else.
    private func receive(_ stream: consuming FetchStream, _ transfer: BodyTransfer, _ fetch: inout Fetch)
        async throws(FetchError) -> DownloadMachine.Action
    {
        fetch.cut = nil
        var action = DownloadMachine.Action.receive
        while action == .receive {
            try await flush(transfer)
            do throws(FetchError) {
                guard let piece = try await stream.next() else {
                    return transfer.machine.ended(isOrderly: !stream.isTruncated())
                }
                action = piece.withBytes { transfer.machine.received($0) }
            } catch {
                fetch.failure = error
                return transfer.machine.ended(isOrderly: false)
            }
            // Once the run's time is over, the total timeout applies again. Failing as cancelled leaves the
            // page queued.
            guard LoopInstant.now() < fetch.timeoutAt || !limits.isOvertime() else {
                throw FetchError(
                    kind: .cancelled, code: "CANCELLED", message: "the run's time is over", isRetryable: false
                )
            }
        }
        return action
    }

    // MARK: Helpers

    private func flush(_ transfer: BodyTransfer) async throws(FetchError) {
        do throws(FetchError) {
            try await transfer.flush()
        } catch {
            notes.withLock { $0.need = transfer.need }
            throw error
        }
    }

    private func unlimited(_ request: FetchRequest) -> FetchRequest {
        var unlimited = request
        unlimited.timeoutMs = request.timeoutMs ?? limits.timeoutMs
        unlimited.bodyBytesMax = 1 << 60
        unlimited.mediaBytesMax = nil
        unlimited.keepsPartialBody = true
        return unlimited
    }

    private func open(_ request: FetchRequest, _ fetch: inout Fetch) async throws(FetchError) -> FetchStream {
        let stream = try await fetch.loop.stream(request)
        // A stream does not report when its request was sent, so the start of its response has to do.
        fetch.requested.take()?()
        return stream
    }

    private func writer(for response: OwnedAnswer, of url: WebURL) -> FileWriter? {
        saving?.writer(for: url.foldingSpelling, status: response.status, head: response.body) { name in
            guard name != "content-type" else { return ContentType.field(in: response.headers) }
            return response.headers.first { $0.isNamed(name) }?.value
        }
    }

    private func transfer(_ response: OwnedAnswer, to request: FetchRequest, writer: FileWriter?)
        -> BodyTransfer
    {
        let machine = DownloadMachine(
            unlimited(request), status: response.status, headers: response.headers,
            isSigned: notes.withLock { $0.isSigned })
        return BodyTransfer(machine, response, to: request, writer: writer, saving: saving, use, limits)
    }

    private func collect(
        _ stream: inout FetchStream, upTo limit: Int, in answer: inout OwnedAnswer
    ) async throws(FetchError) {
        while answer.body.count <= limit, try await Self.read(&stream, into: &answer.body) {}
        answer.isTruncated = answer.body.count > limit || stream.isTruncated()
        answer.body.removeLast(max(0, answer.body.count - limit))
    }

    private static func head(of stream: borrowing FetchStream) -> OwnedAnswer {
        var answer = OwnedAnswer(status: stream.status, headers: stream.headers)
        answer.timing = DownloadTiming(stream.timing)
        answer.connection = stream.connection
        answer.remoteAddress = stream.connection?.address
        return answer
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

/// The host of a download, which decides when a request for the rest may be sent.
package protocol DownloadHost: Sendable {
    /// Waits for the host's delay and pauses, and at least for `ms`. Throws if the gate refuses.
    func takeTurn(afterMs ms: Int) async throws(FetchError)
    func report(status: Int, headers: [HeaderField], startedAt: LoopInstant) async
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

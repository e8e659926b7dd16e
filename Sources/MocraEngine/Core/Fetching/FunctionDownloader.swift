public import MocraFastPath

/// Gets each response from a function. The rest of the crawl works as usual.
///
/// ```swift
/// let browser = FunctionDownloader { request throws(FetchError) in
///     OwnedAnswer(status: 200, body: try await render(request.url))
/// }
/// try await engine.run(downloader: browser)
/// ```
public final class FunctionDownloader: Downloader {
    /// Returns the response to a request. It runs on a lane's thread and must not block. An error fails the
    /// fetch.
    public typealias Answer = @Sendable (FetchRequest) async throws(FetchError) -> OwnedAnswer

    public let lanes: [FunctionLane]

    /// - Parameter lanes: The number of threads that hosts are spread over.
    public init(lanes count: Int = 1, _ answer: @escaping Answer) {
        lanes = (0..<max(1, count)).map { FunctionLane(answer, index: $0) }
    }

    public func shutdown() async {
        for lane in lanes { lane.thread.stop() }
    }
}

/// A lane of a `FunctionDownloader`.
public final class FunctionLane: DownloadLane {
    fileprivate let thread: NamedThread
    private let answer: FunctionDownloader.Answer

    fileprivate init(_ answer: @escaping FunctionDownloader.Answer, index: Int) {
        self.answer = answer
        thread = NamedThread(name: "lane-\(index)")
    }

    public var executor: UnownedSerialExecutor { unsafe thread.asUnownedSerialExecutor() }

    public func post(_ job: @escaping @Sendable () -> Void) { thread.post(job) }

    public func setAlarm(at instant: LoopInstant, _ job: @escaping @Sendable () -> Void) -> Task<Void, Never>
    {
        Task.detached { [thread] in
            let now = LoopInstant.now()
            do {
                if instant > now { try await Task.sleep(nanoseconds: instant.nanoseconds - now.nanoseconds) }
            } catch {
                return
            }
            thread.post(job)
        }
    }

    public func cancelAlarm(_ alarm: Task<Void, Never>) { alarm.cancel() }

    public func fetch(
        _ request: FetchRequest, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        requested?()
        return try await Self.fetch(request, answer)
    }

    /// Fetches with a timeout, off the lane's thread. A function that ignores its cancellation is left
    /// running, and its result is dropped.
    static func fetch(
        _ request: FetchRequest, within limitMs: Int, _ answer: @escaping FunctionDownloader.Answer
    ) async throws(FetchError) -> Download {
        let begunAt = LoopInstant.now()
        let (results, first) = AsyncStream.makeStream(of: Result<OwnedAnswer, FetchError>.self)
        let work = Task {
            do throws(FetchError) {
                first.yield(.success(try await answer(request)))
            } catch {
                first.yield(.failure(error))
            }
        }
        let clock = Task {
            // Cancelled once there is a result.
            guard (try? await Task.sleep(for: .milliseconds(limitMs))) != nil else { return }
            let message = "the downloader did not respond within \(HumanText.duration(ms: limitMs))"
            first.yield(
                .failure(
                    FetchError(kind: .timeoutTotal, code: "DOWNLOADER", message: message, isRetryable: true)))
        }
        defer {
            work.cancel()
            clock.cancel()
        }
        var iterator = results.makeAsyncIterator()
        guard let result = await iterator.next() else {
            throw FetchError(
                kind: .cancelled, code: "CANCELLED", message: "the fetch was cancelled", isRetryable: false)
        }
        return download(try result.get(), since: begunAt)
    }

    /// Fetches, and records the duration unless the function has set it.
    static func fetch(
        _ request: FetchRequest, _ answer: FunctionDownloader.Answer
    ) async throws(FetchError) -> Download {
        let begunAt = LoopInstant.now()
        return download(try await answer(request), since: begunAt)
    }

    private static func download(_ answer: OwnedAnswer, since begunAt: LoopInstant) -> Download {
        var answer = answer
        if answer.timing.totalUs == 0 {
            // At least 1, because 0 means not measured.
            answer.timing.totalUs = max(1, Int((LoopInstant.now().nanoseconds - begunAt.nanoseconds) / 1_000))
        }
        return Download(answer)
    }
}

// MockFetcher and its manual clock: scripted responses, and errors for unexpected requests.
import MocraFastPath
import MocraFastPathTesting
import TestSupport
import Testing

/// A sample service that depends only on the protocol, and retries retryable errors.
private struct Retrying {
    let fetcher: any HTTPFetching
    var tries = 3

    func text(_ url: String) async throws -> String {
        let request = FetchRequest(try WebURL(url))
        var last: FetchError?
        for _ in 0..<tries {
            do throws(FetchError) {
                return try await fetcher.response(for: request).text
            } catch {
                guard error.isRetryable else { throw error }
                last = error
            }
        }
        throw last ?? FetchError(scripted: .internal)
    }
}

@Suite("The mock fetcher")
struct MockFetcherTests {
    private static let url = "https://api.example.org/rates?day=1"

    private func failure(_ mock: MockFetcher, _ request: FetchRequest) async -> FetchError? {
        do throws(FetchError) {
            let response = try await mock.response(for: request)
            Issue.record("answered \(response.status)")
            return nil
        } catch {
            return error
        }
    }

    @Test("MockFetcher returns scripted responses and errors in order, and records requests")
    func order() async throws {
        let mock = MockFetcher()
        try mock.on(Self.url, .failure(.reset), .text("one"))
        try mock.on(Self.url, .text("two"))
        let service = Retrying(fetcher: mock)
        #expect(try await service.text(Self.url) == "one")
        #expect(mock.unusedAnswers == ["1 × GET \(Self.url)"])
        // The fragment is not sent, so matching ignores it.
        #expect(try await service.text(Self.url + "#part") == "two")
        #expect(mock.unusedAnswers.isEmpty)
        #expect(mock.requests.map(\.request.url.href) == [Self.url, Self.url, Self.url + "#part"])
        #expect(mock.unexpectedRequests.isEmpty)
    }

    @Test("MockFetcher matches by method and URL, and its error for other requests lists its routes")
    func unexpected() async throws {
        let told = Locked<[String]>([])
        let mock = MockFetcher { request in told.update { $0.append(request.url.href) } }
        try mock.on(Self.url, method: "POST", .response(201), .response(202))
        try mock.on("https://api.example.org/", .response())
        let error = try #require(await failure(mock, FetchRequest(try WebURL(Self.url))))
        #expect(error.kind == .config && error.code == "MOCK_UNEXPECTED" && !error.isRetryable)
        #expect(
            error.message
                == "MockFetcher has no response left for GET \(Self.url): it has responses for"
                + " 1 × GET https://api.example.org/, 2 × POST \(Self.url)")
        #expect(told.value == [Self.url])
        #expect(mock.unexpectedRequests.map(\.request.method) == ["GET"])
        var post = FetchRequest(try WebURL(Self.url), method: "POST", body: [1, 2])
        post.headers = [HeaderField("X-One", "1")]
        #expect(try await mock.response(for: post).status == 201)
        let recorded = try #require(mock.requests.last)
        #expect(recorded.body == [1, 2] && recorded.header("x-one") == "1" && recorded.isExpected)
        let empty = try #require(await failure(MockFetcher(), post))
        #expect(
            empty.message
                == "MockFetcher has no response left for POST \(Self.url): no responses are registered")
    }

    @Test("MockFetcher repeats its fallback response once the scripted ones are used up")
    func always() async throws {
        let mock = MockFetcher()
        try mock.always(Self.url, .text("later"))
        try mock.on(Self.url, .text("first"))
        let service = Retrying(fetcher: mock)
        for wanted in ["first", "later", "later"] { #expect(try await service.text(Self.url) == wanted) }
        #expect(throws: URLError.self) { try mock.on("no URL", .response()) }
    }

    @Test("MockFetcher omits a HEAD response's body, truncates at the size limit, and keeps headers")
    func shape() async throws {
        let mock = MockFetcher()
        let answer = MockAnswer.text("0123456789", status: 404, headers: [HeaderField("Set-Cookie", "a=1")])
        try mock.on(Self.url, answer, answer)
        try mock.on(Self.url, method: "HEAD", answer)
        var request = FetchRequest(try WebURL(Self.url))
        let whole = try await mock.response(for: request)
        #expect(whole.status == 404 && whole.text == "0123456789" && !whole.isTruncated)
        #expect(whole.header("content-TYPE") == "text/plain; charset=utf-8")
        #expect(whole.header("set-cookie") == "a=1" && whole.header("set-cooki") == nil)
        request.bodyBytesMax = 4
        let cut = try await mock.response(for: request)
        #expect(cut.text == "0123" && cut.isTruncated)
        request.method = "HEAD"
        #expect(try await mock.response(for: request).body.isEmpty)
    }

    @Test("MockFetcher can compute a response from the request, and reads streamed request bodies")
    func made() async throws {
        let mock = MockFetcher()
        try mock.always(
            Self.url, method: "PUT", .made { FetchedResponse(url: $0.url, status: 299, body: $0.body) })
        var request = FetchRequest(try WebURL(Self.url), method: "PUT", body: [7])
        #expect(try await mock.response(for: request).body == [7])
        let pieces = Locked<[[UInt8]]>([[1], [2, 3]])
        let content = FetchContent(length: 3) {
            let piece = pieces.value.first
            pieces.update { $0 = Array($0.dropFirst()) }
            return piece
        }
        request.body = []
        request.content = content
        _ = try await mock.response(for: request)
        #expect(mock.requests.last?.body == [1, 2, 3])
        // The body is already consumed, so its length is wrong. A body that throws fails the same way.
        #expect(await failure(mock, request)?.code == "CONTENT")
        request.content = FetchContent { throw FetchError(scripted: .slow) }
        #expect(await failure(mock, request)?.code == "CONTENT")
        #expect(mock.requests.count == 2)
    }

    @Test("MockFetcher throws if the task is cancelled while it reads the request body")
    func cancelledContent() async throws {
        for endsQuietly in [true, false] {
            let mock = MockFetcher()
            try mock.always(Self.url, method: "PUT", .response())
            let (begun, begins) = AsyncStream.makeStream(of: Void.self)
            var request = FetchRequest(try WebURL(Self.url), method: "PUT")
            request.content = FetchContent {
                begins.yield()
                do {
                    // tidy: allow sleep because being cancelled in it is what is tested.
                    try await Task.sleep(for: .seconds(600))
                } catch  where endsQuietly {
                    // A cancelled AsyncStream also ends this way.
                }
                return nil
            }
            let asked = request
            let task = Task { await failure(mock, asked) }
            for await _ in begun { break }
            task.cancel()
            #expect(await task.value?.kind == .cancelled)
            #expect(mock.requests.isEmpty)
        }
    }

    @Test("MockFetcher refuses invalid requests with the same errors as the real fetcher", .needsRing)
    func refuses() async throws {
        let url = try WebURL("http://127.0.0.1:9/")
        var both = FetchRequest(url, method: "PUT", body: [1])
        both.content = FetchContent { nil }
        let requests = [
            FetchRequest(url, method: "NO TOKEN"), both,
            FetchRequest(url, headers: [HeaderField("X-One", "a\r\nX-Two: b")]),
            FetchRequest(url, headers: [HeaderField("Content-Length", "5")]),
            FetchRequest(url, headers: [HeaderField("Transfer-Encoding", "chunked")]),
        ]
        let mock = MockFetcher()
        try mock.always("http://127.0.0.1:9/", .response())
        try await withFetcher { fetcher in
            for request in requests {
                let refused = await failure(mock, request)
                #expect(refused?.kind == .config)
                do {
                    _ = try await fetcher.response(for: request)
                    Issue.record("\(request) went out")
                } catch let error as FetchError {
                    #expect(error == refused)
                }
            }
        }
        #expect(mock.requests.isEmpty)
    }

    @Test("a mock fetch error of each kind has a code, and is retryable only if the real one is")
    func scriptedErrors() {
        for kind in FetchErrorKind.allCases {
            let error = FetchError(scripted: kind)
            #expect(error.kind == kind && !error.code.isEmpty && error.message.contains(kind.rawValue))
        }
        #expect(FetchError(scripted: .timeoutIdle).isRetryable && !FetchError(scripted: .tls).isRetryable)
    }
}

@Suite("Time in a mock", .timeLimit(.minutes(5)))
struct MockTimeTests {
    private static let url = "https://example.org/"

    @Test("a delayed mock response arrives only when the manual clock reaches its time")
    func delay() async throws {
        let clock = ManualClock()
        let mock = MockFetcher(clock: clock)
        try mock.on(Self.url, .text("late").after(.seconds(3_600)))
        let request = FetchRequest(try WebURL(Self.url))
        let isDone = Locked(false)
        let task = Task {
            let response = try await mock.response(for: request)
            isDone.set(true)
            return response
        }
        try await clock.sleepers(1)
        clock.advance(by: .seconds(3_599))
        // The task is still asleep, or the clock would have no sleeper.
        try await clock.sleepers(1)
        #expect(!isDone.value)
        clock.advance(by: .seconds(1))
        let response = try await task.value
        #expect(response.text == "late" && response.timing.totalUs == 3_600_000_000)
    }

    @Test("a request's timeout ends the wait for a delayed mock response")
    func timeout() async throws {
        let clock = ManualClock()
        let mock = MockFetcher(clock: clock)
        try mock.on(Self.url, .response().after(.seconds(5)), .response().after(.seconds(2)))
        var request = FetchRequest(try WebURL(Self.url))
        request.timeoutMs = 2_000
        let tasks = [request, request].map { request in
            Task { () -> FetchErrorKind? in
                do throws(FetchError) {
                    _ = try await mock.response(for: request)
                    return nil
                } catch {
                    return error.kind
                }
            }
        }
        try await clock.sleepers(2)
        clock.advance(by: .seconds(2))
        var kinds: [FetchErrorKind?] = []
        for task in tasks { kinds.append(await task.value) }
        // The five-second response times out, and the two-second one arrives just in time.
        #expect(Set(kinds) == [.timeoutTotal, nil])
    }

    @Test("MockFetcher throws if the task is cancelled before or during a delayed response")
    func cancelled() async throws {
        let clock = ManualClock()
        let mock = MockFetcher(clock: clock)
        try mock.always(Self.url, .response().after(.seconds(5)))
        let request = FetchRequest(try WebURL(Self.url))
        for waits in [true, false] {
            let task = Task { () -> FetchErrorKind? in
                while !waits, !Task.isCancelled { await Task.yield() }
                do throws(FetchError) {
                    _ = try await mock.response(for: request)
                    return nil
                } catch {
                    return error.kind
                }
            }
            if waits { try await clock.sleepers(1) }
            task.cancel()
            #expect(await task.value == .cancelled)
        }
        // The request that was cancelled in advance is not recorded.
        #expect(mock.requests.count == 1)
    }

    @Test("advancing ManualClock wakes every task that is due, and cancelled sleeps throw")
    func clock() async throws {
        let clock = ManualClock()
        let woken = Locked<[Int]>([])
        // The tasks run serially on this actor, in the order in which they resume.
        let tasks = [3, 1, 2].map { seconds in
            Task { @MainActor in
                // tidy: allow sleep because this clock moves by hand.
                try await clock.sleep(for: .seconds(seconds))
                woken.update { $0.append(seconds) }
            }
        }
        let cancelled = (0..<100).map { _ in
            Task {
                do {
                    // tidy: allow sleep because this clock moves by hand.
                    try await clock.sleep(for: .seconds(1))
                    return false
                } catch is CancellationError {
                    return true
                }
            }
        }
        for task in cancelled { task.cancel() }
        for task in cancelled { #expect(try await task.value) }
        try await clock.sleepers(3)
        clock.advance(by: .seconds(3))
        for task in tasks { try await task.value }
        #expect(Set(woken.value) == [1, 2, 3])
        #expect(clock.now.offset == .seconds(3))
        // A sleep until the current time returns at once.
        // tidy: allow sleep because this clock moves by hand.
        try await clock.sleep(until: ManualClock.Instant(offset: .seconds(3)))
    }

    @Test("cancellation ends a wait for tasks to start sleeping on ManualClock")
    func noSleepers() async throws {
        let clock = ManualClock()
        for isEarly in [true, false] {
            let isUnderWay = Locked(false)
            let task = Task {
                while isEarly, !Task.isCancelled { await Task.yield() }
                isUnderWay.set(true)
                try await clock.sleepers(1)
            }
            if !isEarly { #expect(try await eventually { isUnderWay.value }) }
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }
        }
    }

    @Test("concurrent requests to MockFetcher get each scripted response exactly once")
    func concurrent() async throws {
        let mock = MockFetcher()
        for index in 0..<500 { try mock.on(Self.url, .text("\(index)")) }
        let request = FetchRequest(try WebURL(Self.url))
        let texts = try await withThrowingTaskGroup(of: String.self) { group in
            for _ in 0..<500 { group.addTask { try await mock.response(for: request).text } }
            var texts: Set<String> = []
            for try await text in group { texts.insert(text) }
            return texts
        }
        #expect(texts.count == 500 && mock.requests.count == 500 && mock.unusedAnswers.isEmpty)
    }
}

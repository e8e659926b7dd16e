import MocraFastPath
import TestSupport
import Testing

/// Each test has its own bandwidth cap, and so its own window.
@Suite("Window", .needsRing, .serialized, .timeLimit(.minutes(10)))
struct FetchWindowTests {
    private func withWindow(_ window: FetchWindow, _ body: (Fetcher) async throws -> Void) async throws {
        try await withFetcher { configuration in
            configuration.window = window
            configuration.poolPerHost = 1_000
        } _: { fetcher async throws in
            try await body(fetcher)
        }
    }

    private func sizes(_ fetcher: Fetcher, _ url: String, count: Int) async throws -> [Int] {
        try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<count { group.addTask { try await fetcher.get(url).bodyBytes } }
            return try await group.reduce(into: []) { $0.append($1) }
        }
    }

    @Test("The concurrency limit grows until all fetches from a slow server are in flight")
    func grows() async throws {
        let origin = try ScriptedOrigin { _ in Script([.awaitRequests(100)]) + Script.html("ok") }
        try await withWindow(FetchWindow(maxBytesPerS: 1 << 39)) { fetcher in
            let sizes = try await sizes(fetcher, "http://127.0.0.1:\(origin.port)/", count: 100)
            #expect(sizes == Array(repeating: 2, count: 100))
        }
    }

    @Test("Bodies larger than the fetcher's memory budget are downloaded one at a time")
    func memory() async throws {
        let origin = try ScriptedOrigin { _ in .response(body: [UInt8](repeating: 7, count: 3 << 20)) }
        try await withWindow(FetchWindow(maxBytesPerS: 1 << 38, bodyBytesMax: 1 << 20)) { fetcher in
            let sizes = try await sizes(fetcher, "http://127.0.0.1:\(origin.port)/", count: 8)
            #expect(sizes == Array(repeating: 3 << 20, count: 8))
            let statistics = await fetcher.loops[0].statistics()
            #expect(statistics?.connections == 1)
        }
    }

    @Test("A held response that fills the memory budget delays the next fetch, but does not block it")
    func heldResponse() async throws {
        let origin = try ScriptedOrigin { _ in .response(body: [UInt8](repeating: 7, count: 2 << 20)) }
        try await withWindow(FetchWindow(maxBytesPerS: 1 << 36, bodyBytesMax: 1 << 20)) { fetcher in
            let request = FetchRequest(try WebURL("http://127.0.0.1:\(origin.port)/"))
            let start = LoopInstant.now()
            let held = try await fetcher.fetch(request)
            let next = Fetched(try await fetcher.fetch(request))
            #expect(start.milliseconds(to: .now()) > 2_000)
            let first = Fetched(held)
            #expect(next.bodyBytes == first.bodyBytes)
        }
    }

    @Test("A bandwidth cap delays fetches without making them time out")
    func cap() async throws {
        // The body is built here, because building it in the handler would count against the timeout.
        let body = [UInt8](repeating: 7, count: 1_500_000)
        let origin = try ScriptedOrigin { _ in .response(body: body) }
        try await withWindow(FetchWindow(maxBytesPerS: 500_000)) { fetcher in
            var request = FetchRequest(try WebURL("http://127.0.0.1:\(origin.port)/"))
            request.timeoutMs = 2_000
            // On loopback one read can bring a whole body, and only the next fetch then waits.
            let start = LoopInstant.now()
            for _ in 0..<2 { #expect(Fetched(try await fetcher.fetch(request)).bodyBytes == 1_500_000) }
            #expect(start.milliseconds(to: .now()) > 2_000)
        }
    }

    @Test("A fetch that waits for the concurrency limit can be cancelled")
    func cancellation() async throws {
        let origin = try ScriptedOrigin { _ in Script([.hold]) }
        try await withWindow(FetchWindow(maxBytesPerS: 1 << 37, bodyBytesMax: 1)) { fetcher in
            let tasks = (0..<3).map { _ in Task { try await fetcher.get("http://127.0.0.1:\(origin.port)/") }
            }
            while await fetcher.loops[0].statistics()?.fetches != 3 { await Task.yield() }
            #expect(await fetcher.loops[0].statistics()?.connections == 1)
            for task in tasks.reversed() {
                task.cancel()
                let error = await #expect(throws: FetchError.self) { try await task.value }
                #expect(error?.kind == .cancelled)
            }
        }
    }
}

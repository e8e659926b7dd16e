// Independent fetchers in one process. FetchCancellationTests checks for leaked descriptors and threads, and
// MocraDemoSiteTests runs a fetcher together with NIO.
import MocraFastPath
import TestSupport
import Testing

@Suite("Fetchers beside each other", .needsRing)
struct FetchCoexistenceTests {
    @Test("two fetchers share no settings or pools, and one survives the other's shutdown")
    func twoFetchers() async throws {
        let origin = try ScriptedOrigin { request in
            request.target == "/hold" ? [.hold] : .html(request.header("user-agent") ?? "")
        }
        func make(_ agent: String, poolPerHost: Int) throws -> Fetcher {
            var configuration = FetchConfiguration()
            configuration.addressPolicy = .any
            configuration.timeoutMs = 20_000
            configuration.userAgent = agent
            configuration.poolPerHost = poolPerHost
            return try Fetcher(configuration, loops: 2)
        }
        let (one, two) = (try make("one/1", poolPerHost: 1), try make("two/2", poolPerHost: 2))
        let url = try WebURL(origin.url("/"))
        try await withThrowingTaskGroup(of: Bool.self) { group in
            for index in 0..<200 {
                group.addTask {
                    let (fetcher, agent) = index % 2 == 0 ? (one, "one/1") : (two, "two/2")
                    return try await fetcher.response(for: FetchRequest(url)).text == agent
                }
            }
            for try await isOwn in group { #expect(isOwn) }
        }
        #expect(origin.counts.openMax <= 3)
        // One fetcher's lease is read and released on the other fetcher's loop.
        let leased = try await one.fetch(FetchRequest(url))
        let isOver = PlainLock(false)
        let held = Task {
            defer { isOver.withLock { $0 = true } }
            return try await two.failure(origin.url("/hold"))
        }
        #expect(try await eventually { origin.requests.contains { $0.target == "/hold" } })
        #expect(await LeaseReader(two.loops[0]).text(of: leased) == "one/1")
        await one.shutdown()
        #expect(try await one.failure(origin.url("/"))?.code == "CLOSED")
        for _ in 0..<20 { #expect(try await two.get(origin.url("/")).text == "two/2") }
        #expect(isOver.withLock { !$0 }, "a fetch of two ended with one")
        await two.shutdown()
        #expect(try await held.value?.kind == .cancelled)
        #expect(try await eventually { origin.counts.open == 0 })
    }
}

/// Reads and releases a lease on a loop. A task's closure would release it on whichever thread drops the last
/// reference, and ThreadSanitizer cannot see that hand-over inside the runtime.
private actor LeaseReader {
    private let loop: RingLoop
    nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.serialExecutor.asUnownedSerialExecutor()
    }

    init(_ loop: RingLoop) {
        self.loop = loop
    }

    func text(of response: consuming FetchResponse) -> String {
        String(decoding: response.bodyCopy(), as: UTF8.self)
    }
}

import MocraFastPath
import TestSupport
import Testing

@Suite("Fetch: the check before a request is written", .needsRing, .timeLimit(.minutes(5)))
struct FetchSendCheckTests {
    @Test(arguments: [0, 1])
    func `a request is cancelled without being sent when its maySend check returns false`(
        earlierRequests: Int
    ) async throws {
        let origin = try ScriptedOrigin(["/": [.text("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")]])
        defer { origin.stop() }
        try await withFetcher { fetcher in
            var request = FetchRequest(try WebURL(origin.url()))
            request.maySend = { true }
            for _ in 0..<earlierRequests { _ = try await fetcher.response(for: request) }
            request.maySend = { false }
            let error = await #expect(throws: FetchError.self) { try await fetcher.response(for: request) }
            #expect(error?.kind == .cancelled)
            let isClosed = try await eventually(withinMs: 10_000) {
                origin.counts.accepted == 1 && origin.counts.open == 0
            }
            #expect(isClosed && origin.requests.count == earlierRequests)
        }
    }
}

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraNode

struct PlacedMiddlewareTests {
    private struct Retrying: Middleware {
        func fetched(_ response: borrowing Response, _ attempt: FetchAttempt) -> FetchVerdict { .retry() }
        func failed(_ failure: FetchFailure, _ attempt: FetchAttempt) -> FetchVerdict { .retry() }
    }

    @Test
    func `middleware whose position is overridden in the configuration still has its fetch hooks called`()
        async throws
    {
        let placed = PlacedMiddleware(base: Retrying(), weight: 5)
        let page = try FixturePage("http://a.test/", html: "")
        let attempt = FetchAttempt(
            request: Request(try WebURL("http://a.test/")), retries: 0,
            place: MiddlewarePlace(module: "m", node: "page", moduleCache: ModuleCache()))
        let failure = FetchFailure(kind: .connect, message: "refused", isRetryable: true)
        let verdicts = [
            try await placed.fetched(Response(page), attempt), try await placed.failed(failure, attempt),
        ]
        #expect(verdicts.count { if case .retry = $0.action { true } else { false } } == 2)
    }
}

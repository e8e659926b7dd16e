import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraEngine

private struct PooledMember: Spider {
    struct Token: MocraEngine.Login {
        func signIn(_ client: LoginClient) async throws -> [HeaderField] {
            [HeaderField("Authorization", "Bearer token")]
        }
    }

    static let name = "pooled-member"
    let options: ModuleOptions
    let start: [Request]
    var login: (any MocraEngine.Login)? { Token() }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        output.emit(String(page.url.path))
    }
}

@Suite(.timeLimit(.minutes(3)))
struct LoginWithSessionPoolTests {
    /// - Parameter status: By the number of the request, from 1.
    private func crawl(
        _ seeds: [Request], pagesMax: Int = 50, status: @escaping @Sendable (Int) -> Int
    ) async throws -> (summary: RunSummary, requests: Int, cookies: Int) {
        let engine = try Engine(configuration: quickConfiguration { $0.politeness.robots = .ignore })
        let options = ModuleOptions(maxInflight: 1, sessionPool: SessionPool(size: 1, pagesMax: pagesMax))
        try engine.register(PooledMember(options: options, start: seeds))
        try engine.add(KeepingSink())
        let requests = Atomic(0)
        let site = FunctionDownloader { _ in
            let number = requests.add(1, ordering: .relaxed).newValue
            return OwnedAnswer(status: status(number), headers: [HeaderField("Set-Cookie", "visitor=1")])
        }
        let store = MemoryStore()
        let summary = try await engine.run(RunOptions(), downloader: site, store: store)
        return (summary, requests.load(ordering: .relaxed), try store.rows(.cookies).count)
    }

    @Test func aPageIsRetriedWithAtMostThreeOtherSessions() async throws {
        let result = try await crawl(["http://shop.test/"]) { $0 < 20 ? 403 : 200 }
        #expect(result.requests == 4)
        #expect(result.summary.items == 0 && result.summary.ledger.isBalanced)
    }

    /// A retired session's cookies are deleted only when no fetch holds it.
    @Test(arguments: [(pagesMax: 1, cookies: 0), (pagesMax: 50, cookies: 1)])
    func anExpiredLoginReleasesThePagesSession(pagesMax: Int, cookies: Int) async throws {
        let seeds: [Request] = ["http://shop.test/1", "http://shop.test/2", "http://shop.test/3"]
        let result = try await crawl(seeds, pagesMax: pagesMax) { $0 == 2 ? 401 : 200 }
        #expect(result.requests == 4 && result.summary.items == 3)
        #expect(result.cookies == cookies)
    }
}

// Runs the fast path and SwiftNIO in one process. The demo site uses NIO's event loops, and the fetcher its
// own.
import MocraDemoSite
import MocraFastPath
import NIOCore
import NIOPosix
import Testing

@Suite struct FetcherBesideNIOTests {
    private func site() async throws -> DemoSite {
        try await DemoSite.start(
            DemoSiteConfiguration(
                port: 0, hosts: 1, pages: 10, scenario: .mixed, logPath: nil, extraPorts: 0,
                timing: DemoTiming()))
    }

    private func fetcher() throws -> Fetcher {
        var configuration = FetchConfiguration()
        configuration.addressPolicy = .any
        configuration.timeoutMs = 20_000
        return try Fetcher(configuration, loops: 2)
    }

    @Test(
        "a fetcher and a NIO server share a process, and shut down in either order", arguments: [true, false])
    func bothWorkAndEitherEndsFirst(_ fetcherEndsFirst: Bool) async throws {
        let site = try await site()
        let fetcher = try fetcher()
        let url = try WebURL(site.startURL)
        try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<100 { group.addTask { try await fetcher.response(for: FetchRequest(url)).status } }
            for try await status in group { #expect(status == 200) }
        }
        if fetcherEndsFirst {
            await fetcher.shutdown()
            await site.shutdown()
        } else {
            await site.shutdown()
            await #expect(throws: FetchError.self) { try await fetcher.response(for: FetchRequest(url)) }
            await fetcher.shutdown()
        }
    }

    @Test func aFetchCanCompleteANIOEventLoopFuture() async throws {
        let site = try await site()
        let fetcher = try fetcher()
        let url = try WebURL(site.startURL)
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 2)
        let futures = (0..<50).map { _ in
            group.next().makeFutureWithTask {
                try await fetcher.response(for: FetchRequest(url)).status
            }
        }
        for future in futures { #expect(try await future.get() == 200) }
        try await group.shutdownGracefully()
        await fetcher.shutdown()
        await site.shutdown()
    }
}

// Tests the delay between requests to one host, using kernel timestamps and the demo site's log.
import Foundation
import TestSupport
import Testing

@Suite("Politeness", .serialized, .needsMachineAlone)
struct PolitenessTests {
    /// A few microseconds pass between the crawler's timestamp and the kernel's. A measured delay may be
    /// short by only that much.
    private static let toleranceMs = 2.0

    @Test(
        "requests to a host are sent at least --delay apart",
        arguments: TestSize.first(
            1, of: [(loops: 2, concurrency: 4), (loops: 1, concurrency: 1), (loops: 2, concurrency: 1)]))
    func delayOnTheWire(loops: Int, concurrency: Int) async throws {
        // The kernel timestamps each request on arrival, which on loopback is when it was sent. So a
        // delay in reading it does not affect the measurement.
        let origins = try ["127.0.0.1", "127.0.0.2", "127.0.0.3"].map { address in
            try ScriptedOrigin(address: address) { request in
                request.target.hasPrefix("/page/") || request.target == "/"
                    ? .html((0..<20).map { "<a href=\"/page/\($0)\">\($0)</a>" }.joined())
                    : .html("", status: 404)
            }
        }
        let run = try await Mocra.crawl(
            origins.map { $0.url("/") }, ["--loops", "\(loops)", "--quiet"], delayMs: 100,
            concurrency: concurrency)
        expectEnded(run.process, ExitCode.done)
        #expect(run.pages.count == 63)
        for origin in origins {
            let requests = origin.requests.sorted { $0.arrivedAtNanoseconds < $1.arrivedAtNanoseconds }
            #expect(requests.count == 22)
            #expect(requests.allSatisfy { $0.arrivedAtNanoseconds > 0 })
            for (first, second) in zip(requests, requests.dropFirst()) {
                let intervalMs = Double(second.arrivedAtNanoseconds - first.arrivedAtNanoseconds) / 1e6
                #expect(
                    intervalMs >= 100 - Self.toleranceMs,
                    "\(origin.address) \(first.target) and \(second.target): \(intervalMs) ms apart")
            }
        }
        // The hosts are crawled concurrently: each gets its first request before any gets its last.
        let arrivals = origins.map { $0.requests.map(\.arrivedAtNanoseconds) }
        let lastStart = try #require(arrivals.compactMap { $0.min() }.max())
        #expect(arrivals.allSatisfy { $0.contains { $0 > lastStart } })
    }

    @Test("the demo site's log shows no two requests to a host closer than --delay")
    func delayInTheLog() async throws {
        let site = try await DemoSiteProcess(hosts: 3, pages: 45, seed: 3, scenario: "plain")
        let truth = try await site.truth()
        let run = try await Mocra.crawl(
            truth.startUrls, ["--loops", "2", "--quiet"], delayMs: 100, concurrency: 4)
        expectEnded(run.process, ExitCode.done)
        expectSame(run.pages, Set(truth.reachable), "pages")
        let log = try await site.log()
        #expect(log.count >= 45)
        expectKept(log) { _ in 100 }
    }

    @Test("the demo site's log shows no two requests to a host closer than its Crawl-delay")
    func crawlDelayInTheLog() async throws {
        let site = try await DemoSiteProcess(hosts: 5, pages: 30, seed: 5, scenario: "mixed")
        let truth = try await site.truth()
        let slow = truth.crawlDelay
        #expect(!slow.isEmpty, "the site has a host with a Crawl-delay")
        // The crawl starts only at hosts with a Crawl-delay, and stays on them.
        let starts = truth.startUrls.filter { start in slow.keys.contains { start.contains("//\($0):") } }
        let run = try await Mocra.crawl(starts, ["--quiet"], concurrency: 4)
        expectEnded(run.process, ExitCode.done)
        // Crawl-delay is unknown until robots.txt is read, so the check leaves out that request.
        let log = try await site.log().filter { !$0.isRobots }
        #expect(log.count { slow[$0.host] != nil } >= 3)
        expectKept(log) { (slow[$0] ?? 0) * 1_000 }
    }

    /// Checks that requests to each host are at least its delay apart, within the tolerance.
    private func expectKept(_ log: [PublishedLog.Entry], delayMs: (String) -> Double) {
        for (host, entries) in Dictionary(grouping: log, by: \.host) {
            let sorted = entries.sorted { $0.tNs < $1.tNs }
            for (first, second) in zip(sorted, sorted.dropFirst()) {
                let intervalMs = Double(second.tNs - first.tNs) / 1e6
                let wantedMs = delayMs(host)
                #expect(
                    intervalMs >= wantedMs - Self.toleranceMs,
                    "\(first.url) and \(second.url): \(intervalMs) ms apart, want \(wantedMs)")
            }
        }
    }
}

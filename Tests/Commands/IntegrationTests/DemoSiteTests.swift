// Compares crawls of the demo site with its expected results and its request log.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("A crawl of the demo site", .sharesMachine)
struct DemoSiteTests {
    @Test(
        "a crawl of the demo site fetches all of its reachable pages, and no others",
        arguments: TestSize.pick([2], full: [1, 2, 4]))
    func truthIsReached(loops: Int) async throws {
        let site = try await DemoSiteProcess(hosts: 5, pages: 120, seed: loops)
        let truth = try await site.truth()
        let run = try await Mocra.crawl(
            truth.startUrls, ["--loops", "\(loops)", "--quiet"], withinMs: 240_000)
        expectEnded(run.process, ExitCode.done)
        #expect(linesOtherThanWarnings(run.process.standardError) == [])
        expectSame(run.pages, Set(truth.reachable), "pages")
        expectItems(run, truth)
        expectLog(try await site.log(), truth)
    }

    @Test("the demo site logs when requests arrived, even if it reads them late")
    func logHasArrivals() async throws {
        let site = try await DemoSiteProcess(hosts: 1, pages: 5, scenario: "plain")
        let possible = try await site.hold(("/first", "/second"))
        let log = try await site.log()
        try #require(log.map(\.path).sorted() == ["/first", "/second"])
        let arrivals = Dictionary(uniqueKeysWithValues: log.map { ($0.path, $0.tNs) })
        let interval = Int64(arrivals["/second"] ?? 0) - Int64(arrivals["/first"] ?? 0)
        // The timestamps and the log use different clocks, which are not read at the same instant.
        let slack: Int64 = 1_000_000
        #expect(
            interval >= Int64(possible.lowerBound) - slack && interval <= Int64(possible.upperBound) + slack,
            "\(interval) ns in the log, \(possible) ns on the wire")
    }

    @Test("a crawl of the demo site reports each malformed response and reaches the other pages")
    func hostileSite() async throws {
        let site = try await DemoSiteProcess(hosts: 3, pages: 60, scenario: "hostile")
        let truth = try await site.truth()
        #expect(!truth.broken.isEmpty)
        let run = try await Mocra.crawl(truth.startUrls, ["--quiet"], withinMs: 240_000)
        expectEnded(run.process, ExitCode.done)
        expectSame(run.pages, Set(truth.reachable), "pages")
        for broken in truth.broken {
            let item = run.item(broken.url)
            #expect(item?.error != nil, "\(broken.kind) at \(broken.url)")
            #expect(item?.message?.isEmpty == false, "\(broken.kind) at \(broken.url)")
        }
        expectLog(try await site.log(), truth)
    }

    @Test(
        "a crawl of the demo site escapes its traps and reaches all other pages",
        arguments: TestSize.pick([true], full: [false, true]))
    func trapsEnd(isKept: Bool) async throws {
        let site = try await DemoSiteProcess(hosts: 3, pages: 60, scenario: "traps")
        let truth = try await site.truth()
        #expect(truth.traps.count == 12)
        let directory = try TemporaryDirectory()
        let state = isKept ? ["--state", directory.file("state")] : ["--no-state"]
        let run = try await Mocra.crawl(truth.startUrls, ["--loops", "2"] + state, withinMs: 240_000)
        expectEnded(run.process, ExitCode.done)
        expectSame(
            run.pages.filter { page in !truth.traps.contains { page.hasPrefix($0) } }, Set(truth.reachable),
            "pages")
        let log = try await site.log()
        expectLog(log, truth)
        for trap in truth.traps {
            let count = log.count { $0.url.hasPrefix(trap) }
            // The exact count depends on the fetch order, since only pages with new links count towards a
            // trap.
            #expect((1...400).contains(count), "\(count) requests below \(trap)")
        }
        #expect(run.process.standardError.contains(" trap"), "\(run.process.standardError)")
    }

    @Test("the demo site serves the same pages for the same seed")
    func sameSeedSamePages() async throws {
        let first = try await DemoSiteProcess(hosts: 2, pages: 30, seed: 7, scenario: "plain")
        let second = try await DemoSiteProcess(hosts: 2, pages: 30, seed: 7, scenario: "plain")
        var paths: [Set<String>] = []
        for site in [first, second] {
            let truth = try await site.truth()
            let run = try await Mocra.crawl(truth.startUrls, ["--quiet"])
            expectEnded(run.process, ExitCode.done)
            #expect(run.pages.count == 30)
            let titles = run.items.compactMap { item in
                URL(string: item.url).map { "\($0.host() ?? "") \($0.path()) \(item.title ?? "")" }
            }
            paths.append(Set(titles))
        }
        #expect(paths[0] == paths[1])
    }

    @Test("the demo site serves until a signal stops it", arguments: [SIGTERM, SIGINT])
    func siteEndsBySignal(signal: Int32) async throws {
        let site = try await DemoSiteProcess(hosts: 2, pages: 20, scenario: "plain")
        #expect(try await site.truth().reachable.count == 20)
        #expect(try await site.stop(signal) == .exited(ExitCode.done))
    }

    // MARK: - What is expected

    /// - Parameter isWhole: false for a crawl that a limit ended, whose pending retries stay queued.
    private func expectLog(
        _ log: [PublishedLog.Entry], _ truth: PublishedTruth, isWhole: Bool = true
    ) {
        let asked = Set(log.map(\.url))
        for url in truth.disallowed + truth.beyondRedirectLimit + truth.sitemapOnly {
            #expect(!asked.contains(url), "asked for \(url)")
        }
        for prefix in truth.forbidden {
            let found = asked.filter { $0.hasPrefix(prefix) }
            #expect(found.isEmpty, "asked for \(found), forbidden is \(prefix)")
        }
        #expect(log.allSatisfy { $0.userAgent.hasPrefix("mocra/") && $0.method == "GET" })
        let counts = Dictionary(log.map { ($0.url, 1) }, uniquingKeysWith: +)
        let mayRepeat = Set(truth.heals.map(\.url) + truth.errors.map(\.url) + truth.broken.map(\.url))
        for (url, count) in counts where !mayRepeat.contains(url) {
            // A failing robots.txt is retried like a page, and after that at most once every 30 s. It gets a
            // last try when its host's time ends, which can be sooner.
            var countMax = 1
            if url.hasSuffix("/robots.txt") {
                let times = log.filter { $0.url == url }.map(\.tNs).sorted()
                countMax = 5 + Int((times[count - 1] - times[0]) / 30_000_000_000)
            }
            #expect(count <= countMax, "\(url) was asked for \(count) times")
        }
        for heal in truth.heals {
            let count = counts[heal.url] ?? 0
            #expect(isWhole ? count == heal.after + 1 : count <= heal.after + 1, "\(heal.url): \(count)")
        }
        // Four attempts, each sent twice if a reused connection is dead. 429 and 503 get five or more.
        for (url, count) in counts { #expect(count <= 8, "\(url)") }
    }
}

/// Checks every item of a whole crawl against the site's expected results.
///
/// - Parameter hasAbandonedHosts: Whether the crawl has reported that. If `--patience` ends between two
///   retries, a page that always fails has an error instead of its status.
func expectItems(_ run: CrawlRun, _ truth: PublishedTruth, hasAbandonedHosts: Bool = false) {
    #expect(Set(run.items.map(\.url)).count == run.items.count, "one item a URL")
    let items = Dictionary(run.items.map { ($0.url, $0) }, uniquingKeysWith: { first, _ in first })
    for redirect in truth.redirects {
        let item = items[redirect.url]
        #expect(item?.status == redirect.status, "\(redirect.url)")
        #expect(item?.location == redirect.location, "\(redirect.url)")
    }
    for failure in truth.errors {
        let item = items[failure.url]
        let isAbandoned = hasAbandonedHosts && failure.status >= 500 && item?.error == "http_5xx"
        #expect(item?.status == failure.status || isAbandoned, "\(failure.url)")
    }
    for url in truth.nonHtml {
        #expect(items[url]?.status == 200, "\(url)")
        #expect(items[url]?.isPage == false, "\(url)")
    }
    for url in truth.disallowed + truth.beyondRedirectLimit + truth.sitemapOnly {
        #expect(items[url] == nil, "\(url)")
    }
    for item in run.items where item.isPage {
        let bytes = item.bytes ?? -1
        // One page is empty on purpose.
        #expect(item.title?.isEmpty == false || bytes == 0, "\(item.url)")
        #expect(bytes >= 0 && (item.wireBytes ?? 0) > 0, "\(item.url)")
        #expect(item.fetchMs.map { $0 >= 0 } == true && item.fetchedAt?.isEmpty == false, "\(item.url)")
        let isStart = truth.startUrls.contains(item.url)
        #expect((item.depth == 0) == isStart, "\(item.url)")
        #expect((item.parent == nil) == isStart, "\(item.url)")
    }
}

/// Compares two sets, and reports missing and unexpected elements.
func expectSame(
    _ found: Set<String>, _ wanted: Set<String>, _ what: String,
    sourceLocation: SourceLocation = #_sourceLocation
) {
    #expect(!wanted.isEmpty, "nothing to compare with", sourceLocation: sourceLocation)
    let missing = wanted.subtracting(found).sorted()
    let extra = found.subtracting(wanted).sorted()
    #expect(
        missing.isEmpty, "\(missing.count) of \(wanted.count) \(what) missing: \(missing.prefix(10))",
        sourceLocation: sourceLocation)
    #expect(
        extra.isEmpty, "\(extra.count) \(what) too much: \(extra.prefix(10))", sourceLocation: sourceLocation)
}

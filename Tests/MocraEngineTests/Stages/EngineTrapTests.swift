// Tests the trap guard in whole crawls of a site with an endless list, including a resume.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: a site without end", .timeLimit(.minutes(10)))
struct EngineTrapTests {
    private static let pages = 120

    /// A chain of distinct pages, each of which links into a list of repetitive pages.
    private func web() -> FakeSite {
        let site = FakeSite()
        let text =
            "<p>Here is what we have, with all the words that a page needs to be told from other pages.</p>"
        func page(_ text: String, _ links: [String]) -> FakeAnswer {
            FakeAnswer(body: Array((text + links.map { "<a href=\"\($0)\">on</a>" }.joined()).utf8))
        }
        for number in 0..<Self.pages {
            let name = String(number, radix: 2).map { $0 == "1" ? "one" : "none" }.joined(separator: " ")
            site.set(
                "http://a.test/page/\(number)",
                page(
                    text + name, ["/page/\((number + 1) % Self.pages)", "/list?from=\(1_000 + number * 10)"]))
        }
        for number in 0..<4_000 {
            site.set(
                "http://a.test/list?from=\(number)", page(text, (1...3).map { "/list?from=\(number + $0)" }))
        }
        return site
    }

    private func engine(_ change: (inout EngineConfiguration) -> Void = { _ in }) throws -> Engine {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                change(&$0)
            })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/page/0")]))
        try engine.add(KeepingSink())
        return engine
    }

    private func listed(_ urls: some Sequence<String>) -> Int { urls.count { $0.contains("/list") } }

    /// Pages of the list that only the list itself links to.
    private func generated(_ urls: [String]) -> Int { listed(urls.filter { !$0.hasSuffix("0") }) }

    @Test func `trap detection cuts off an endless list without losing other pages`() async throws {
        let site = web()
        let summary = try await engine().crawl(downloader: FakeDownloader(site, lanes: 2))
        #expect(summary.outcome == .completed)
        #expect((60...160).contains(generated(site.urls)), "\(listed(site.urls)) pages of the list")
        #expect(Set(site.urls).count - listed(site.urls) == Self.pages)
        #expect(summary.skips[.trap, default: 0] > 0 && summary.ledger.isBalanced)
    }

    @Test func `without trap detection, a repetitive list is crawled to its end`() async throws {
        let site = web()
        let summary = try await engine { $0.frontier.trapGuard = false }.crawl(
            downloader: FakeDownloader(site))
        #expect(summary.outcome == .completed && summary.skips == [:])
        #expect(listed(site.urls) > 2_900)
    }

    @Test func `a detected crawler trap stays blocked after a resume`() async throws {
        let site = web()
        let store = MemoryStore()
        let first = try await engine { $0.frontier.maxPages = 230 }.run(
            RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        #expect(first.outcome == .limited(.maxPages))
        let before = site.urls
        #expect((60...160).contains(generated(before)), "\(listed(before)) pages of the list")
        let second = try await engine().run(
            RunOptions(), downloader: FakeDownloader(site), store: Reopened(store))
        #expect(second.outcome == .completed)
        #expect(generated(site.urls) == generated(before))
        #expect(Set(site.urls).count - listed(site.urls) == Self.pages)
    }
}

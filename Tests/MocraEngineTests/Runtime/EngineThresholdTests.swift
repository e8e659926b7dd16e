// Tests that repeated module errors stop a run, and that a site's failures do not.

import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A spider that throws on every page that contains "changed".
private struct Brittle: Spider {
    struct Failed: Error {}

    static let name = "brittle"
    var start: [Request] { ["http://a.test/"] }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        if page.text().contains("changed") { throw Failed() }
        output.emit(page.url.href)
        output.follow(page.links())
    }
}

@Suite("Engine: thresholds", .timeLimit(.minutes(10)))
struct EngineThresholdTests {
    private static let pages = 120

    private func run(
        _ site: FakeSite, lanes: Int = 1, _ change: (inout EngineConfiguration) -> Void = { _ in }
    ) async throws -> RunSummary {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                change(&$0)
            })
        try engine.register(Brittle())
        try engine.add(KeepingSink())
        return try await engine.crawl(downloader: FakeDownloader(site, lanes: lanes))
    }

    private func web(_ answer: (Int) -> FakeAnswer) -> FakeSite {
        let site = FakeSite(["http://a.test/": .page((0..<Self.pages).map { "/\($0)" })])
        for page in 0..<Self.pages { site.set("http://a.test/\(page)", answer(page)) }
        return site
    }

    @Test(arguments: [1, 3])
    func `a module that fails on every page stops the run`(lanes: Int) async throws {
        let summary = try await run(web { _ in .page(title: "changed") }, lanes: lanes)
        #expect(summary.outcome == .limited(.moduleMaxErrors))
        // Fetches that were in flight at the threshold still finish.
        let failed = summary.errors[.parse, default: 0]
        #expect((20..<20 + 4 * lanes).contains(failed), "\(failed)")
        #expect(summary.ledger.queued == Self.pages - failed && summary.ledger.isBalanced)
        let notice = try #require(summary.notices.first)
        #expect(notice.kind == "module_max_errors" && notice.message.contains("module \"brittle\""))
        #expect(summary.text().hasPrefix("limited by module_max_errors"))
    }

    @Test func `task_max_errors stops a run whose module has no error limit`() async throws {
        let summary = try await run(web { _ in .page(title: "changed") }) {
            $0.crawler.moduleMaxErrors = 0
            $0.crawler.taskMaxErrors = 30
        }
        #expect(summary.outcome == .limited(.taskMaxErrors))
        #expect(summary.notices.first?.message.contains("crawler.task_max_errors") == true)
    }

    @Test func `module errors between successful pages do not stop the run`() async throws {
        // Every fourth page succeeds, so there are never twenty failures in a row.
        let summary = try await run(web { .page(title: $0 % 4 == 0 ? "fine" : "changed") })
        #expect(summary.outcome == .completed && summary.errors[.parse] == 90)
        let switchedOff = try await run(web { _ in .page(title: "changed") }) {
            $0.crawler.moduleMaxErrors = 0
            $0.crawler.taskMaxErrors = 0
        }
        #expect(switchedOff.outcome == .completed && switchedOff.errors[.parse] == Self.pages)
    }

    @Test(arguments: [FakeAnswer.status(404), .status(500), .failure(.connect), .failure(.dns)])
    func `HTTP errors and connection failures do not count towards a module's error limit`(answer: FakeAnswer)
        async throws
    {
        let summary = try await run(web { _ in answer }) {
            $0.crawler.taskMaxErrors = 5
            $0.crawler.moduleMaxErrors = 5
        }
        #expect(summary.outcome == .completed)
        #expect(summary.ledger.done == Self.pages + 1)
    }
}

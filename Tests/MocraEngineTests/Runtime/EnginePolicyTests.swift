// Tests overrides of the failure policy, and the concurrency limit per address.

import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: policy and addresses", .timeLimit(.minutes(10)))
struct EnginePolicyTests {
    private func kept(_ site: FakeSite, _ overrides: [PolicyOverride]) async throws -> RunSummary {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.crawler.requestMaxRetries = 2
                $0.policy.overrides = overrides
            })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        try engine.add(KeepingSink())
        return try await engine.run(
            RunOptions(), downloader: FakeDownloader(site), store: Reopened(MemoryStore()))
    }

    private func web(_ path: String, _ answer: FakeAnswer) -> FakeSite {
        FakeSite(["http://a.test/": .page([path]), "http://a.test\(path)": answer])
    }

    @Test
    func `an error policy override dead-letters a 404, but only on the domain that it names`() async throws {
        var gone = PolicyOverride()
        gone.kind = ErrorKind(status: 404)
        gone.deadLetter = .always
        let buried = try await kept(web("/gone", .status(404)), [gone])
        #expect(buried.ledger.dead == 1 && buried.ledger.done == 1 && buried.ledger.isBalanced)
        gone.domain = "b.test"
        let elsewhere = try await kept(web("/gone", .status(404)), [gone])
        #expect(elsewhere.ledger.dead == 0 && elsewhere.ledger.done == 2)
    }

    @Test func `an error policy override sets the number of retries and can raise an alert`() async throws {
        var unsteady = PolicyOverride()
        unsteady.kind = ErrorKind(status: 500)
        unsteady.maxRetries = 4
        unsteady.backoff = .linear(stepMs: 1, maxMs: 1)
        unsteady.alert = true
        let site = web("/500", .status(500))
        let summary = try await kept(site, [unsteady])
        #expect(site.count("http://a.test/500") == 5)
        #expect(summary.notices.contains { $0.url == "http://a.test/500" })
        var never = PolicyOverride()
        never.kind = ErrorKind(status: 500)
        never.isRetryable = false
        let other = web("/500", .status(500))
        #expect(try await kept(other, [never]).notices.isEmpty)
        #expect(other.count("http://a.test/500") == 1)
    }

    @Test func `an engine refuses an error policy override that sets nothing`() {
        #expect(throws: EngineError.self) {
            try Engine(configuration: quickConfiguration { $0.policy.overrides = [PolicyOverride()] })
        }
    }

    /// Twelve hosts share one address, and its limit must hold across lanes.
    @Test(arguments: [1, 3])
    func `hosts on one IP address share that address's concurrency limit`(lanes: Int) async throws {
        let site = FakeSite()
        var urls: [String] = []
        for host in 0..<12 {
            site.locate("h\(host).test", at: "192.0.2.1")
            for page in 0..<4 {
                let url = "http://h\(host).test/\(page)"
                var answer = FakeAnswer.page()
                answer.delayMs = 2
                site.set(url, answer)
                urls.append(url)
            }
        }
        let crawled = try await crawl(site, from: urls, lanes: lanes) {
            $0.politeness.robots = .ignore
            $0.politeness.perHostConcurrency = 2
            $0.politeness.perAddressConcurrency = 3
        }
        #expect(crawled.items.count == urls.count)
        #expect(site.busiest == 3)
    }
}

import Foundation
import TestSupport
import Testing

@Suite("mocra shard", .sharesMachine)
struct ShardCommandTests {
    @Test("a crawl fetches each page once after mocra shard exports, drops and imports part of its state")
    func roundTrip() async throws {
        let origin = try linkedPages(30)
        let crawl = try KeptCrawl()
        let file = crawl.place + "/one.shard"
        let shard = { (arguments: [String]) in
            try await Mocra.run(["shard"] + arguments + ["--state", crawl.state])
        }
        expectEnded(
            try await Mocra.run(crawl.begin([origin.url()], ["--max-pages", "10"])), ExitCode.limited)

        let exported = try await shard(["export", "--host", "127.0.0.1", file])
        #expect(exported.standardOutput.hasSuffix(": 21 queued of 31 seen URLs\n"))
        expectEnded(try await shard(["drop", file]), ExitCode.done)
        #expect(try await shard(["ls"]).standardOutput.hasSuffix("\t21\tdropped\n"))
        let partial = try await Mocra.run(crawl.resume(["--max-pages", "100"]))
        #expect(partial.exitCode == ExitCode.limited && partial.standardError.contains("mocra shard import"))
        let why = try await Mocra.run(["why", origin.url(), "--state", crawl.state])
        #expect(why.standardError.contains("which was dropped"))
        #expect(try crawl.urlsOnce().count == 10)

        expectEnded(try await shard(["import", file]), ExitCode.done)
        expectEnded(try await Mocra.run(crawl.resume(["--max-pages", "100"])), ExitCode.done)
        #expect(try crawl.urlsOnce() == linkedURLs(origin, 30))
    }
}

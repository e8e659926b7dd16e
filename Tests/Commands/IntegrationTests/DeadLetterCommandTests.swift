// Tests `mocra why` and `mocra dlq` on a crawl with a dead letter.
import Foundation
import TestSupport
import Testing

@Suite("Dead letters by command", .sharesMachine)
struct DeadLetterCommandTests {
    private struct Letter: Decodable {
        var id: String
    }

    @Test("A dead-lettered page is listed, requeued after it recovers, and counted once")
    func roundTrip() async throws {
        let isHealed = Locked(false)
        let origin = try ScriptedOrigin { request in
            switch request.target {
            case "/": .html("<a href=/sick>sick</a> <a href=/well>well</a>")
            case "/sick" where !isHealed.value: .html("", status: 503)
            case "/sick", "/well": .html("<title>well</title>")
            default: .html("", status: 404)
            }
        }
        let crawl = try KeptCrawl()
        let place = ["--state", crawl.state]
        let begin = crawl.begin([origin.url()], ["--set", "crawler.request_max_retries=0"])
        expectEnded(try await Mocra.run(begin), ExitCode.deadLetters)
        let why = try await Mocra.run(["why", origin.url("/sick")] + place)
        expectEnded(why, ExitCode.done)
        #expect(why.standardOutput.contains("503") && why.standardOutput.contains(origin.url()))

        let list = try await Mocra.run(["dlq", "ls", "--json"] + place)
        let letter = try JSONDecoder().decode(Letter.self, from: Data(list.standardOutput.utf8))
        let gone = "0193b2c4-0000-7000-8000-000000000000"
        let queued = try await Mocra.run(["dlq", "requeue", letter.id, gone] + place)
        expectEnded(queued, ExitCode.failed)
        #expect(queued.standardError.contains("1 requeued, 1 not found"))
        // A crawl with queued pages is not finished, so the same command does not drop them.
        expectEnded(try await Mocra.run(begin), ExitCode.wrongUse)

        isHealed.set(true)
        expectEnded(try await Mocra.run(crawl.resume()), ExitCode.done)
        #expect(try crawl.urlsOnce() == [origin.url(), origin.url("/sick"), origin.url("/well")])
        #expect(origin.requests.count { $0.target == "/sick" } == 2)
        #expect(try await Mocra.run(["dlq"] + place).standardError == "no dead letters\n")
        expectEnded(try await Mocra.run(["dlq", "requeue", letter.id] + place), ExitCode.failed)
        // The failed requeue added no URL, so the crawl still counts as finished.
        expectEnded(try await Mocra.run(begin), ExitCode.done)
    }
}

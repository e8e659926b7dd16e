import Foundation
import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraNode

@Suite("A run's stored record")
struct RunRecordJSONTests {
    private static var fresh: RunRecord {
        RunRecord(id: "a", modules: ["m", "n"], origin: .api, createdAt: .now())
    }

    private static func full() throws -> RunRecord {
        var record = fresh
        record.account = "\"ü\"/"
        record.platform = "p\n"
        record.priority = -3
        record.meta = ["someKey": "1", "a": "2"]
        record.idempotencyKey = "k"
        record.traceparent = "t"
        record.startedAt = "s"
        record.endedAt = "e"
        record.starts = 2
        record.reason = "r"
        record.isCancelled = true
        record.isInPostProcess = false
        record.settings = ["modules/m@1"]
        record.deadLetters = 4
        record.node = "n1"
        record.shards = 32
        record.epoch = FencingToken(generation: 1, counter: 2)
        record.task = TaskInput(seeds: ["http://a.test/"], step: "page", input: "{}")
        (record.figures, record.isCancelling) = (.sample, true)
        (record.isStream, record.figures.backlog) = (true, StreamBacklog(tasks: 2, oldestMs: 3))
        record.job = StoredJob(plan: "{}", files: ["ranks"], domains: ["a.test"])
        record.figures.wireBytes = 5
        record.figures.duplicates = 6
        record.isStopped = true
        record.usedMs = 7
        record.pass = JobPass(submitted: "a", after: fresh, at: .now())
        record.figures.bottleneck = "cpu"
        record.figures.rules = [.uncounted]
        record.figures.activity = RunActivity(NodePulse.Run(modules: "m", account: "", sinkNames: []))
        return record
    }

    @Test func `a run record's custom JSON encoding equals what JSONEncoder writes`() throws {
        for record in [Self.fresh, try Self.full()] {
            #expect(
                String(decoding: try record.json(), as: UTF8.self)
                    == String(decoding: try NodeFiles.encoder.encode(record), as: UTF8.self))
        }
    }

    /// A new optional field would pass the test above while it is nil.
    @Test
    func `the run record used to test JSON encoding has a value in every optional field but scrapeJob`()
        throws
    {
        let record = try Self.full()
        let unset = ([record, record.figures, record.figures.ledger, try #require(record.task)] as [Any])
            .flatMap { Mirror(reflecting: $0).children }.filter { "\($0.value)" == "nil" }
        #expect(unset.map(\.label) == ["scrapeJob"])
    }
}

extension RunFigures {
    /// Figures with a different value in every field.
    static var sample: RunFigures {
        var figures = RunFigures()
        figures.durationMs = 1
        figures.pages = 2
        figures.requests = 3
        figures.retries = 4
        figures.items = 5
        figures.bytes = 6
        figures.suspended = 7
        figures.notices = ["one", "two"]
        figures.statusClasses = ["2xx": 8, "4xx": 9]
        figures.errors = ["dns": 10]
        figures.skipped = ["scope": 11]
        figures.ledger = Ledger(
            discovered: 12, done: 13, queued: 14, leased: 15, filtered: 16, dead: 17, inTransit: 18)
        figures.warnings = [CrawlWarning(code: "code", subject: "subject", cause: "cause", remedy: "remedy")]
        figures.changes = ChangeCounts()
        figures.changes?.notModified = 19
        return figures
    }
}

// Compiles the Swift code of the scheduling and network sink guides. A test compares it with the guides.

import MocraEngine
import MocraFastPath
import TestSupport
import Testing

private enum GuideExamples {
    static func scheduling(_ directory: String, _ start: WebURL) async throws {
        let scheduler = Scheduler(dataDirectory: directory) { event in
            if case .missed(let schedule, let time, let miss) = event {
                print("\(schedule): missed \(time): \(miss)")
            }
        }
        let nightly = try CronExpression("0 3 * * *", timeZone: TimeZoneRules(named: "Europe/Berlin"))
        try scheduler.add("docs", cron: nightly) { run in
            var configuration = EngineConfiguration()
            // Persist the run so that it can resume.
            configuration.channel.backend = .rocksdb
            configuration.node.dataDirectory = run.directory
            let engine = try Engine(configuration: configuration)
            try engine.register(SiteModule(starts: [start]))
            try engine.add(
                JSONLinesSink(path: "\(directory)/docs-\(run.timeText).jsonl", appending: run.goesOn))
            return engine
        }
        try await scheduler.run()
    }

    static func sinks(_ engine: Engine, _ directory: String, _ url: WebURL) throws {
        var hook = HTTPSink.Options()
        hook.headerFile = "hook.secret"
        hook.cutsFile = directory + "/batches"
        try engine.add(HTTPSink(url, options: hook) { trouble in print(trouble ?? "recovered") })

        var table = PostgresSink.Options()
        table.table = "items"
        table.dsnFile = "crawl.dsn"
        try engine.add(PostgresSink(options: table))
    }
}

@Suite("Swift in the guides")
struct GuideExampleTests {
    @Test(
        "the scheduling and network sink guides match the code compiled in this file",
        arguments: ["scheduling", "network-sinks"])
    func isCompiled(_ guide: String) throws {
        let folder = TestData.packageRoot
        let code = try readText(folder + "/Tests/MocraEngineTests/Guides/GuideExamples.swift")
            .replacing("\n        ", with: "\n")
        let text = try readText(folder + "/docs/guides/\(guide).md")
        let blocks = text.split(separator: "\n```swift\n").dropFirst().map { $0.split(separator: "\n```")[0] }
        try #require(!blocks.isEmpty)
        for block in blocks { #expect(code.contains(block), "not compiled: \(block)") }
    }
}

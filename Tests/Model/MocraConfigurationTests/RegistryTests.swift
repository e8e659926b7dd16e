import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraConfiguration

@Suite struct RegistryTests {
    private struct Ledger: SinkFactory, Sink {
        var book: String
        var pages: Int?

        func makeSink(for context: SinkContext) throws -> any Sink {
            if book == "locked" { throw CancellationError() }
            return self
        }

        func write(_ items: ItemBatch) async throws(SinkError) {}
        func close() async throws(SinkError) {}
    }

    private static let ledger = SinkType("ledger", schemes: ["ledger"], extensions: ["ldg"]) { settings in
        let book = settings.string("url") ?? settings.string("path") ?? settings.requiredString("book")
        if book.contains("secret") { settings.reject("book", "accepted: a public book") }
        return Ledger(book: book, pages: settings.integer("pages", in: 1...9))
    }

    private func layers(_ text: String) throws -> ConfigurationLayers {
        var layers = ConfigurationLayers()
        layers.read(try ConfigurationFile(name: "mocra.toml", .toml, Array(text.utf8)))
        try layers.registry.register(Self.ledger)
        return layers
    }

    private func faults(_ text: String) throws -> String {
        let layers = try layers(text)
        return try #require(throws: FileFaults.self) { try layers.finish() }.description
    }

    @Test func customAndBuiltInSinksKeepTheirConfiguredOrder() throws {
        var layers = try layers(
            """
            sinks = [
                { type = "jsonl", path = "{run}.jsonl" },
                { type = "ledger", book = "sales", enabled = false },
                { type = "nats", url = "nats://127.0.0.1:4222", topic = "items" },
            ]
            """)
        try layers.set("sinks.1.pages", "7", flag: "--set")
        _ = try layers.finish()
        let sinks = layers.configuredSinks
        #expect(
            sinks.map(\.type) == ["jsonl", "ledger", "nats"] && sinks.map(\.isEnabled) == [true, false, true])
        let ledger = try #require(sinks[1].factory as? Ledger)
        #expect(ledger.book == "sales" && ledger.pages == 7)
        #expect(layers.sinks.map(\.kind) == [.jsonl])
        #expect(sinks == layers.configuredSinks)
        try layers.set("sinks.1.pages", "8", flag: "--set")
        #expect(sinks != layers.configuredSinks)
    }

    @Test(arguments: [
        ("type = 'ledger'", "mocra.toml:1: sinks[0].book: missing"),
        (
            "type = 'ledger'\nbook = 'a'\npages = 10",
            "mocra.toml:4: sinks[0].pages: found 10, accepted: 1 to 9"
        ),
        ("type = 'ledger'\nbook = 'a'\npagez = 1", "sinks[0].pagez: no such key; did you mean pages?"),
        ("type = 'ledger'\nbook = 'secret'", "mocra.toml:3: sinks[0].book: accepted: a public book"),
        ("type = 'legder'", #""kafka", "nats", "ledger""#),
        ("type = 'jsonl'\npath = 's3://bucket/{run}.jsonl'", #"sinks[0].path: unsupported URL scheme "s3""#),
    ])
    func anInvalidSinkEntryIsReportedWithItsLocation(entry: String, message: String) throws {
        let text = try faults("[[sinks]]\n" + entry)
        #expect(text.contains(message), "\(text)")
    }

    @Test(arguments: [
        "node.data_dir = 's3://bucket/data'", "raft.data_dir = 'gs://bucket/raft'",
        "logger.outputs = [{ type = 'file', path = 'file:///tmp/log' }]",
    ])
    func aSettingThatNeedsALocalPathRefusesAURL(line: String) throws {
        #expect(try faults(line).contains("a local path"))
    }

    @Test(
        "an output's file extension or URL scheme selects the matching sink type",
        arguments: [
            ("items.CSV.gz", "csv"), ("pages.warc.gz", "warc"), ("-", "jsonl"), ("items.json", "jsonl"),
            ("a:b.csv", "csv"), ("./s3://x", "jsonl"), ("HTTPS://example.org/items.csv", "http"),
            ("postgres:items", "postgres"), ("kafka+tls://k/items", "kafka"), ("ledger://sales", "ledger"),
            ("sales.ldg", "ledger"),
        ])
    func anOutputDestinationSelectsTheMatchingSinkType(destination: String, type: String) throws {
        #expect(try layers("").registry.sink(for: SinkDestination(destination)).type == type)
    }

    @Test func theRegistryOpensASinkByItsURLAndRefusesUnknownSchemes() throws {
        let registry = try layers("").registry
        #expect((try registry.openSink("ledger://sales") as? Ledger)?.book == "ledger://sales")
        let unknown = try #require(throws: SinkError.self) { try registry.openSink("s3://key:hush@bucket/x") }
        #expect(
            unknown.description.contains(#"unknown URL scheme "s3""#) && !unknown.description.contains("hush")
        )
        let unlinked = try #require(throws: SinkError.self) {
            try registry.openSink("nats://127.0.0.1/items")
        }
        #expect(unlinked.description.contains("needs a NodeService"))
    }

    @Test func aSinkFactorysFailureIsThrownAsASinkErrorThatNamesTheSink() throws {
        let sink = try #require(
            try layers("sinks = [{ type = 'ledger', book = 'locked' }]").configuredSinks.first)
        let error = try #require(throws: SinkError.self) {
            try sink.open(SinkContext(directory: nil, isResuming: false))
        }
        #expect(error.description.contains("the ledger sink"))
    }

    @Test func registeringASinkTypeWithATakenNameSchemeOrExtensionFails() throws {
        var registry = try layers("").registry
        let clashes: [(String, [String], [String])] = [
            ("csv", [], []), ("Bad Name", [], []), ("other", ["HTTPS"], []), ("other", [], [".ldg"]),
        ]
        for (name, schemes, extensions) in clashes {
            let type = SinkType(name, schemes: schemes, extensions: extensions) { _ in Ledger(book: "") }
            #expect(throws: RegistryError.self) { try registry.register(type) }
        }
    }

    @Test("a configuration that names an unregistered downloader is refused")
    func unknownDownloaderIsRefused() throws {
        #expect(try faults("[downloaders.browser]").contains("downloaders.browser: no such downloader"))
    }

    @Test("a readiness check that never returns fails at its timeout")
    func checkThatNeverReturnsHasFailed() async {
        let (held, release) = AsyncStream.makeStream(of: Void.self)
        defer { release.finish() }
        let check = ReadinessCheck(timeoutMs: 1, allowsPrivate: false) { _ in }
        let reason = await check.run { _ in
            await Task { for await _ in held {} }.value
            return nil
        }
        #expect(reason?.hasPrefix("no response within") == true)
    }
}

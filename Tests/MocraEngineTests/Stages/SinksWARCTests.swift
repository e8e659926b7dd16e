// Tests writing WARC files: their records, recovery from torn writes, and when pages count as done.
import Foundation
import Glibc
import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraModel
@testable import MocraSinks

@Suite("Sinks: archives", .timeLimit(.minutes(5)))
struct SinksWARCTests {
    private func page(_ number: Int, body: String? = nil) -> ArchivedPage {
        var page = ArchivedPage(
            url: "http://a.test/\(number)", date: WallClockInstant(milliseconds: 1_790_000_000_000),
            request: Array("GET /\(number) HTTP/1.1\r\n\r\n".utf8),
            responseHead: Array("HTTP/1.1 200 OK\r\nContent-Type: text/html; charset=utf-8\r\n\r\n".utf8),
            body: Array((body ?? String(repeating: "page \(number) ", count: 99)).utf8))
        page.facts = [("mocra-node", "page")]
        return page
    }

    private func records(_ path: String) throws(WARCError) -> [WARCRecord] {
        var reader = try WARCReader(path: path)
        var records: [WARCRecord] = []
        while let entry = try reader.next() { records.append(entry.record) }
        return records
    }

    private func lines(_ path: String) throws -> [String] {
        try readText(path).split(separator: "\n").map(String.init)
    }

    @Test(arguments: ["a.warc", "a.warc.gz"]) func `a repeated body is archived as a revisit record`(
        name: String
    )
        throws
    {
        let directory = try TemporaryDirectory()
        let path = directory.file(name)
        var files = try WARCFiles(path: path, appending: false, .init())
        let body = String(repeating: "same ", count: 200)
        let encoder = ArchiveEncoder(isCompressed: name.hasSuffix(".gz"))
        // The second copy is encoded before the first is appended, and the third afterwards.
        for encoded in [1, 2].map({ encoder.encode(page($0, body: body)) }) {
            try files.append(encoded, from: encoder)
        }
        for page in [page(3, body: body), page(4, body: "short"), page(5, body: "short")] {
            try files.append(encoder.encode(page), from: encoder)
        }
        try files.close()
        let found = try records(path)
        let answers = found.filter { $0.kind == .response || $0.kind == .revisit }
        #expect(answers.map(\.kind) == [.response, .revisit, .revisit, .response, .response])
        #expect(found.map(\.kind).prefix(4) == [.warcinfo, .response, .request, .metadata])
        for answer in answers[1...2] {
            #expect(answer.field("WARC-Refers-To") == answers[0].field("WARC-Record-ID"))
            #expect(answer.field("WARC-Refers-To-Target-URI") == "http://a.test/1")
            #expect(answer.field("WARC-Payload-Digest") == answers[0].field("WARC-Payload-Digest"))
            #expect(HTTPHead.read(slice: answer.block)?.status == 200)
        }
        let index = try lines(directory.file("a.cdxj"))
        #expect(index.count == 5 && index == index.sorted())
        #expect(index[0].hasPrefix("test,a)/1 20260921"))
    }

    /// Simulates crashes that leave a partial last write and an incomplete index.
    @Test(arguments: ["a.warc", "a.warc.gz"], [nil, 20_000])
    func `a WARC archive resumed after a crash loses only its partly written last record`(
        name: String, rotateBytes: Int?
    ) throws {
        var random = SeededRandom(seed: 3)
        let directory = try TemporaryDirectory()
        let path = directory.file(name)
        var written = 0
        for life in 0..<20 {
            var files = try WARCSeries(
                OutputFiles(path: path, format: "warc", rotateBytes: rotateBytes, appending: life > 0),
                .init())
            if life > 0 { try files.resume(at: FileEnd(number: files.files.firstNumber(), length: 0)) }
            let encoder = ArchiveEncoder(isCompressed: name.hasSuffix(".gz"))
            for _ in 0..<Int.random(in: 0...9, using: &random) {
                try files.append(encoder.encode(page(written)), from: encoder)
                written += 1
            }
            let committed = DispatchSemaphore(value: 0)
            try files.startCommit(isDurable: true) { _ in committed.signal() }
            committed.wait()
            if life == 19 { try files.close(hasFailed: false) }
            let last = try #require(
                try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted()
                    .last { $0.contains(".warc") })
            if life < 19 {
                let torn = Array(
                    page(99).body.shuffled(using: &random)[..<Int.random(in: 1...400, using: &random)])
                let whole = try readBytes(directory.file(last))
                let begun = Array(whole.prefix(Int.random(in: 3...99, using: &random)))
                try directory.write(last, whole + (Bool.random(using: &random) ? torn : begun))
                let index = directory.file(last.prefix { $0 != "." } + ".cdxj")
                if Bool.random(using: &random) {
                    let bytes = try readBytes(index)
                    _ = unsafe truncate(index, Int.random(in: 0...bytes.count, using: &random))
                }
            }
        }
        let names = try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted()
        let archives = names.filter { $0.contains(".warc") }
        #expect(rotateBytes == nil ? archives == [name] : archives.count > 2)
        var urls: [String] = []
        for archive in archives {
            let found = try records(directory.file(archive)).filter { $0.kind == .response }.compactMap(\.url)
            urls += found
            let index = try lines(directory.file(archive.prefix { $0 != "." } + ".cdxj"))
            #expect(index.count == found.count, "\(archive)")
            for line in index {
                let offset = try #require(
                    Int(line.components(separatedBy: "\"offset\":\"")[1].prefix { $0 != "\"" }))
                var reader = try WARCReader(path: directory.file(archive), from: offset)
                let record = try #require(try reader.next()?.record)
                #expect(line.contains("\"url\":\"\(try #require(record.url))\""))
            }
        }
        #expect(urls == (0..<written).map { "http://a.test/\($0)" })
    }

    @Test func `a repeated body is archived in full if the WARC writer no longer remembers the original`() {
        let encoder = ArchiveEncoder(isCompressed: false)
        let first = encoder.confirm(encoder.encode(page(1)))
        let second = encoder.encode(page(1))
        #expect(second.refersTo != nil && second.refersTo == first.original?.id)
        encoder.forgetBodies()
        #expect(encoder.confirm(second).refersTo == nil)
    }

    @Test func `a body with the same bytes but another Content-Encoding is not archived as a WARC revisit`() {
        let encoder = ArchiveEncoder(isCompressed: false)
        _ = encoder.confirm(encoder.encode(page(1)))
        var encoded = page(1)
        encoded.coding = "gzip"
        #expect(encoder.encode(encoded).refersTo == nil)
    }

    @Test func `a WARC archive keeps pages in order, and closing it writes the pending ones`() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("a.warc.gz")
        let sink = try WARCSink(path: path)
        for number in 0..<200 {
            let body = String(repeating: "\(number) ", count: number % 7 == 0 ? 50_000 : 10)
            _ = sink.add(page(number, body: body))
        }
        try await sink.close()
        let urls = try records(path).filter { $0.kind == .response }.compactMap(\.url)
        #expect(urls == (0..<200).map { "http://a.test/\($0)" })
    }

    @Test(arguments: [16, 700, 1 << 20]) func `a CDXJ index is sorted correctly with any sort buffer size`(
        runBytes: Int
    ) throws {
        var random = SeededRandom(seed: 5)
        let directory = try TemporaryDirectory()
        let unsorted = (0..<500).map { _ in
            String(
                repeating: "\(Int.random(in: 0..<99, using: &random))",
                count: .random(in: 1...40, using: &random))
        }
        let path = try directory.write("a.cdxj", unsorted.joined(separator: "\n"))
        try LineSorter(runBytes: runBytes).sort(path)
        #expect(try lines(path) == unsorted.sorted())
        #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path) == ["a.cdxj"])
    }

    @Test
    func `appending WARC records to a file that is not an archive fails and leaves it unchanged`() throws {
        let directory = try TemporaryDirectory()
        let path = try directory.write("a.warc.gz", "something else")
        #expect(throws: SinkError.self) { _ = try WARCFiles(path: path, appending: true, .init()) }
        #expect(try readText(path) == "something else")
    }

    // MARK: In a crawl

    private func crawl(
        _ site: FakeSite, _ sinks: [any Sink], _ change: (inout EngineConfiguration) -> Void = { _ in }
    ) async throws -> RunSummary {
        let engine = try Engine(configuration: quickConfiguration(change))
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        for sink in sinks { try engine.add(sink) }
        return try await engine.crawl(downloader: FakeDownloader(site, lanes: 2))
    }

    @Test func `replaying a crawl's WARC archive gives the same items as the crawl`() async throws {
        let site = FakeSite([
            "http://a.test/robots.txt": .text("User-agent: *\nDisallow: /no"),
            "http://a.test/": .page(["/1", "/2", "/gone", "/old", "/no", "/busy", "/quiet"], title: "one"),
            "http://a.test/1": .page(["/deep"], title: String(repeating: "same", count: 200)),
            "http://a.test/2": .page(["/deep"], title: String(repeating: "same", count: 200)),
            "http://a.test/old": .redirect(301, "/new"), "http://a.test/new": .page([], title: "new"),
            "http://a.test/deep": .text("plain"),
            "http://a.test/quiet": FakeAnswer(
                headers: [HeaderField("Content-Type", "text/html"), HeaderField("X-Robots-Tag", "noindex")]),
        ])
        site.set("http://a.test/busy", .status(503), .page([], title: "busy"))
        let directory = try TemporaryDirectory()
        let items = KeepingSink()
        let path = directory.file("a.warc.gz")
        let summary = try await crawl(site, [items, try WARCSink(path: path)])
        let again = KeepingSink()
        let replay = try ArchiveReplay(SiteModule(starts: []))
        let result = try await replay.run([path], to: [again])
        #expect(again.lines.sorted() == items.lines.sorted())
        #expect(items.lines.count > 6 && result.items == summary.items && result.missing == 0)
        var concurrent = replay
        concurrent.isConcurrent = true
        let third = KeepingSink()
        #expect(try await concurrent.run([path], to: [third]) == result && third.lines == again.lines)
        let types = try records(path).compactMap { $0.field("WARC-Identified-Payload-Type") }
        #expect(Set(types) == ["text/html", "text/plain"])
        let kinds = try records(path).map(\.kind)
        #expect(kinds.count { $0 == .revisit } == 1)
        // Every response is archived, including robots.txt and the one that caused a retry.
        #expect(kinds.count { $0 == .request } == site.visits.count)
    }

    @Test func `a failed write to the WARC archive ends the run before any item is output`() async throws {
        let site = FakeSite(["http://a.test/": .page(["/1"])])
        let directory = try TemporaryDirectory()
        let path = directory.file("a.warc.gz")
        #expect(unsafe symlink("/dev/full", path) == 0)
        let sink = try WARCSink(path: path)
        let items = KeepingSink()
        await #expect(throws: EngineError.sink(.diskFull(path: path))) {
            _ = try await crawl(site, [items, sink]) { $0.politeness.robots = .ignore }
        }
        #expect(items.lines.isEmpty)
    }
}

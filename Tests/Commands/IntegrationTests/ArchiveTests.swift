// Archives real documentation, checks the archive with other tools, and replays it.
import Foundation
import TestSupport
import Testing

/// The output of support/read_archive.py, which fails on a wrong digest.
struct ArchiveReading: Decodable {
    struct Record: Decodable {
        var type: String
        var url: String?
        var id: String?
        var refersTo: String?
        var concurrentTo: String?
        var digest: String?
        var status: String?
        var head: String?
        var bytes: Int
    }

    var records: [Record]
    var index: [String]

    var answers: [Record] { records.filter { $0.type == "response" || $0.type == "revisit" } }

    /// Reads archives with warcio, FastWARC and cdxj-indexer.
    static func read(_ paths: [String]) async throws -> ArchiveReading {
        let python = TestData.packageRoot + "/.build/python/bin/python3"
        let script = TestData.packageRoot + "/Tests/Commands/IntegrationTests/support/read_archive.py"
        guard FileManager.default.isExecutableFile(atPath: python) else {
            throw TestSupportError("\(python) is missing: run scripts/bootstrap --test")
        }
        let result = try await run(python, [script] + paths, withinMs: 300_000)
        guard result.exitCode == 0 else { throw TestSupportError("\(script): \(result.standardError)") }
        return try JSONDecoder().decode(ArchiveReading.self, from: Data(result.standardOutput.utf8))
    }
}

@Suite("A web archive", .serialized, .sharesMachine)
struct ArchiveTests {
    private static let folder = "/usr/share/doc/sqlite3"

    private func lines(_ path: String) throws -> [String] {
        try readText(path).split(separator: "\n").map(String.init).sorted()
    }

    @Test(
        "other tools can read a crawl's WARC archive, and replaying it gives the same items",
        arguments: TestSize.first(1, of: ["1MB", nil] as [String?]))
    func documentation(rotate: String?) async throws {
        // With gzip, the stored bodies differ from the bytes on the wire.
        let nginx = try await onThread { try NginxServer([NginxSite(.folder(Self.folder), gzip: true)]) }
        let directory = try TemporaryDirectory()
        let (items, archive) = (directory.file("items.jsonl"), directory.file("pages.warc.gz"))
        let rotates = rotate.map { ["--rotate", $0] } ?? []
        let crawl = try await Mocra.run(
            [
                "crawl", nginx.url() + "/index.html", "-o", items, "-o", archive, "--allow-private",
                "--delay",
                "0", "--concurrency", "8", "--quiet", "--select", "h1=css:h1::text",
            ] + rotates, withinMs: 300_000)
        expectEnded(crawl, ExitCode.done)
        let files = try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted()
        let archives = files.filter { $0.hasSuffix(".warc.gz") }.map(directory.file)
        let itemFiles = files.filter { $0.hasSuffix(".jsonl") }.map(directory.file)
        #expect(rotate == nil ? archives == [archive] : archives.count > 3 && itemFiles.count == 1)

        let reading = try await ArchiveReading.read(archives)
        try check(reading, nginx)
        let index = try files.filter { $0.hasSuffix(".cdxj") }.flatMap { try lines(directory.file($0)) }
        #expect(index.sorted() == reading.index.sorted())

        let again = directory.file("again.jsonl")
        let replay = try await Mocra.run(
            ["replay"] + archives.flatMap { ["--warc", $0] } + ["-o", again, "--select", "h1=css:h1::text"],
            withinMs: 300_000)
        expectEnded(replay, ExitCode.done)
        let wanted = try itemFiles.flatMap(lines).sorted()
        #expect(wanted.count > 400)
        #expect(try lines(again) == wanted)
    }

    /// The archive has every request that the server logged, and each page equals its file.
    private func check(_ reading: ArchiveReading, _ nginx: NginxServer) throws {
        let log = try nginx.accessLog()
        #expect(reading.answers.compactMap(\.url).sorted() == log.map { nginx.url() + $0.target }.sorted())
        #expect(reading.records.count { $0.type == "request" } == log.count)
        let ids = Set(reading.records.compactMap(\.id))
        #expect(ids.count == reading.records.count)
        #expect(reading.records.compactMap(\.concurrentTo).allSatisfy(ids.contains))
        #expect(reading.records.compactMap(\.refersTo).allSatisfy(ids.contains))
        var compared = 0
        for answer in reading.answers where answer.type == "response" && answer.status == "200" {
            let url = try #require(answer.url)
            let path = String(url.dropFirst(nginx.url().count)).removingPercentEncoding ?? ""
            let file = Self.folder + (path.prefix { $0 != "?" })
            guard !file.hasSuffix("/") else { continue }
            #expect(answer.bytes == (try readBytes(file)).count, "\(url)")
            compared += 1
            #expect(answer.head?.contains("\nContent-Encoding:") == false)
        }
        #expect(compared > 400)
        #expect(reading.answers.contains { $0.head?.contains("X-Crawler-Content-Encoding: gzip") ?? false })
    }

    @Test("an archive written by wget can be replayed")
    func wget() async throws {
        guard FileManager.default.isExecutableFile(atPath: "/usr/bin/wget") else {
            throw TestSupportError("wget is missing: run scripts/bootstrap --test")
        }
        let nginx = try await onThread { try NginxServer([NginxSite(.folder(Self.folder), gzip: true)]) }
        let directory = try TemporaryDirectory()
        let fetched = try await run(
            "/usr/bin/wget",
            [
                "-q", "--warc-file=" + directory.file("w"), "--header=Accept-Encoding: gzip", "-O",
                directory.file("page"), nginx.url() + "/index.html", nginx.url() + "/about.html",
            ])
        #expect(fetched.exitCode == 0, "\(fetched.standardError)")
        let replay = try await Mocra.run(["replay", "--warc", directory.file("w.warc.gz"), "--quiet"])
        expectEnded(replay, ExitCode.done)
        let items = try Mocra.items(replay.standardOutput)
        #expect(items.map(\.title) == ["SQLite Home Page", "About SQLite"])
        #expect(items.allSatisfy { $0.links ?? 0 > 10 })
    }
}

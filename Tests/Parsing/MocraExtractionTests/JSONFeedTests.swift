import MocraFastPath
import TestSupport
import Testing

@testable import MocraExtraction

@Suite("JSON Feed")
struct JSONFeedTests {
    private static let version = #""version":"https:\/\/jsonfeed.org\/version\/1.1""#
    private static let items =
        #""items":[{"author":{"url":"/no"},"title":"\"],{\\","url":"\/\u00e9"},0,"#
        + #"{"attachments":[{"mime_type":"audio/mpeg","url":"/b"}],"tags":["url","/no"]}]"#

    private func read(_ text: String, as type: String? = nil) throws -> ([String], SitemapReport) {
        let bytes = Array(text.utf8)
        let isFeed = JSONFeed.isFeed(bytes.span, declaredAs: type.flatMap(ContentType.parse))
        var parser = SitemapParser(isJSONFeed: isFeed)
        var urls: [String] = []
        let take = { (entry: SitemapEntry) in urls += [entry.location] + entry.files.map(\.location) }
        try parser.feed(bytes.span, take)
        let report = try parser.finish(take)
        return (urls.filter { !$0.isEmpty }, report)
    }

    @Test(arguments: ["{\(version),\(items)}", " {\(items),\n\(version)}"])
    func `its keys may have any order`(text: String) throws {
        let (urls, report) = try read(text)
        #expect(urls == ["/é", "/b"])
        #expect(report == SitemapReport(format: .json, entries: 2, skipped: 1))
    }

    @Test func `a cut feed is known by its media type, and keeps its whole entries`() throws {
        let (urls, report) = try read("{" + Self.items.dropLast(9), as: "application/feed+json")
        #expect(urls == ["/é"])
        #expect(report.isTruncated)
    }

    @Test func `other JSON is no feed, although it quotes one`() throws {
        #expect(try read("{\"example\":{\(Self.version)},\(Self.items)}").0 == [])
    }

    @Test func `an entry has no more files than one of RSS`() throws {
        let files = Array(repeating: #"{"url":"/a"}"#, count: 1_200).joined(separator: ",")
        #expect(try read("{\(Self.version),\"items\":[{\"attachments\":[\(files)]}]}").0.count == 1_000)
    }

    @Test func `mutated feeds are read without a crash`() throws {
        var random = SeededRandom(seed: 3)
        let alphabet = Array("{}[],:\"\\ ".utf8)
        for _ in 0..<2_000 {
            var bytes = Array("{\(Self.version),\(Self.items)}".utf8)
            for _ in 0..<4 {
                bytes[Int.random(in: 1..<bytes.count, using: &random)] =
                    alphabet.randomElement(using: &random) ?? 0
            }
            #expect(
                try read(String(decoding: bytes, as: UTF8.self), as: "application/feed+json").0.count <= 4)
        }
    }
}

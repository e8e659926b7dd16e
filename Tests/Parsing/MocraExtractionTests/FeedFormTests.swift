import MocraFastPath
import Testing

@testable import MocraExtraction

@Suite("Forms of feeds and types")
struct FeedFormTests {
    private static let feeds: [(String, [String])] = [
        (
            "<feed xml:base='/blog/'><entry xml:base='2026/'><link xml:base='01/' href='a'/></entry>"
                + "<entry><link rel='http://www.iana.org/assignments/relation/alternate' href='b'/></entry>"
                + "<entry><id>https://h.test/c</id></entry><entry><id>urn:x:1</id></entry></feed>",
            ["/blog/2026/01/a", "/blog/b", "/c"]
        ),
        (
            "<rss><item><atom:link href='/x'/><link>/a</link></item><item><atom:link href='/b'/></item>"
                + "<item><guid>4de55c72</guid><media:content url='/c.mp3'/></item></rss>",
            ["/a", "/b", "/c.mp3"]
        ),
        (
            "<rdf:RDF><rss:item><rss:link>/a</rss:link></rss:item>"
                + "<item rdf:about='https://h.test/b'/></rdf:RDF>",
            ["/a", "/b"]
        ),
        ("<!DOCTYPE rss [<!-- it's -->]><rss><item><link>feed:https://h.test/a</link></item></rss>", ["/a"]),
        ("Warning: line 3<?xml version='1.0'?><rss><item><link>/a</link></item></rss>", ["/a"]),
        (
            "<opml><outline description=\"<a href=\"x\">y</a>\" xmlUrl=\"https://h.test/a\"/></opml>", ["/a"]
        ),
        (
            "<urlset><url><loc>/a</loc><i:image><i:loc>/a.png</i:loc></i:image></url></urlset>",
            ["/a", "/a.png"]
        ),
        (
            #"{"version":"https:\/\/jsonfeed.org\/version\/1.1","items":[{"id":"1","url":"/a"},"#
                + #"{"id":"2","attachments":[{"url":"/b.mp3"}]},{"id":"3"}]}"#, ["/a", "/b.mp3"]
        ),
        ("# By <a@h.test>\nhttps://h.test/a", ["/a"]),
        (
            "<rss><item><guid>p/a</guid></item><item><link href=''>/b</link></item></rss>",
            ["/feeds/p/a", "/b"]
        ),
        (#"{"home":"https://jsonfeed.org","items":[{"url":"/a"}]}"#, []),
        ("<config><feed><entry><link href='/a'/></entry></feed></config>", []),
    ]

    @Test("an entry's URL is found in its common forms, however the file arrives", arguments: feeds)
    func entries(text: String, paths: [String]) throws {
        let (home, bytes) = (try WebURL("https://h.test/feeds/all"), Array(text.utf8))
        let read = ReadSitemap(bytes)
        let urls = read.entries.flatMap { entry in
            ([entry.location] + entry.files.map(\.location)).compactMap { entry.resolve($0, in: home)?.href }
        }
        #expect(urls == paths.map { "https://h.test" + $0 })
        #expect(ReadSitemap(bytes, pieces: bytes.map { _ in 1 }) == read)
        for length in bytes.indices { #expect(ReadSitemap(Array(bytes[..<length])).error == nil) }
    }

    @Test(
        "the last valid type counts, with the charset of an equal one",
        arguments: [
            ("text/plain, text/html", "text/html", nil),
            ("text/html;charset=gbk, text/html", "text/html", "gbk"),
            ("text/plain;charset=gbk, text/html", "text/html", nil), ("text/html, */*, ", "text/html", nil),
            ("text/html, text/plain", "text/html", nil),
            ("text/html;x=\", text/plain", "text/html", nil),
        ] as [(String, String, String?)])
    func severalTypes(list: String, essence: String, charset: String?) {
        #expect(
            ContentType.parse(ContentType.field(among: list))
                == ContentType(essence: essence, charset: charset))
    }
}

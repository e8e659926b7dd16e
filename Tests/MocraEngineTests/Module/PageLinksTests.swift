import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraExtraction

@Suite struct PageLinksTests {
    private static let bases = [
        "http://a.test/", "https://a.test/x/y/z.html", "http://a.test:81/x/?q=/1/#top", "http://a.test//x//",
        "http://user:secret@a.test/%7e/x?", "https://[::1]/a/b",
    ]
    private static let pieces = [
        "/", "/", "../", "../", "./", ".", "..", "a", "page.html", "#", "?", "%2e", "%7e", ":", " ", "\\",
        "@",
        "é", "http://a.test", "https://a.test/", "http://a.test:81", "https://[::1]", "\t",
    ]

    private func links(_ text: [UInt8], base: WebURL) -> PageLinks {
        // Every other reference is followed by enough bytes for the vector code.
        let padding = [UInt8](repeating: UInt8(ascii: "p"), count: text.count % 2 * 20)
        let links = PageLinks(base: base, arena: text + padding)
        _ = links.append(text.indices, kind: .a, nofollow: false)
        return links
    }

    /// Returns whether the reference was plain.
    private func compareWithParser(_ text: [UInt8], base: WebURL) -> Bool {
        let links = links(text, base: base)
        let expected = try? WebURL(utf8: text.span, base: base)
        let name: Comment = "\(String(decoding: text, as: UTF8.self)) on \(base)"
        #expect(links.map(\.url) == (expected.map { [$0] } ?? []), name)
        let plain = links.plainURLs().bytes
        guard let expected, !plain.isEmpty else { return false }
        let canonical = expected.withoutCredentials.canonicalized()
        #expect(
            (try? WebURL(utf8: plain.span)) == canonical && plain == Array(canonical.href.utf8)
                && expected.host == base.host, name)
        #expect(links.target(at: 0).withoutCredentials.canonicalized() == canonical, name)
        return true
    }

    @Test(arguments: bases)
    func `a link's fingerprint from the fast path equals the fingerprint of its fully parsed URL`(
        base: String
    ) throws {
        let base = try WebURL(base)
        var random = RandomSource(seed: 23)
        var plain = 0
        for _ in 0..<3_000 {
            let text = (0..<random.next() % 6).map { _ in Self.pieces[Int(random.next() % 23)] }.joined()
            if compareWithParser(Array(text.utf8), base: base) { plain += 1 }
        }
        for byte in UInt8.min...UInt8.max {
            for text in [[0x61, byte, 0x62], [0x61, byte]] { _ = compareWithParser(text, base: base) }
        }
        for count in 10..<20 {
            #expect(
                !compareWithParser(Array((String(repeating: "a", count: count) + "/../b").utf8), base: base))
        }
        #expect(plain > 500)
    }

    @Test(arguments: ["a.html", "../../b/c.html#x(y)", "/d", "#top", "", "./e", "https://a.test/f"])
    func `common forms of href are fingerprinted by the fast path, without full URL parsing`(text: String)
        throws
    {
        #expect(compareWithParser(Array(text.utf8), base: try WebURL("https://a.test/x/y/z.html")))
    }

    @Test func `a page's links to itself are marked as duplicates after the first`() throws {
        let html =
            ##"<a href="#a"></a><a href="b.html"></a><a href="#c"></a><a href=""></a><a href="?q"></a>"##
        let bytes = Array(html.utf8)
        let links = unsafe HTMLExtractor.scan(
            bytes.span.bytes, documentURL: try WebURL("http://a.test/x"), charset: nil, isXML: false
        ).links
        #expect(links.indices.map(links.isRepeat) == [false, false, true, true, false])
        #expect(links.plainURLs().bytes == Array("http://a.test/xhttp://a.test/b.html".utf8))
        #expect(links.leavesBase && links[2].url.href == "http://a.test/x#c")
    }

    @Test func `a link is no duplicate of one that was filtered out`() throws {
        let html =
            ##"<a href="#a" rel=nofollow></a><a href="b.html" rel=nofollow></a>"##
            + ##"<a href="?p" rel=nofollow></a><a href="#c"></a><a href="?q"></a><a href="#d"></a>"##
        let bytes = Array(html.utf8)
        let all = unsafe HTMLExtractor.scan(
            bytes.span.bytes, documentURL: try WebURL("http://a.test/x"), charset: nil, isXML: false
        ).links
        let links = all.filtered { !$0 }
        #expect(Array(links) == Array(all).filter { !$0.nofollow })
        #expect(links.indices.map(links.isRepeat) == [false, false, true])
        #expect(links.plainURLs().bytes == Array("http://a.test/x".utf8))
        #expect(!links.leavesBase)
        #expect(links.resolved.map(\.href) == ["http://a.test/x?q"])
        #expect(all.filtered { _ in true } === all)
    }

    @Test func `the fast link resolver and the URL parser agree on any number of ../ segments`() throws {
        let base = try WebURL("http://a.test/" + String(repeating: "d/", count: 14) + "page")
        for count in 0..<18 {
            let text = Array((String(repeating: "../", count: count) + "x").utf8)
            #expect(compareWithParser(text, base: base) == (count < 12))
        }
    }

    @Test
    func `a relative link is dropped if the credentials in its base URL make it exceed the length limit`()
        throws
    {
        let base = try WebURL("http://\(String(repeating: "u", count: 65_400))@a.test/")
        #expect(links([UInt8](repeating: 0x61, count: 300), base: base).isEmpty)
    }

    @Test func `the seen-URL cache keeps its entries as it grows, and remembers each URL's lowest depth`() {
        var cache = SeenCache(bytesMax: 1 << 20)
        let identities = (0..<5_000).map { URLFingerprint(Array("\($0)".utf8).span) }
        #expect(identities.allSatisfy { cache.record($0, depth: 7) == nil })
        #expect(identities.count { cache.record($0, depth: 9) == 7 } > 4_750)
        let deep = URLFingerprint(high: 0, low: 0)
        #expect([300, 400, 3, 5].map { cache.record(deep, depth: $0) } == [nil, .max, .max, 3])
    }
}

import MocraFastPath
import Testing

@testable import MocraExtraction

@Suite struct URLGlobTests {
    @Test(arguments: [
        ("/docs/**", "/docs /docs/ /docs/a/b /docs?x=1", "/docsy /blog/docs/a"),
        ("/shop/*/list", "/shop/a/list /shop/a/list?p=/2", "/shop/a/b/list /shop/a/lists"),
        ("/a/**/z", "/a/z /a/b/c/z", "/az /a/bz /a/b?to=/z"),
        ("*.{pdf,zip}", "/a.pdf /b/c.zip?v=1", "/a.pdfx /apdf /get?f=a.pdf"),
        ("print/*", "/print/a /b/print/a", "/reprint/a /print/a/b"),
        ("*/docs/*", "/docs/a /en/v2/docs/a", "/mydocs/a /docs/a/b"),
        ("**/list", "/list /a/b/list", "/playlist"),
        ("*?sort=*", "/?sort=a /a/b?sort=a&c=/", "/a/sort=a"),
        ("?*print=1*", "/a/b?x=1&print=1", "/print=1"),
        ("/c++ (new)/*", "/c++%20(new)/a", "/cc%20new/a"),
        ("/v[0-9]/**", "/v1/a /v9", "/v10/a /vx/a"), ("/v[12-]/*", "/v1/a /v2/a /v-/a", "/v3/a"),
        ("/a[!0-9a-c]b", "/axb", "/a1b /abb /a/b"), ("?page=[2-4]", "/a?page=3", "/a?page=1"),
        ("?*filter[color]=*", "/a?filter[color]=red", "/a?filterc=red"),
        ("?ids[0]=*&ids[]=[ab]", "/?ids[0]=1&ids[]=a", "/?ids0=1&ids[]=a"),
        ("*filter[color]*", "/filter[color]", "/filter"), ("/[user-id]/*", "/[user-id]/a", "/u/a"),
        ("/pages/[...slug].js", "/pages/[...slug].js", "/pages/slug.js"),
        ("ww[a-z].example.org/**", "/a", ""),
        ("/über/*", "/%C3%BCber/a", "/uber/a"),
        ("*.Example.org/news/**", "/news/a", "/old/news/a"),
        ("https://*.example.org", "/ /a", ""),
        ("*://www.example.org/*", "/a", "/a/b"),
        ("http://www.example.org/**", "", "/a"),
        ("example.org/**", "", "/a /example.org/a"),
    ])
    func `a pattern with wildcards matches the URLs that it describes`(
        glob: String, matching: String, others: String
    ) throws {
        let patterns = URLPatterns([try TextPattern(try URLGlob.expression(for: glob))])
        for path in matching.split(separator: " ") {
            #expect(patterns.match(try WebURL("https://www.example.org\(path)")), "\(path)")
        }
        for path in others.split(separator: " ") {
            #expect(!patterns.match(try WebURL("https://www.example.org\(path)")), "\(path)")
        }
    }

    @Test func `the brackets of an IPv6 host stand for themselves`() throws {
        let patterns = URLPatterns([try TextPattern(try URLGlob.expression(for: "http://[::1]:81/v[0-9]"))])
        #expect(patterns.match(try WebURL("http://[::1]:81/v2")))
    }

    @Test(arguments: ["", "^/docs/", "/docs/.*", #"\.pdf"#, "/a{b", "/a#b"])
    func `a regular expression or a malformed pattern is refused`(glob: String) {
        #expect(throws: URLGlob.Fault.self) { try URLGlob.expression(for: glob) }
    }

    @Test func `any text is refused or gives a valid expression, and gets a valid right form`() throws {
        let pieces: [String] = "* ** / { } , ? . : // a é ( ) [ ] | + ^ \\ http [a [! - 0-9] ="
            .split(separator: " ").map(String.init)
        var state: UInt64 = 7
        func next(_ bound: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % bound
        }
        for _ in 0..<3_000 {
            let text: String = (0...next(8)).map { _ in pieces[next(pieces.count)] }.joined()
            if let expression = try? URLGlob.expression(for: text) {
                #expect(URLPatternMistake.fault(of: expression) == nil, "\(text)")
            }
            if case .anchored(let form)? = URLPatternMistake("^" + text) {
                #expect(try TextPattern(form).mayMatchURL, "\(text)")
            }
        }
    }

    @Test(arguments: [
        ("^/de/", URLPatternMistake?.some(.anchored(rightForm: "^https?://[^/]+/de/"))),
        ("^/a|^/b[^/]", .anchored(rightForm: "^https?://[^/]+/a|^https?://[^/]+/b[^/]")),
        ("^(de|fr)/", .anchored(rightForm: "^https?://[^/]+/(de|fr)/")),
        (#"^www\.a\.org/"#, .anchored(rightForm: #"^https?://www\.a\.org/"#)),
        ("/shop/*/list", .wildcard), ("*.pdf", .wildcard), ("/report*.pdf", .wildcard), ("-/de/", .signed),
        ("^(file|ftp|mailto):", nil), ("^https://a/", nil), ("^.*/de/", nil), ("/a/.*/b", nil),
        (#"/\d*/[^/]*/a"#, nil), ("-print$", nil), (#"^https?://[^/]+/\*"#, nil),
    ])
    func `a mistaken regular expression is told from a sound one`(text: String, mistake: URLPatternMistake?) {
        #expect(URLPatternMistake(text) == mistake)
    }
}

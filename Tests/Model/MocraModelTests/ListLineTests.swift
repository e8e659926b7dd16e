import MocraFastPath
import TestSupport
import Testing

@testable import MocraModel

@Suite("Lines of lists and cookie files")
struct ListLineTests {
    /// The inputs of a table in which `@` stands for a site.
    private func inputs(_ text: String) -> [ListInput] {
        inputs(Array(text.replacing("@", with: "http://a.test/").utf8))
    }

    private func inputs(_ bytes: [UInt8]) -> [ListInput] {
        var parser = SeedParser(bytes, name: "a", column: nil)
        var inputs: [ListInput] = []
        while parser.remainingCount > 0 {
            if let input = parser.parseInput() { inputs.append(input) }
        }
        return inputs
    }

    @Test(arguments: [
        ("c\turl\n\"Sun\t@1\ncar\t@2\n24\"\t@3\n", "/1 /2 /3"), ("url\tc\n@1\t\"Sun\n@2\t24\"\n", "/1 /2"),
        ("c|url\n\"Sun|@1\n24\"|@2\n", "/1 /2"), ("c\turl\n\"Sun\t\ncar\t@2\n24\"\t@3\n", "/ /2 /3"),
        ("c\turl\n\"two\nlines\"\t@1\n", "/1"), ("url\tc\n@1\t\"see\n@9\"\n@2\tx\n", "/1 /2"),
        ("n\tc\turl\n1\t\"two\nlines\"\t@1\n", "/1"), ("url,c\n@1,\"see\n@9, too\"\n", "/1"),
    ])
    func `a stray quote joins no complete rows, and a real one keeps its lines`(text: String, paths: String) {
        #expect(inputs(text).map(\.url.path).joined(separator: " ") == paths)
    }

    @Test(arguments: [
        ("barn\t@1\n# 1 fan\t@2\n", "/1 /2"), ("c,url\nbarn,@1\n# 1 fan,@2\n", "/1 /2"),
        ("c, url\nbarn, @1\n# 1 fan, @2\n", "/1 /2"), ("c,url\nbarn,@1\n# From the wiki, @2\n", "/1"),
        ("# by,@2\nc,url\nbarn,@1\n", "/1"), ("c\turl\nbarn\t@1\n# see @2\n", "/1"),
        ("from\turl\n@0\t@1\n# @0\t@2\n", "/1"), ("url\tc\n@1\tbarn\n# @2\tcar\n", "/1"),
    ])
    func `a complete row is no comment, and a comment is no row`(text: String, paths: String) {
        #expect(inputs(text).map(\.url.path).joined(separator: " ") == paths)
    }

    @Test(arguments: [
        ("id,url\n1,@1\n# 2,@2\n#3,@3\n4,@4\n", "/1 /4"), ("#1,@1\n2,@2\n,@3\n## 4,@4\n", "/2 /3"),
        ("#;url\n\"1\";@1\n#\"2\";@2\n# gone;@3\n", "/1"), ("id,url\n1,@1\n#N/A,@2\n#NV,@3\n", "/1 /2 /3"),
        ("rank,url\n#1,@1\n#2,@2\n-,@3\n", "/1 /2 /3"),
        ("#1,@1\n#2,@2\n", "/1 /2"), ("id,url\n1,@1\nbarn,@2\n#3,@3\n", "/1 /2 /3"),
    ])
    func `a hash disables a row only in a numbered table`(text: String, paths: String) {
        #expect(inputs(text).map(\.url.path).joined(separator: " ") == paths)
    }

    @Test func `a row of many cells is invalid, and is not split to its end`() {
        let row = "@2" + String(repeating: ",", count: 20_000)
        #expect(inputs("url,c\n@1,x\n\(row)\n@3,y\n").map(\.isValid) == [true, false, true])
        var rows = DelimitedRows(lines: LineCursor(Array(row.utf8)), delimiter: UInt8(ascii: ","))
        #expect(rows.next()?.cells.count == 8_192)
    }

    @Test func `invalid bytes cost a row only in its URL`() throws {
        let text = "url,c\nhttp://a.test/1,caf\u{E9}\nhttp://a.test/\u{E9},x\nhttp://a.test/3,\"x\n\u{E9}\"\n"
        let bytes = text.utf16.map { UInt8($0) }
        let list = try seedList(bytes)
        #expect(list.urls.map(\.path) == ["/1", "/3"])
        #expect(list.warnings == ["line 2: " + SeedList.encodingWarning])
        #expect(list.problems == ["line 3: " + SeedList.unreadableProblem])
        #expect(inputs(bytes).map(\.problem) == ["", SeedList.unreadableProblem, ""])
    }

    @Test func `a domain with an invalid byte is no header`() {
        let bytes = "Firma;Netz\nA;b\u{FC}cher.test\nB;b.test\n".utf16.map { UInt8($0) }
        #expect(inputs(bytes).map(\.problem) == [SeedList.unreadableProblem, ""])
    }

    @Test func `random bookmarks are read alike in any two parts`() {
        let pieces: [String] = [
            "<DL>", "</DL>", "<DT>", "<A HREF=\"", "<A>", "http://a.test/", "\"", ">", "&amp;", "&", "<!--",
            "-->",
            "\n", "é", "<", "javascript:", " ICON=",
        ]
        let head: String = "<!DOCTYPE NETSCAPE-Bookmark-file-1><DL>"
        var state: UInt64 = 11
        func next(_ bound: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % bound
        }
        for _ in 0..<500 {
            let rest: [UInt8] = Array((0...next(60)).map { _ in pieces[next(pieces.count)] }.joined().utf8)
            let found: [[ListInput]] = [0, next(rest.count)].map { cut in
                var parser = XMLSeedParser(Array(head.utf8) + rest[..<cut], isLast: false, column: nil)
                parser.append(Array(rest[cut...]), isLast: true)
                return Array(AnyIterator { parser.parseInput() })
            }
            #expect(found[0] == found[1])
        }
    }

    @Test func `a cookie manager's export keeps each cookie's domain, flags and expiry`() throws {
        let text: String = """
            [{"Host raw": "https://.a.test/app", "Name raw": "sid", "Path raw": "/app", "Content raw": "x%2F",
              "Expires raw": "4000000000", "Send for raw": "true", "HTTP only raw": "true",
              "This domain only raw": "false"},
             {"Host raw": "http://www.b.test/", "Name raw": "n", "Content raw": "1", "Expires raw": "0",
              "Send for raw": "false", "This domain only raw": "true"}]
            """
        let file = CookieImport(try TextFile(Array(text.utf8), name: "a"))
        #expect(
            CookieFile.text(of: file.cookies).split(separator: "\n").dropFirst() == [
                "#HttpOnly_.a.test\tTRUE\t/app\tTRUE\t4000000000\tsid\tx%2F",
                "www.b.test\tFALSE\t/\tFALSE\t0\tn\t1",
            ])
    }

    @Test(arguments: [
        ("\tsid\tabc", "sid=abc"), ("\tsid", "sid="), ("\t0\tsid", "sid="), ("\t\tsid", "sid="),
        ("\t0\tsid\tabc", "sid=abc"), ("\tSession\tsid\tabc", "sid=abc"), ("\tinf\tabc", "inf=abc"),
    ])
    func `a cookie may lack its expiry or its value`(end: String, pair: String) throws {
        let cookies = try CookieFile.cookies(in: "a.test\tFALSE\t/\tFALSE" + end)
        #expect(cookies.map { "\($0.name)=\($0.value)" } == [pair])
    }

    @Test(arguments: [
        ("p.test:80:me:a@b:c%", "http://p.test:80 me a@b:c%"),
        ("socks5://[::1]:9:me:x", "socks5://[::1]:9 me x"),
        ("p.test:80:me@m.test:123", "http://p.test:80 me@m.test 123"),
        ("p.test:80:me:a://b", "http://p.test:80 me a://b"),
        ("me:1234:x@p.test:80", "http://p.test:80 me 1234:x"),
        ("me:a%40b@p.test", "http://p.test:1080 me a@b"),
    ])
    func `a proxy is read as a URL, or as vendors list it`(text: String, expected: String) throws {
        let proxy = try FetchProxy(text)
        #expect("\(proxy) \(proxy.username ?? "") \(proxy.password)" == expected)
    }
}

// Seed lists, cookie files and secrets, as users' tools save them.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraModel

private func textFile(_ text: String, _ name: String = "list.txt") throws -> TextFile {
    try TextFile(Array(text.utf8), name: name)
}

@Suite("Users' text files")
struct TextFilesTests {
    /// `@A` and `@B` stand for two URLs.
    static let layouts = [
        "# seeds\r@A  # home\r\r@B", "URL\n\"@A\"\n@B\n", "@A\tHome\n@B\n", "\t@A\n@B\t\n",
        "url,name\n@A,Home\n@B,About\n", "name;price;link\nx;1,5;@A\n;;\ny;2,5;@B\n",
        "Site audit,,\n,,\nid,Address,note\n1,@A,\"two\nlines, \"\"quoted\"\"\"\n2,@B,\n",
        "sep=;\n@A;x\n@B;y\n", "1,@A\n2,@B\n", "#1,@A\n#2,@B\n", "@A #home\n@B",
        "name,url\n#1 Shop,@A\n# note, x\n#N/A,@B\n", "#,Domain,URL\n1,a.test,@A\n2,b.test,@B",
        "url,n\n@A,\"5 inch\n@B,\"x\"\n",
        "url,n\n@A,1\n\u{FEFF}url,n\n@B,2\n", "名前,リンク\nあ,@A\nい,@B\n",
    ]

    @Test("seed URLs are found in plain, CSV and TSV lists of many layouts", arguments: layouts)
    func seedLayouts(layout: String) throws {
        let (first, second) = ("http://a.test/a", "http://b.test/b")
        let list = try seedList(Array(layout.replacing("@A", with: first).replacing("@B", with: second).utf8))
        #expect(list.urls.map(\.href) == [first, second])
        #expect(list.problems + list.warnings == [])
    }

    @Test("a seed list's bare domains get a scheme, and its ambiguous lines are reported")
    func domainsAndAmbiguousLists() throws {
        let rows: [(name: String, text: String, urls: String, messages: Int)] = [
            ("a", "1,a.test\n2,bücher.test", "https://a.test/ https://xn--bcher-kva.test/", 0),
            ("a", "a.test/x\n127.0.0.1:81", "https://a.test/x http://127.0.0.1:81/", 0),
            ("a", "http://a.test/1,2\nhttp://a.test/", "http://a.test/1,2 http://a.test/", 0),
            ("a", "http://a.test/1,2", "http://a.test/1,2", 1),
            ("a.CSV", "http://a.test/1,2", "http://a.test/1", 0),
            ("a.csv", "url\nhttp://a.test/1,2", "http://a.test/1,2", 0),
            ("a.csv", "htp://b.test/,x\nhttp://a.test/,y", "http://a.test/", 1),
            ("a.csv", "http://a.test/?f=x|y", "http://a.test/?f=x|y", 1),
            ("a.csv", "http://a.test/a;id=1", "http://a.test/a;id=1", 1),
            ("a.csv", "http://a.test/a;Home", "http://a.test/a", 1),
            ("a", "http://a.test/Paris, Texas", "http://a.test/Paris,%20Texas", 1),
            ("a", "http://a.test/?ids=1,2,", "http://a.test/?ids=1,2,", 1),
            ("a", "http://a.test/?q=is http", "http://a.test/?q=is%20http", 0),
            ("a", "url,n\nhttp://a.test/a,b,1\n#http://b.test/,2", "http://a.test/a", 1),
            ("a", "Domain,Page URL\na.test,http://a.test/p", "http://a.test/p", 1),
            ("a", "#,Referrer,URL\n1,http://b.test/,http://a.test/", "http://a.test/", 1),
            ("a", "image,url\nhttp://c.test/i,http://a.test/", "http://a.test/", 1),
            ("a", "from,to\na.test,b.test", "https://a.test/", 1),
            ("a", "My list\na.test\n1.5\nme@b.test\nindex.html", "https://a.test/", 4),
        ]
        for row in rows {
            let list = try seedList(Array(row.text.utf8), name: row.name)
            #expect(list.urls.map(\.href).joined(separator: " ") == row.urls)
            #expect((list.problems + list.warnings).count == row.messages, "\(row.text)")
        }
    }

    @Test("UTF-16 with a mark is decoded, and other encodings and binary files are refused")
    func encodings() throws {
        let little: [UInt8] = "café\r\nb".utf16.flatMap { unit -> [UInt8] in [UInt8(unit), 0] }
        let big: [UInt8] = "café\rb".utf16.flatMap { unit -> [UInt8] in [0, UInt8(unit)] }
        let legacy = "café\nb".utf16.map { UInt8($0) }
        for bytes in [[0xFF, 0xFE] + little, [0xFE, 0xFF] + big] {
            #expect(try TextFile(bytes, name: "a").text == "café\nb")
        }
        let directory = try TemporaryDirectory()
        for bytes in [little, big, legacy] {
            let path = try directory.write("a", bytes)
            #expect(throws: TextFileError.self) { try TextFile(path: path) }
        }
        let commented = try TextFile(path: try directory.write("a", Array("# ".utf8) + legacy))
        #expect(commented.entries.map(\.text) == ["b"])
        #expect(throws: TextFileError.self) { try textFile("PK\u{3}\u{4}\0\0") }
        #expect(try textFile("\u{FEFF}# proxy\r\n#pass word\r\n\r\n").secret() == "#pass word")
    }

    static let cookieExports = [
        "a.test:8080\tFALSE\t/\tFALSE\t0\tsid\t42", "#HttpOnly_a.test\tFALSE\t/\tFALSE\t\tsid\t42\r",
        "a.test   FALSE  /  FALSE  0  sid   42", #"[{"domain":"a.test","name":"sid","value":"42"}]"#,
        #"{"cookies":[{"domain":"a.test","name":"sid","value":"42","path":"/","expires":-1}]}"#,
        ".com\tTRUE\t/\tFALSE\t0\tx\t1\na.test\tFALSE\t/\tFALSE\t0\tsid\t42",
    ]

    @Test("cookies are imported from variants of cookies.txt and from JSON exports", arguments: cookieExports)
    func cookies(text: String) throws {
        let file = CookieImport(try textFile(text))
        #expect(file.cookies.count == 1 && file.problems.count == (text.hasPrefix(".com") ? 1 : 0))
        #expect(CookieFile.text(of: file.cookies).hasSuffix("a.test\tFALSE\t/\tFALSE\t0\tsid\t42\n"))
    }

    @Test("imported cookie domains are normalized, and an invalid one is reported")
    func cookieDomains() throws {
        let domains = [".localhost", "localhost.local", ".127.0.0.1", "::1", "\"a.test\""]
        let file = CookieImport(try textFile(domains.map { "\($0)\tFALSE\t/\tFALSE\t0\ta\tb\n" }.joined()))
        #expect(file.cookies.map(\.domain) == ["localhost", "localhost", "127.0.0.1", "[::1]"])
        #expect(file.problems.count == 1)
    }

    @Test("corrupted seed and cookie files are read without a crash or extra entries")
    func mutatedFiles() throws {
        var random = SeededRandom(seed: 6)
        let alphabet = Array("\"\t\r\n ,;#:@/[=\u{301}\u{FEFF}".utf8)
        for sample in Self.layouts + Self.cookieExports {
            for _ in 0..<40 {
                var bytes = Array(sample.replacing("@", with: "http://a.test/").utf8)
                for _ in 0..<3 {
                    let byte = alphabet[Int.random(in: alphabet.indices, using: &random)]
                    bytes.insert(byte, at: Int.random(in: bytes.indices, using: &random))
                }
                let file = try TextFile(bytes, name: "a.csv")
                #expect(try seedList(bytes, name: "a.csv").urls.count <= file.lines.count)
                let cookies = CookieImport(file).cookies
                #expect(try CookieFile.cookies(in: CookieFile.text(of: cookies)).count == cookies.count)
            }
        }
    }
}

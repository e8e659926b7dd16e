import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraModel

@Suite struct LinkHeaderAndPostbackTests {
    @Test(
        "the rel=next target is read from a Link header",
        arguments: [
            (#"</a>; rel="next""#, "/a"), ("</a>;rel=prev, </b,c>;REL=Next", "/b,c"),
            (#"</a>; title="\"; rel=next, <x>", </b>; rel="up next""#, "/b"),
            (#"</a>; rel=prev; rel=next"#, nil), (#"</a>; rel="nextpage""#, nil), ("</a; rel=next", nil),
        ])
    func linkHeader(field: String, target: String?) {
        #expect(LinkHeader.target(of: "next", in: field) == target)
    }

    @Test(
        "an ASP.NET postback script yields its form fields and action",
        arguments: [
            ("javascript:__doPostBack('a$b','Page$2')", ["a$b", "Page$2"], nil),
            (#"setTimeout('__doPostBack(\'a\',\'\')', 0)"#, ["a", ""], nil),
            (
                #"WebForm_DoPostBackWithOptions(new WebForm_PostBackOptions("a", "", true, "", "b.aspx"))"#,
                ["a", ""], "b.aspx"
            ),
            ("__doPostBack(name, value)", nil, nil),
        ] as [(String, [String]?, String?)])
    func postback(script: String, values: [String]?, action: String?) {
        let postback = Postback(script: script)
        #expect(postback?.fields.compactMap(\.value) == values && postback?.action == action)
    }

    @Test("the Link header, postback and form parsers tolerate random text")
    func randomInputGivesOnlyPartsOfItself() {
        let pieces = [
            "<", ">", ";", ",", "\"", "'", "\\", "rel=next", "é", "\u{301}", " ", "__doPostBack(", ")", "a",
            "1", "%",
        ]
        var random = RandomSource(seed: 45)
        var found = 0
        for _ in 0..<20_000 {
            let text = (0..<random.next() % 16).map { _ in pieces[Int(random.next() % 16)] }.joined()
            if let target = LinkHeader.target(of: "next", in: text) {
                found += 1
                #expect(Array(text.utf8).contains(Array("<\(target)>".utf8)))
            }
            #expect(Postback(script: text)?.fields.count ?? 2 == 2)
            #expect(text[...].formDecoded.unicodeScalars.count <= text.unicodeScalars.count)
            if let work = RequestWork(text: text) { #expect(RequestWork(text: work.text) == work) }
        }
        #expect(found > 0)
    }

    @Test("a request's session and search state is stored with it, separately from its user metadata")
    func workIsStoredWithItsRequestButIsNotMeta() throws {
        var request: Request = "http://shop.test/results"
        request.meta = ["term": "tea"]
        request.work = RequestWork(salt: .max, [.urgent, .holdsSession])
        request.work?.restart =
            Request(try WebURL("http://shop.test/search"), form: ["q": "tea"]).restartBytes
        var writer = RowWriter()
        FrontierRow(node: 0, depth: 0, priority: 0, request: request).write(to: &writer)
        let bytes = writer.bytes
        let read = unsafe try FrontierRow(bytes.span.bytes).request
        #expect(read.work == request.work && read.meta == ["term": "tea"])
        #expect(read.restart?.body == Array("q=tea".utf8))
    }
}

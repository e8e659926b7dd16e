import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct PageLikenessTests {
    private func likeness(_ html: String, at target: String = "/") throws -> PageLikeness {
        let bytes = Array(html.utf8)
        return PageLikeness(bytes.span, at: try WebURL("http://site.test" + target))
    }

    @Test(arguments: [
        ("<p>No /a/b here", "<p>No /c%20d here", PageLikeness.Relation.same),
        ("<a href=/in?to=%2Fa%2Fb>In</a>", "<a href=/in?to=%2Fc%20d>In</a>", .same),
        ("<p>No /a/b here", "<p>No /c d here", .same),
        ("<a href=/a/b>Menu</a>", "<a href=/a/b>Menu</a>", .same),
        ("<script nonce=x>t = 1</script>", "<script nonce=y>t = 2</script>", .same),
        ("<p>Quote 1234567", "<p>Quote 7654321", .apartFromNumbers),
        ("<p>Costs 12", "<p>Costs 13", .different),
        ("<img src=/cat.png>", "<img src=/dog.png>", .different),
        ("<script>name = 'cat'</script>", "<script>name = 'dog'</script>", .different),
    ])
    func `pages are equal apart from an echo, a token or a support number`(
        first: String, second: String, relation: PageLikeness.Relation
    ) throws {
        #expect(try likeness(first, at: "/a/b").relation(to: likeness(second, at: "/c%20d")) == relation)
    }

    @Test func `a long page that differs in a number is another page`() throws {
        let text = String(repeating: "words and more words ", count: 100)
        #expect(try likeness(text + "1234567").relation(to: likeness(text + "7654321")) == .different)
    }

    @Test func `a number that a second response repeats is no support number`() throws {
        let other = try likeness("Part 11111, request 50001")
        let page = try likeness("Part 22222, request 50002")
        #expect(try page.figures(unlike: other, again: likeness("Part 22222, request 50003")) == .long)
        #expect(try page.figures(unlike: other, again: likeness("Part 33333, request 50003")) == .absent)
        let (cheap, dear) = (try likeness("Costs 5, request 50001"), try likeness("Costs 9, request 50002"))
        #expect(try cheap.figures(unlike: dear, again: likeness("Costs 5, request 50003")) == .short)
    }

    @Test func `any markup is read, and its likeness survives storage`() throws {
        let pieces = [
            "<", ">", "<a ", "</a", "<script", "</script", "<style", "<!--", "-->", "href=", "src=", "=",
            "/a", "%",
            "\\", " ", "é", "12345", "word",
        ]
        var random = SeededRandom(seed: 7)
        for _ in 0..<2_000 {
            let html = (0..<Int.random(in: 0..<60, using: &random)).map { _ in
                pieces[Int.random(in: pieces.indices, using: &random)]
            }
            let page = try likeness(html.joined(), at: "/a")
            var writer = RowWriter()
            page.write(to: &writer)
            let bytes = writer.bytes
            var reader = unsafe RowReader(bytes.span.bytes)
            #expect(try PageLikeness(&reader).relation(to: page) == .same)
        }
    }

    @Test func `a host keeps few groups, and its findings longest`() throws {
        var machine = SamePageMachine()
        let missing = try likeness("There is no such page")
        let outline = SamePageMachine.Outline(title: 0, bytes: 100)
        machine.put(SamePageMachine.Group(outline: outline, likeness: missing, finding: .missing))
        for title in 1...100 as ClosedRange<UInt64> {
            let other = SamePageMachine.Outline(title: title, bytes: 100)
            machine.put(SamePageMachine.Group(outline: other, likeness: missing, finding: .real))
        }
        #expect(machine.groups.count == SamePageMachine.groupsMax)
        let bytes = machine.encoded([])
        #expect(
            unsafe try SamePageMachine(bytes.span.bytes, []).group(of: missing, outline)?.finding == .missing)
    }
}

import CMocraHTML
import Testing

@Suite struct ClickTests {
    private static func mayNavigate(_ text: String) -> Bool {
        let bytes: [UInt8] = Array(text.utf8)
        return unsafe mocra_html_may_navigate_on_click(bytes, bytes.count)
    }

    @Test(
        "a handler counts if its own value has location, wherever it lies in the page",
        arguments: [
            ("<b onclick=\"location='/a'\">", true), ("<b onClick='top.location=\"a\"'>", true),
            ("<b onclick=location='a'>", true), ("<b onclick=\"go()\">location", false),
            ("<a href=\"?link=location\">", false), ("<b onclick=\"locatio", false), ("onclick=", false),
        ])
    func handler(markup: String, expected: Bool) {
        for count in 0..<1_100 {
            let before: String = String(repeating: "k", count: count)
            #expect(Self.mayNavigate(before + markup) == expected)
            #expect(
                Self.mayNavigate("k= " + before + markup + String(repeating: " ", count: 600)) == expected)
        }
    }

    @Test("random markup before a handler does not hide it")
    func randomMarkup() {
        let pieces: [String] = ["k=", "=", "k", "lick", " onclick='a' ", "location", "<p>", "      ", "é"]
        var state: UInt64 = 1
        for _ in 0..<500 {
            var text: String = ""
            for _ in 0..<(state >> 40) % 400 + 1 {
                state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                text += pieces[Int(state >> 33) % pieces.count] + " "
            }
            #expect(!Self.mayNavigate(text))
            #expect(Self.mayNavigate(text + "<b onclick='location=a'>"))
        }
    }
}

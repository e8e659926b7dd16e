import MocraContent
import Testing

/// Text is scanned 16 bytes at a time, so each sign is tried at every position of a few such steps.
struct LaneTests {
    private static let paddings = (1...50).map { String(repeating: "x", count: $0) }

    @Test(
        "white space is collapsed wherever it stands in a text",
        arguments: [
            (" ", " "), ("  ", " "), ("\n", " "), (" \u{a0} ", " "), ("\u{3000}", " "), ("\u{7f}", ""),
            ("\u{ad}", ""), (" \u{2019}\u{3042} ", " \u{2019}\u{3042} "), ("\u{3042}\u{2003}", "\u{3042} "),
        ])
    func collapses(written: String, shown: String) {
        for padding in Self.paddings {
            let text = WrittenPage(.text, "<p>\(padding)\(written)y\(written)\(padding)").text
            #expect(text == "\(padding)\(shown)y\(shown)\(padding)")
        }
    }

    @Test("Markdown is escaped wherever it stands in a text, a label or a URL")
    func escapes() {
        for x in Self.paddings {
            let html = "<p>\(x)`<img src='/\(x)|' alt='\(x)  \(x)]'>\(x)`"
            let expected = "\(x)\\`![\(x) \(x)\\]](https://e.org/\(x)%7C)\(x)\\`"
            #expect(WrittenPage(.markdown, html).text == expected)
        }
    }

    @Test("a class is recognized at every position, and after a similar one that means nothing")
    func classes() {
        for x in Self.paddings {
            let html = "<p class='\(x) tta \(x)'>shown<p class='\(x) TTC \(x)'>hidden"
            #expect(WrittenPage(.text, html + html).text == "shown\n\nshown")
        }
    }

    @Test(
        "selection reads the words of a class name at every position",
        arguments: [
            ("sidebar", false), ("leftSIDEBAR", false), ("a-footer", false), ("no footer", false),
            ("w-[1px] sidebar", false), ("no-footer", true), ("no-a-footer", true), ("sidebar-[1px]", true),
            ("md:text-sidebar", true), ("siDebar", true),
        ])
    func hints(name: String, isKept: Bool) {
        for x in Self.paddings {
            for classes in ["\(x) \(name)", "\(x) \(name) \(x)"] {
                let page = SelectedPage("<p>The ferry leaves at noon.<div class='\(classes)'>Tides</div>")
                #expect(page.has("Tides") == isKept, "\(classes)")
            }
        }
    }

    @Test("attributes are read after indentation of any length")
    func indentation() {
        for count in 0..<40 {
            let gap = "\r\n\u{c}" + String(repeating: " ", count: count)
            let html = "<p>a</p>\(gap)<a\(gap)title=\"t\"\(gap)href=\"/b\"\(gap)>b</a>\(gap)<i>c</i>\(gap)"
            #expect(WrittenPage(.markdown, html).text == "a\n\n[b](https://e.org/b) *c*")
        }
    }
}

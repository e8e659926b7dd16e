// Meaning that a page conveys only visually is preserved in each output format.
import MocraContent
import Testing

struct MeaningTests {
    @Test(
        "plain text keeps the meaning of superscripts, checkboxes and line breaks",
        arguments: [
            ("2<sup>n</sup> x<sup>2</sup> 10<sup>-6</sup> x<sub>i</sub>", "2^n x^2 10^-6 x_i"),
            ("x<sup>n+1</sup>y e<sup>2<i>t</i></sup> 2<sup>2<sup>n</sup></sup>", "x^(n+1) y e^(2t) 2^(2^n)"),
            ("1<sup>st</sup> H<sub>2</sub>O Oar<sup>®</sup> <sup>14</sup>C", "1st H2O Oar® 14C"),
            ("<del>80 <b>EUR</b> </del>60", "~~80 EUR~~ 60"),
            ("<p style='text-decoration: red line-through'>80<p>60", "~~80~~\n\n60"),
            ("<div style='white-space: pre-line'>a\n<i>b\nc</i>\n\nd</div>", "a\nb\nc\n\nd"),
            ("<ul><li><input type=checkbox checked> a<li><input type=checkbox> b</ul>", "☑ a\n☐ b"),
            ("har&shy;bour", "harbour"),
        ])
    func text(html: String, expected: String) {
        #expect(WrittenPage(.text, html).text == expected)
    }

    @Test(
        "Markdown keeps the meaning of superscripts and struck-out text",
        arguments: [
            ("2<sup>2<sup>n</sup></sup>", "2<sup>2^n</sup>"),
            ("<code>2<sup>31</sup> - x<sup>n+1</sup></code>", "`2^31 - x^(n+1)`"),
            ("<pre>2<sup>31</sup> - 2<sup>n</sup>k, 1<sup>st</sup></pre>", "```\n2^31 - 2^(n)k, 1st\n```"),
            ("<span style='text-decoration:line-through'>80</span> 60", "~~80~~ 60"),
            ("<div class=line-through>80</div>60", "~~80~~\n\n60"),
            ("<p class=whitespace-pre-wrap>a\nb <span style='white-space:normal'>c\nd</span>", "a  \nb c d"),
            ("<ul style='white-space:pre-wrap'>\n<li>a</li>\n<li>b</li>\n</ul>", "- a\n- b"),
            (
                "<ul><li><i class='fa fa-times'></i>Bar<li><i class='fa fa-check'></i>Bunks</ul>",
                "- ✗ Bar\n- ✓ Bunks"
            ),
            (
                "<p>Bar <input type=checkbox checked> Bunks <span role=switch aria-checked=false></span>",
                "Bar ☑ Bunks ☐"
            ),
            (
                "<p>Deck <input type=radio checked> Fore <label>Aft <input type=radio></label>",
                "Deck ☑ Fore Aft ☐"
            ),
            ("<div><input type=radio id=t checked><label for=t>Tab</label></div>", "Tab"),
            ("<textarea>\nif a &lt; b:\n  sail()</textarea>", "```\nif a < b:\n  sail()\n```"),
            ("<p>a <textarea></textarea> b", "a b"),
            ("<div><input type=checkbox id=m><label for=m>Menu</label></div>", "Menu"),
            (
                "<iframe src=/embed/1 title=Launch></iframe><iframe src=/ad></iframe>",
                "[Launch](https://e.org/embed/1)"
            ),
            ("<video controls><source src=/a.mp4>Sorry</video>", "[Video](https://e.org/a.mp4)"),
            ("<video autoplay src=/a.mp4></video>", ""),
            ("<h2>A <a href='/?action=edit&section=1'>Bearbeiten</a></h2>", "## A"),
            ("<h2>A</h2><span class=mw-editsection>[<a href=/e>edit</a>]</span>", "## A"),
            ("<p>a<p><a href=/ferry/edit/main/a.md>Edit this page</a>", "a"),
            ("<h2>Use <a href='/?action=edit'>it</a></h2>", "## Use [it](https://e.org/?action=edit)"),
            (
                "<ul><li><a href=/d/edit/x>Edit the budget</a></ul>",
                "- [Edit the budget](https://e.org/d/edit/x)"
            ),
            ("Please <a href='/?do=edit'>edit</a> it", "Please [edit](https://e.org/?do=edit) it"),
        ])
    func markdown(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test("clean HTML keeps line breaks and strikethrough set by CSS, and links to audio")
    func html() {
        let page = "<p style='white-space:pre-wrap'>a\n<b class=line-through>b</b> <audio src=/c.mp3></audio>"
        let expected = "<p>a<br><b><s>b</s></b> <a href=\"https://e.org/c.mp3\">Audio</a></p>"
        #expect(WrittenPage(.html, page).text == expected)
    }
}

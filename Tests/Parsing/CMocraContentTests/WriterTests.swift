import MocraContent
import Testing

private let writtenFormats = WrittenContent.Format.allCases

struct WriterTests {
    @Test(
        "HTML converts to plain text with its paragraphs, lists and tables",
        arguments: [
            ("<title>t</title><h1>A</h1><p>b <b>c</b>&nbsp;\n d<br>e", "A\n\nb c d\ne"),
            ("<ol><li>a<ul><li><p>b</ul><li>c</ol>d", "a\nb\nc\n\nd"),
            ("<table><tr><td>a<td><td><p>b<p>c<tr><td>d<td>e", "a\t\tb c\nd\te"),
            ("a<pre> b\n\n  c\n</pre>d", "a\n\n b\n\n  c\n\nd"),
            (
                "a<script>b</script><style>c</style><template>d</template><i hidden>e</i>"
                    + "<i style='display: none'>f", "a"
            ),
            ("<a href=/a>b</a><a href=/c>d</a><img src=/e alt=f>", "b d"),
            ("a\u{1}b\u{feff} <ruby>漢<rt>kan</ruby>", "ab 漢"),
            ("a<div root hidden>b<p>c</div>d", "b\n\nc"),
            ("a<div drop>b</div>c<i drop>d</i>", "a\n\nc"),
            ("", ""),
        ])
    func plainText(html: String, expected: String) {
        #expect(WrittenPage(.text, html).text == expected)
    }

    @Test(
        "clean HTML drops scripts, styles and event handlers, and resolves links",
        arguments: [
            (
                "<div class=a><p style=b onclick=c>d &lt;e> <span>f</span><script>g</script></div>",
                "<p>d &lt;e&gt; f</p>"
            ),
            (
                "<a href=/a title='&quot;' target=b>c</a> <a href=javascript:d>e</a>",
                "<a href=\"https://e.org/a\" title=\"&quot;\">c</a> e"
            ),
            (
                "<img data-src=/a alt='<' onerror=b><svg><a>c</a></svg><iframe src=/d></iframe>",
                "<img src=\"https://e.org/a\" alt=\"&lt;\">"
            ),
            (
                "<pre class=language-c><b>a</b>\n &lt;</pre>",
                "<pre><code class=\"language-c\">a\n &lt;</code></pre>"
            ),
            (
                "<ol start=3 type=a><li>b</ol><section>c</section><p>",
                "<ol start=\"3\" type=\"a\">\n<li>b</li>\n</ol>\n<div>c</div>"
            ),
            ("<math alttext='a<b'></math>", "<span class=\"math\">\\(a&lt;b\\)</span>"),
        ])
    func cleanHTML(html: String, expected: String) {
        #expect(WrittenPage(.html, html).text == expected)
    }

    @Test(arguments: writtenFormats)
    func invalidUTF8IsReplacedInConvertedContent(format: WrittenContent.Format) {
        let page = WrittenPage(format, bytes: [0x61, 0xff, 0x62, 0xe2, 0x82])
        #expect(page.bytes == Array("a\u{fffd}b\u{fffd}\u{fffd}".utf8))
    }

    @Test(
        "converted content is truncated at its size limit when a long base URL inflates its links",
        arguments: [WrittenContent.Format.markdown, .html])
    func aLongBaseURLReachesTheLimit(format: WrittenContent.Format) {
        let html = Array(String(repeating: "<p><a href=/>a</a>", count: 1000).utf8)
        let page = WrittenPage(
            format, bytes: html, base: "https://e.org/" + String(repeating: "b", count: 10_000))
        let limit = WrittenContent.bytesMax(forSource: html.count)
        #expect(page.isCut)
        #expect((limit / 2...limit).contains(page.bytes.count))
    }

    @Test("deeply nested blockquotes are flattened to sixteen levels in Markdown")
    func deeplyNestedQuotesAreFlattenedToSixteenLevelsInMarkdown() {
        let page = WrittenPage(.markdown, String(repeating: "<blockquote>", count: 10_000) + "a")
        #expect(page.text == String(repeating: "> ", count: 16) + "a")
    }

    @Test("huge colspan and rowspan values do not inflate a table's Markdown")
    func spansDoNotMultiplyTheOutput() {
        let html = "<table>" + String(repeating: "<tr><td colspan=200 rowspan=1000>a<td>b", count: 1000)
        let page = WrittenPage(.markdown, html)
        #expect(page.text == "| | |\n| --- | --- |" + String(repeating: "\n| a | b |", count: 1000))
    }
}

// How start tags change the parsing of the text after them, and which tags are SVG or MathML.
import CMocraHTML
import TestSupport
import Testing

@Suite struct ReaderTests {
    /// A summary of the tokens. Foreign tags are marked with a star.
    private func read(_ html: String, isXML: Bool = false) -> String {
        let guarded = GuardedBytes(capacity: html.utf8.count + 1)
        return unsafe guarded.with(html.utf8, .beforeGuard) { data, count in
            var reader = unsafe mocra_html_reader()
            unsafe mocra_html_reader_init(&reader, data, count)
            unsafe reader.is_xml = isXML
            var (token, element, isForeign) = (mocra_html_token(), MOCRA_HTML_OTHER, false)
            var parts: [String] = []
            while true {
                unsafe mocra_html_reader_next(&reader, &token, &element, &isForeign)
                let start = unsafe data + Int(token.content.start)
                let length = Int(token.content.end - token.content.start)
                switch token.kind {
                case MOCRA_HTML_END: return parts.joined(separator: " ")
                case MOCRA_HTML_TEXT: parts.append(unsafe HTMLText.decoded(start, length, token.form))
                case MOCRA_HTML_START_TAG:
                    let name = unsafe HTMLText.decoded(start, length, MOCRA_HTML_FORM_NAME)
                    parts.append("<\(name)\(isForeign ? "*" : "")>")
                case MOCRA_HTML_END_TAG:
                    parts.append("</\(unsafe HTMLText.decoded(start, length, MOCRA_HTML_FORM_NAME))>")
                default: parts.append("!")
                }
            }
        }
    }

    @Test(
        "markup inside title, script and other raw-text elements is read as text",
        arguments: [
            ("<title>a<b>&amp;</title>x", "<title> a<b>& </title> x"),
            ("<textarea><a></textarea >x", "<textarea> <a> </textarea> x"),
            ("<style><a>&amp;</style><a>", "<style> <a>&amp; </style> <a>"),
            ("<script>'<a></scrip>'</script><a>", "<script> '<a></scrip>' </script> <a>"),
            ("<script><!--<script></script></script>-->", "<script> <!--<script></script> </script> -->"),
            ("<iframe><a></iframe>", "<iframe> <a> </iframe>"), ("<xmp><a></XMP>", "<xmp> <a> </xmp>"),
            ("<noscript><a></noscript>", "<noscript> <a> </noscript>"),
            ("<plaintext><a></plaintext>", "<plaintext> <a></plaintext>"),
            ("<title/>a</title>b", "<title> a </title> b"),
            ("<![CDATA[x]]>y", "! y"),
        ])
    func textBehindTags(_ html: String, _ expected: String) {
        #expect(read(html) == expected)
    }

    @Test(
        "tags inside SVG and MathML are marked as foreign content",
        arguments: [
            ("<svg><title><a></title></svg><a>", "<svg*> <title*> <a> </title> </svg> <a>"),
            ("<svg><a/><![CDATA[<b>]]></svg>", "<svg*> <a*> <b> </svg>"),
            ("<svg/><title>x</title>", "<svg*> <title> x </title>"),
            ("<svg><svg></svg><a></svg><a>", "<svg*> <svg*> </svg> <a*> </svg> <a>"),
            ("<svg><style><a></style></svg>", "<svg*> <style*> <a*> </style> </svg>"),
            ("<svg><foreignObject><p><title>x", "<svg*> <foreignobject*> <p> <title> x"),
            ("<svg><foreignObject></svg><title>", "<svg*> <foreignobject*> </svg> <title>"),
            ("<svg><title><![CDATA[<a>]]></title>", "<svg*> <title*> <a> </title>"),
            // An HTML-only tag or an ancestor's end tag closes any open foreign elements.
            ("<a><svg><path></a><script><b></script>", "<a> <svg*> <path*> </a> <script> <b> </script>"),
            ("<td><svg><g><path></g></td><style><b>", "<td> <svg*> <g*> <path*> </g> </td> <style> <b>"),
            ("<svg><path><p><title>x", "<svg*> <path*> <p> <title> x"),
            ("<div><svg><path></div><title>x", "<div> <svg*> <path*> </div> <title> x"),
            ("<svg><font><font size=1><a>", "<svg*> <font*> <font> <a>"),
            ("<math><mi><title>x</title></mi><title>", "<math*> <mi*> <title> x </title> </mi> <title*>"),
            ("<math><annotation-xml encoding=MathML-Content><title>", "<math*> <annotation-xml*> <title*>"),
            ("<math><annotation-xml><title>", "<math*> <annotation-xml*> <title*>"),
            ("<math><annotation-xml encoding='text/html'><title>x", "<math*> <annotation-xml*> <title> x"),
            ("<math><title>", "<math*> <title*>"),
        ])
    func foreignContent(_ html: String, _ expected: String) {
        #expect(read(html) == expected)
    }

    /// In XML mode, the text after a title shows whether its tag has closed itself.
    @Test(
        "a tag ends at its first unquoted bracket, and closes itself only by a slash outside its values",
        arguments: [
            (#"a="b""#, false), (#"a="b" /"#, true), (#"a="b"/"#, true), (#"a=b"/"#, false),
            (#"a=b"  /"#, true),
            (#"a=">" /"#, true), (#"a = ">""#, false), (#"a='">'"#, false),
            (#"a=" />""#, false), (#"a="b=" /"#, true), (#"a= /"#, false),
        ])
    func tagEnds(_ attributes: String, _ closesItself: Bool) {
        let tokens: String = read("<title \(attributes)><i>x</title>", isXML: true)
        #expect(tokens == (closesItself ? "<title> <i> x </title>" : "<title> <i>x </title>"))
    }

    @Test("in XML mode, any tag can be self-closing")
    func xmlClosesAnyTagItself() {
        let page = "<script src=x/><title/><script src='x'/><a/><![CDATA[<b>]]>"
        // An unquoted attribute value includes the slash, even in XML, where it is invalid.
        #expect(read("<script/><title/><a/><![CDATA[<b>]]>", isXML: true) == "<script> <title> <a> <b>")
        #expect(read(page).hasPrefix("<script> <title/>"))
    }

    @Test("HTML parsing resumes after 1,000 nested SVG elements are closed")
    func deeperThanItRemembers() {
        let nested = String(repeating: "<svg><desc>", count: 1_000)
        let text = read(nested + String(repeating: "</desc></svg>", count: 1_000) + "<a>")
        #expect(text.hasSuffix("</svg> <a>"))
    }

    @Test(
        "a tag name maps to its element constant in any letter case",
        arguments: [
            ("a", MOCRA_HTML_A), ("A", MOCRA_HTML_A), ("TextArea", MOCRA_HTML_TEXTAREA),
            ("h1", MOCRA_HTML_H1),
            ("noframes", MOCRA_HTML_NOFRAMES), ("blockquote", MOCRA_HTML_BLOCKQUOTE),
            ("annotation-XML", MOCRA_HTML_ANNOTATION_XML), ("", MOCRA_HTML_OTHER), ("aa", MOCRA_HTML_OTHER),
            ("h\u{11}", MOCRA_HTML_OTHER), ("textareas", MOCRA_HTML_OTHER), ("a\0", MOCRA_HTML_OTHER),
        ])
    func elements(_ name: String, _ element: mocra_html_element) {
        let bytes = Array(name.utf8)
        let found = unsafe bytes.withUnsafeBufferPointer { buffer in
            // An empty array may have no address.
            unsafe buffer.baseAddress.map { unsafe mocra_html_element_named($0, buffer.count) }
        }
        #expect(found ?? MOCRA_HTML_OTHER == element)
    }

    /// Tries every offset: within a 16-byte block, across two blocks, and at the end.
    @Test(
        "the scan for a charset declaration finds the word 'charset' at any byte offset",
        arguments: ["charset", "CharSET"])
    func theCharsetScanFindsItsKeywordAtAnyByteOffset(word: String) {
        for before in 0..<70 {
            for after in [0, 1, 9, 40] {
                let text = String(repeating: "c", count: before) + word + String(repeating: "h", count: after)
                #expect(mentionsCharset(text), "\(before) before, \(after) after")
                let cut = String(repeating: "c", count: before) + word.dropLast()
                #expect(!mentionsCharset(cut + String(repeating: "h", count: after)))
            }
        }
        #expect(!mentionsCharset(""))
    }

    private func mentionsCharset(_ text: String) -> Bool {
        var text = text
        return text.withUTF8 { bytes in
            unsafe bytes.count > 0 && mocra_html_text_mentions_charset(bytes.baseAddress, bytes.count)
        }
    }
}

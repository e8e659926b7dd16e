import MocraContent
import Testing

struct MarkdownTests {
    @Test(
        "HTML block elements convert to Markdown",
        arguments: [
            ("<h1>A</h1><p>b\n c<hr><div>d</div>", "# A\n\nb c\n\n---\n\nd"),
            ("<hr><p>a<hr><hr>", "a"),
            ("a<br>b<br><br>c<br>", "a  \nb\n\nc"),
            ("<h2>A<br>b<a href='#a'>¶</a></h2><h3> </h3>", "## A b"),
            ("<blockquote><p>a<blockquote>b</blockquote><p>c</blockquote>", "> a\n>\n> > b\n>\n> c"),
            ("<dl><dt>term<dd>meaning</dl>", "**term**\n\nmeaning"),
        ])
    func blocks(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test(
        "HTML lists convert to Markdown",
        arguments: [
            ("<ul><li>a<ul><li>b</ul><li><li>c</ul>", "- a\n  - b\n- c"),
            ("<ul><li>a</li><ul><li>b</ul></ul>", "- a\n  - b"),
            ("<ol start=9><li>a<li><p>b<p>c</ol>", "9. a\n10. b\n\n    c"),
            ("<ul><li>a<ol start=2><li>b</ol></ul>", "- a\n\n  2. b"),
            ("<ul><li>a</ul><ul><li>b</ul>", "- a\n\n* b"),
            ("<ul><li><input type=checkbox checked> a<li><input type=checkbox>b</ul>", "- [x] a\n- [ ] b"),
            ("<ul><li><pre>a\n\n b</pre></ul>", "- ```\n  a\n\n   b\n  ```"),
        ])
    func lists(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test(
        "HTML tables convert to Markdown",
        arguments: [
            (
                "<table><caption>c<tr><th>a<th>b<tr><td>1|2<td><code>|</code>",
                "c\n\n| a | b |\n| --- | --- |\n| 1\\|2 | `\\|` |"
            ),
            ("<table><tr><td>a<td>b<tr><td>c", "| | |\n| --- | --- |\n| a | b |\n| c | |"),
            (
                "<table><tr><th colspan=2>a<th>b<tr><td rowspan=2>c<td>d<td>e<tr><td>f<td>g",
                "| a | a | b |\n| --- | --- | --- |\n| c | d | e |\n| c | f | g |"
            ),
            (
                "<table><tr><th>a<th>b<tr><td><p>c<p>d<td><code>e<br>f</code>",
                "| a | b |\n| --- | --- |\n| c<br>d | `e`<br>`f` |"
            ),
            ("<table><tr><th>a<th>b<tr><td colspan=999>c", "| a | b |\n| --- | --- |\n| c | |"),
            ("<table><tr><th>a<th>b<tr><td drop>c<td>d", "| a | b |\n| --- | --- |\n| | d |"),
            ("<table><tr><td>menu<td><h1>A</h1>b<tr><td>c", "menu\n\n# A\n\nb\n\nc"),
            ("<table role=presentation><tr><td>a<td>b<tr><td>c", "a\n\nb\n\nc"),
        ])
    func tables(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test(
        "HTML code elements convert to Markdown",
        arguments: [
            ("<pre>\n\ta  *b*\n\n```\n</pre>", "````\n\ta  *b*\n\n```\n````"),
            (
                "<div class=highlight-python><div><pre><span class=linenos>1</span>a</pre>",
                "```python\na\n```"
            ),
            (
                "<pre><code class='hljs language-c++'>a<br>&nbsp;b</code><button>Copy</button></pre>",
                "```c++\na\n b\n```"
            ),
            (
                "<pre data-language=js><span class=line>a</span><span class=line></span>"
                    + "<span class=line>b</span>", "```js\na\n\nb\n```"
            ),
            (
                "<pre><span class=line>a</span>\n<span class=line></span>\n<span class=line>b</span>",
                "```\na\n\nb\n```"
            ),
            (
                "<div class='highlight highlight-source-go'><pre><div>a</div><div>b</div></pre>",
                "```go\na\nb\n```"
            ),
            ("<table><tr><td class=linenos><pre>1\n2</pre><td><pre>a\nb</pre>", "```\na\nb\n```"),
            (
                "<table><tr><td class=blob-num>1<td class=blob-code>a<tr><td class=blob-code> b",
                "```\na\n b\n```"
            ),
            ("<pre class='line-numbers language-`x'>42</pre>", "```\n42\n```"),
            ("<code>`a</code> <kbd>b</kbd> <code>c<b>*</b></code>", "`` `a `` `b` `c*`"),
        ])
    func code(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test(
        "HTML emphasis converts to Markdown",
        arguments: [
            ("a<b> b </b>c<i></i>", "a **b** c"),
            ("<b>a</b><b>b</b> <b><i>c</i></b>", "**ab *c***"),
            ("<b>注意：</b>这是", "**注意**：这是"),
            ("a<i>(b)</i> c", "a(*b)* c"),
            ("<b>Note:</b> a", "**Note:** a"),
            ("a<b><code>b</code></b>c", "a`b`c"),
            ("<code>a</code><i><code>b</code></i>c", "`ab`c"),
            ("<del>9</del> 10<sup>2</sup>", "~~9~~ 10<sup>2</sup>"),
        ])
    func emphasis(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test(
        "HTML links convert to Markdown",
        arguments: [
            ("<a href='/a b(c'>[1]</a>", "[\\[1\\]](https://e.org/a%20b\\(c)"),
            ("<a href=/a>https://e.org/a</a>", "<https://e.org/a>"),
            ("<a href='java\tscript:x'>a</a><a href=/b></a>", "a"),
            ("Hi!<a href=/a>b</a>", "Hi\\![b](https://e.org/a)"),
            ("<code><a href=/a>b</a>()</code>", "[`b`](https://e.org/a)`()`"),
            ("<a href=/a><p>b<h2>c</h2><p>d</p></a>", "b\n\n## [c](https://e.org/a)\n\nd"),
            ("<a href=/a><code>]:</code></a>", "[<code>\\]:</code>](https://e.org/a)"),
            (
                "<img src='data:,x' data-src=/a alt='b]'><noscript><img src=/a></noscript>",
                "![b\\]](https://e.org/a)"
            ),
            ("<img srcset='/a,b 1x, /c 2x'>", "![](https://e.org/c)"),
            ("a<img src='data:,x'><img src=/p width=1 height=1>", "a"),
        ])
    func links(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test(
        "formulas in HTML convert to Markdown math",
        arguments: [
            (
                "<span class=katex-mathml><math><annotation encoding=application/x-tex>x_1"
                    + "</annotation></math></span><span class=katex-html>x1</span>", "$x_1$"
            ),
            (
                "a<span class=MathJax_Preview>x</span>"
                    + "<script drop type='math/tex; mode=display'>x % c\n+y</script>", "a\n\n$$x +y$$"
            ),
            (
                "<span hidden><math></math></span>"
                    + "<img class=mwe-math-fallback-image-inline alt='{\\displaystyle x}'>", "$x$"
            ),
            ("<math alttext='a<b'><mi>a</mi></math>", "$a< b$"),
            ("<math><mfrac><mi>a</mi><mn>2</mn></mfrac></math>", "$\\frac{a}{2}$"),
            ("<span class=math>\\(a*b*c\\)</span>", "$a*b*c$"),
            (
                "<script src=mathjax.js></script>$5 or $6, \\(\\{a\\}\\) and $b*c*d$",
                "$5 or $6, $\\{a\\}$ and $b*c*d$"
            ),
            ("\\(a\\)", "\\\\(a\\\\)"),
        ])
    func math(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test(
        "text that looks like Markdown syntax is escaped",
        arguments: [
            (
                "snake_case, 2 * 3 < 7 &amp; [a] #1 C:\\dir ~5 *p!",
                "snake_case, 2 * 3 < 7 & [a] #1 C:\\dir \\~5 \\*p!"
            ),
            ("about ~5, a_b and _c", "about ~5, a_b and _c"),
            ("*a* __b__ `c` ~d~", "\\*a\\* \\_\\_b\\_\\_ \\`c\\` \\~d\\~"),
            ("[a](b) &lt;i> &amp;lt;", "[a\\](b) \\<i> \\&lt;"),
            ("<p># a<p>1. b<p>- c<p>> d<p>-1", "\\# a\n\n1\\. b\n\n\\- c\n\n\\> d\n\n-1"),
            ("a<br>===<br>:-|", "a  \n\\===  \n\\:-|"),
            ("[a]: b", "\\[a]: b"),
            ("<h1>C# a #</h1>", "# C# a \\#"),
        ])
    func escaping(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }
}

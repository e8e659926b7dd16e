// Conversion must not change what a page says.
import MocraContent
import Testing

struct ValueTests {
    @Test(
        "separate values in adjacent elements are not joined in Markdown or text",
        arguments: [
            ("<div><span>10</span><span>25</span></div>", "10 25", "10 25"),
            ("<p><span class=old>199</span><span class=new>149</span>", "199 149", "199 149"),
            ("<p><span>20</span><span>19</span> and <b>1</b>0", "2019 and **1**0", "2019 and 10"),
            ("<del>199</del><ins>149</ins>", "~~199~~149", "~~199~~ 149"),
            ("3<svg></svg>4<i class=dot></i>5", "3 4 5", "3 4 5"),
            ("a<sup>1</sup><sup>2</sup>", "a<sup>1 2</sup>", "a^1 2"),
            ("1990<sup><a href=/n>3</a></sup>", "1990<sup>[3](https://e.org/n)</sup>", "1990^3"),
            ("101<sub>2</sub>", "101<sub>2</sub>", "101_2"),
            ("<label>Gas</label><label>Coal</label>", "Gas Coal", "Gas Coal"),
            ("<div style='display:flex'><span>Flow</span><span>Head</span></div>", "Flow Head", "Flow Head"),
            ("<div class=gutter>25</div><p>litres", "25\n\nlitres", "25\n\nlitres"),
        ])
    func neighboursStayApart(html: String, markdown: String, text: String) {
        #expect(WrittenPage(.markdown, html).text == markdown)
        #expect(WrittenPage(.text, html).text == text)
    }

    @Test(
        "reversed, renumbered and lettered lists keep their markers in Markdown",
        arguments: [
            ("<ol reversed><li>a<li>b<li>c</ol>", "3. a\n\n2) b\n\n1. c"),
            ("<ol><li>a<li value=7>b<li>c</ol>", "1. a\n\n7) b\n8) c"),
            ("<ol><li>a<li drop>b<li>c</ol>", "1. a\n\n3) c"),
            ("<ol type=a start=26><li>x<li><p>y</ol>", "- z. x\n- aa. y"),
            (
                "<ol style='list-style-type: upper-roman' start=4><li><pre>x</pre></ol>",
                "- IV.\n\n  ```\n  x\n  ```"
            ),
            ("<ol start=-1><li>a<li>b</ol>", "- -1\\. a\n\n0. b"),
        ])
    func listMarkersStayTrue(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test(
        "table cells with row spans or icons keep their values",
        arguments: [
            ("<tr><td rowspan=2>1<td>2<tr><td>3", "| 1 | 2 |\n| 1 | 3 |", "1\t2\n1\t3"),
            ("<tr><td>1<td rowspan=2>2<tr><td>3", "| 1 | 2 |\n| 3 | 2 |", "1\t2\n3\t2"),
            (
                "<tr><td><svg aria-label=Yes></svg><td><svg><title>No</title></svg>", "| Yes | No |",
                "Yes\tNo"
            ),
            ("<tr><td><i class='fa fa-check'></i><td><span title=No></span>", "| ✓ | No |", "✓\tNo"),
            (
                "<tr><td><input type=checkbox checked><td><img src=/n alt=No>",
                "| ☑ | ![No](https://e.org/n) |", "☑\tNo"
            ),
        ])
    func cellsKeepTheirValues(rows: String, markdown: String, text: String) {
        let html = "<table><tr><th>a<th>b" + rows
        #expect(WrittenPage(.markdown, html).text == "| a | b |\n| --- | --- |\n" + markdown)
        #expect(WrittenPage(.text, html).text == "a\tb\n" + text)
    }

    @Test(
        "ARIA tables and nested tables keep their rows in Markdown",
        arguments: [
            (
                "<div role=table><div role=row><b role=none></b><span role=columnheader>a</span>"
                    + "<span role=columnheader>b</span></div><div role=rowgroup><div role=row>"
                    + "<span role=cell>1</span><div role=cell>2</div></div></div></div>",
                "| a | b |\n| --- | --- |\n| 1 | 2 |"
            ),
            (
                "<table><tr><th>a<th>b&lt;<tr><td>c<td><pre>d\n  e</pre></table>",
                "<table>\n<tr><th>a</th><th>b&lt;</th></tr>\n<tr><td>c</td><td>\n\n```\nd\n  e\n```\n\n"
                    + "</td></tr>\n</table>"
            ),
            (
                "<table><tr><th>a<th>b<tr><td colspan=2><table><tr><td>1<td>2</table></table>",
                "<table>\n<tr><th>a</th><th>b</th></tr>\n<tr><td colspan=\"2\">\n\n"
                    + "| | |\n| --- | --- |\n| 1 | 2 |\n\n</td></tr>\n</table>"
            ),
        ])
    func tablesKeepTheirRows(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }

    @Test(
        "code listings in varied markup all become the same fenced block",
        arguments: [
            "<div class=fragment>\n <div class=line><span class=lineno> 1</span>if a:</div>\n"
                + " <div class=line>  *b*</div><div class=ttc>tip</div></div>",
            "<div style='font-family: &quot;Menlo&quot;, monospace; white-space: pre'>if a:\n  *b*</div>",
            "<p><code>if a:<br>\n&nbsp;&nbsp;*b*</code></p>",
            "<div><code>if a:\n  *b*</code></div>",
            "<pre><span style='user-select:none'>1</span>if a:\n<span aria-hidden=true>2</span>  *b*</pre>",
            "<div><pre class=line-numbers>1\n2</pre><pre>if a:\n  *b*</pre></div>",
            "<table><tr><td class=gutter><div class=line>1</div><td class=code><div class=container>"
                + "<div class=line><code>if a:</code></div>"
                + "<div class=line><code>  *b*</code></div></div></table>",
        ])
    func codeIsCodeInAnyMarkup(html: String) {
        #expect(WrittenPage(.markdown, html).text == "```\nif a:\n  *b*\n```")
    }

    @Test(
        "line blocks, formulas, noscript images and labelled icons convert to Markdown",
        arguments: [
            ("<div class=line-block><div class=line>a</div><div class=line>b</div></div>", "a\n\nb"),
            ("<span data-math='\\frac{a}{b}'><span>b</span><span>a</span></span>", "$\\frac{a}{b}$"),
            ("<img alt=a><noscript><img alt=a src=/b></noscript>", "![a](https://e.org/b)"),
            ("<x-a><template shadowrootmode=open><p>a</template><template>b</template></x-a>", "a"),
            ("<p style='--menu-display: none'>a", "a"),
            (
                "<span role=img aria-label='4 stars'></span><a href=/a>b<svg aria-label=c></svg></a>",
                "4 stars [b](https://e.org/a)"
            ),
        ])
    func otherMarkup(html: String, expected: String) {
        #expect(WrittenPage(.markdown, html).text == expected)
    }
}

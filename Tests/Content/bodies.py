"""What is in a page's body reaches its Markdown unchanged: bodies.py PATH_OF_MOCRA [--only REGEX]."""

import random
import re

from sites import Lab, Reply, Site, crawl, links, main

PROSE = """
<p>The ferry leaves the north quay at dawn, and it calls at both islands before it turns for home.</p>
<p>Bicycles travel free of charge, but a car needs a ticket that was bought on the day before.</p>
<p>In a storm the crossing is cancelled, and the harbour office hangs a red flag from its window.</p>"""
NAMES = """share social related sidebar aside ad promo banner footer no-footer nav menu comment widget cookie
newsletter meta author tags card modal hidden pagination breadcrumb button gutter header slider t4""".split()
ROWS = (
    ("table", "<tr {0}><td>{1}<td>{2} km"),
    ("table", "<tr><td {0}><span>{1}</span><span>{2}</span><td>open"),
    ("ul", "<li {0}>Deck {1} has seats for {2}"),
    ("pre", "fare({1}, {2})\n"),
)
CODE = "```\nif a:\n  *b*\n```"
PARTS = {
    "<div class=warning><h3>Warning</h3><p>Never share a ticket.</p></div>": "Never share a ticket.",
    "<p>Buy a <button aria-haspopup=dialog>return</button> ticket.</p>": "a return ticket.",
    "<blockquote><p>Never late.</p><footer>The pilot</footer></blockquote>": "The pilot",
    "<h3><button aria-expanded=false>Pets?</button></h3><div hidden><p>Yes.</p></div>": "Pets?\n\nYes.",
    "<div class=labels><label for=a>Bus</label><label for=b>Car</label></div><pre>go</pre>": "Bus Car",
    "<ol reversed><li>Gull<li>Tern</ol>": "2. Gull\n\n1) Tern",
    "<ol type=a><li>Gull<li>Tern</ol>": "- a. Gull\n- b. Tern",
    "<table><tr><th>Bar<th>Bunks<tr><td><svg aria-label=No></svg><td>2</table>": "| No | 2 |",
    "<table><tr><th>a<th>b<tr><td>1<td rowspan=2>2<tr><td>3</table>": "| 3 | 2 |",
    "<table><tr><th>a<th>b<tr><td>c<td><pre>if a:\n  *b*</pre></table>": f"<td>c</td><td>\n\n{CODE}",
    "<div class=fragment><div class=line>if a:</div><div class=line>  *b*</div></div>": CODE,
    "<pre><span style='user-select:none'>1</span>if a:\n  *b*</pre>": CODE,
    "<p>It takes <span data-math='a+b'><span>b</span><span>a</span></span> hours.</p>": "$a+b$",
}


def page(part: str) -> Reply:
    body = f"<h1>The ferry</h1>{PROSE}{part}{PROSE.replace('the', 'that')}"
    return Reply(f"<title>The ferry</title><nav>Home</nav><article>{body}</article><footer>Imprint</footer>")


def random_parts(seed: int) -> str:
    """Tables, lists and code with random names, whose numbers count from 100 to 123."""
    chance, numbers = random.Random(seed), iter(range(100, 124))

    def name() -> str:
        return chance.choice(("class='{} {}'", "id={}-{}")).format(*chance.choices(NAMES, k=2))

    parts = ""
    for tag, row in chance.choices(ROWS, k=4):
        rows = "".join(row.format(name(), next(numbers), next(numbers)) for _ in range(3))
        parts += f"<div {name()}><{tag} {name()}>{rows}</{tag}></div>" + chance.choice((PROSE, ""))
    return parts


def convert(lab: Lab, parts: list[str]) -> list[str]:
    pages = {f"/{number}": page(part) for number, part in enumerate(parts)}
    items, _ = crawl(lab, Site(lab, pages | {"/": links(*pages)}), "--content", "markdown", "--no-state")
    return [items[path]["markdown"] for path in pages]


def test_names_in_the_body_lose_no_number(lab: Lab) -> None:
    for seed, markdown in enumerate(convert(lab, [random_parts(seed) for seed in range(200)])):
        assert list(map(int, re.findall(r"\d+", markdown))) == list(range(100, 124)), (seed, markdown)


def test_parts_of_the_body_keep_their_meaning(lab: Lab) -> None:
    for expected, markdown in zip(PARTS.values(), convert(lab, list(PARTS)), strict=True):
        assert expected in markdown and "Imprint" not in markdown, (expected, markdown)


if __name__ == "__main__":
    main([test for name, test in globals().items() if name.startswith("test_")])

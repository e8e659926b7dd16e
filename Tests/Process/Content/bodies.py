"""What is in a page's body reaches its Markdown unchanged."""

import random
import re

from Content.sites import Lab, Reply, Site, crawl, links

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
REFRAIN = "<p>The wind is in the west tonight, and all the boats are out beyond the harbour light.</p>"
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
    "<ul><li><span class=a>Nordic</span><span class=b>Star</span></ul>": "Nordic Star",
    "<ul><li><span class=a>Deck</span><span class=b>4</span></ul>": "Deck 4",
    "<p>It has a <span>Fast</span><span>Lane</span> at the quay.</p>": "FastLane",
    f"<div class=row>{REFRAIN}<p>We sail.</p>{REFRAIN}</div>": "We sail.\n\nThe wind",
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


def convert_page(lab: Lab, html: str) -> str:
    items, _ = crawl(lab, Site(lab, {"/": Reply(html)}), "--content", "markdown", "--no-state")
    return items["/"]["markdown"]


def test_a_second_copy_of_the_body_is_left_out(lab: Lab) -> None:
    html = f"<h1>The ferry</h1><div class=wide>{PROSE}</div><div class=narrow>{PROSE}</div>"
    assert convert_page(lab, html).count("Bicycles") == 1


def test_a_style_class_names_no_role(lab: Lab) -> None:
    html = "<h1>The ferry</h1><div class=text-secondary>Closed today</div><div class=sidebar>Imprint</div>"
    assert convert_page(lab, html) == "# The ferry\n\nClosed today"


def test_the_cards_of_an_index_keep_their_headers(lab: Lab) -> None:
    card = "<li><a href=#{0}><div class=job-header>Pilot {0}</div><div>North quay</div></a>"
    markdown = convert_page(lab, f"<h1>Jobs</h1><ul>{''.join(map(card.format, range(5)))}</ul>")
    assert all(f"Pilot {number}" in markdown for number in range(5)), markdown


def test_the_headings_of_a_menu_go_with_it(lab: Lab) -> None:
    entries = "".join(f"<a href=#{number}>quay{number}</a> " for number in range(20))
    html = f"<div><h1>The ferry</h1>{PROSE}</div><div><h2>Boats</h2><nav>{entries}</nav></div>"
    assert convert_page(lab, html).endswith("from its window.")


def test_a_list_without_items_keeps_its_link(lab: Lab) -> None:
    html = f"<article><h1>The ferry</h1>{PROSE * 3}<h3>See also</h3><ul><a href=#t>Tides</a></ul></article>"
    assert "[Tides]" in convert_page(lab, html)


def test_a_title_needs_no_heading(lab: Lab) -> None:
    html = f"<title>Crossings</title><div>Crossings</div><div>{PROSE}{PROSE.upper()}{REFRAIN}</div>"
    assert convert_page(lab, html).startswith("Crossings\n")


def test_a_manual_keeps_the_summary_under_its_title(lab: Lab) -> None:
    title = "<div id=header><h1>ferry(1)</h1><h2>NAME</h2><p>ferry - cross the sound</p></div>"
    text = f"<div id=content><h2>DESCRIPTION</h2>{PROSE}{REFRAIN * 5}</div>"
    markdown = convert_page(lab, f"<body>{title}{text}")
    assert "## NAME\n\nferry - cross the sound" in markdown, markdown


def article_ending_in(lab: Lab, part: str) -> str:
    body = f"<h1>The ferry</h1>{PROSE}{PROSE.replace('the', 'that')}{REFRAIN}{part}"
    return convert_page(lab, f"<title>The ferry</title><article>{body}</article>")


def test_the_titles_of_other_stories_do_not_end_an_article(lab: Lab) -> None:
    stories = "".join(f"<p><a href=/{year}>What the regatta of {year} left</a>" for year in range(1990, 1993))
    assert "regatta" not in article_ending_in(lab, f"<div class=up>{stories}</div>")
    assert "regatta" in article_ending_in(lab, f"<div class=up>{stories}</div>{PROSE.upper()}")


def test_a_biography_does_not_end_an_article(lab: Lab) -> None:
    text = "<img src=/ann.jpg><p><a href=/ann>Ann</a></p><p>Follow Ann on Twitter for more.</p>"
    assert "Follow" not in article_ending_in(lab, f"<div class=author>{text}</div>")


def test_steps_and_downloads_may_end_an_article(lab: Lab) -> None:
    steps = "<div class=step-subscribe><p>Open <a href=/s>Settings</a> and choose Subscribe.</p></div>"
    steps += "<div class=step-share><p>Share the link with your family.</p></div>"
    assert "family" in article_ending_in(lab, f"<div class=steps><h2>Steps</h2>{steps}</div>")
    files = "<p><a href=/r.pdf>Full report on the flood</a><p><a href=/d.csv>Gauge readings for May</a>"
    assert "Gauge" in article_ending_in(lab, f"<div class=downloads><h2>Downloads</h2>{files}</div>")


def test_a_link_to_an_error_code_is_no_control(lab: Lab) -> None:
    part = "<div class=example><pre>sail()</pre><a href='https://docs.example/errors?code=42'>E42</a></div>"
    assert "[E42]" in convert_manual(lab, PROSE + part)


def test_the_invitation_of_a_form_does_not_end_an_article(lab: Lab) -> None:
    box = "<div class=signup><p>Get our newsletter.<form><label>Email</label><input type=email></form></div>"
    assert "newsletter" not in article_ending_in(lab, box)
    markdown = article_ending_in(lab, box + PROSE.upper())
    assert "Email" not in markdown and markdown.endswith("ITS WINDOW."), markdown


def test_a_section_with_code_stays_whatever_its_wording(lab: Lab) -> None:
    section = "<div class=part><h2>{}</h2>{}</div>".format
    route = section("Route", PROSE + REFRAIN + PROSE.replace("the", "that"))
    text = "<p>Subscribe to the newsletter by email, and read our privacy terms.</p>" * 6
    usage = section("Usage", f"{text}<pre>ferry --print</pre>")
    assert "--print" in convert_page(lab, f"<title>Ferry</title><div><h1>Ferry</h1>{route}{usage}</div>")


def convert_manual(lab: Lab, text: str) -> str:
    return convert_page(lab, f"<main><h1>Ferry</h1>{text}</main>")


def test_a_manual_loses_its_controls(lab: Lab) -> None:
    code = "<div class=example><pre>sail()</pre><a href='https://play.example/?{}'>{}</a></div>"
    text = PROSE + code.format("code=sail()", "Run") + code.format("id=1", "Source")
    section = "<details {}><summary class=hideme>{}</summary>{}</details>"
    sections = section.format("open", "Expand description", text) + section.format("", "Fields", REFRAIN)
    markdown = convert_manual(lab, sections)
    assert "Run" not in markdown and "Expand" not in markdown, markdown
    assert markdown.count("sail()") == 2 and "[Source]" in markdown and "Fields" in markdown, markdown


def test_a_method_named_next_is_no_pager(lab: Lab) -> None:
    entry = "<section id=method.{0}><h4>fn <a href=#{0}>{0}</a>() -> <a href=#t>Option</a></h4></section>"
    names = ("first", "next", "last")
    entries = "".join(f"{entry.format(name)}<p>Returns the {name} quay." for name in names)
    assert "fn [next]" in convert_manual(lab, entries + PROSE)


def test_products_in_a_box_named_like_a_menu_stay(lab: Lab) -> None:
    card = """<div class=product-card><img src=/{0}.jpg><h3><a href=#{0}>Ash oar, model {0}</a></h3>
        <div>Light oar for river boats</div><div class=price>${0}</div></div>"""
    cards = "".join(map(card.format, range(40, 64)))
    top = "<title>Oars</title><h1>Oars</h1><a href=#all>Show all boats and their parts for sale</a>"
    markdown = convert_page(lab, f"{top}<div class=nav-grid>{cards}</div>")
    assert "model 41" in markdown and "model 62" in markdown, markdown

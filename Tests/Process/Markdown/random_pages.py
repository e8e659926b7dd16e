"""Seeded pages of nested blocks and inline elements, whose text looks like Markdown."""

import html
import random
from collections.abc import Iterator
from xml.etree.ElementTree import Element

from compare import first_difference

TEXTS = (
    r"""a word snake_case _ __ _x x_ * ** *** ` `` ``` ~ ~~ ~~~ [ ] ( ) [x] [^1] ]( ]: ! ![ < > <b> </p> <!--
<a@b.c> <1@b.c> <http://a.b> & &amp; &#35; &copy \ \\ \* | || # ## - -- --- + = === 1. 2) 10 : :-: . , " ' $ ^
中文 ： 。 「 」 “ ” é € © 😀""".split()
    + [" "] * 25
    + ["\n", "\xa0", "\t", "    ", "[ ] "]
)
LINE_FEEDS = ("\n",) * 30
STYLES = {"b": "strong", "strong": "strong", "i": "em", "em": "em", "del": "del", "dt": "strong"}
STYLES |= {"sup": "sup", "sub": "sub", "code": "code"}


class Generator:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)

    def text(self, extra: tuple[str, ...] = ()) -> str:
        return html.escape("".join(self.random.choices([*TEXTS, *extra], k=self.random.randint(1, 4))))

    def url(self) -> str:
        parts = self.random.choices(["a", "(", ")", "_", "*", "&amp;amp;", " b", "|", "`", "é", "<"], k=3)
        return "/to?" + "".join(parts)

    def inline(self, depth: int = 0, around: tuple[str, ...] = ()) -> str:
        parts = []
        for _ in range(self.random.randint(1, 3)):
            tag = self.random.choice(
                ["", "", "", "", "", "b", "b", "i", "i", "del", "code", "a", "sup", "br", "img"]
            )
            if tag == "br":
                parts.append("<br>")
            elif tag == "img":
                parts.append(f'<img src="{self.url()}" alt="{self.text()}">')
            # Links cannot nest, and a nested superscript gains a caret.
            elif tag == "" or depth > 3 or (tag in ("a", "sup") and tag in around):
                parts.append(self.text())
            else:
                href = f' href="{self.url()}"' if tag == "a" else ""
                parts.append(f"<{tag}{href}>{self.inline(depth + 1, (*around, tag))}</{tag}>")
        # Code of several lines that is all of its paragraph would be a code block.
        return "".join(parts) + ("." if depth == 0 and "<code>" in "".join(parts) else "")

    def table(self) -> str:
        def cell(tag: str) -> str:
            span = self.random.choice(["", "", "", " colspan=2", " rowspan=2"])
            return (
                f"<{tag}{span}>{self.inline() if self.random.random() < 0.8 else '<p>x<p>' + self.inline()}"
            )

        tags = [self.random.choice(["th", "td"]), "td", "td"]
        rows = ["<tr>" + "".join(cell(tag) for _ in range(self.random.randint(1, 3))) for tag in tags]
        return f"<table>{''.join(rows)}</table>"

    def block(self, depth: int) -> str:
        tag = self.random.choice(
            ["p", "p", "div", "h2", "pre", "hr", "table"] + ["ul", "ol", "blockquote"] * (depth < 3)
        )
        if tag in ("ul", "ol"):
            items = [f"<li>{self.blocks(depth + 1)}</li>" for _ in range(self.random.randint(1, 3))]
            return f"<{tag} start={self.random.choice([1, 1, 0, 9, 99])}>{''.join(items)}</{tag}>"
        if tag == "blockquote":
            return f"<blockquote>{self.blocks(depth + 1)}</blockquote>"
        if tag == "pre":
            return f"<pre>{self.text(LINE_FEEDS)}<span>{self.text(LINE_FEEDS)}</span></pre>"
        return (
            "<hr>" if tag == "hr" else self.table() if tag == "table" else f"<{tag}>{self.inline()}</{tag}>"
        )

    def blocks(self, depth: int = 0) -> str:
        return "".join(self.block(depth) for _ in range(self.random.randint(1, 2)))


def page(seed: int) -> str:
    return "<!doctype html><meta charset=utf-8><body>" + Generator(seed).blocks()


def characters(
    element: Element, path: tuple, styles: frozenset[str]
) -> Iterator[tuple[str, tuple, frozenset[str]]]:
    """Each visible character, with the lists, items and quotes around it, and its styles."""
    if element.tag in ("ul", "li", "blockquote"):
        path += (element,)
    if element.tag == "ol":
        for number, item in enumerate(element, int(element.get("start", "1"))):
            item.set("value", str(number))
    if element.tag in STYLES or element.tag == "pre":
        styles |= {STYLES.get(element.tag, "code")}
    if element.tag == "a":
        styles |= {"a"}
    yield from ((c, path, styles) for c in element.text or "" if not c.isspace())
    for child in element:
        yield from characters(child, path, styles)
        yield from ((c, path, styles) for c in child.tail or "" if not c.isspace())


def nesting(root: Element) -> list[tuple]:
    """Numbers the containers in order of appearance, so that merged or split ones show.

    An ordered list is split where its numbers skip, so its items count by their numbers.
    """
    numbers: dict[Element, int] = {}
    return [
        (
            c,
            [(e.tag, e.get("value"), numbers.setdefault(e, len(numbers))) for e in path],
            sorted(styles & {"a", "code"}),
        )
        for c, path, styles in characters(root, (), frozenset())
    ]


def nesting_differences(source: Element, rendered: Element) -> list[str]:
    """Emphasis may be lost where Markdown cannot express it, but none may appear."""
    found = first_difference("nesting", nesting(source), nesting(rendered))
    pairs = zip(characters(source, (), frozenset()), characters(rendered, (), frozenset()), strict=False)
    return found + [f"{a[0]!r} became {sorted(b[2] - a[2])}" for a, b in pairs if b[2] - a[2]][:1]

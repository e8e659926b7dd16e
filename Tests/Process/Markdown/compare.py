"""Compares a page, as html5lib parses it, with its Markdown, as cmark-gfm renders it.

The stated losses are the functions `is_hidden`, `is_permalink`, `is_layout` and `link_target`, and:
- A heading, or a cell between pipes, has one line, so the blocks in it keep only their text.
- Numbers that only markup divides may get a space, and a lettered item starts with its letter.
- A code block keeps only its text, without its last line feed and with spaces for no-break spaces.
- A row without content is dropped, and a caption comes before its table.
- A link around several blocks is written on its heading, or else up to its first text.
"""

import re
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, field, fields
from string import ascii_lowercase
from urllib.parse import unquote, urljoin, urlsplit
from xml.etree.ElementTree import Element, fromstring

import html5lib

HEADINGS = {"h1", "h2", "h3", "h4", "h5", "h6"}
BLOCKS = HEADINGS | set(
    """address article aside blockquote body center dd details div dl dt fieldset figcaption figure footer
    form header hr li main nav ol p pre section summary table ul""".split()
)
SEPARATORS = BLOCKS | {"br", "button", "caption", "input", "td", "th", "tr"}
GROUPS = ("thead", "tbody", "tfoot")
NOT_TEXT = {"head", "iframe", "script", "select", "style", "template", "title"}
CONTROLS = re.compile("[\x00-\x08\x0e-\x1f\x7f-\x84\x86-\x9f\ufeff]")


@dataclass
class Structure:
    headings: list[tuple[str, str]] = field(default_factory=list)
    code_blocks: list[str] = field(default_factory=list)
    # For each row, the column and text of each cell that has text.
    rows: list[list[tuple[int, str]]] = field(default_factory=list)
    links: list[str] = field(default_factory=list)
    images: list[str] = field(default_factory=list)
    words: list[str] = field(default_factory=list)


def is_hidden(element: Element) -> bool:
    """Comments, scripts, SVG, form controls, hidden elements and line numbers."""
    if not isinstance(element.tag, str) or element.tag in NOT_TEXT or element.tag.endswith("}svg"):
        return True
    return (
        "hidden" in element.attrib
        or "linenos" in element.get("class", "").split()
        or re.search(r"display\s*:\s*none", element.get("style", "")) is not None
    )


def is_permalink(element: Element) -> bool:
    return element.tag == "a" and "#" in element.get("href", "") and text(element) in ("¶", "§", "#")


def is_layout(table: Element) -> bool:
    """Whether a table arranges blocks instead of holding data."""
    rows = [[cell for cell in row if has_content(cell)] for group in row_groups(table) for row in group]
    rows = [row for row in rows if row]
    inside = {e.tag for row in rows for cell in row for e in cell.iter() if has_content(e)}
    columns = max(map(len, rows), default=0)
    headers = sum(cell.tag == "th" for row in rows for cell in row)
    if ("table" in inside and min(headers, columns) < 2) or (
        len(rows) < 2 and (columns < 2 or inside & BLOCKS)
    ):
        return True
    return headers == 0 and (columns < 2 or bool(inside & (HEADINGS | {"pre", "blockquote"})))


def holds_blocks(table: Element) -> bool:
    """Whether a table of data is written with HTML tags."""
    return any(e.tag in ("table", "pre", "ol") and has_content(e) for e in table.iter() if e is not table)


def add_letters(element: Element) -> None:
    kind = element.get("type") or {"loweralpha": "a", "upperalpha": "A"}.get(
        element.get("class", "").split(" ")[0]
    )
    names = {"a": list(ascii_lowercase), "i": "i ii iii iv v vi vii viii ix x xi xii".split()}
    if element.tag != "ol" or kind is None or kind.lower() not in names:
        return
    for name, item in zip(
        names[kind.lower()][span(element, "start") - 1 :], element.findall("li"), strict=False
    ):
        item.text = f"{name.upper() if kind.isupper() else name}. {item.text or ''}"


def link_target(base: str, reference: str | None) -> str | None:
    """The absolute URL, or None for scripts, inline data and local files."""
    if reference is None:
        return None
    # The URL Standard reads a backslash before the query as a slash.
    reference = re.sub(r"^[^?#]*", lambda path: path[0].replace("\\", "/"), reference.strip())
    url = urlsplit(urljoin(base, reference))
    if url.scheme in ("javascript", "data", "file"):
        return None
    return unquote(url._replace(netloc=url.netloc.lower(), path=url.path or "/").geturl())


def prune(parent: Element) -> None:
    for child in list(parent):
        if is_hidden(child) or is_permalink(child):
            tail = child.tail
            child.clear()
            child.tag, child.tail = "span", tail
        else:
            prune(child)
            add_letters(child)


def pieces(element: Element, separators: dict[str, str]) -> Iterator[str]:
    yield separators.get(element.tag, "") if element.tag != "br" else ""
    yield element.text or ""
    for child in element:
        yield from pieces(child, separators)
        yield child.tail or ""
    yield separators.get(element.tag, "")


SPACES = dict.fromkeys(SEPARATORS, " ")


def text(element: Element) -> str:
    words = " ".join(CONTROLS.sub("", "".join(pieces(element, SPACES))).split())
    return re.sub(r"(?<=\d) (?=\d)", "", words)


def code(element: Element) -> str:
    lines = ""
    for piece in pieces(element, dict.fromkeys(BLOCKS, "\0") | {"br": "\n"}):
        lines += piece if piece != "\0" else "" if lines[-1:] in ("", "\n") else "\0"
    return re.sub("\0+\n?", "\n", lines).replace("\xa0", " ").replace("\f", "").removesuffix("\n")


def has_content(element: Element) -> bool:
    return any(piece.strip() for piece in element.itertext()) or next(element.iter("img"), None) is not None


def row_groups(table: Element) -> list[list[list[Element]]]:
    return [
        [[cell for cell in row if cell.tag in ("td", "th")] for row in group if row.tag == "tr"]
        for group in table
        if group.tag in GROUPS
    ]


def span(cell: Element, name: str) -> int:
    digits = re.match(r"\s*(\d+)", cell.get(name, ""))
    return max(1, int(digits[1])) if digits else 1


def grid(table: Element) -> Iterator[list[tuple[int, str]]]:
    for group in row_groups(table):
        for row in group:
            if cells := [(x, text(cell)) for x, cell in enumerate(row) if text(cell)]:
                yield cells


def repeat_spans(table: Element) -> None:
    """Puts a cell in each place that it spans, except along a row that it fills."""
    places: dict[Element, dict[int, Element]] = {}
    columns = 0
    for rows in ([row for row in group if row.tag == "tr"] for group in table if group.tag in GROUPS):
        places |= {row: {} for row in rows}
        for y, row in enumerate(rows):
            x = 0
            for cell in (cell for cell in row if cell.tag in ("td", "th")):
                while x in places[row]:
                    x += 1
                columns = max(columns, x + 1)
                width, height = span(cell, "colspan"), span(cell, "rowspan")
                for below in rows[y : y + height]:
                    for column in range(x, x + width):
                        if places[row].get(column, cell) is cell:
                            places[below][column] = cell
                x += width
    for row, cells in places.items():
        first = cells.get(0, Element("td"))
        hidden = first if span(first, "colspan") >= columns else None
        if has_content(row):
            row[:] = [
                cells[x] if x in cells and (x == 0 or cells[x] is not hidden) else Element("td")
                for x in range(columns)
            ]


def collect(element: Element, base: str, found: Structure, is_source: bool, is_one_line: bool) -> None:
    if element.tag == "pre":
        if not is_one_line and text(element):
            found.code_blocks.append(code(element))
        return
    if element.tag == "a" and has_content(element) and (url := link_target(base, element.get("href"))):
        if found.links[-1:] != [url]:
            found.links.append(url)
    elif element.tag == "img" and (url := link_target(base, element.get("src") or None)):
        found.images.append(url)
    elif element.tag in HEADINGS and not is_one_line:
        is_one_line = True
        if text(element):
            found.headings.append((element.tag, text(element)))
    elif element.tag == "table" and not is_one_line and not (is_source and is_layout(element)):
        is_one_line = not holds_blocks(element)
        found.rows += grid(element)
    for child in element:
        collect(child, base, found, is_source, is_one_line)


def structure(root: Element, base: str, is_source: bool) -> Structure:
    found = Structure(words=text(root).split())
    collect(root, base, found, is_source, is_one_line=False)
    return found


def parse(html: str) -> Element:
    # html5lib keeps the line feed after <pre> in table cells, where the HTML Standard drops it too.
    html = re.sub(r"(<pre\b[^>]*>)\r?\n", r"\1<!---->", html, flags=re.IGNORECASE)
    root: Element = html5lib.parse(html, namespaceHTMLElements=False)
    prune(root)
    for table in [table for table in root.iter("table") if not is_layout(table) and not holds_blocks(table)]:
        repeat_spans(table)
    return root


def render(markdown: str) -> Element:
    """Parsed as XML, so that page text that became a tag is an error or a difference."""
    command = ["cmark-gfm", "--unsafe", "-e", "table", "-e", "strikethrough", "-e", "tasklist"]
    html = subprocess.run(command, input=markdown.encode(), capture_output=True, check=True).stdout.decode()
    root = fromstring(f"<body>{html.replace('<br>', '<br/>')}</body>")
    for table in root.iter("table"):
        if table[0].tag == "tr":
            group = Element("tbody")
            group[:] = table
            table[:] = [group]
    return root


def first_difference(name: str, expected: list, actual: list) -> list[str]:
    if expected == actual:
        return []
    pairs = zip(expected, actual, strict=False)
    at = next((i for i, (a, b) in enumerate(pairs) if a != b), min(len(expected), len(actual)))
    window = slice(max(0, at - 3), at + 5) if name == "words" else slice(at, at + 1)
    return [f"{name}[{at}]: expected {expected[window]!r:.400}, got {actual[window]!r:.400}"]


def differences(expected: Structure, actual: Structure) -> list[str]:
    names = [part.name for part in fields(Structure)]
    return [d for n in names for d in first_difference(n, getattr(expected, n), getattr(actual, n))]

"""Scripted sites that no profile knows."""

import random
from itertools import product
from urllib.parse import urlencode

from Content.sites import Lab, Reply, Site

FILTERS = {"colour": ["red", "green", "blue"], "size": ["small", "large"], "order": ["price", "name"]}


def prose(seed: object, words: int = 60) -> str:
    dice = random.Random(str(seed))
    return " ".join("".join(dice.choices("abcdefghiklmnoprstu", k=6)) for _ in range(words))


def document(title: str, body: str, menu: dict[str, str] | None = None, head: str = "") -> Reply:
    """`menu` maps URLs to the texts of their links, which stand outside the main region."""
    anchors = "".join(f'<a href="{url}">{text}</a> ' for url, text in (menu or {}).items())
    return Reply(f"<!doctype html><title>{title}</title>{head}<nav>{anchors}</nav><main>{body}</main>")


def shop(lab: Lab) -> Site:
    """Two departments of twelve products, with filters that combine."""
    pages = {"/": document("Shop", "<p>Welcome", {"/tools": "Tools", "/parts": "Parts"})}
    for department in "tools", "parts":
        goods = {f"/item/{department}-{n}": prose((department, n), 2) for n in range(12)}
        pages |= {url: document(name, f"<h1>{name}</h1><p>{prose(url)}") for url, name in goods.items()}
        for values in product(*([None, *each] for each in FILTERS.values())):
            chosen = {name: value for name, value in zip(FILTERS, values, strict=True) if value}

            def url(query: dict[str, str], path: str = f"/{department}") -> str:
                return f"{path}?{urlencode(sorted(query.items()))}".removesuffix("?")

            shown = [
                f'<li><a href="{path}">{name}</a><p>{n + 3}.50 EUR'
                for n, (path, name) in enumerate(goods.items())
                if chosen.get("colour") in (None, FILTERS["colour"][n % 3])
                and chosen.get("size") in (None, FILTERS["size"][n % 2])
            ]
            rows = "".join(shown[:: -1 if "order" in chosen else 1])
            menu = {url(chosen | {name: value}): value for name, each in FILTERS.items() for value in each}
            pages[url(chosen)] = document(department, f"<p>{len(shown)} results<ul>{rows}</ul>", menu)
    return Site(lab, pages)


def plain_pages(site: Site) -> set[str]:
    return {path for path in site.pages if "?" not in path}

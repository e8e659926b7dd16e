"""A site crawl fetches likely documents first, and still fetches everything."""

from itertools import pairwise

import pytest
from Content.sites import FAST, Lab, Site, crawl, run, warnings
from Documents.wikis import ARTICLES, NAMES, page, wiki

SERIAL = ("--concurrency", "1", "--delay", "20")


def last_article(site: Site) -> int:
    return max(site.paths.index(path) for path in ARTICLES)


@pytest.mark.parametrize("flag", ["--no-state", "--fresh", "--changes"])
def test_named_links_go_before_tools_that_give_items(lab: Lab, flag: str) -> None:
    site = wiki(lab, tool_head="")
    items, summary = crawl(lab, site, flag, *SERIAL)
    assert len(items) == 181 and not warnings(summary)
    assert last_article(site) < 100, site.paths


@pytest.mark.parametrize("flag", ["--no-state", "--fresh", "--changes"])
@pytest.mark.parametrize("fragment", ["", "#top", "#/view"])
def test_links_without_a_query_are_ordered_by_their_texts_too(lab: Lab, flag: str, fragment: str) -> None:
    unnamed = {f"/print/{name}": "Print" for name in NAMES[:20]}
    named = {f"/wiki/{name}": name for name in NAMES[:20]}
    anchors = {path + fragment: text for path, text in (unnamed | named).items()}
    site = Site(lab, {path: page(path) for path in unnamed | named} | {"/": page("Start", anchors)})
    crawl(lab, site, flag, "--documents", *SERIAL)
    # The first link with each text is named.
    first, *others = unnamed
    assert site.paths[site.paths.index("/") + 1 :] == [first, *named, *others]


def test_a_strategy_that_is_set_holds(lab: Lab) -> None:
    site = wiki(lab)
    crawl(lab, site, "--no-state", "--set", "frontier.strategy=breadth", *SERIAL)
    expected = [f"/wiki/{NAMES[0]}"]
    for number, name in enumerate(NAMES):
        expected += [f"/tool?page={name}&do={verb}" for verb in ("edit", "history")]
        expected += [f"/wiki/{each}" for each in NAMES[2 * number + 1 : 2 * number + 3]]
    assert site.paths[2:] == expected


@pytest.mark.parametrize("flag", ["--no-state", "--fresh"])
def test_a_depth_limit_keeps_the_levels_apart(lab: Lab, flag: str) -> None:
    site = wiki(lab, tool_head="")
    items, _ = crawl(lab, site, flag, "--depth", "5", *SERIAL)
    order = [(items[path]["depth"], path.startswith("/tool")) for path in site.paths[1:]]
    assert len(order) == 1 + 31 + 30
    depths = [depth for depth, _ in order]
    assert depths == sorted(depths)
    # The first link with each text is named. With a store, a page's links can arrive after the next fetch.
    if flag == "--no-state":
        assert order[6:] == sorted(order[6:])


def test_a_limit_that_leaves_only_tools_advises_documents(lab: Lab) -> None:
    site = wiki(lab)

    def report(limit: int) -> str:
        flags = (*FAST, *SERIAL, "--fresh", "--max-pages", limit, "-o", "items.jsonl")
        return run(lab, "crawl", site.url, *flags, code=4).stderr

    early, late = report(20), report(120)
    assert "--max-pages 40" in early and "--documents" not in early
    assert "--max-pages 240" not in late and late.count("--documents") == 1


def test_a_list_without_items_that_leads_to_documents_is_not_put_last(lab: Lab) -> None:
    pages = {}
    for number in range(12):
        anchors = {f"/?from={number + 1}": "Older"} | {f"/wiki/{n}": n for n in NAMES[5 * number :][:5]}
        pages[f"/?from={number}"] = page(f"list {number}", anchors, "<meta name=robots content=noindex>")
    pages |= {path: page(path) for path in ARTICLES}
    sorted_views = {f"/?sort={n}&up=1": "sort" for n in range(100)}
    pages |= {path: page(path) for path in sorted_views}
    site = Site(lab, pages | {"/": page("Start", sorted_views | {"/?from=0": "Older"})})
    crawl(lab, site, "--no-state", *SERIAL)
    assert last_article(site) < 100, site.paths


@pytest.mark.parametrize("flag", ["--no-state", "--fresh", "--documents"])
def test_a_long_chain_of_named_links_does_not_hold_back_the_others(lab: Lab, flag: str) -> None:
    stories = {f"/story?id={name}": "Read more" for name in NAMES[:10]}
    pages = {path: page(path) for path in stories}
    pages |= {f"/events/{a}": page(a, {f"/events/{b}": b}) for a, b in pairwise(NAMES)}
    site = Site(lab, pages | {"/": page("Start", stories | {f"/events/{NAMES[0]}": NAMES[0]})})
    items, _ = crawl(lab, site, flag, "--max-pages=40", "--concurrency=1", "--delay=100", code=4)
    assert set(stories) <= set(items) and len(items) == 40

"""A URL is sent as it was written, and known by its normalized form."""

import gzip
import random
import re
from collections import Counter
from urllib.parse import quote

import pytest
from Content.sites import FAST, Lab, Reply, Site, crawl, files_in, links, read_items, redirect, run, warnings

LOWER, UPPER = "/%d0%bf", "/%D0%BF"


def key(target: str) -> str:
    folded = re.sub("%[0-9a-f]{2}", lambda escape: escape[0].upper(), target, flags=re.IGNORECASE)
    return folded.removesuffix("?")


def spell(dice: random.Random, name: str, query: str) -> tuple[str, str]:
    """A random reference to one URL, and the request target that the URL Standard makes of it."""
    written = sent = "/"
    for character in name + ("?" + query if query else ""):
        escaped = quote(character, safe="?=") if character != "|" else "%2F"
        if escaped != character and (character == "|" or dice.random() < 0.7):
            character = escaped = "".join(dice.choice([digit, digit.lower()]) for digit in escaped)
        written, sent = written + character, sent + escaped
    if not query and dice.random() < 0.3:
        written, sent = written + "?", sent + "?"
    return dice.choice(["", "/.", "/x/.."]) + written + dice.choice(["", "#top", "#%aa"]), sent


@pytest.mark.parametrize("seed", [1, 2])
def test_random_spellings_arrive_as_written_through_links_redirects_sitemaps_and_a_resume(lab, seed):
    dice, site = random.Random(seed), Site(lab, {})
    linked, listed, expected, rows = [], [], ["/", "/sitemap.xml"], ["/", "/sitemap.xml"]
    respelled = {}
    for number in range(48):
        name, query = f"{number}пé|ж", dice.choice(["", "sig=я|a"])
        written, sent = spell(dice, name, query)
        way = ["link", "sitemap", "redirect", "respelled"][number % 4]
        expected.append(sent)
        rows.append(key(sent))
        if way == "redirect":
            site.pages[f"/to{number}"] = redirect(written.encode().decode("latin-1"))
            linked.append(f"/to{number}")
            expected.append(f"/to{number}")
            rows.append(f"/to{number}")
        else:
            (listed if way == "sitemap" else linked).append(written)
        if way == "respelled" and (other := spell(dice, name, query))[1] != sent:
            respelled[sent] = other[1]
            site.pages[sent], sent = redirect(other[0].encode().decode("latin-1")), other[1]
            expected.append(sent)
        # A later link in another spelling is a duplicate.
        site.pages[sent] = links(spell(dice, name, query)[0], "#self")
    site.pages["/"] = links(*linked)
    entries = "".join(f"<url><loc>{site.url}{each}</loc></url>" for each in listed)
    site.pages["/sitemap.xml"] = Reply(f"<urlset>{entries}</urlset>", "application/xml")

    flags = ("--sitemap", "--state", "state", "--set", "frontier.trap_guard=false")
    crawl(lab, site, *flags, "--max-pages", "9", code=4)
    # A page that the limit stopped between its two spellings starts again with the first.
    expected += [old for old, new in respelled.items() if old in site.paths and new not in site.paths]
    run(lab, "crawl", "--resume", "state", "--max-pages", "-")
    assert Counter(path for path in site.paths if path != "/robots.txt") == Counter(expected)
    found = [item["url"].removeprefix(site.url) for item in read_items(lab.directory / "items.jsonl")]
    assert Counter(found) == Counter(rows)


@pytest.mark.parametrize("storage", ["--fresh", "--no-state"])
def test_a_relative_link_keeps_the_spelling_of_its_page(lab: Lab, storage: str) -> None:
    pages = {"/": links(f"{LOWER}/"), f"{LOWER}/": Reply('<a href="a"></a><img src="b.png">')}
    site = Site(lab, pages | {f"{LOWER}/a": links(), f"{LOWER}/b.png": Reply(b"x", "image/png")})
    items, _ = crawl(lab, site, storage, "--assets")
    assert {path: item["status"] for path, item in items.items()} == dict.fromkeys(
        ["/", f"{UPPER}/", f"{UPPER}/a", f"{UPPER}/b.png"], 200
    )


def test_a_loop_between_two_spellings_is_reported(lab: Lab) -> None:
    site = Site(lab, {"/": links(UPPER), UPPER: redirect(LOWER), LOWER: redirect(UPPER)})
    _, summary = crawl(lab, site)
    assert site.paths[2:] == [UPPER, LOWER]
    assert "redirect_cycle" in warnings(summary)


def test_robots_patterns_and_why_match_either_spelling(lab: Lab) -> None:
    robots = Reply(f"User-agent: *\nDisallow: /*?\nDisallow: {UPPER}/no", "text/plain")
    targets = ("/query?", f"{LOWER}/no", f"{LOWER}/one", f"{LOWER}/two", f"{LOWER}/fine")
    site = Site(lab, {"/": links(*targets), "/robots.txt": robots, f"{LOWER}/fine": links()})
    crawl(lab, site, "--state", "state", "--exclude", f"{UPPER}/one", "--exclude", "%[a-f]{2}/two")
    assert site.paths == ["/robots.txt", "/", f"{LOWER}/fine"]
    for spelling in (LOWER, UPPER):
        assert "200" in run(lab, "why", f"{site.url}{spelling}/fine", "--state", "state").stdout


def test_the_users_own_rules_change_what_is_sent(lab: Lab) -> None:
    site = Site(lab, {"/": links(f"{LOWER}/?b=%2f&a=1&utm_source=x")})
    rules = "fragment percent_case empty_query query_order tracking_parameters trailing_slash"
    items, _ = crawl(lab, site, "--set", f"frontier.canonicalize={rules}")
    assert site.paths[2:] == [f"{LOWER}?a=1&b=%2f"]
    assert f"{UPPER}?a=1&b=%2F" in items


def test_names_caches_replays_and_histories_know_only_the_key(lab: Lab) -> None:
    file = Reply(b"data", "application/octet-stream")
    site = Site(lab, {"/": links(f"{UPPER}?s=%2F"), f"{UPPER}?s=%2F": file, f"{LOWER}?s=%2f": file})
    crawl(lab, site, "--save", "before", "--changes", "--state", "history")
    site.pages[f"{UPPER}?s=%2F"] = redirect(f"{LOWER}?s=%2f")
    assert crawl(lab, site, "--save", "before", "--changes", "--state", "history")[0] == {}
    crawl(lab, site, "--save", "after")
    assert files_in(lab.directory / "after") == files_in(lab.directory / "before")

    items, _ = crawl(lab, site, "-o", "pages.warc.gz")
    assert f"{LOWER}?s=%2f".encode() in gzip.decompress((lab.directory / "pages.warc.gz").read_bytes())
    run(lab, "replay", "--warc", "pages.warc.gz", "-o", "again.jsonl")
    again = read_items(lab.directory / "again.jsonl")
    assert sorted(item["url"].removeprefix(site.url) for item in again) == sorted(items)

    cached = ("--cache", "cache", "--cache-ttl", "1h")
    crawl(lab, site, *cached)
    site.requests.clear()
    assert crawl(lab, site, *cached)[0][f"{UPPER}?s=%2F"]["status"] == 200
    assert set(site.paths) <= {"/robots.txt"}


def test_a_list_and_a_scrape_follow_a_redirect_to_a_signed_url(lab: Lab) -> None:
    site = Site(lab, {LOWER: redirect("/file?sig=a%2fb"), "/file?sig=a%2fb": Reply("<p>Signed text")})
    (lab.directory / "list.txt").write_text(site.url + LOWER)
    run(lab, "crawl", "--list", "--from", "list.txt", *FAST, "-o", "rows.jsonl")
    [row] = read_items(lab.directory / "rows.jsonl")
    assert (row["status"], row["url"]) == (200, site.url + "/file?sig=a%2Fb")
    assert "Signed text" in run(lab, "scrape", site.url + LOWER, "--allow-private").stdout

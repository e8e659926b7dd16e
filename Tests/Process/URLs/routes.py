"""What a response is, and whether it is read, must not depend on how the crawl has found it."""

import itertools
import json
import ssl
import subprocess

import pytest
from Content.sites import FAST, Reply, Site, crawl, files_in, links, redirect, run, warnings
from Reachability.network import isolated

# Each list has one entry, at {0}.
LISTS = {
    "xhtml": ("application/xml", '<?xml version="1.0"?><html><body><a href="{0}">a</a></body></html>'),
    "untyped": ("unknown/unknown", '<p><a href="{0}">a</a>'),
    "retyped": ("text/plain, text/html", '<p><a href="{0}">a</a>'),
    "rss": ("application/rss+xml", "<rss><channel><item><link>{0}</link></item></channel></rss>"),
    "atom": ("text/xml", '<feed xml:base="{0}"><entry><link href="#top"/></entry></feed>'),
    "json": ("application/json", '{{"version":"https://jsonfeed.org/version/1","items":[{{"url":"{0}"}}]}}'),
    "notice": ("text/html", '<br><b>Notice</b>: x<br><rss><item><link href="feed:{0}"/></item></rss>'),
    "commented": ("text/xml", '\ufeff<?xml?><!-- <html> --><rss><item><link href="{0}"/></item></rss>'),
    "sitemap": ("application/xml", "<urlset><url><loc>{0}</loc></url></urlset>"),
    "opml": ("text/x-opml", '<opml><body><outline htmlUrl="{0}"/></body></opml>'),
}
PAGES = {"xhtml", "untyped", "retyped"}
FILES = {
    "a.pdf": Reply(b"%PDF-1.4 text", "application/pdf"),
    "a.png": Reply(b"\x89PNG\r\n\x1a\n", "image/png"),
    "a.mp4": Reply(b"\0\0\0\x18ftypmp42", "video/mp4"),
}
LINKS = {
    "link": '<a href="{0}">a</a>',
    "redirect": '<a href="{0}?moved">a</a>',
    "iframe": '<iframe src="{0}"></iframe>',
    "link in srcdoc": "<iframe srcdoc='<a href=\"{0}\">a</a>'></iframe>",
}
EMBEDS = {
    "embed": '<embed src="{0}">',
    "object in a shadow root": '<p><template shadowrootmode=open><object data="{0}"></object></template>',
    "embed in srcdoc": "<iframe srcdoc='<embed src=\"{0}\">'></iframe>",
}
GOALS = {
    "pages": [],
    "fields": ["--select", "h=css:h1", "--allow-empty"],
    "archive": ["--assets", "-o", "site.warc.gz"],
    "files": ["--save", "files", "--save-type", "pdf,image,video"],
}


def exception(content, route, place, goal):
    """Why a cell may neither fetch nor warn."""
    if route in LINKS and place == "other host":
        return "a link that leaves the scope is only counted in the ledger"
    if route in EMBEDS and goal in ("pages", "fields"):
        return "a crawl of pages fetches no embedded files"
    if route in EMBEDS and content in LISTS:
        return "an embedded file is kept, and is not a source of links"
    return None


@pytest.mark.parametrize("goal", GOALS)
def test_the_wanted_url_is_fetched_or_a_warning_says_why_not(lab, goal):
    home, other, silent = Site(lab, {}), Site(lab, {}, "127.0.0.2"), []
    for site in home, other:
        site.pages |= {f"/{name}": reply for name, reply in FILES.items()}
        for name, (kind, body) in LISTS.items():
            site.pages[f"/{name}"] = Reply(body.format(f"{site.url}/entry/{name}"), kind)
            site.pages[f"/entry/{name}"] = links()
        site.pages |= {f"/{name}?moved": redirect(f"/{name}") for name in LISTS | FILES}
    places = {"own host": home, "other host": other}
    for route, (place, site) in itertools.product(["seed", *LINKS, *EMBEDS], places.items()):
        urls = [f"{site.url}/{name}" for name in LISTS | FILES]
        home.pages["/"] = Reply("".join((LINKS | EMBEDS).get(route, "").format(url) for url in urls))
        site.requests.clear()
        _, summary = crawl(lab, home, *urls * (route == "seed"), *GOALS[goal], "--no-state")
        for content in LISTS | FILES:
            is_fetched = (f"/entry/{content}" if content in LISTS else f"/{content}") in site.paths
            # Only these may be left out with a warning.
            codes = {"media_skipped"} if content == "a.mp4" else set()
            is_unread = goal == "fields" or content in ("sitemap", "opml")
            if content in LISTS.keys() - PAGES and is_unread and route != "seed":
                codes = {"linked_list_unread"}
            if not (is_fetched or codes & warnings(summary).keys() or exception(content, route, place, goal)):
                silent.append((content, route, place))
    assert not silent, silent


def test_a_linked_feed_gives_ordinary_links_and_its_unusable_entries_are_counted(lab):
    site = Site(lab, {"/": links("/feed"), "/post": links()})
    entries = [
        "<link>/post</link><enclosure url='/a.mp3'/>",
        "<guid>4de55c72</guid>",
        "<link>ftp://a/</link>",
    ]
    site.pages["/feed"] = Reply("<rss>" + "".join(f"<item>{one}</item>" for one in entries), "text/xml")
    items, summary = crawl(lab, site, "--save", "files")
    assert items.keys() == {"/", "/feed", "/post"} and items["/post"]["depth"] == 2
    assert warnings(summary) == {"entries_unusable": 2}
    for flags in ["--allow-host", "*"], ["--check-links"]:
        done = run(lab, "crawl", site.url, *FAST, "--no-state", *flags)
        assert "linked_list_unread" in done.stderr and site.paths.count("/post") == 1


def test_a_text_that_quotes_a_feed_is_not_one(lab):
    quote = "A feed has <?xml?>\n<rss> at its root, and <item><link>/post</link></item> for each post"
    site = Site(lab, {"/": links("/notes"), "/notes": Reply(quote, "text/plain")})
    assert crawl(lab, site, "--strict")[0].keys() == {"/", "/notes"}


def test_the_hint_for_an_unread_feed_crawls_just_its_entries(lab):
    site = Site(lab, {"/post": links("/whole-site")})
    site.pages["/feed"] = Reply(f"<rss><item><link>{site.url}/post</link></item></rss>", "text/xml")
    flags = *FAST, "--select", "any=xpath://*"
    assert "--from FILE --depth 0" in run(lab, "crawl", site.url + "/feed", *flags).stderr
    (lab.directory / "feed.xml").write_text(run(lab, "fetch", site.url + "/feed", "--allow-private").stdout)
    done = run(lab, "crawl", "--from", "feed.xml", "--depth", "0", *flags, "--no-state")
    assert json.loads(done.stdout)["url"] == site.url + "/post"


@pytest.mark.parametrize(
    "limit", ["--max-time 1h", "--set frontier.max_time_per_host=1h", "--set frontier.max_bytes=1GB"]
)
def test_sitemaps_take_turns_with_pages_under_every_limit(lab, limit):
    site = Site(lab, {"/": links("/tag/0")} | {f"/tag/{n}": links(f"/tag/{n + 1}") for n in range(40)})
    names = [f"/{n}.xml" for n in range(6)]
    site.pages["/robots.txt"] = Reply("".join(f"Sitemap: {site.url}{name}\n" for name in names), "text/plain")
    site.pages |= dict.fromkeys(names, Reply("<urlset></urlset>", "text/xml"))
    crawl(lab, site, "--sitemap", *limit.split())
    assert site.paths.index("/5.xml") < site.paths.index("/tag/30")


def test_media_are_counted_and_the_remedy_archives_them(lab):
    body = '<video src="/a.mp4"><track src="/a.vtt"></video><object data="/live" type="audio/mpeg"></object>'
    site = Site(lab, {"/": Reply(body), "/a.mp4": FILES["a.mp4"], "/live": Reply(b"ID3", "audio/mpeg")})
    items, summary = crawl(lab, site, *GOALS["archive"])
    assert items.keys() == {"/", "/a.vtt"} and warnings(summary)["media_skipped"] == 2
    items, summary = crawl(lab, site, *GOALS["archive"], "--save-type", "audio,video")
    assert {"/a.mp4", "/live"} < items.keys() and "media_skipped" not in warnings(summary)


@pytest.mark.parametrize(
    ("header", "markup", "flags", "own", "foreign"),
    [
        (None, "<img", [], "{0}/?q=1", "{0}/"),
        ("unsafe-url, unknown", "<img", [], "{0}/?q=1", "{0}/?q=1"),
        ("unsafe-url", "<meta name=Referrer content=same-origin><img", [], "{0}/?q=1", None),
        (None, "<img referrerpolicy=no-referrer", [], None, None),
        (None, "<img", ["--header", "Referer: http://mine.test/"], "http://mine.test/", "http://mine.test/"),
    ],
)
def test_an_asset_has_the_referrer_of_its_policy(lab, header, markup, flags, own, foreign):
    sites, sent = [Site(lab, {"/a.png": FILES["a.png"]}, host) for host in ("127.0.0.1", "127.0.0.2")], {}
    body = "".join(f"{markup} src={site.url}/a.png>" for site in sites)
    sites[0].pages["/?q=1"] = Reply(body, headers={"Referrer-Policy": header})
    for site in sites:
        site.observers.append(lambda request: sent.update({request.url: request.headers["Referer"]}))
    run(lab, "crawl", sites[0].url + "/?q=1", *FAST, *GOALS["archive"], *flags)
    expected = [text and text.format(sites[0].url) for text in (own, foreign)]
    assert [sent[site.url + "/a.png"] for site in sites] == expected


def test_a_host_of_one_hop_gets_back_only_the_cookies_of_its_chain(lab):
    other = Site(lab, {"/page": links(), "/later": links()}, "127.0.0.2")
    other.pages["/gate"] = Reply(status=302, headers={"Location": "/page", "Set-Cookie": "pass=1"})
    site = Site(
        lab, {"/": links(other.url + "/gate", "/a"), "/a": links("/b"), "/b": links(other.url + "/later")}
    )
    (lab.directory / "cookies.txt").write_text("127.0.0.2\tFALSE\t/\tFALSE\t0\tname\tSECRET\n")
    crawl(lab, site, "--one-hop", "--cookie-file", "cookies.txt")
    assert dict(other.requests) | {"/robots.txt": None} == {
        "/robots.txt": None,
        "/gate": None,
        "/page": "pass=1",
        "/later": None,
    }


def test_an_empty_location_is_no_redirect_and_file_names_are_decoded(lab):
    names = {"/latin": "Prüfbericht.pdf", "/encoded": "J%C3%A4nner%202026.pdf", "/percent": "100%.pdf"}
    pages = {
        path: Reply(
            b"%PDF-1.4", "application/pdf", headers={"Content-Disposition": f'inline; filename="{name}"'}
        )
        for path, name in names.items()
    }
    site = Site(lab, pages | {"/": links(*names, "/empty"), "/empty": redirect("")})
    items, summary = crawl(lab, site, "--save", "files")
    saved = {name.rpartition("/")[2] for name in files_in(lab.directory / "files")}
    assert saved == {"Prüfbericht.pdf", "Jänner 2026.pdf", "100%.pdf"}
    assert items["/empty"]["status"] == 302 and not summary["warnings"]


@isolated
@pytest.mark.parametrize("case", ["same", "different", "credentials"])
def test_a_site_on_both_schemes_is_one_site_if_its_content_shows_that(lab, case):
    request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem"
    names = ["-subj", "/CN=site", "-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run(["openssl", *request.split(), *names], cwd=lab.directory, check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(lab.directory / "cert.pem", lab.directory / "key.pem")
    pages = {f"/{n}": links(f"/{n + 1}") for n in range(40)}
    secure = Site(lab, pages, port=443, tls=tls)
    plain = Site(lab, pages | {"/1": links("/2", "/2")} if case == "different" else pages, port=80)
    flags = ["--header", "Authorization: secret"] * (case == "credentials")
    run(lab, "crawl", "https://127.0.0.1/0", "http://127.0.0.1/0", *FAST, "--ca-file", "cert.pem", *flags)
    assert "/39" in secure.paths and ("/39" in plain.paths) == (case != "same")

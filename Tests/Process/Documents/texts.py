"""Under `--documents`, one text has one row."""

import pytest
from Content.sites import FAST, Lab, Reply, Site, crawl, files_in, redirect, run
from Documents.shops import document, prose

STORED = ["--fresh", "--changes"]


def post(name: str, title: str = "", more: str = "", head: str = "") -> Reply:
    return document(title or name, f"<h1>{name}</h1><p>{prose(name)}</p>{more}", head=head)


def site_of(lab: Lab, pages: dict[str, Reply], label: str = "more") -> Site:
    """The home page links to all pages with one text, which therefore names none."""
    return Site(lab, {"/": document("Home", prose(0), dict.fromkeys(pages, label))} | pages)


@pytest.mark.parametrize("flag", STORED)
def test_the_named_copy_is_kept_although_it_comes_last(lab: Lab, flag: str) -> None:
    pages = {
        "/": document("Home", prose(0), {"/print/ants": "Print", "/gate": "Gate"}),
        "/gate": document("Gate", prose(1), {"/print/bees": "Print", "/far": "Far"}),
        "/far": document("Far", prose(2), {"/ants": "All about ants", "/bees": "bees"}),
    }
    pages |= {f"{folder}/{name}": post(name) for folder in ("", "/print") for name in ("ants", "bees")}
    items, summary = crawl(lab, Site(lab, pages), "--documents", flag)
    assert set(items) == {"/", "/gate", "/far", "/ants", "/bees"} and summary["skipped"]["dropped"] == 2


@pytest.mark.parametrize("flag", [*STORED, "--no-state"])
def test_a_page_with_anything_of_its_own_keeps_its_row(lab: Lab, flag: str) -> None:
    """Each variant has only text that stands in other pages."""

    def offer(name: str, price: str, stock: str = "In stock", title: str = "", image: str = "") -> Reply:
        more = f'<p><a href="/">Maker</a><p>Price<p>{price}<p>{stock}<img src="/{image or name}.png">'
        return post(name, title, more)

    pages = {"/saw": offer("saw", "12 EUR"), "/axe": offer("axe", "15 EUR", "Sold out")}
    pages |= {
        "/saw?v=price": offer("saw", "15 EUR"),
        "/saw?v=stock": offer("saw", "12 EUR", "Sold out"),
        "/saw?v=image": offer("saw", "12 EUR", image="axe"),
        "/saw?v=title": offer("saw", "12 EUR", title="saw for the left hand"),
    }
    copy = {"/saw?v=none": pages["/saw"]}
    items, _ = crawl(lab, site_of(lab, pages | copy), "--documents", "--concurrency=1", flag)
    assert set(items) == {"/", *pages}


@pytest.mark.parametrize("flag", [*STORED, "--no-state"])
def test_a_post_keeps_its_row_although_a_list_had_its_whole_text_first(lab: Lab, flag: str) -> None:
    names = ["ants", "bees", "cats"]
    quotes = "".join(f'<h1>{name}</h1><p>{prose(name)}</p><p><a href="/{name}">More</a>' for name in names)
    pages = {f"/{name}": post(name, "Blog", '<p><a href="/">More</a>') for name in names}
    items, _ = crawl(lab, Site(lab, pages | {"/": document("Blog", quotes)}), "--documents", flag)
    assert set(items) == {"/", *pages}


@pytest.mark.parametrize("flag", STORED)
def test_a_stretch_of_a_named_page_under_its_title_is_a_copy(lab: Lab, flag: str) -> None:
    first, second = (f"<p>{prose(number)}<p>{price} EUR" for number, price in enumerate((12, 15), 1))
    others = {
        "/first": document("Saws", f"<h1>Saws</h1>{first}"),
        "/mixed": document("Saws", f"<h1>Saws</h1><p>{prose(1)}<p>15 EUR"),
        "/second": document("An answer", second),
        "/quoted": document("Saws", f"<h1>An answer</h1>{second}"),
    }
    thread = document(
        "Saws", f"<h2>Saws</h2>{first}<h3>An answer</h3>{second}", dict.fromkeys(others, "Link")
    )
    site = Site(lab, {"/": document("Home", prose(0), {"/saws": "Saws"}), "/saws": thread} | others)
    assert set(crawl(lab, site, "--documents", flag)[0]) == {"/", "/saws", "/mixed", "/second", "/quoted"}


def test_an_export_without_text_gets_a_row_only_if_it_is_saved(lab: Lab) -> None:
    def download(length: int | None = None, **headers: str) -> Reply:
        headers["Content-Disposition"] = "attachment"
        return Reply(lambda: [b"\x1f\x8b\x08"], "application/gzip", 200, headers, length)

    kept = {"/named.gz": download(), "/stored.gz": download(ETag='"1"'), "/sized.gz": download(3)}
    labels = dict.fromkeys((*kept, "/export.gz"), "Download") | {"/named.gz": "Annual report"}
    site = Site(lab, kept | {"/": document("Home", prose(0), labels), "/export.gz": download()})
    assert set(crawl(lab, site, "--documents", "--no-state")[0]) == {"/", *kept}
    assert "/export.gz" in crawl(lab, site, "--no-state")[0]
    assert "/export.gz" in crawl(lab, site, "--documents", "--save", "files", "--save-type", "gz")[0]


@pytest.mark.parametrize("flag", STORED)
def test_versions_sources_and_forms_of_a_page_get_no_row(lab: Lab, flag: str) -> None:
    form = "<form><p>Your opinion<p><button>Send</button></form>"
    pages = {"/opinions": document("Opinions", form), "/de/cats": post("Katzen", "Katzen - Manual deutsch")}
    for name in "ants", "bees":
        pages[f"/{name}"] = post(name, f"{name} - Manual stable")
    for name in "ants", "dogs":
        pages[f"/south/{name}"] = post(name, f"{name} - Manual south")
    copies = {
        "/2.0/ants": post("ants", "Version 2", head="<link rel=canonical href=/ants>"),
        "/de/ants": post("ants", "ants - Manual deutsch", head="<html lang=de>"),
        "/ants/opinion": post("ants", "ants - Manual stable", form),
        "/ants.txt": Reply("ants\n====\n\n*" + prose("ants").replace(" ", "\n", 9) + "*\n", "text/plain"),
    }
    pages["/bees.txt"] = Reply(f"bees\n====\n\n{prose('bees')}\n\nThey need 4 hives.\n", "text/plain")
    items, _ = crawl(lab, site_of(lab, pages | copies), "--documents", "--content=text", flag)
    assert set(items) == {"/", *pages}


def test_an_empty_list_is_written_once(lab: Lab) -> None:
    orders = "<form><select>" + "".join(f"<option>{prose(n, 3)}" for n in range(9)) + "</select></form>"
    pages, views = {}, {}
    for name in "saws", "axes":
        entries = [f'<h2><a href="/">{prose((name, n), 2)}</a></h2><p>{n} EUR' for n in range(3)]
        pages[f"/{name}"] = document(name, f"<h1>{name}</h1><p>3 results{orders}{''.join(entries)}")
        views[f"/{name}?f=one"] = document(name, f"<h1>{name}</h1><p>1 result{orders}{entries[1]}")
        views[f"/{name}?f=none"] = document(name, f"<h1>{name}</h1><p>0 results<p>Nothing was found.")
    items, _ = crawl(lab, site_of(lab, pages | views), "--documents")
    assert set(items) == {"/", *pages, "/axes?f=none"}


def test_a_short_text_has_copies_only_if_a_link_names_it(lab: Lab) -> None:
    notice = document("Closed on Friday", "<h1>Closed on Friday</h1><p>The roof is being repaired.")
    shell = document("App", "<h1>App</h1><p>Loading")
    site = site_of(lab, {"/2.0/notice": notice, "/inbox": shell, "/drafts": shell})
    site.pages["/notice"] = notice
    site.pages["/"].body = f'{site.pages["/"].body}<a href="/notice">Closed on Friday</a>'
    assert set(crawl(lab, site, "--documents")[0]) == {"/", "/notice", "/inbox", "/drafts"}


def test_a_sidebar_counts_only_where_the_rows_have_it(lab: Lab) -> None:
    pages = {f"/ants?shop={n}": Reply(f"{post('ants').body}<aside><p>{n} in stock</aside>") for n in (1, 2)}
    site = site_of(lab, pages)
    flags = ("--documents", "--content=text", "--fresh")
    assert set(crawl(lab, site, *flags)[0]) == {"/", "/ants?shop=1"}
    assert set(crawl(lab, site, *flags, "--whole-page")[0]) == {"/", *pages}


def test_seeds_and_the_entries_of_a_sitemap_keep_their_rows(lab: Lab) -> None:
    site = site_of(lab, {path: post("ants") for path in ("/ants", "/seed", "/listed")})
    entry = f"<url><loc>{site.url}/listed</loc></url>"
    site.pages["/sitemap.xml"] = Reply(f"<urlset>{entry}</urlset>", "text/xml")
    items, _ = crawl(lab, site, site.url + "/seed", "--documents", "--sitemap")
    assert set(items) == {"/", "/sitemap.xml", "/seed", "/listed"}


def test_a_copy_takes_the_place_of_a_page_that_goes(lab: Lab) -> None:
    pages = {f"/{name}": post(name) for name in ("ants", "bees", "cats", "dogs")}
    site = site_of(lab, pages | {"/old/ants": post("ants"), "/older/ants": post("ants")})

    def changes() -> dict[str, str]:
        items, _ = crawl(lab, site, "--documents", "--changes", "--markdown-dir=pages")
        return {path: item["change"] for path, item in items.items()}

    assert set(changes()) == {"/", *pages}
    assert changes() == {}
    del site.pages["/ants"]
    assert changes() == {"/ants": "removed", "/old/ants": "new"}
    assert changes() == {}
    files = files_in(lab.directory / "pages" / site.folder)
    assert {name for name in files if "ants" in name} == {"old/ants.md"}


def test_a_copy_gets_a_row_once_its_text_leaves_the_kept_page(lab: Lab) -> None:
    site = site_of(lab, {"/ants": post("ants"), "/old/ants": post("ants")})
    assert set(crawl(lab, site, "--documents", "--changes")[0]) == {"/", "/ants"}
    site.pages["/ants"] = post("wasps", "ants")
    assert set(crawl(lab, site, "--documents", "--changes")[0]) == {"/ants", "/old/ants"}


def test_posts_keep_their_rows_below_a_list_with_their_title(lab: Lab) -> None:
    quotes = "".join(f'<p>{prose(n)}</p><p><a href="/news/{n}">Permalink</a>' for n in (1, 2))
    pages = {"/news/": document("News", f"<h1>News</h1>{quotes}")}
    posts = {
        f"/news/{n}": document("News", f'<h1>News</h1><p>{prose(n)}</p><p><a href="/news/">Back</a>')
        for n in (1, 2)
    }
    site = site_of(lab, pages, "News")
    site.pages |= posts
    assert set(crawl(lab, site, "--documents")[0]) == {"/", *pages, *posts}


def test_a_short_variant_with_another_products_price_is_no_list(lab: Lab) -> None:
    def offer(name: str, price: int, other: str) -> Reply:
        maker = '<p>By <a href="/">Acme</a>'
        return document(name, f'<h1>{name}</h1><p>Cotton{maker}<p>{price} EUR<p><a href="/">Size {other}</a>')

    pages = {"/shirt": offer("Shirt", 19, "L"), "/coat": offer("Coat", 29, "S")}
    pages["/shirt?size=L"] = offer("Shirt", 29, "S")
    assert set(crawl(lab, site_of(lab, pages), "--documents")[0]) == {"/", *pages}


def test_local_links_follow_the_files_of_the_folder(lab: Lab) -> None:
    targets = ["/bees#honey", "/moved", "/print/bees", "/a (b)", "/missing"]
    cited = "".join(f'<p>{prose(url, 9)} <a href="{url}">see</a> {prose(1, 9)}' for url in targets)
    code = "<ol><li><pre>[kept](SITE/bees)</pre></ol>"
    pages = {"/old/ants": post("ants", more=code + cited), "/bees": post("bees"), "/a%20(b)": post("pair")}
    site = site_of(lab, pages | {f"/{name}": post(name) for name in ("cats", "dogs", "eels")})
    site.pages |= {"/moved": redirect("/cats"), "/print/bees": post("bees")}
    site.pages["/old/ants"].body = str(site.pages["/old/ants"].body).replace("SITE", site.url)
    file = lab.directory / "pages" / site.folder / "old/ants.md"
    flags = ("--documents", "--changes", "--markdown-dir=pages", "--local-links")
    crawl(lab, site, *flags)
    text, written = file.read_text(), file.stat().st_mtime_ns
    assert f'[see](../bees.md#honey "{site.url}/bees#honey")' in text
    assert f'(../cats.md "{site.url}/moved")' in text and f'(../bees.md "{site.url}/print/bees")' in text
    assert "(../a%20%28b%29.md " in text
    assert f"[see]({site.url}/missing)" in text and f"[kept]({site.url}/bees)" in text
    assert crawl(lab, site, *flags)[0] == {} and file.stat().st_mtime_ns == written
    del site.pages["/a%20(b)"]
    crawl(lab, site, *flags)
    assert f"[see]({site.url}/a%20(b))" in file.read_text()
    del site.pages["/old/ants"]
    crawl(lab, site, *flags)
    assert not file.exists()


def test_local_links_need_a_folder(lab: Lab) -> None:
    said = run(lab, "crawl", Site(lab, {}).url, *FAST, "--local-links", "--content=markdown", code=2).stderr
    assert "--local-links requires --markdown-dir" in said

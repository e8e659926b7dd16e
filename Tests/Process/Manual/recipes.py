"""Runs the recipes of docs/guides/recipes.md on loopback."""

import csv
import gzip
import json
import os
import re
import shlex
import shutil
import subprocess
import tarfile

import pyarrow.parquet as pq
from Browser.scripted import SHELL, browser
from Content.archives import capture
from Content.sites import (
    FAST,
    Lab,
    Reply,
    Site,
    Skip,
    article,
    files_in,
    links,
    read_items,
    run,
    start,
    wait_until,
)
from harness import ROOT

SECTIONS = re.split(r"^## ", (ROOT / "docs/guides/recipes.md").read_text(), flags=re.MULTILINE)[1:]
RECIPES = dict(section.split("\n", 1) for section in SECTIONS)
SHOP = "Scrape a shop to Parquet"


def block(title: str, language: str, site: Site) -> str:
    (text,) = re.findall(rf"^```{language}\n(.*?)^```", RECIPES[title], re.MULTILINE | re.DOTALL)
    return str(text).replace("https://example.org", site.url)


def command(title: str, site: Site) -> list[str]:
    program, *arguments = shlex.split(block(title, "sh", site))
    assert program == "mocra"
    return [*arguments, *FAST]


def test_markdown(lab: Lab) -> None:
    index = article("bees", more="<p>See <a href=wax.html>wax</a> and <a href=/blog>the blog</a>.")
    site = Site(lab, {"/docs/": index, "/docs/wax.html": article("wax"), "/blog": article("news")})
    run(lab, *command("Turn a site into Markdown", site))
    pages = lab.directory / "pages" / site.folder
    assert files_in(pages) == {"docs/index.md", "docs/wax.md"}
    text = (pages / "docs/wax.md").read_text()
    assert text.startswith("---\n") and "# About wax" in text and "Navigation" not in text, text


def scrape_shop(lab: Lab, is_scripted: bool, *flags: str) -> None:
    def listing(name: str, price: str, more: str = "") -> Reply:
        html = f"<div class=product><h2><a href=/{name}>{name}</a></h2><p class=price>{price}</p></div>{more}"
        return Reply(f"<body><script>document.body.innerHTML = {html!r}</script>" if is_scripted else html)

    first = listing("kettle", "$1,299.00", "<a class=next href=2>Next</a>")
    site = Site(lab, {"/shop/": first, "/shop/2": listing("cup", "$4.50")})
    (lab.directory / "shop.toml").write_text(block(SHOP, "toml", site))
    run(lab, *command(SHOP, site), *flags)
    products = pq.read_table(lab.directory / "products.parquet", columns=["name", "price", "url"])
    assert products.to_pylist() == [
        {"name": "kettle", "price": 1299.0, "url": site.url + "/kettle"},
        {"name": "cup", "price": 4.5, "url": site.url + "/cup"},
    ]


def test_shop(lab: Lab) -> None:
    scrape_shop(lab, False)


def test_scripted_shop(lab: Lab) -> None:
    if not os.path.exists(SHELL):
        raise Skip("Chromium is not installed: run scripts/bootstrap --test")
    assert "`--render always`" in RECIPES[SHOP]
    # The limits leave room for a busy machine.
    scrape_shop(lab, True, "--render", "always", *browser(wait_ms=90_000, timeout_ms=500_000))


def test_price_watch(lab: Lab) -> None:
    title, site = "Watch prices", Site(lab, {})
    (lab.directory / "prices.toml").write_text(block(title, "toml", site))

    def changes(**prices: str) -> list[dict[str, object]]:
        row = "<div class=product><p class=sku>{}<p class=price>${}</div>"
        site.pages["/shop/"] = Reply("".join(row.format(*product) for product in prices.items()))
        earlier = sorted(lab.directory.glob("prices-*.jsonl"))
        run(lab, *command(title, site))
        *others, newest = sorted(lab.directory.glob("prices-*.jsonl"))
        assert others == earlier, f"the pass's file does not come last: {others}, {newest}"
        items = read_items(newest)
        return [{name: value for name, value in item.items() if name[0] != "_"} for item in items]

    assert [item["change"] for item in changes(T1="4.50", T2="6.20")] == ["new", "new"]
    assert changes(T1="3.90", T2="6.20") == [json.loads(block(title, "json", site))]
    assert (found := changes(T1="3.90")) == [], found
    assert changes(T1="3.90") == [{"sku": "T2", "price": 6.2, "change": "removed"}]


def test_rate_after_a_resume(lab: Lab) -> None:
    site = Site(lab, {"/": article("home", more="<a href=/bees>Bees</a>"), "/bees": article("bees")})
    crawl = ["crawl", site.url + "/", *FAST, "--state", "state", "-o", "pages.jsonl", "--json"]
    first = json.loads(run(lab, *crawl).stdout)
    second = json.loads(run(lab, "crawl", "--resume", "state", "--json").stdout)
    assert first["pages"] == second["pages"] == 2
    assert first["pages_per_second"] > 0 and second["pages_per_second"] == 0


def test_list_of_urls(lab: Lab) -> None:
    site = Site(lab, {"/bees": article("bees"), "/": article("home")})
    (lab.directory / "urls.txt").write_text(f"{site.url}/bees\n{site.url}/gone\n")
    run(lab, *command("Extract fields from a list of URLs", site))
    header, *rows = csv.reader((lab.directory / "headings.csv").read_text().splitlines())
    assert header == ["input", "status", "error", "heading"]
    expected = [[site.url + "/bees", "200", "", "About bees"], [site.url + "/gone", "404", "", ""]]
    assert sorted(rows) == expected, rows


def test_broken_links(lab: Lab) -> None:
    site = Site(lab, {"/": links("/about"), "/about": links("/gone")})
    report = run(lab, *command("Find broken links", site), code=3).stdout
    assert f"{site.url}/gone: status 404\n    on {site.url}/about\n" in report, report


def test_pdfs(lab: Lab) -> None:
    files = {"/a/manual.pdf": Reply("%PDF-1.4", "application/pdf"), "/logo.png": Reply("png", "image/png")}
    site = Site(lab, {"/": links(*files)} | files)
    run(lab, *command("Download a site's PDFs", site))
    (item,) = [item for item in read_items(lab.directory / "files.jsonl") if item.get("sha256")]
    assert files_in(lab.directory / "files") == {item["path"]} == {site.folder + "/a/manual.pdf"}
    assert (lab.directory / "files" / item["path"]).read_text() == "%PDF-1.4"


def test_nightly_snapshot(lab: Lab) -> None:
    site = Site(lab, {"/": article("bees", more="<a href=/news>News</a>"), "/news": article("wax")})
    arguments = command("Take a snapshot every night", site)
    arguments[arguments.index("0 3 * * *")] = "@every 1s"
    start(lab, *arguments, "--quiet")

    def snapshots() -> list[dict[str, str]]:
        """The hashes in each file that has both pages."""
        files = (path.read_bytes().split(b"\n")[:-1] for path in sorted(lab.directory.glob("site-*.jsonl")))
        complete = [list(map(json.loads, lines)) for lines in files if len(lines) == 2]
        return [{item["url"]: item["content_hash"] for item in items} for items in complete]

    first = wait_until("the first snapshot", snapshots)[0]
    site.pages["/news"] = article("honey")
    later = wait_until("a changed snapshot", lambda: [each for each in snapshots() if each != first])[0]
    assert [url for url in first if first[url] != later[url]] == [site.url + "/news"]


def shell(lab: Lab, title: str, site: Site, code: int = 0) -> None:
    """Runs a recipe's commands in a shell whose `mocra crawl` may reach loopback."""
    program = lab.directory / "bin/mocra"
    program.parent.mkdir(exist_ok=True)
    program.write_text(
        f'#!/bin/sh\n[ "$1" = crawl ] && set -- "$@" {" ".join(FAST)}\nexec {lab.binary} "$@"\n'
    )
    program.chmod(0o755)
    variables = os.environ | {"PATH": f"{program.parent}:{os.environ['PATH']}", "no_proxy": "*"}
    script = ["bash", "-eo", "pipefail", "-c", block(title, "sh", site)]
    done = subprocess.run(script, cwd=lab.directory, env=variables, capture_output=True, text=True)
    assert done.returncode == code, done.stderr


def test_listed_files(lab: Lab) -> None:
    drawing = Reply("<svg/>", "image/svg+xml")
    site = Site(lab, {"/cat": Reply(b"\xff\xd8\xffcat", "image/jpeg"), "/logo": drawing})
    rows = "".join(f"{site.url}/{name},A {name}\n" for name in ("cat", "dog", "logo"))
    (lab.directory / "images.csv").write_text("url,caption\n" + rows)
    shell(lab, "Download millions of listed files", site)
    cat, dog, logo = sorted(read_items(lab.directory / "rows-00001.jsonl"), key=lambda row: row["input_line"])
    assert dog["status"] == 404 and "key" not in dog
    assert "image/svg+xml" in logo["message"]
    with tarfile.open(lab.directory / cat["shard"]) as shard:
        assert shard.getnames() == [cat["key"] + ".jpg", cat["key"] + ".json"]
        assert json.load(shard.extractfile(cat["key"] + ".json"))["input_columns"] == {"caption": "A cat"}


def test_text_from_archives(lab: Lab) -> None:
    title, first, second = "Extract text from many archives", capture("/a", "a"), capture("/b", "b")
    # This download fails between two records.
    site = Site(lab, {"/1": Reply(first), "/2": Reply(second, length=2 * len(second))})
    (lab.directory / "archives.txt").write_text(f"{site.url}/1\n{site.url}/2\n")
    (lab.directory / "extract.sh").write_text(block(title, "bash", site))

    def titles() -> list[str]:
        texts = [gzip.decompress(path.read_bytes()) for path in lab.directory.glob("text/*.jsonl.gz")]
        return sorted(json.loads(line)["title"] for text in texts for line in text.splitlines())

    shell(lab, title, site, code=123)
    assert titles() == ["a"]
    site.pages["/2"] = Reply(second + gzip.compress(b"damaged") + capture("/c", "c"))
    shell(lab, title, site)
    assert titles() == ["a", "b", "c"] and sorted(site.paths) == ["/1", "/2", "/2"]


def test_audit(lab: Lab) -> None:
    site = Site(lab, {"/": links("/draft"), "/draft": article("bees", "<meta name=robots content=noindex>")})
    shell(lab, "Audit a site", site)
    _, draft = read_items(lab.directory / "audit.jsonl")
    assert (draft["robots"], draft["address"], draft["expires"]) == ("noindex", "127.0.0.1", None)
    assert draft["headers"]["content-type"].startswith("text/html")


def test_news_monitor(lab: Lab) -> None:
    if not shutil.which("jq"):
        raise Skip("jq is not installed: run scripts/bootstrap --test")
    site = Site(lab, {f"/{topic}": article(topic) for topic in ("ants", "bees", "wasps")})
    (lab.directory / "feeds.txt").write_text(site.url + "/feed\n")
    for topics in ("ants", "bees"), ("bees", "wasps"), ("bees", "wasps"):
        entries = "".join(f"<item><link>{site.url}/{topic}</link></item>" for topic in topics)
        site.pages["/feed"] = Reply(f"<rss><channel>{entries}</channel></rss>", "application/rss+xml")
        shell(lab, "Collect new articles from feeds", site)
    titles = sorted(item["title"] for item in read_items(lab.directory / "news.jsonl"))
    assert titles == ["ants", "bees", "wasps"] and site.paths.count("/bees") == 1


def test_each_recipe_has_a_test() -> None:
    assert len(RECIPES) == 11

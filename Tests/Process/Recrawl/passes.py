"""Passes together with duplicates, the cache, limits, archives, tables and mirrors."""

import json
import shutil
import zlib
from dataclasses import replace

import pytest
from Commands.histories import held_crawl, snapshot, urls_in
from Commands.support import FAST, NO_RETRIES, Reply, Site, read_items, run, sites, wait_until


class StaticSite(Site):
    def respond(self, request):
        reply = super().respond(request)
        if reply.status != 200:
            return reply
        tag = f'"{zlib.crc32(reply.body.encode())}"'
        if request.headers.get("If-None-Match") == tag:
            return Reply(status=304, headers={"ETag": tag})
        return replace(reply, headers={"ETag": tag, "Cache-Control": "max-age=3600"})


def articles(lab, **topics):
    pages = {f"/{path}": sites.article(topic) for path, topic in topics.items()}
    return StaticSite(lab, pages | {"/": sites.links(*pages)})


def changes(lab, site, *flags, code=0):
    items, _ = sites.crawl(lab, site, "--changes", "--state=state", *NO_RETRIES, *flags, code=code)
    return {path: item["change"] for path, item in items.items()}


def test_a_copy_gets_an_item_only_once_its_original_has_changed_or_gone(lab):
    site = articles(lab, a="ants", a2="ants", b="bees", b2="bees", c="cats", d="dogs")
    flags = ("--content=text", "--drop-duplicates")

    def hold_copy(request):
        """The first page to be processed is the original."""
        if request.path.endswith("2"):
            url = f'"{request.url[:-1]}"'
            wait_until("the original", lambda: url in (lab.directory / "items.jsonl").read_text())

    site.observers.append(hold_copy)
    assert set(changes(lab, site, *flags)) == {"/", "/a", "/b", "/c", "/d"}
    site.observers.clear()
    assert changes(lab, site, *flags) == {}
    site.pages["/a"] = Reply("<title>Error</title><p>Internal server error")
    assert changes(lab, site, *flags) == {}
    site.pages |= {"/a": sites.article("apes"), "/d": sites.article("cats")}
    del site.pages["/b"]
    expected = {"/a": "changed", "/a2": "new", "/b": "removed", "/b2": "new", "/d": "changed"}
    assert changes(lab, site, *flags) == expected
    assert changes(lab, site, *flags) == {}


def test_a_page_that_becomes_a_copy_changes_even_with_a_new_index(lab):
    site = articles(lab, a="ants", b="bees")
    flags = ("--content=text", "--drop-duplicates", "--concurrency=1")
    changes(lab, site, *flags)
    site.pages["/b"] = sites.article("ants")
    assert changes(lab, site, *flags, "--exclude=nothing", "--depth=9") == {"/b": "changed"}


def test_swapped_contents_keep_their_copies_out(lab):
    site = articles(lab, a="ants", b="bees")
    flags = ("--content=text", "--drop-duplicates")
    changes(lab, site, *flags)
    site.pages |= {"/a": site.pages["/b"], "/b": site.pages["/a"]}
    assert changes(lab, site, *flags) == {"/a": "changed", "/b": "changed"}
    site.pages |= {"/c": site.pages["/a"], "/d": site.pages["/b"], "/": sites.links("/a", "/b", "/c", "/d")}
    assert set(changes(lab, site, *flags)) <= {"/"}


def test_the_cache_does_not_revive_a_deleted_page(lab):
    site = articles(lab, a="ants", b="bees")
    changes(lab, site, "--cache=cache")
    del site.pages["/a"]
    assert [changes(lab, site, "--cache=cache") for _ in range(2)] == [{"/a": "removed"}, {}]


@pytest.mark.parametrize("is_chain", [False, True])
def test_limited_passes_cover_the_site_in_turn(lab, is_chain):
    paths = [f"/{number}" for number in range(9)]
    pages = {path: sites.links(*paths[index + 1 : index + 2] * is_chain) for index, path in enumerate(paths)}
    site = StaticSite(lab, pages | {"/": sites.links(*paths[: 1 if is_chain else None])})
    for _ in range(8):
        changes(lab, site, "--max-pages=5", code=4)
    # Each pass fetches the seed, and its other requests go round.
    assert min(site.paths.count(path) for path in paths) >= 2, site.paths


def test_retry_failed_covers_a_status_500(lab):
    site = articles(lab, a="ants")
    page, site.pages["/a"] = site.pages["/a"], Reply(status=500)
    assert changes(lab, site) == {"/": "new"}
    site.pages["/a"] = page
    run(lab, "crawl", "--resume=state", "--retry-failed")
    assert [item["change"] for item in read_items(lab.directory / "items.jsonl")] == ["new", "new"]


def test_a_pass_continues_the_archive_of_the_earlier_ones(lab):
    site = articles(lab, a="ants")
    for _ in range(2):
        changes(lab, site, "-o=a.warc")
    replayed = run(lab, "replay", "--warc=a.warc").stdout
    assert "ants" in replayed and b"server-not-modified" in (lab.directory / "a.warc").read_bytes()
    again = ("crawl", site.url, *FAST, "--changes", "--state=state", "--json", "-o=a.warc")
    assert "output_incomplete" not in run(lab, *again).stdout
    (lab.directory / "a.warc").unlink()
    assert "output_incomplete" in run(lab, *again, code=3).stdout
    for number in (1, 2):
        run(lab, "crawl", site.url, *FAST, "--changes", "-o=b.warc", "--rotate=1MB")
        (lab.directory / f"b-0000{number}.warc").unlink()
        (lab.directory / "_b.warc.manifest.json").unlink()
        run(lab, "crawl", site.url, *FAST, "--changes", "-o=b.jsonl")


def test_a_pass_continues_the_part_numbers_and_a_new_crawl_starts_again(lab):
    (out := lab.directory / "out").mkdir()
    site, forms = articles(lab, a="ants"), ["jsonl", "csv.gz", "parquet"]
    command = ("crawl", site.url, *FAST, "--changes", "--rotate=1MB", *[f"-o=out/a.{form}" for form in forms])

    def parts():
        return {name: content for name, content in snapshot(out).items() if "manifest" not in name}

    run(lab, *command)
    first = parts()
    run(lab, *command)
    assert parts() == first
    for path in list(out.iterdir()):
        path.unlink()
    site.pages["/a"] = sites.article("apes")
    run(lab, *command)
    assert all(urls_in(out / f"a-00002.{form}") == [site.url + "/a"] for form in forms)
    run(lab, *command, "--fresh")
    assert parts().keys() == first.keys()


def test_a_pass_repairs_the_part_that_a_killed_one_left_open(lab):
    site, part = articles(lab, a="ants", b="bees", c="cats"), lab.directory / "a-00001.jsonl"
    command = ("crawl", site.url, *FAST, "--changes", "--rotate=1MB", "-o=a.jsonl", "-o=a.parquet")
    with held_crawl(lab, site, [lab.binary, *command], 4, cwd=lab.directory) as process:
        wait_until("a row", lambda: part.stat().st_size > 0)
        process.kill()
    process.communicate()
    part.write_bytes(part.read_bytes() + b'{"url":"ht')
    run(lab, *command)
    assert len(set(urls_in(part))) == len(set(urls_in(part.with_suffix(".parquet")))) == 4


def test_a_lost_markdown_directory_is_named_until_it_is_filled(lab):
    site = articles(lab, a="ants", b="bees")

    def warns(*flags, code=0):
        flags = ("--changes", "--markdown-dir=pages", *flags)
        said = run(lab, "crawl", site.url, *FAST, *flags, code=code).stderr
        return "output_incomplete" in said and "--write-unchanged" in said

    assert [warns(), warns()] == [False, False]
    files = set(lab.directory.rglob("*.md"))
    shutil.rmtree(lab.directory / "pages")
    site.pages["/a"] = sites.article("apes")
    assert [warns(code=3), warns(code=3), warns("--write-unchanged")] == [True, True, False]
    assert set(lab.directory.rglob("*.md")) == files
    assert [warns(), warns()] == [False, False]
    for file in files:
        file.unlink()
    (lab.directory / "pages/README.md").write_text("# Our pages\n")
    assert warns(code=3)


def test_a_table_that_missed_passes_is_named_until_it_is_filled(lab):
    site = articles(lab, a="ants")
    changes(lab, site)

    def warns(*flags, code=0):
        flags = ("--changes", "--state=state", "--upsert", "-o=a.sqlite", "--json", *flags)
        return "output_incomplete" in sites.warnings(
            json.loads(run(lab, "crawl", site.url, *FAST, *flags, code=code).stdout)
        )

    assert [warns(code=3), warns(code=3), warns("--write-unchanged"), warns()] == [True, True, False, False]


def test_a_mirror_without_its_attributes_is_updated_and_the_users_files_stay(lab):
    def serve(text):
        files = {path: Reply(text, "application/zip") for path in ("/a.zip", "/b.zip")}
        site.pages |= files | {
            "/a": sites.article(text),
            "/b": sites.article(text),
            "/": sites.links("/a", "/b", *files),
        }
        sites.crawl(lab, site, "--save=mirror", "--markdown-dir=mirror")

    site = StaticSite(lab, {})
    serve("before")
    folder = lab.directory / "mirror" / site.folder
    for path in list(folder.iterdir()):
        content = f'---\nurl: "{site.url}/b"\n---\nmine' if path.stem == "b" else path.read_text()
        path.unlink()
        path.write_text(content, newline="\r\n")
    serve("after")
    assert [("after" in path.read_text()) for path in folder.glob("a*")] == [True, True]
    assert all(path.read_text().endswith("mine") for path in folder.glob("b.*"))
    assert len(list(folder.glob("b-*"))) == 2

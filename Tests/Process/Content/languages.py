"""Language detection, in items, lists, archives and replays."""

import csv

from Content.sites import FAST, Lab, Reply, Site, crawl, links, read_items, run
from warcio.archiveiterator import ArchiveIterator

GERMAN = "Der Zug nach Hamburg fährt heute später ab, weil die Strecke noch gesperrt ist. " * 5
RUSSIAN = "Поезд в Казань сегодня отправится позже, потому что путь всё ещё закрыт. " * 5  # noqa: RUF001
# Only CLD2's larger tables have this language.
OCCITAN = "Lo trèn partirà mai tard uèi, perque la linha es encara barrada e los obrièrs i trabalhan. " * 5
PAGES = {
    "/oc": Reply(f"<p>{OCCITAN}"),
    "/de": Reply(f"<html lang=en-US><title>Zug</title><p>{GERMAN}"),
    "/ru": Reply(RUSSIAN.encode("cp1251"), headers={"Content-Type": "text/plain; charset=windows-1251"}),
    "/numbers": Reply("<p>12 34 56"),
}
EXPECTED = {"/oc": "oc", "/de": "de", "/ru": "ru", "/numbers": None}


def test_items_archives_and_replays_have_the_language_of_the_text(lab: Lab) -> None:
    site = Site(lab, {**PAGES, "/": links(*PAGES)})
    flags = ("--detect-language", "--content", "text")
    items, _ = crawl(lab, site, *flags, "-o", "pages.warc.gz")
    assert {path: items[path]["detected_language"] for path in PAGES} == EXPECTED
    assert items["/de"]["language"] == "en-US"
    archived = {}
    with (lab.directory / "pages.warc.gz").open("rb") as file:
        for record in ArchiveIterator(file):
            if record.rec_type == "metadata":
                lines = record.content_stream().read().decode().splitlines()
                path = record.rec_headers["WARC-Target-URI"].removeprefix(site.url)
                archived[path] = dict(line.split(": ", 1) for line in lines).get("mocra-detected-language")
    assert {path: archived[path] for path in PAGES} == EXPECTED
    run(lab, "replay", "--warc", "pages.warc.gz", *flags, "-o", "again.jsonl")
    again = read_items(lab.directory / "again.jsonl")
    assert {item["url"].removeprefix(site.url): item for item in again} == items


def test_a_list_gets_a_column_and_other_crawls_get_no_field(lab: Lab) -> None:
    site = Site(lab, {**PAGES, "/": links(*PAGES)})
    (lab.directory / "urls.txt").write_text("".join(f"{site.url}{path}\n" for path in PAGES))
    run(lab, "crawl", "--from", "urls.txt", "--list", "--detect-language", *FAST, "-o", "rows.csv")
    with (lab.directory / "rows.csv").open(newline="") as file:
        rows = {row["url"].removeprefix(site.url): row["detected_language"] for row in csv.DictReader(file)}
    assert rows == {path: language or "" for path, language in EXPECTED.items()}
    items, _ = crawl(lab, site, "--no-state")
    assert "detected_language" not in items["/de"]

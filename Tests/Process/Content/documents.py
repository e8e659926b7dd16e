"""Office documents, mislabelled files and Markdown as input."""

import shutil
import subprocess

from Content.content import pdf
from Content.sites import Lab, Reply, Site, Skip, article, crawl, links, unread, warnings

DOCX = "application/vnd.openxmlformats-officedocument.wordprocessingml.document"
SOURCE = "% Hive guide\n\n# Spring\n\nFeed *10-15* ml.\n\n| Hive | Frames |\n|---|---|\n| North | 12 |\n"


def office(lab: Lab, extension: str) -> bytes:
    if not shutil.which("pandoc"):
        raise Skip("pandoc is not installed: run scripts/bootstrap --test")
    path = lab.directory / f"guide.{extension}"
    subprocess.run(["pandoc", "-o", path], input=SOURCE, text=True, check=True)
    return path.read_bytes()


def test_office_documents_are_converted(lab: Lab) -> None:
    pages = {
        "/docx": Reply(office(lab, "docx"), DOCX),
        "/odt": Reply(office(lab, "odt"), "application/octet-stream"),
        "/epub": Reply(office(lab, "epub"), "text/html"),
    }
    others = {"/slides": Reply(office(lab, "pptx"), "application/zip"), "/broken": Reply(b"PK no", DOCX)}
    site = Site(lab, pages | others | {"/": links(*pages, *others)})
    for flags in ((), ("--save", "files")):
        items, summary = crawl(lab, site, "--content", "markdown", "--whole-page", *flags)
        for path in pages:
            assert "*10-15* ml" in items[path]["markdown"] and "| North | 12 |" in items[path]["markdown"], (
                items[path]
            )
        assert items["/docx"]["headline"] == "Hive guide"
        assert unread(summary) == {"unsupported_document": 1, "document_broken": 1}, summary


def test_pandoc_is_optional(lab: Lab) -> None:
    site = Site(lab, {"/": Reply(b"PK\3\4 word/document.xml", DOCX)})
    items, summary = crawl(lab, site, "--content", "text", env={"PATH": str(lab.directory)}, code=3)
    assert warnings(summary) == {"tool_missing": 1} and items["/"]["text"] == ""


def test_the_bytes_decide_the_format(lab: Lab) -> None:
    if not shutil.which("pdftotext"):
        raise Skip("pdftotext is not installed: run scripts/bootstrap --test")
    pages = {
        "/download": Reply(pdf("Wax"), "text/html"),
        "/notes": Reply(b"\n" + pdf("Comb"), "text/plain"),
        "/login.pdf": Reply(article("logins").body, "application/pdf"),
    }
    items, _ = crawl(lab, Site(lab, pages | {"/": links(*pages)}), "--content", "markdown")
    assert (items["/download"]["markdown"], items["/notes"]["markdown"]) == ("Wax", "Comb")
    assert items["/login.pdf"]["markdown"].startswith("# About logins")


def test_markdown_links_are_followed(lab: Lab) -> None:
    pages = {
        "/": links("/llms.txt", "/plain.txt"),
        "/llms.txt": Reply("# Hive\n\n- [Start](docs/start): notes\n\n`[no](/code)`", "text/plain"),
        "/docs/start": Reply("[Next][n] ![image](/a.png)\n\n[n]: é.md", "text/markdown"),
        "/docs/%C3%A9.md": Reply("The end.", "application/octet-stream"),
        "/plain.txt": Reply("[no](/never)", "text/plain"),
    }
    site = Site(lab, pages)
    assert set(crawl(lab, site)[0]) == set(pages)
    assert crawl(lab, site, "--content", "markdown")[0]["/docs/%C3%A9.md"]["markdown"] == "The end."


def test_the_images_of_markdown_are_saved(lab: Lab) -> None:
    names = ("data-lazy-src", "data-original", "data-actualsrc", "data-srcset", "data-lazy-srcset")
    images = {f"/{name}.png": Reply(b"\x89PNG", "image/png") for name in names}
    page = Reply("<p>Bees " + "".join(f'<img src="data:," {name}="/{name}.png">' for name in names))
    flags = ("--content", "markdown", "--assets", "--save", "files")
    items, _ = crawl(lab, Site(lab, images | {"/": page}), *flags)
    assert all(path in items["/"]["markdown"] and items[path]["path"] for path in images), items

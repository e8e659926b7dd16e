"""Which files are saved: by their bytes, from which hosts, and what is said of the others."""

import gzip
import json
import os
import subprocess
import tarfile

import pytest
from Content.content import pdf
from Content.shards import LIST, PNG, listed, samples
from Content.sites import (
    FAST,
    Lab,
    Reply,
    Site,
    crawl,
    files_in,
    links,
    read_items,
    reader,
    redirect,
    run,
    warnings,
)

JPEG = b"\xff\xd8\xff\xe0\0\x10JFIF\0" + bytes(range(256))
WEBP, AVIF = b"RIFF\x10\0\0\0WEBPVP8 " + bytes(20), b"\0\0\0\x1cftypavif" + bytes(20)
ZIP, PDF = b"PK\x03\x04" + bytes(40), Reply(pdf("Text"), "application/pdf")
VAGUE = "binary/octet-stream"


def rows_by_path(lab: Lab, site: Site) -> dict[str, dict]:
    return {row["input"].removeprefix(site.url): row for row in read_items(lab.directory / "rows.jsonl")}


def test_a_members_extension_follows_its_bytes(lab: Lab) -> None:
    # The second piece of a large body begins within a character.
    long_text = ("a" + "é" * 700_000).encode()
    files = {
        "/s3": (JPEG, VAGUE, "jpg"),
        "/text.txt": (JPEG, "text/plain", "jpg"),
        "/script.php": (JPEG, "text/html", "jpg"),
        "/wrong.jpg": (PNG, "image/jpeg", "png"),
        "/webp": (WEBP, None, "webp"),
        "/avif": (AVIF, "image/*", "avif"),
        "/zip": (ZIP, "application/x-download", "zip"),
        "/a.docx": (ZIP, "application/zip", "docx"),
        "/book": (ZIP, "application/epub+zip", "epub"),
        "/sheet": (ZIP, "application/vnd.ms-excel", "xlsx"),
        "/a.whl": (ZIP, VAGUE, "bin"),
        "/unsigned.bmp": (b"BM" + bytes(20), "image/bmp", "bmp"),
        "/long.txt": (long_text, VAGUE, "txt"),
        "/late.txt": (long_text + b"\xc3", "text/plain", "bin"),
        "/latin": (b"caf\xe9 au lait", "text/plain; charset=latin1", "bin"),
        "/value": (b'{"a": 1}', "application/json", "body.json"),
        "/lines": (b'{"a": 1}\n{"a": 2}\n', "application/json", "bin"),
    }
    site = listed(lab, {path: Reply(body, kind) for path, (body, kind, _) in files.items()})
    summary = json.loads(run(lab, *LIST, "-o=files.tar", "--json").stdout)
    found = {path: row["path"][33:] for path, row in rows_by_path(lab, site).items()}
    assert found == {path: ending for path, (*_, ending) in files.items()}, found
    assert "" in {facts["content_type"] for _, facts in samples(lab.directory / "files.tar").values()}
    (mixed,) = [each for each in summary["warnings"] if each["code"] == "tar_types_mixed"]
    assert "files.tar" in mixed["cause"] and "--tar-member" in mixed["remedy"]


def test_save_type_judges_the_bytes(lab: Lab) -> None:
    files = {"/vague": Reply(JPEG, VAGUE), "/page.php": Reply(JPEG), "/not.jpg": PDF}
    site = Site(lab, files | {"/": links(*files)})
    _, summary = crawl(lab, site, "--save=out", "--save-type=jpg", "--strict")
    assert files_in(lab.directory / "out") == {f"{site.folder}/vague.jpg", f"{site.folder}/page.jpg"}
    assert not warnings(summary), summary


def test_only_a_contradicting_signature_overrules_an_extension(lab: Lab) -> None:
    wanted = {
        "/a.tgz": Reply(gzip.compress(b"source"), "application/x-gtar-compressed"),
        "/b.mp3": Reply(b"ID3\3\0" + bytes(20), "audio/mp3"),
        "/c.ogg": Reply(b"OggS\0\2" + bytes(20), "application/ogg"),
        "/d.m4a": Reply(b"\0\0\0\x1cftypisom" + bytes(20), "audio/x-m4a"),
        "/e.flac": Reply(b"ID3\3\0" + bytes(20), VAGUE),
        "/f.zip": Reply(ZIP, "application/java-archive"),
    }
    others = {"/pdf.ogg": Reply(PDF.body, "application/ogg"), "/page.mp3": Reply("<p>Gone")}
    site = Site(lab, wanted | others | {"/": links(*wanted, *others)})
    crawl(lab, site, "--save=out", "--save-type=tgz,zip,mp3,ogg,m4a,flac")
    assert files_in(lab.directory / "out") == {site.folder + path for path in wanted}


def test_a_site_may_have_one_file_at_many_urls(lab: Lab) -> None:
    files = {f"/{language}/logo.png": Reply(PNG, "image/png") for language in "de en es fr it ja".split()}
    crawl(lab, Site(lab, files | {"/": links(*files)}), "--save=out", "--strict")
    assert len(files_in(lab.directory / "out")) == 6


def test_a_saving_list_explains_each_missing_file(lab: Lab) -> None:
    pages = {"/a.pdf": PDF, "/moved.pdf": redirect("/"), "/soft.pdf": Reply("<p>Gone"), "/": Reply("<p>Home")}
    site = listed(lab, pages | {"/a.png": Reply(PNG, "image/png"), "/empty": Reply(type=None, status=204)})
    flags = *LIST, "--save=out", "--save-type=pdf", "--json"
    summary = json.loads(run(lab, *flags).stdout)
    rows = rows_by_path(lab, site)
    assert {path for path, row in rows.items() if "error" not in row} == {"/a.pdf"}, rows
    assert "HTML page" in rows["/moved.pdf"]["message"] and "image/png" in rows["/a.png"]["message"]
    assert warnings(summary)["file_failed"] == 2
    # A list that also reads pages has its result for one.
    run(lab, *flags, "--fresh", "--content=text")
    assert {path for path, row in rows_by_path(lab, site).items() if "error" not in row} == {"/a.pdf", "/"}


def test_a_modules_file_that_leads_to_a_page_has_an_error(lab: Lab) -> None:
    files = {"/a.pdf": redirect("/login"), "/b.pdf": Reply("<p>Gone"), "/get": redirect("/login")}
    files |= {"/report.html": redirect("/login?next=/report.html"), "/download": Reply("<p>Sign in")}
    offered = Reply("<p>Sales", headers={"Content-Disposition": "attachment; filename=sales.html"})
    files |= {"/terms.html": redirect("/terms"), "/notes.html": Reply("<p>Notes"), "/photo": Reply(JPEG)}
    files |= {"/export": offered, "/": None}
    targets = dict.fromkeys(["/login", "/login?next=/report.html"], Reply("<p>Sign in"))
    site = Site(lab, files | targets | {"/": links(*files), "/terms": Reply("<p>Terms")})
    (lab.directory / "module.toml").write_text(
        f'[[modules]]\nname = "m"\nstart = ["{site.url}/"]\n[[modules.nodes]]\nkey = "page"\n'
        'fields = { files = { css = "a", type = "list", of = "file" } }\n'
    )
    (item,) = map(json.loads, run(lab, "crawl", "--module=module.toml", *FAST).stdout.splitlines())
    assert [("error" in file, "path" in file) for file in item["files"]] == [
        *[(True, False)] * 5,
        *[(False, True)] * 5,
    ], item
    assert files_in(lab.directory / "files") == {file["path"] for file in item["files"][5:]}


def test_a_linked_file_that_is_a_page_has_an_error(lab: Lab) -> None:
    files = {"/a.pdf": PDF, "/soft.pdf": Reply("<p>Gone"), "/moved.pdf": redirect("/b.pdf")}
    cdn = Site(lab, files | {"/b.pdf": Reply("<p>Sign in")}, "127.0.0.2")
    site = Site(lab, {"/": links("/about", *(cdn.url + path for path in files)), "/about": Reply("<p>Us")})
    items, summary = crawl(lab, site, "--save=out", "--save-type=pdf")
    failed = {item["url"]: item["message"] for item in items.values() if "error" in item}
    assert failed.keys() == {cdn.url + "/soft.pdf", cdn.url + "/b.pdf"}, items
    assert all("HTML page" in message for message in failed.values())
    assert warnings(summary) == {"file_failed": 2}
    assert files_in(lab.directory / "out") == {f"{cdn.folder}/a.pdf"}


@pytest.mark.parametrize("state", ["--no-state", "--state=state"])
def test_linked_files_are_fetched_from_other_hosts(lab: Lab, state: str) -> None:
    store = Site(lab, {"/blob": PDF}, "127.0.0.3")
    files = {f"/{name}.pdf": PDF for name in ("a", "based", "deep", "private", "excluded", "unlinked")}
    others = {
        "/robots.txt": Reply("User-agent: *\nDisallow: /private", "text/plain"),
        "/signed.pdf": redirect(store.url + "/blob"),
        "/soft.pdf": links("/unlinked.pdf", "/page"),
    }
    cdn = Site(lab, files | others, "127.0.0.2")
    names = "a.pdf", "signed.pdf", "soft.pdf", "private.pdf", "excluded.pdf", "page", "a.zip", "?u=a.pdf"
    pages = {
        "/": links("/base", *(f"{cdn.url}/{name}" for name in names)),
        "/base": Reply(f'<base href="{cdn.url}/"><a href="based.pdf">a</a><a href="page">b</a>'),
    }
    site = Site(lab, pages)
    pages["/base"].body += f'<a href="{site.url}/last">c</a>'
    pages["/last"] = links(cdn.url + "/deep.pdf")
    secrets = []
    cdn.observers.append(lambda request: secrets.extend(filter(request.headers.get, ["Cookie", "X-Api-Key"])))
    (lab.directory / "cookies.txt").write_text("127.0.0.2\tFALSE\t/\tFALSE\t0\tsid\tsecret\n")
    flags = "--save=out", "--save-type=pdf", "--depth=2", "--exclude=excluded", "--header=X-Api-Key: secret"
    crawl(lab, site, *flags, state, "--cookie-file=cookies.txt")
    assert set(cdn.paths) == {"/robots.txt", "/a.pdf", "/signed.pdf", "/soft.pdf", "/based.pdf"}, cdn.paths
    saved = {f"{cdn.folder}/a.pdf", f"{cdn.folder}/based.pdf", f"{store.folder}/blob.pdf"}
    assert files_in(lab.directory / "out") == saved and not secrets


def test_linked_files_need_a_rule_that_shows_them(lab: Lab) -> None:
    cdn = Site(lab, {"/a.pdf": PDF, "/get/1": PDF}, "127.0.0.2")
    site = Site(lab, {"/": links(*(cdn.url + path for path in ("/a.pdf", "/get/1", "/get/a.html")))})
    for flags, paths in [
        ([], []),
        (["--save-type=pdf", "--no-offsite-files"], []),
        (["--save-match=/get/"], ["/robots.txt", "/get/1"]),
    ]:
        crawl(lab, site, "--save=out", "--no-state", "--allow-empty", *flags)
        assert cdn.paths == paths, (flags, cdn.paths)


def test_a_link_check_saves_linked_files_too(lab: Lab) -> None:
    files = {"/a.pdf": PDF, "/moved.pdf": redirect("/blob"), "/unnamed": PDF}
    cdn = Site(lab, files | {"/blob": PDF, "/deep.pdf": PDF}, "127.0.0.2")
    pages = {"/": links("/last", *(cdn.url + path for path in files)), "/last": links(cdn.url + "/deep.pdf")}
    site, flags = Site(lab, pages), ["--save-type=pdf", "--check-links", "--depth=1", "--allow-empty"]
    items, _ = crawl(lab, site, "--save=out", *flags)
    saved = {f"{cdn.folder}/a.pdf", f"{cdn.folder}/blob.pdf"}
    assert files_in(lab.directory / "out") == saved == {item.get("path") for item in items.values()} - {None}
    crawl(lab, site, "--save=none", "--no-offsite-files", "--fresh", *flags)
    assert not files_in(lab.directory / "none")


def test_one_member_name_serves_all_files(lab: Lab) -> None:
    listed(lab, {"/a": Reply(JPEG, "image/jpeg"), "/b": Reply(PNG, "image/png")})
    assert "common extension" in run(lab, *LIST, "-o=files.tar", "--tar-member=pkl", code=2).stderr
    summary = json.loads(run(lab, *LIST, "-o=files.tar", "--tar-member=jpg", "--json").stdout)
    with tarfile.open(lab.directory / "files.tar") as shard:
        assert [name[33:] for name in shard.getnames()] == ["jpg", "json"] * 2 and not warnings(summary)


MAKE_IMAGES = """
from PIL import Image
for number in range(24):
    Image.new("RGB", (number + 1, 8)).save(str(number), ["JPEG", "PNG", "WEBP", "GIF"][number % 4])
"""
READ_IMAGES = """
import datasets, webdataset
rows = datasets.load_dataset("webdataset", data_files="images.tar", split="train")
pairs = webdataset.WebDataset("images.tar", shardshuffle=False).decode("pil").to_tuple("jpg", "json")
for found in [(row["jpg"], row["json"]) for row in rows], pairs:
    print(sorted((image.width - 1, facts["input_columns"]["caption"]) for image, facts in found))
"""


@pytest.mark.slow
@pytest.mark.sinks
def test_datasets_and_webdataset_read_every_sample_of_a_mixed_shard(lab: Lab) -> None:
    offline = {"HF_HUB_OFFLINE": "1", "HF_DATASETS_OFFLINE": "1", "HF_HUB_DISABLE_TELEMETRY": "1"}
    variables = os.environ | offline | {"HF_HOME": str(lab.directory / "cache")}

    def python(script: str) -> str:
        command = [reader("python"), "-c", script]
        done = subprocess.run(command, cwd=lab.directory, env=variables, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    python(MAKE_IMAGES)
    types = [None] * 8 + [VAGUE, "text/plain", "image/jpeg", "image/*"] * 4
    listed(lab, {f"/{n}": Reply((lab.directory / str(n)).read_bytes(), types[n]) for n in range(24)})
    run(lab, *LIST, "--save-type=image", "--tar-member=jpg", "-o=images.tar", "--strict")
    assert python(READ_IMAGES).splitlines() == [str([(n, f"caption {n}") for n in range(24)])] * 2

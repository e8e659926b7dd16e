"""The formats that `--from` reads."""

import csv
import gzip
import io
import json
import random
import subprocess
import zipfile
from typing import Any

import pyarrow.parquet
import pytest
from Commands.support import FAST, Lab, Reply, Site, lines, run, write

LIST = (*FAST, "--list", "--no-state", "--robots=ignore")


def zstd(data: bytes, *flags: str) -> bytes:
    return subprocess.run(["zstd", "-c", *flags], input=data, capture_output=True, check=True).stdout


def zipped(files: dict[str, bytes], method: int = zipfile.ZIP_DEFLATED) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", method) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return buffer.getvalue()


def json_lines(values: list[Any], ending: str = "\n") -> str:
    return "".join(json.dumps(value) + ending for value in values)


def rows(lab: Lab, name: str, *flags: str, **options: Any) -> list[dict[str, Any]]:
    found = lines(run(lab, "crawl", "--from", name, *LIST, *flags, **options).stdout)
    return sorted(found, key=lambda row: row["input_line"])


def gist(found: list[dict[str, Any]]) -> list[Any]:
    return [(row["input"], row.get("status") or row["error"], row.get("input_columns")) for row in found]


def three_pages(lab: Lab) -> list[str]:
    site = Site(lab, {f"/{n}?a,b": Reply(f"<title>{n}</title>") for n in range(3)})
    return [site.url + path for path in site.pages]


def test_every_format_gives_the_rows_of_plain_text(lab: Lab) -> None:
    urls = three_pages(lab)
    text, objects = ("url\n" + "\n".join(urls)).encode(), [{"url": url} for url in urls]
    files: dict[str, str | bytes] = {
        "a.txt.gz": gzip.compress(text),
        "members.gz": gzip.compress(text[:20]) + gzip.compress(text[20:]),
        "a.zst": zstd(text[:20]) + zstd(text[20:], "--long=31"),
        "misnamed.txt": zipped({"a.txt": text}, zipfile.ZIP_STORED),
        "mac.zip": zipped({"d/": b"", "README.md": b"x", "d/ü.txt": text, "__MACOSX/d/._ü.txt": b"\0"}),
        "array.json": json.dumps(urls, indent=2),
        "escaped": json.dumps(urls).replace("/", "\\/"),
        "objects.json": "\ufeff" + json.dumps(objects, indent="\t").replace("\n", "\r\n"),
        "utf16.json": json.dumps(objects).encode("utf-16"),
        "wrapped.json": json.dumps({"success": True, "links": objects}, indent=1),
        "strings.jsonl": json_lines(urls).replace("/", "\\/"),
        "lines.jsonl": json_lines(objects, "\r\n\r\n"),
        "jq.txt": "\n".join(json.dumps(each, indent=2) for each in objects),
        "a.jsonl.gz": gzip.compress(json_lines([{"Website": url} for url in urls]).encode()),
    }
    expected = gist(rows(lab, write(lab, "plain.txt", text)))
    assert expected == [(url, 200, None) for url in urls]
    for name, content in files.items():
        assert gist(rows(lab, write(lab, name, content))) == expected, name
    for name in ("a.txt.gz", "a.zst", "mac.zip", "array.json", "lines.jsonl"):
        with subprocess.Popen(["cat", name], cwd=lab.directory, stdout=subprocess.PIPE) as pipe:
            assert gist(rows(lab, "-", stdin=pipe.stdout)) == expected, name


def test_tables_keep_their_columns_in_every_format(lab: Lab) -> None:
    urls = [url.replace(",", "%2C") for url in three_pages(lab)]
    ranking = "".join(f"{rank},{url}\r\n" for rank, url in enumerate(urls)).encode()
    expected = [(url, 404, {"1": str(rank)}) for rank, url in enumerate(urls)]
    files = {"top.zip": zipped({"top.csv": ranking}), "rows.jsonl": json_lines(list(enumerate(urls)))}
    for name, content in (files | {"rows.json": json.dumps(list(enumerate(urls)))}).items():
        assert gist(rows(lab, write(lab, name, content), code=1)) == expected, name
    # Only the name within the archive says that the comma is no part of the URL.
    named = "".join(f"{url},x\n" for url in urls).encode()
    for name, packed in {"b.csv.gz": gzip.compress(named), "b.zip": zipped({"b.csv": named})}.items():
        assert [row["input"] for row in rows(lab, write(lab, name, packed), code=1)] == urls, name


def test_own_output_is_a_list_for_a_crawl_and_a_module(lab: Lab) -> None:
    urls = three_pages(lab)
    run(lab, "crawl", *urls, *FAST, "--no-state", "-o", "a.jsonl.zst", "-o", "a.json", "--output-array")
    module = '[[modules]]\nname = "m"\nstart = [{ from = "a.jsonl.zst" }]\n'
    module += 'nodes = [{ key = "p", fields = { title = "css:title::text" } }]\n'
    for source in (["--from=a.jsonl.zst"], ["--from=a.json"], ["--module", write(lab, "m.toml", module)]):
        done = run(lab, "crawl", *source, *FAST, "--no-state", "--quiet")
        assert sorted(item["title"] for item in lines(done.stdout)) == ["0", "1", "2"] and not done.stderr


def test_broken_json_loses_only_its_own_entries(lab: Lab) -> None:
    first, second, _ = three_pages(lab)
    entries = [json.dumps({"url": first, "n": 1}), '{"url": "htt', '{"a": {', '{"url": null, "n": [2]}', "7"]
    entries.append(json.dumps({"n": 3, "url": second, "text": "x" * 40_000}))
    name = write(lab, "a.jsonl", "\n".join(entries))
    found = rows(lab, name)
    assert [row.get("status") for row in found] == [200, None, None, None, None, 200]
    assert [row["input_line"] for row in found] == [1, 2, 3, 4, 5, 6]
    assert found[3]["input_columns"]["n"] == "[2]" and found[5]["input_columns"] == {"n": "3", "text": ""}
    assert (
        "line 2: the text is not valid JSON" in run(lab, "crawl", "--from", name, *FAST, "--no-state").stderr
    )
    cut = rows(lab, write(lab, "cut.json", json.dumps([first, second])[:-4]))
    assert cut[0]["status"] == 200 and "cut off" in cut[1]["message"] and len(cut) == 2


def test_a_json_array_on_one_long_line_is_streamed(lab: Lab) -> None:
    first, second, _ = three_pages(lab)
    # It passes the limit of 16 MiB on a line.
    text = "[" + json.dumps(first) + "," + " " * (17 << 20) + json.dumps(second) + "]"
    assert [row["status"] for row in rows(lab, write(lab, "long.json", text))] == [200, 200]


@pytest.mark.variants
def test_damaged_and_oversized_archives_are_refused_before_any_request(lab: Lab) -> None:
    site = Site(lab, {})
    text = "".join(f"{site.url}/{n}\n" for n in range(200)).encode()
    packed = {"gz": gzip.compress(text, 0), "zst": zstd(text), "zip": zipped({"a": text}, zipfile.ZIP_STORED)}
    cases = []
    for data in packed.values():
        middle = len(data) // 2
        cases += [(data[:middle], "damaged"), (data[:middle] + b"#" + data[middle + 1 :], "damaged")]
    blank = b" " * 1023 + b"\n"
    cases += [(pack(text + blank * 30_000), "expands") for pack in (gzip.compress, zstd)]
    huge = bytearray(zipped({"a": text}))
    huge[22:26] = (2 << 30).to_bytes(4, "little")
    cases += [
        (bytes(huge), "larger than"),
        (zipped({"a.csv": text, "b.csv": text}), "a.csv and b.csv"),
        (zipped({"[Content_Types].xml": b"", "xl/workbook.xml": b""}), "export it as CSV"),
        (zipped({}), "no list"),
        (zipped({"README": bytes(20 << 20), "a": text}), "too much"),
        (gzip.compress(bytes(100)), "not UTF-8"),
    ]
    for index, (data, cause) in enumerate(cases):
        message = run(lab, "crawl", "--from", write(lab, "list", data), *LIST, code=2).stderr
        assert cause in message and "--from list" in message, (index, message)
    assert not site.requests


@pytest.mark.variants
def test_random_json_and_its_mutations(lab: Lab) -> None:
    """Valid files must give exactly their URLs. Mutated ones must end in order, with distinct rows."""
    dice, site = random.Random(85), Site(lab, {})

    def value(depth: int) -> Any:
        text = "".join(dice.choices('[]{}",:\\\n #é😀', k=dice.randrange(6)))
        if depth and dice.random() < 0.4:
            return dice.choice([[value(depth - 1), value(depth - 1)], {text: value(depth - 1)}])
        return dice.choice([text, text, dice.random(), None, True])

    for round_ in range(24):
        urls = [f"{site.url}/{round_}/{n}" for n in range(dice.randint(1, 12))]
        entries = [{"a": value(3), "url": url, "b": value(3)} for url in urls]
        style = {"indent": dice.choice([None, 1]), "ensure_ascii": dice.random() < 0.5}
        forms = [entries], [{"data": entries}], entries
        text = "\n".join(json.dumps(each, **style) for each in forms[round_ % 3])
        assert [row["input"] for row in rows(lab, write(lab, "a.json", text), code=1)] == urls, text
        data = bytearray(text.encode())
        for _ in range(dice.randint(1, 8)):
            # The hosts stay as they are, so that no request can leave for another.
            free = [at for at in range(len(data)) if b"http://127" not in data[max(0, at - 40) : at + 11]]
            at = dice.choice(free or [len(data)])
            data[at : at + dice.randrange(2)] = bytes(dice.choices(b'[]{}",\\\n#\xff', k=dice.randrange(3)))
        command = [lab.binary, "crawl", "--from", write(lab, "a.json", bytes(data)), *LIST]
        done = subprocess.run(command, cwd=lab.directory, capture_output=True, timeout=300)
        numbers = [row["input_line"] for row in lines(done.stdout.decode())]
        assert done.returncode in (1, 2) and len(set(numbers)) == len(numbers), (data, done)


def test_a_lists_columns_come_back_as_columns(lab: Lab) -> None:
    first, second, _ = three_pages(lab)
    text = f'customer;url;Title;depth\n007;{first};=1+1;deep\n"a;b";{second};;\nc;n/a;x;\n'
    name = write(lab, "a.csv", text)

    def table(*arguments: str, code: int = 0) -> list[dict[str, str]]:
        run(lab, "crawl", *arguments, code=code)
        with (lab.directory / "rows.csv").open(newline="") as file:
            return sorted(csv.DictReader(file), key=lambda row: row["customer"])

    flags = ("--from", name, *FAST, "--list", "--state=state", "-o", "rows.csv")
    table(*flags, "-o", "rows.parquet", "--max-pages=1", code=4)
    found = table("--resume=state", "--max-pages=9")
    cells = [(row["customer"], row["input_Title"], row["title"]) for row in found]
    assert cells == [("007", "'=1+1", "0"), ("a;b", "", "1"), ("c", "x", "")], cells
    assert json.loads(found[0]["input_columns"])["customer"] == "007" and not found[0]["_other"]
    typed = pyarrow.parquet.read_table(lab.directory / "rows.parquet").sort_by("customer").to_pydict()
    assert (typed["customer"], typed["depth"]) == (["007", "a;b", "c"], ["deep", "", ""]), typed
    assert table(*flags, "--fields=customer,status")[0] == {"customer": "007", "status": "200"}
    assert "customer" in run(lab, "crawl", *flags, "--fields=client", code=2).stderr
    assert "customer" not in rows(lab, name)[0]


def test_a_records_other_urls_do_not_stand_in_for_its_own(lab: Lab) -> None:
    first, second, third = three_pages(lab)
    for records, expected in (
        ([{"links": [second, third], "metadata": {"url": first}}] * 2, [first, first]),
        ([{"permalink": first, "images": [second, third]}] * 2, [first, first]),
        ([{"url": first}, {"url": None, "images": [second, third]}, {"logo": third}], [first, "", ""]),
        ([{"next": first, "results": [{"url": second}, {"url": third}]}], [second, third]),
    ):
        found = rows(lab, write(lab, "a.jsonl", json_lines(records)))
        assert [row["input"] for row in found] == expected, records
    name = write(lab, "page.json", json.dumps({"next_page_url": first, "data": [{"url": second}]}))
    assert "those in data are not read" in run(lab, "crawl", "--from", name, *LIST).stderr

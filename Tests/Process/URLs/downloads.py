"""Broken downloads continue with Range and If-Range."""

import gzip
import hashlib
import random

import pytest
from Content.sites import FAST, Lab, Reply, read_items, run

OLD, NEW = (random.Random(seed).randbytes(700_000) for seed in (1, 2))
PIECE = 300_000
TAG = {"ETag": '"1"'}
DATE = {"Last-Modified": "Mon, 01 Jan 2024 00:00:00 GMT"}


def broken(data: bytes, headers: dict[str, str], status: int = 200) -> Reply:
    return Reply(data[:PIECE], "application/octet-stream", status, headers, len(data))


def rest(data: bytes, start: int, headers: dict[str, str]) -> Reply:
    span = {"Content-Range": f"bytes {start}-{len(data) - 1}/{len(data)}"}
    return broken(data[start:], span | headers, 206)


def download(lab: Lab, respond, *flags: str) -> tuple[bytes, list[tuple[str | None, str | None]]]:
    """The saved file, and each request's Range and If-Range. `respond` gets a number and a start."""
    requests = []

    def script(request):
        requests.append((request.headers["Range"], request.headers["If-Range"]))
        return respond(len(requests), int((request.headers["Range"] or "bytes=0-")[6:-1]))

    url = lab.serve(script).base_url + "/file.bin"
    run(lab, "crawl", url, *FAST, "--robots", "ignore", "--save", "files", "-o", "items.jsonl", *flags)
    [item] = read_items(lab.directory / "items.jsonl")
    data = (lab.directory / "files" / item["path"]).read_bytes()
    assert (item["status"], item["sha256"]) == (200, hashlib.sha256(data).hexdigest())
    return data, requests


@pytest.mark.parametrize("validator", [TAG, DATE])
def test_a_file_arrives_in_pieces_and_is_archived_whole(lab: Lab, validator: dict[str, str]) -> None:
    def respond(_: int, start: int) -> Reply:
        return rest(OLD, start, validator) if start else broken(OLD, validator)

    data, requests = download(lab, respond, "-o", "pages.warc.gz")
    assert data == OLD
    assert [condition for _, condition in requests] == [None, *validator.values(), *validator.values()]
    archive = gzip.decompress((lab.directory / "pages.warc.gz").read_bytes())
    assert OLD in archive
    assert b"Content-Range" not in archive


@pytest.mark.parametrize(
    "second",
    [
        lambda start: broken(NEW, {"ETag": '"2"'}),
        lambda start: rest(NEW, start, {"ETag": '"2"'}),
        lambda start: rest(NEW, start, {}),
        lambda start: rest(NEW, start - 1, TAG),
        lambda start: rest(NEW + b"longer", start, TAG),
    ],
    ids=["whole", "other-tag", "no-tag", "other-start", "other-size"],
)
def test_a_response_that_is_not_the_rest_starts_the_download_again(lab: Lab, second) -> None:
    def respond(number: int, start: int) -> Reply:
        if number > 2:
            return Reply(NEW, "application/octet-stream")
        return second(start) if start else broken(OLD, TAG)

    data, requests = download(lab, respond)
    assert data == NEW
    assert [span is not None for span, _ in requests] == [False, True, False]


@pytest.mark.parametrize("headers", [{}, {"ETag": 'W/"1"'} | DATE, TAG | {"Content-Encoding": "gzip"}])
def test_a_download_without_a_strong_validator_or_with_an_encoding_starts_again(lab, headers):
    body = gzip.compress(OLD) if "Content-Encoding" in headers else OLD

    def respond(number: int, _: int) -> Reply:
        return broken(body, headers) if number == 1 else Reply(NEW, "application/octet-stream")

    assert download(lab, respond) == (NEW, [(None, None)] * 2)

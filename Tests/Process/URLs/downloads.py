"""Broken downloads continue with Range and If-Range."""

import gzip
import hashlib
import random
from dataclasses import replace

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
    assert [condition for _, condition in requests] == [None, *[*validator.values()] * 3]
    archive = gzip.decompress((lab.directory / "pages.warc.gz").read_bytes())
    assert OLD in archive
    assert b"Content-Range" not in archive


def test_bytes_that_arrive_together_with_the_break_are_kept(lab: Lab) -> None:
    size, piece, overlap = 200_000, 20_000, 1024

    def respond(_: int, start: int) -> Reply:
        span = {"Content-Range": f"bytes {start}-{size - 1}/{size}"} if start else {}
        body = OLD[start : start + piece]
        return Reply(body, "application/octet-stream", 206 if start else 200, TAG | span, size - start)

    data, requests = download(lab, respond)
    assert data == OLD[:size]
    starts = range(piece - overlap, size - overlap, piece - overlap)
    assert [span for span, _ in requests] == [None, *(f"bytes={at}-" for at in [*starts, size - overlap])]


@pytest.mark.parametrize("message", [b"!", b"<b>Fatal error</b>: out of memory" * 200], ids=["short", "long"])
@pytest.mark.parametrize("good", [20_000, 256 << 10, PIECE])
def test_an_error_message_before_a_break_stays_out_of_the_file(lab: Lab, good: int, message: bytes) -> None:
    def respond(number: int, start: int) -> Reply:
        if start:
            return part(start, len(OLD), len(OLD), TAG)
        body = OLD[:good] + message if number == 1 else OLD
        return Reply(body, "application/octet-stream", headers=TAG, length=len(OLD))

    data, requests = download(lab, respond)
    assert data == OLD
    assert [span for span, _ in requests].count(None) == 1


@pytest.mark.parametrize("size", [250_000, len(OLD)], ids=["range", "file"])
def test_an_error_message_that_fills_the_end_of_a_range_stays_out_of_the_file(lab: Lab, size: int) -> None:
    def respond(number: int, start: int) -> Reply:
        reply = part(start, size, len(OLD), TAG) if start else broken(OLD, TAG)
        return replace(reply, body=reply.body[:-500] + b"Fail!" * 100) if number == 2 else reply

    assert download(lab, respond)[0] == OLD


def test_a_continuation_that_breaks_within_its_overlap_keeps_the_bytes_so_far(lab: Lab) -> None:
    def respond(number: int, start: int) -> Reply:
        reply = rest(OLD, start, TAG) if start else broken(OLD, TAG)
        return replace(reply, body=reply.body[:100]) if number == 2 else reply

    data, requests = download(lab, respond)
    assert data == OLD
    spans = [span for span, _ in requests]
    assert spans[1] == spans[2] and spans.count(None) == 1, spans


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


@pytest.mark.parametrize("status", [429, 502, 503])
def test_a_refusal_keeps_the_bytes_so_far(lab: Lab, status: int) -> None:
    def respond(number: int, start: int) -> Reply:
        if number == 2:
            return Reply("Later", status=status)
        return rest(OLD, start, TAG) if start else broken(OLD, TAG)

    data, requests = download(lab, respond)
    assert data == OLD
    spans = [span for span, _ in requests]
    assert spans[1] == spans[2] and spans.count(None) == 1, spans


def part(start: int, size: int, length: object, headers: dict[str, str]) -> Reply:
    data = OLD[start : start + size]
    if not data:
        return Reply(status=416, headers={"Content-Range": f"bytes */{len(OLD)}"})
    span = {"Content-Range": f"bytes {start}-{start + len(data) - 1}/{length}"}
    return Reply(data, "application/octet-stream" if headers else None, 206, span | headers)


def chunked_start(size: int = PIECE) -> Reply:
    chunk = b"%x\r\n%s\r\n" % (size, OLD[:size])
    return Reply(lambda: [chunk], "application/octet-stream", headers=TAG | {"Transfer-Encoding": "chunked"})


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (broken(OLD, TAG), lambda start: part(start, 250_000, len(OLD), TAG)),
        (broken(OLD, TAG), lambda start: part(start, len(OLD), "*", TAG)),
        (chunked_start(), lambda start: part(start, 250_000, "*", TAG)),
        (broken(OLD, DATE), lambda start: part(start, len(OLD), len(OLD), {})),
        (chunked_start(len(OLD)), lambda start: part(start, len(OLD), len(OLD), TAG)),
    ],
    ids=["shorter", "unknown-length", "no-length-at-all", "no-date", "no-last-chunk"],
)
def test_every_valid_range_continues_the_download(lab: Lab, first: Reply, second) -> None:
    data, requests = download(lab, lambda _, start: second(start) if start else first)
    assert data == OLD
    assert [span for span, _ in requests].count(None) == 1


def test_a_range_that_shows_no_sign_of_if_range_is_not_joined(lab: Lab) -> None:
    new = OLD[::-1]
    whole = [broken(OLD, DATE), Reply(new, "application/octet-stream")]

    def script(_, start):
        span = {"Content-Range": f"bytes {start}-{len(new) - 1}/{len(new)}"}
        return Reply(new[start:], "application/octet-stream", 206, span) if start else whole.pop(0)

    assert download(lab, script)[0] == new


def test_a_continuation_sends_the_cookies_of_its_download(lab: Lab) -> None:
    sent = []

    def script(request):
        sent.append(request.headers["Cookie"])
        start = int((request.headers["Range"] or "bytes=0-")[6:-1])
        headers = TAG | {"Set-Cookie": f"ticket={len(sent)}"}
        return rest(OLD, start, headers) if start else broken(OLD, headers)

    flags = ["--robots", "ignore", "--save", "files", "-H", "Cookie: ticket=0; user=me"]
    run(lab, "crawl", lab.serve(script).base_url + "/file.bin", *FAST, *flags)
    assert sent == ["ticket=0; user=me", *(f"user=me; ticket={number}" for number in (1, 2, 3))]

"""Parallel uploads to S3, and runs that outlast a failure of their store."""

import contextlib
import json
import random
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest
import serving
from Browser import scripted
from harness import Lab, Skip, site_module, wait_until
from Sinks.s3 import NO_KEYS, Mocra, crawl, credential_sources, serve_files, urls
from Sinks.s3_servers import Call, Gateway, MinIO, Reply, Store, environment, error

pytestmark = pytest.mark.sinks


def large_files(lab: Lab, count: int, size: int) -> tuple[str, list[bytes]]:
    bodies = [b"%PDF" + random.Random(number).randbytes(size) for number in range(count)]
    return serve_files(lab, {f"/{number}.pdf": body for number, body in enumerate(bodies)}), bodies


def has_all(store: Store, bucket: str, bodies: list[bytes]) -> bool:
    archive = b"".join(store.parts(bucket)[1].values())
    return all(body in archive for body in bodies)


def open_uploads(store: Store, bucket: str) -> set[str]:
    ids: set[str] = set()
    for entry in store.client.list_multipart_uploads(Bucket=bucket).get("Uploads", []):
        # MinIO lists from a cache, which keeps an upload that ended while its client was killed.
        with contextlib.suppress(store.client.exceptions.NoSuchUpload):
            store.client.list_parts(Bucket=bucket, Key=entry["Key"], UploadId=entry["UploadId"])
            ids.add(entry["UploadId"])
    return ids


def recorded_uploads(state: Path) -> set[str]:
    ids: set[str] = set()
    for path in state.glob("s3-*/unfinished.json"):
        with contextlib.suppress(FileNotFoundError):
            ids |= {upload["id"] for upload in json.loads(path.read_text())}
    return ids


def test_later_parts_upload_early_but_appear_in_order_and_a_resume_aborts_them(lab: Lab) -> None:
    gateway, (site, bodies) = Gateway(lab), large_files(lab, 4, 1_100_000)
    store, bucket = gateway.store, gateway.store.bucket()
    gateway.fault = lambda call: error(503, "SlowDown") if "00001" in call.target else gateway.forward(call)
    flags = ["-o", f"s3://{bucket}/a.warc?rotate_bytes=1MB", "--set", "download_config.pool_size=1"]
    process = crawl(lab, gateway, site, *flags, "--state", "state")
    wait_until("three chunks", lambda: sum("partNumber" in call.target for call in gateway.log) == 3)
    process.kill()
    assert not store.keys(bucket) and len(open_uploads(store, bucket)) == 3
    gateway.fault = None
    crawl(lab, gateway, "--resume", "state").wait()
    assert has_all(store, bucket, bodies) and not open_uploads(store, bucket)
    assert not any(call.method == "GET" for call in gateway.log), "listing needs another permission"


def test_the_chunks_of_a_part_are_sent_at_once_and_retried(lab: Lab) -> None:
    gateway, (site, bodies) = Gateway(lab), large_files(lab, 1, 9_000_000)
    bucket, both, codes = gateway.store.bucket(), threading.Barrier(2), ["BadDigest", "ThrottlingException"]

    def fault(call: Call) -> Reply:
        if "partNumber" not in call.target or len(codes) < 2:
            return gateway.forward(call)
        both.wait(120)
        return error(400, codes.pop())

    gateway.fault = fault
    crawl(lab, gateway, site, "-o", f"s3://{bucket}/a.warc").wait()
    assert not codes and has_all(gateway.store, bucket, bodies)


@pytest.mark.variants
@pytest.mark.parametrize(
    "method, status, code", [("PUT", 403, "AccessDenied"), ("POST", 404, "NoSuchUpload")]
)
def test_a_refused_or_lost_multipart_upload_is_sent_whole(
    lab: Lab, method: str, status: int, code: str
) -> None:
    gateway, (site, bodies) = Gateway(lab), large_files(lab, 1, 9_000_000)
    bucket = gateway.store.bucket()
    gateway.fault = lambda call: (
        error(status, code) if call.method == method and "uploadId" in call.target else gateway.forward(call)
    )
    crawl(lab, gateway, site, "-o", f"s3://{bucket}/a.warc").wait()
    assert has_all(gateway.store, bucket, bodies) and not open_uploads(gateway.store, bucket)


@pytest.mark.parametrize(
    "request_part, reply, count",
    [
        ("POST uploadId", (200, {}, b'<?xml version="1.0"?>\n  '), 1),
        ("PUT partNumber", (404, {}, b"no route"), 6),
        pytest.param("POST uploadId", error(400, "InvalidPartOrder"), 2, marks=pytest.mark.variants),
        pytest.param("POST uploadId", error(404, "NoSuchKey"), 1000, marks=pytest.mark.variants),
    ],
)
def test_an_unknown_error_is_temporary_once_the_bucket_has_accepted_a_write(
    lab: Lab, request_part: str, reply: Reply, count: int
) -> None:
    gateway, (site, bodies) = Gateway(lab), large_files(lab, 1, 9_000_000)
    bucket, replies, (method, word) = gateway.store.bucket(), [reply] * count, request_part.split()
    gateway.fault = lambda call: (
        replies.pop() if replies and call.method == method and word in call.target else gateway.forward(call)
    )
    crawl(lab, gateway, site, "-o", f"s3://{bucket}/a.warc?retry_max_ms=50").wait()
    assert len(replies) < count and has_all(gateway.store, bucket, bodies)


@pytest.mark.parametrize(
    "reply", [error(401, "Unauthorized"), pytest.param((403, {}, b"no"), marks=pytest.mark.variants)]
)
def test_a_refusal_of_the_credentials_ends_a_run_whatever_its_code(lab: Lab, reply: Reply) -> None:
    gateway, seed = Gateway(lab), lab.origin().url(1, pages=10)
    gateway.fault = lambda call: reply if call.method == "PUT" else gateway.forward(call)
    crawl(lab, gateway, seed, "-o", f"s3://{gateway.store.bucket()}/").wait(1, f"status {reply[0]}")


@pytest.mark.variants
def test_the_progress_blames_the_output_while_the_last_upload_waits(lab: Lab) -> None:
    gateway, seed = Gateway(lab), lab.origin().url(1, pages=10)
    gateway.fault = lambda call: error(503, "SlowDown") if call.method == "PUT" else gateway.forward(call)
    running = crawl(lab, gateway, seed, "-o", f"s3://{gateway.store.bucket()}/?retry_max_ms=200")
    wait_until("the progress line", lambda: "limited by an output" in running.output)
    gateway.fault = None
    running.wait()


@pytest.mark.variants
def test_an_unknown_error_ends_a_run_before_its_first_write_and_never_delays_an_optional_one(
    lab: Lab,
) -> None:
    gateway, seed = Gateway(lab), lab.origin().url(1, pages=30)
    bucket = gateway.store.bucket()
    gateway.fault = lambda _: (404, {}, b"no route")
    crawl(lab, gateway, seed, "-o", f"s3://{bucket}/", "--state", "wrong").wait(1, "status 404")
    gateway.fault = lambda call: (
        error(409, "Immutable")
        if call.method == "DELETE" or "partial" in call.target
        else gateway.forward(call)
    )
    crawl(lab, gateway, seed, "-o", f"s3://{bucket}/", "--max-pages", "10", "--state", "right").wait(4)
    assert gateway.store.keys(bucket) and not gateway.store.keys(bucket, partial=True)


@pytest.mark.variants
def test_a_completion_may_outlast_the_timeout_while_it_sends_white_space(lab: Lab) -> None:
    gateway, (site, bodies) = Gateway(lab), large_files(lab, 1, 9_000_000)
    bucket, gateway.completion_seconds = gateway.store.bucket(), 8
    crawl(lab, gateway, site, "-o", f"s3://{bucket}/a.warc?timeout_ms=5000").wait()
    assert sum(call.method == "POST" and "uploadId" in call.target for call in gateway.log) == 1
    assert has_all(gateway.store, bucket, bodies)


def paused_crawls(lab: Lab, gateway: Gateway, *flags: str) -> dict[str, Mocra]:
    """By bucket, crawls that wait for space in their spool, for their last upload, and for a saved file."""
    gateway.fault = lambda call: error(503, "SlowDown") if call.method == "PUT" else gateway.forward(call)
    site, crawls = large_files(lab, 8, 5000)[0], {}
    for output in ("-o=s3://{}/a.warc?rotate_bytes=2kB", "-o=s3://{}/a.jsonl", "--save=s3://{}"):
        bucket = gateway.store.bucket()
        options = [output.format(bucket), "--state", bucket, "--set", "download_config.pool_size=1", *flags]
        crawls[bucket] = crawl(lab, gateway, site, *options)
    wait_until("the reasons", lambda: all("SlowDown: refused; retrying" in c.output for c in crawls.values()))
    return crawls


def check_outputs(store: Store, archive: str, items: str, files: str) -> None:
    assert len(set(re.findall(rb"Target-URI: (\S+)", b"".join(store.parts(archive)[1].values())))) == 9
    assert len(store.items(items)) == 9 and len(store.keys(files)) == 8


@pytest.mark.parametrize("code", [11, pytest.param(4, marks=pytest.mark.slow)])
def test_a_signal_or_a_time_limit_ends_the_pause_and_loses_nothing(lab: Lab, code: int) -> None:
    gateway = Gateway(lab)
    crawls = paused_crawls(lab, gateway, *(["--max-time", "20s"] if code == 4 else []))
    if code == 11:
        for process in crawls.values():
            process.process.send_signal(signal.SIGINT)
    for process in crawls.values():
        process.wait(code, "will be sent on resume")
    gateway.fault = None
    for bucket in crawls:
        crawl(lab, gateway, "--resume", bucket).wait()
    check_outputs(gateway.store, *crawls)


def test_a_file_from_the_cache_waits_for_its_store_beyond_the_modules_deadline(lab: Lab) -> None:
    gateway, served = Gateway(lab), [b"%PDF cached"]
    url = lab.serve(lambda _: serving.Reply(served[-1], "application/pdf")).base_url + "/a.pdf"
    bucket, flags = gateway.store.bucket(), [url, "--cache", "cache", "--cache-ttl", "1h"]
    crawl(lab, gateway, *flags).wait()
    served.append(b"%PDF fetched again")
    gateway.fault = lambda call: error(503, "SlowDown") if call.method == "PUT" else gateway.forward(call)
    flags += ["--save", f"s3://{bucket}", "--set", "crawler.module_locker_ttl=2", "--state", "state"]
    process = crawl(lab, gateway, *flags)
    wait_until("the reason", lambda: "SlowDown: refused; retrying" in process.output)
    with pytest.raises(subprocess.TimeoutExpired):
        process.process.wait(3)
    gateway.fault = None
    process.wait()
    assert [gateway.store.get(bucket, key) for key in gateway.store.keys(bucket)] == served[:1]


def test_a_job_file_cannot_send_markdown_files_to_a_bucket(lab: Lab) -> None:
    job = {"urls": [lab.origin().url(1)], "content": "markdown", "markdown_dir": "s3://bucket/pages"}
    (lab.directory / "job.json").write_text(json.dumps(job))
    crawl(lab, Gateway(lab), "--job", "job.json").wait(2, "markdown_dir: ")
    assert not (lab.directory / "s3:").exists()


@pytest.mark.slow
def test_a_screenshot_waits_for_its_store(lab: Lab) -> None:
    if not Path(scripted.SHELL).exists():
        raise Skip("chromium-headless-shell is not installed: run scripts/bootstrap --test")
    gateway = Gateway(lab)
    bucket = gateway.store.bucket()
    gateway.fault = lambda call: error(503, "SlowDown") if call.method == "PUT" else gateway.forward(call)
    step = {"key": "page", "render": {"screenshot": f"s3://{bucket}"}, "fields": {"a": "css:a::text"}}
    module = scripted.module(lab, large_files(lab, 1, 10)[0], step)
    limits = scripted.browser(wait_ms=90_000, timeout_ms=500_000)
    process = crawl(lab, gateway, module, *limits, "-o", "items.jsonl", "--state", "state")
    wait_until("the reason", lambda: "SlowDown: refused; retrying" in process.output)
    gateway.fault = None
    process.wait()
    assert len(gateway.store.keys(bucket)) == 1


@pytest.mark.slow
def test_only_a_new_run_without_a_store_or_refused_credentials_give_up(lab: Lab) -> None:
    gateway, absent, revoking, seed = Gateway(lab), Gateway(lab), Gateway(lab), lab.origin().url(1)
    crawls = paused_crawls(lab, gateway)
    absent.kill()
    flags = [seed, "-o", f"s3://{gateway.store.bucket()}/", "--state"]
    revoking.fault = lambda call: (
        error(400, "ExpiredToken") if call.method == "PUT" else revoking.forward(call)
    )
    refused = crawl(lab, revoking, *flags, "refused", **NO_KEYS, **credential_sources(lab, revoking)["web"])
    crawl(lab, absent, *flags, "old", "--max-time", "1s").wait(4)
    resumed = crawl(lab, absent, "--resume", "old")
    crawl(lab, absent, *flags, "new").wait(1, "progress is saved")
    refused.wait(1, "check the AWS credentials")
    with pytest.raises(subprocess.TimeoutExpired):
        resumed.process.wait(5)
    gateway.fault = None
    absent.start()
    for process in (resumed, *crawls.values()):
        process.wait()
    check_outputs(gateway.store, *crawls)


@pytest.mark.slow
def test_a_nodes_paused_runs_can_be_cancelled_and_survive_its_restart(lab: Lab) -> None:
    gateway, origin = Gateway(lab), lab.origin()
    bucket = gateway.store.bucket()
    gateway.fault = lambda call: error(503, "SlowDown") if call.method == "PUT" else gateway.forward(call)
    sink = {"type": "s3", "url": f"s3://{bucket}/{{run}}/a.warc", "rotate_bytes": "5kB"}
    modules = [site_module(name, origin.url(1, pages=pages)) for name, pages in (("few", 1), ("many", 60))]
    node = lab.node("node", {"modules": modules, "sinks": [sink]})
    node.environment = environment(gateway.endpoint)
    node.start()
    wait_until("readiness", lambda: node.get("/ready") is not False)

    def paused_runs() -> list[str]:
        runs = [node.dispatch("few"), node.dispatch("many")]
        wait_until("the pauses", lambda: all(f"run {run}: cannot upload" in node.log for run in runs))
        return runs

    for run in paused_runs():
        node.post(f"/runs/{run}/cancel")
        node.wait_for_run(run, "cancelled")
    runs = paused_runs()
    node.stop()
    gateway.fault = None
    node.start()
    for run, pages in zip(runs, (1, 60), strict=True):
        node.wait_for_run(run)
        assert gateway.store.parts(bucket, run)[0]["items"] >= pages


@pytest.mark.slow
def test_minio_kills_during_parallel_uploads(lab: Lab) -> None:
    minio, rng, kills, state = MinIO(lab), random.Random(1), 50, lab.directory / "state"
    bucket, last, is_over = minio.bucket(), [0], threading.Event()

    def respond(request: serving.Request) -> serving.Reply:
        """The site goes on until the last kill."""
        number = int(request.path[1:])
        if not is_over.is_set():
            last[0] = max(last[0], number + 8)
        links = "".join(f'<a href="/{n}">a</a>' for n in range(number, min(number + 8, last[0]) + 1))
        return serving.Reply(f"{links}<p>{random.Random(number).randbytes(110_000).hex()}</p>")

    site = lab.serve(respond).base_url
    flags = [f"-o=s3://{bucket}/{name}/a.{name}?rotate_bytes=1MB" for name in ("jsonl", "warc")]
    flags += ["--select", "text=css:p::text", "--set", "frontier.trap_guard=false", "--concurrency", "8"]
    process, recorded = crawl(lab, minio, site + "/0", *flags, "--state", state), set[str]()
    for _ in range(kills):
        # A backlog makes several uploads start together.
        minio.process.send_signal(signal.SIGSTOP)
        wait_until("a backlog", lambda: len(list(state.glob("s3-*/*.warc"))) >= 6)
        minio.process.send_signal(signal.SIGCONT)
        wait_until("parallel uploads", lambda: len(recorded_uploads(state) - recorded) >= 2, interval=0.002)
        time.sleep(rng.random() * 0.3)
        process.kill()
        recorded.update(recorded_uploads(state))
        for name in ("jsonl", "warc"):
            numbers = re.findall(rf"-(\d{{5}})\.{name}", str(minio.keys(bucket, name)))
            assert list(map(int, numbers)) == list(range(1, len(numbers) + 1)), "a part is missing"
        process = crawl(lab, minio, "--resume", state)
    is_over.set()
    # A page that was being parsed at several kills is suspected of causing them.
    if process.process.wait(300) == 3:
        lab.mocra("dlq", "requeue", "--all", "--state", state)
        process = crawl(lab, minio, "--resume", state)
    process.wait()
    pages = sorted(f"{site}/{number}" for number in range(last[0] + 1))
    assert urls(minio.items(bucket, "jsonl/")) == pages
    parts = minio.parts(bucket, "warc/")[1].values()
    assert (
        sorted({url.decode() for part in parts for url in re.findall(rb"Target-URI: (\S+)", part)}) == pages
    )
    assert not recorded & open_uploads(minio, bucket)

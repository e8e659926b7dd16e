"""Crawls to and from S3: moto behind a gateway that checks signatures, and MinIO."""

import csv
import gzip
import hashlib
import io
import json
import os
import random
import signal
import ssl
import subprocess
import threading
from typing import Any
from urllib.parse import quote

import pytest
import serving
from harness import Cluster, Lab, site_module, wait_until
from sharding import NATS, STOPPED, sharded, wait_balanced
from Sinks.s3_servers import (
    ACCESS_KEY,
    SECRET_KEY,
    Call,
    Gateway,
    MinIO,
    Reply,
    Store,
    environment,
    error,
    require,
)
from web import Web

pytestmark = pytest.mark.sinks

FAST = ["--delay", "0", "--robots", "ignore", "--allow-private", "--disk-reserve", "0", "--loops", "1"]
AWKWARD = "day=1 é+(a):b&c,$@!*'%41~<x>"
NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}


class Mocra:
    """A mocra process that writes to one server."""

    def __init__(self, lab: Lab, endpoint: str, *arguments: Any, **variables: str) -> None:
        self.path = lab.directory / f"output-{os.urandom(4).hex()}"
        (lab.directory / "tmp").mkdir(exist_ok=True)
        variables = os.environ | environment(endpoint) | {"TMPDIR": str(lab.directory / "tmp")} | variables
        command = [lab.binary, *map(str, arguments)]
        with open(self.path, "wb") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=lab.directory, env=variables)
        lab.callback(self.kill)

    @property
    def output(self) -> str:
        return self.path.read_text(errors="replace")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def wait(self, code: int = 0, message: str = "") -> None:
        assert self.process.wait(300) == code, f"exit code {self.process.returncode}: {self.output}"
        assert message in self.output and "hush" not in self.output, self.output


def crawl(lab: Lab, server: Gateway | MinIO, *arguments: Any, **variables: str) -> Mocra:
    state = [] if {"--resume", "--state"} & set(arguments) else ["--no-state"]
    return Mocra(lab, server.endpoint, "crawl", *FAST, *state, *arguments, **variables)


def urls(items: list[dict[str, Any]]) -> list[str]:
    return sorted(item["url"] for item in items)


def serve_files(lab: Lab, files: dict[str, bytes]) -> str:
    """Serves `files` by their paths, and a page that links to them all."""

    def respond(request: serving.Request) -> serving.Reply:
        body = files.get(request.path) or "".join(f'<a href="{path}">a</a>' for path in files)
        return serving.Reply(body, "application/pdf" if request.path in files else "text/html")

    return lab.serve(respond, keep_alive=False).base_url


def check_formats(lab: Lab, server: Gateway | MinIO, store: Store) -> None:
    require("pyarrow", "warcio")
    import pyarrow
    import pyarrow.parquet
    from warcio.archiveiterator import ArchiveIterator

    origin, bucket = lab.origin(), store.bucket()
    pages = sorted(origin.urls(1, pages=40))
    names = ["jsonl", "jsonl.gz", "csv.zst", "parquet", "warc.gz"]
    outputs = [word for name in names for word in ("-o", f"s3://{bucket}/{AWKWARD}/{name}/part.{name}")]
    crawl(lab, server, origin.url(1, pages=40), *outputs, "--rotate", "4kB", "--state", "state").wait()

    def parts(name: str) -> list[bytes]:
        manifest, found = store.parts(bucket, f"{AWKWARD}/{name}/")
        assert manifest["items"] == len(pages) and len(found) > 2, manifest
        return list(found.values())

    items = store.items(bucket, f"{AWKWARD}/jsonl/")
    assert urls(items) == pages
    assert [
        json.loads(line) for part in parts("jsonl.gz") for line in gzip.decompress(part).splitlines()
    ] == items
    texts = [
        pyarrow.input_stream(pyarrow.py_buffer(part), "zstd").read().decode() for part in parts("csv.zst")
    ]
    assert urls([row for text in texts for row in csv.DictReader(io.StringIO(text))]) == pages
    tables = [pyarrow.parquet.read_table(io.BytesIO(part)) for part in parts("parquet")]
    rows = pyarrow.concat_tables(tables).to_pylist()
    assert [(row["url"], row["status"]) for row in rows] == [(item["url"], 200) for item in items]
    records = [record for part in parts("warc.gz") for record in ArchiveIterator(io.BytesIO(part))]
    assert sorted(r.rec_headers["WARC-Target-URI"] for r in records if r.rec_type == "request") == pages
    kept = {path.name for path in lab.directory.glob("state/s3-*/*")}
    assert kept == {"names.json", "format.json", "uploaded.jsonl", "verified"}, kept

    source, output = f"s3://{bucket}/{AWKWARD}/warc.gz/", f"s3://{bucket}/replayed/"
    Mocra(lab, server.endpoint, "replay", "--warc", source, "-o", output).wait()
    assert urls(store.items(bucket, "replayed/")) == pages
    assert not any((lab.directory / "tmp").iterdir())
    assert not store.client.list_multipart_uploads(Bucket=bucket).get("Uploads")


def check_files(lab: Lab, server: Gateway | MinIO, store: Store) -> None:
    # The first two ask for one name, and the last has a path that is too long for a key.
    paths = ["/a:b.pdf", "/a_b.pdf", "/..%2F..%2Fup%00%0A.pdf", f"/{quote(AWKWARD)}.pdf"]
    paths.append("".join(f"/{letter * 168}" for letter in "abcdefg"))
    files = {path: b"%PDF" + os.urandom(100_000) for path in paths}
    site, bucket = serve_files(lab, files), store.bucket()
    for _ in range(2):
        crawl(lab, server, site, "--save", f"s3://{bucket}/files", "-o", "items.jsonl").wait(
            0, "file_renamed"
        )
        items = [json.loads(line) for line in (lab.directory / "items.jsonl").read_text().splitlines()]
        saved = {f"files/{item['path']}": item for item in items if item.get("path")}
        assert store.keys(bucket) == sorted(saved) and len(saved) == len(files), saved
        for key, item in saved.items():
            content = files[item["url"].removeprefix(site)]
            assert store.get(bucket, key) == content and item["sha256"] == hashlib.sha256(content).hexdigest()
        files.update({path: b"%PDF" + os.urandom(1000) for path in paths[1:]})


def check_kills(lab: Lab, server: Gateway | MinIO, store: Store, pages: int, kills: int) -> None:
    origin, bucket, rng = lab.origin(), store.bucket(), random.Random(1)
    origin.delay = 0.01
    flags = ["-o", f"s3://{bucket}/items/?rotate_bytes=5kB&rotate_ms=200"]
    flags += ["-o", f"s3://{bucket}/pages/a.warc?rotate_bytes=30kB", "--concurrency", "2"]
    process = crawl(lab, server, origin.url(1, pages=pages), *flags, "--state", "state")
    seen: dict[str, bytes] = {}
    for kill in range(kills):
        count = len(origin.log) + rng.randrange(1, pages // (kills + 1))
        wait_until("more pages", lambda count=count: len(origin.log) >= count, interval=0.003)
        if kill % 3 == 1:
            server.kill()
            wait_until("a retry", lambda process=process: "retrying" in process.output)
        process.kill()
        # The crawl must not use up its pages while the server restarts and its parts are read.
        origin.hold("site")
        process = crawl(lab, server, "--resume", "state")
        if kill % 3 == 1:
            server.start()
        seen |= {key: store.get(bucket, key) for key in store.keys(bucket) if key not in seen}
        origin.release("site")
    # A fast crawl can be killed every time before a slow server has stored anything.
    wait_until("a first part", lambda: store.keys(bucket))
    seen |= {key: store.get(bucket, key) for key in store.keys(bucket) if key not in seen}
    process.wait()
    assert urls(store.items(bucket, "items/")) == sorted(origin.urls(1, pages=pages))
    assert seen and all(store.get(bucket, key) == data for key, data in seen.items()), "a part has changed"
    store.parts(bucket, "pages/")
    Mocra(lab, server.endpoint, "replay", "--warc", f"s3://{bucket}/pages/", "-o", "again.jsonl").wait()
    assert (lab.directory / "again.jsonl").read_text().count("\n") == pages


def test_formats(lab: Lab) -> None:
    gateway = Gateway(lab)
    check_formats(lab, gateway, gateway.store)
    assert not gateway.refusals


def test_saved_files(lab: Lab) -> None:
    gateway = Gateway(lab)
    check_files(lab, gateway, gateway.store)
    assert not gateway.refusals


@pytest.mark.variants
def test_kills(lab: Lab) -> None:
    gateway = Gateway(lab)
    check_kills(lab, gateway, gateway.store, pages=150, kills=3)


def test_parts_roll_by_age_and_only_a_completed_run_has_a_manifest(lab: Lab) -> None:
    gateway, origin = Gateway(lab), lab.origin()
    store, bucket = gateway.store, gateway.store.bucket()
    origin.hold("site")
    flags = [f"-o=s3://{bucket}/{name}/a.{name}?rotate_ms=100" for name in ("jsonl", "warc")]
    process = crawl(lab, gateway, origin.url(1, pages=9), *flags, "--state", "state", "--max-pages", "5")
    wait_until("an item part, a WARC part and its index", lambda: len(store.keys(bucket)) == 3)
    wait_until("their partial manifests", lambda: len(store.keys(bucket, partial=True)) == 2)
    origin.release("site")
    process.wait(4)
    keys = store.keys(bucket, "jsonl/")
    assert sum(store.get(bucket, key).count(b"\n") for key in keys) == 5 and "manifest" not in str(keys)
    manifest = json.loads(store.get(bucket, *store.keys(bucket, "jsonl/", partial=True)))
    assert not manifest["complete"] and [part["key"] for part in manifest["parts"]] == keys
    crawl(lab, gateway, "--resume", "state", "--max-pages", "100").wait()
    assert not store.keys(bucket, partial=True)
    assert urls(store.items(bucket, "jsonl/")) == sorted(origin.urls(1, pages=9))

    before = store.keys(bucket)
    crawl(lab, gateway, origin.url(1), *flags, "--state", "state").wait()
    assert len(set(store.keys(bucket)) - set(before)) == 5, "a new run must not replace objects"


def test_seed_lists_and_a_node(lab: Lab) -> None:
    gateway, origin = Gateway(lab), lab.origin()
    store, bucket = gateway.store, gateway.store.bucket()
    seeds = [origin.url(1, "one"), origin.url(1, "two")]
    store.client.put_object(Bucket=bucket, Key=f"{AWKWARD}.txt", Body="\n".join(seeds).encode())
    source = f"s3://{bucket}/{AWKWARD}.txt"
    crawl(lab, gateway, "--from", source, "-o", f"s3://{bucket}/listed/").wait()
    assert urls(store.items(bucket, "listed/")) == seeds
    crawl(lab, gateway, "--from", source + "x").wait(2, "NoSuchKey")

    module = site_module("pages", files_dir=f"s3://{bucket}/files") | {"start": [{"from": source}]}
    module["nodes"][0]["fields"]["copy"] = {"value": "{{page.url}}", "type": "file"}
    late = "late" + bucket
    sink = {"type": "s3", "url": f"s3://{late}/{{module}}/{{run}}.jsonl", "rotate_bytes": "1MB"}
    node = lab.node("node", {"modules": [module], "sinks": [sink]})
    node.environment = environment(gateway.endpoint)
    node.start()
    wait_until("the readiness check", lambda: "NoSuchBucket" in node.log)
    store.client.create_bucket(Bucket=late)
    wait_until("readiness", lambda: node.get("/ready") is not False)
    run = node.wait_for_run(node.dispatch("pages"))["id"]
    assert store.keys(late) == [f"pages/{run}-00001.jsonl", f"pages/_{run}.jsonl.manifest.json"]
    assert store.keys(bucket, "files/") == sorted(
        f"files/{item['copy']['path']}" for item in store.items(late)
    )


def test_a_streams_messages_are_acknowledged_after_the_upload(lab: Lab) -> None:
    gateway, origin, broker = Gateway(lab), lab.origin(), NATS(lab)
    bucket, is_open = gateway.store.bucket(), threading.Event()
    sink = {"type": "s3", "url": f"s3://{bucket}/{{run}}.jsonl", "rotate_ms": 1000}
    node = lab.node("node", broker.config | {"modules": [site_module("pages", origin.url(1), stream=True)]})
    node.config["sinks"], node.environment = [sink], environment(gateway.endpoint)
    node.start()
    wait_until("readiness", lambda: node.get("/ready") is not False)

    def fault(call: Call) -> Reply | None:
        is_held = call.target.endswith("00001.jsonl") and not is_open.is_set()
        return error(503, "SlowDown") if is_held else gateway.forward(call)

    gateway.fault = fault
    broker.publish([json.dumps({"module": "pages", "url": origin.url(1)}).encode()], "stream")
    wait_until("repeated uploads", lambda: sum(c.target.endswith("00001.jsonl") for c in gateway.log) > 3)
    wait_until("the unacknowledged message", lambda: node.metric("mocra_queue_lag") == 1)
    is_open.set()
    wait_until("the acknowledgement", lambda: node.metric("mocra_queue_lag") == 0)
    assert [key[-11:] for key in gateway.store.keys(bucket)] == ["00001.jsonl"]


def credential_sources(lab: Lab, gateway: Gateway) -> dict[str, dict[str, str]]:
    """By the access key that must sign, the variables that select a source."""
    token, config, keys = (lab.directory / name for name in ("token", "config", "credentials"))
    token.write_text(gateway.token + "\n")
    role = "arn:aws:iam::123456789012:role/crawler"
    config.write_text(f"[profile  job]\n; note\nrole_arn = {role}\ns3 =\n  a = b\nsource_profile=base\n")
    keys.write_text(f"[base]\r\naws_access_key_id = {ACCESS_KEY}\r\naws_secret_access_key={SECRET_KEY}\r\n")
    files = {"AWS_CONFIG_FILE": str(config), "AWS_SHARED_CREDENTIALS_FILE": str(keys)}
    return {
        ACCESS_KEY: files | {"AWS_PROFILE": "base"},
        "role": files | {"AWS_PROFILE": "job"},
        "web": {"AWS_WEB_IDENTITY_TOKEN_FILE": str(token), "AWS_ROLE_ARN": role},
        "container": {
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": gateway.endpoint + "/container",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(token),
        },
        "instance": {"AWS_EC2_METADATA_DISABLED": ""},
    }


def test_credential_sources(lab: Lab) -> None:
    gateway, origin = Gateway(lab), lab.origin()
    flags = [origin.url(1), "-o", f"s3://{gateway.store.bucket()}/"]
    crawl(lab, gateway, *flags, **NO_KEYS).wait(1, "no AWS credentials")
    assert not gateway.log
    sources = credential_sources(lab, gateway)
    for name, variables in sources.items():
        gateway.log.clear()
        crawl(lab, gateway, *flags, **NO_KEYS, **variables).wait()
        [signer] = gateway.signers()
        assert signer.startswith(name) and not gateway.refusals, (signer, gateway.refusals)
    gateway.token = "another"
    crawl(lab, gateway, *flags, **NO_KEYS, **sources["web"]).wait(1, "cannot assume the role")
    crawl(lab, gateway, *flags, AWS_PROFILE="absent").wait(1, 'no profile "absent"')


def test_credentials_are_refreshed(lab: Lab) -> None:
    gateway, origin = Gateway(lab), lab.origin()
    bucket, source = gateway.store.bucket(), credential_sources(lab, gateway)["web"]
    gateway.lifetime, origin.delay = 6, 0.1
    flags = ["-o", f"s3://{bucket}/?rotate_ms=200", "--concurrency", "1"]
    process = crawl(lab, gateway, origin.url(1, pages=10_000), *flags, **NO_KEYS, **source)
    wait_until("the first upload", gateway.signers)
    gateway.token, gateway.lifetime = "hush-rotated", 3600
    (lab.directory / "token").write_text(gateway.token)
    # With the expiry lifted at the server, only the client's own schedule can cause a refresh.
    gateway.keys = {key: (secret, token, float("inf")) for key, (secret, token, _) in gateway.keys.items()}
    wait_until("refreshed credentials", lambda: len(gateway.signers()) == 2)
    gateway.keys = {key: (secret, token, 0) for key, (secret, token, _) in gateway.keys.items()}
    wait_until("a replacement for revoked credentials", lambda: len(gateway.signers()) == 3)
    process.process.send_signal(signal.SIGINT)
    process.wait(11)
    stored = sum(gateway.store.get(bucket, key).count(b"\n") for key in gateway.store.keys(bucket))
    assert stored == len(origin.log)


def test_wrong_settings_fail_and_lose_nothing(lab: Lab) -> None:
    gateway, origin = Gateway(lab), lab.origin()
    bucket, seed = gateway.store.bucket(), origin.url(1, pages=9)
    for url, message in [
        ("s3://key:hush@bucket/a.jsonl", "without a host or credentials"),
        ("s3://bucket/../a.jsonl", "segment"),
        ("s3://bucket/a.xlsx", "must end in"),
        ("s3://bucket/a.parquet.gz", "must end in"),
        ("s3://bucket/{day}.csv", "unknown placeholder"),
        ("s3://bucket/?secret=hush", "unknown option"),
        ("s3://bucket/?rotate_ms=0", "rotate_ms accepts"),
    ]:
        crawl(lab, gateway, seed, "-o", url).wait(2, message)
    crawl(lab, gateway, seed, "--save", "s3://absent/files").wait(1, "NoSuchBucket")

    gateway.keys["old"] = (SECRET_KEY, "hush-old", 0)
    crawl(lab, gateway, seed, "-o", "s3://absent/", "--state", "state").wait(1, "create the bucket")
    flags = ["--resume", "state", "-o", f"s3://{bucket}/"]
    for variables, message in [
        ({"AWS_SECRET_ACCESS_KEY": "hush-wrong"}, "SignatureDoesNotMatch"),
        ({"AWS_ACCESS_KEY_ID": "old", "AWS_SESSION_TOKEN": "hush-old"}, "ExpiredToken"),
        ({"AWS_REGION": "eu-west-1"}, "the bucket is in us-east-1"),
    ]:
        crawl(lab, gateway, *flags, **variables).wait(1, message)
    gateway.fault = lambda call: error(403, "AccessDenied") if call.method == "PUT" else gateway.forward(call)
    crawl(lab, gateway, *flags).wait(1, "AccessDenied")
    # Without a configured region, the server's counts.
    gateway.fault, gateway.region = None, "eu-north-1"
    crawl(lab, gateway, *flags).wait()
    assert urls(gateway.store.items(bucket)) == sorted(origin.urls(1, pages=9))


def test_a_full_or_slow_server_is_retried_with_bounded_disk(lab: Lab) -> None:
    gateway, origin = Gateway(lab), lab.origin()
    bucket, released, attempts = gateway.store.bucket(), threading.Event(), []
    lab.callback(released.set)

    def fault(call: Call) -> Reply | None:
        if call.method != "PUT" or released.is_set():
            return gateway.forward(call)
        attempts.append(call)
        if len(attempts) == 1:
            released.wait()
        elif len(attempts) == 2:
            # The object is stored, but the response is lost.
            gateway.forward(call)
        else:
            return error(507, "XMinioStorageFull")
        return None

    gateway.fault = fault
    output = f"s3://{bucket}/?rotate_bytes=2kB&timeout_ms=1500"
    process = crawl(lab, gateway, origin.url(1, pages=60), "-o", output, "--state", "state")
    wait_until("retries", lambda: len(attempts) > 3 and len(origin.log) == 60)
    assert len(list(lab.directory.glob("state/s3-*/*.items"))) <= 3
    released.set()
    process.wait(0, "retrying")
    assert urls(gateway.store.items(bucket)) == sorted(origin.urls(1, pages=60))


@pytest.mark.slow
def test_an_upload_that_the_server_stops_reading_is_repeated(lab: Lab) -> None:
    # The file is larger than the sockets' buffers.
    gateway, content, end = Gateway(lab), os.urandom(16 << 20), threading.Event()
    lab.callback(end.set)
    bucket, gateway.stalls = gateway.store.bucket(), [end]
    crawl(
        lab, gateway, serve_files(lab, {"/a.pdf": content}), "--save", f"s3://{bucket}?timeout_ms=3000"
    ).wait()
    assert [gateway.store.get(bucket, key) for key in gateway.store.keys(bucket)] == [content]


def test_tls_and_virtual_hosts(lab: Lab) -> None:
    bucket, origin = Gateway(lab).store.bucket(), lab.origin()
    certificate, key = lab.directory / "ca.pem", lab.directory / "key.pem"
    command = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=s3".split()
    command += ["-addext", f"subjectAltName=DNS:{bucket}.localhost"]
    subprocess.run([*command, "-out", certificate, "-keyout", key], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    gateway, output = Gateway(lab, tls), f"s3://{bucket}/?path_style=false"
    crawl(lab, gateway, origin.url(1), "-o", output).wait(1, "AWS_CA_BUNDLE")
    crawl(lab, gateway, origin.url(1), "-o", f"{output}&ca_file={certificate}").wait()
    assert len(gateway.store.items(bucket)) == 1


def test_damaged_responses_and_profiles_never_crash(lab: Lab) -> None:
    gateway, rng = Gateway(lab), random.Random(7)
    pieces = (
        "<Key> </Key> <IsTruncated>false</IsTruncated> <Code> </Code> <Message> </Message> <Region>".split()
    )
    pieces += "</Region> a.warc ../ &#x110000; &#0; &amp; &# ; < \xff [ ] = [default] [profile region".split()
    pieces += ["\n", " ", "<NextContinuationToken>a</NextContinuationToken>", "<Key>../../b.warc</Key>"]

    def noise() -> bytes:
        return "".join(rng.choices(pieces, k=rng.randrange(40))).encode("latin-1")

    gateway.fault = lambda _: (rng.choice([200, 200, 403]), {}, noise())
    config = lab.directory / "config"
    for _ in range(60 if lab.options.full else 8):
        config.write_bytes(noise())
        process = Mocra(
            lab, gateway.endpoint, "replay", "--warc", "s3://bucket/", AWS_CONFIG_FILE=str(config)
        )
        assert process.process.wait(120) in (1, 2), process.output
    assert gateway.log and not list(lab.directory.rglob("*.warc"))


def test_csv_options(lab: Lab) -> None:
    gateway = Gateway(lab)
    bucket, seed = gateway.store.bucket(), lab.origin().url(1, "=1+1")
    for escapes, cell in (("true", "'=1+1 0"), ("false", "=1+1 0")):
        flags = ["--select", "h=css:h1::text", "--fields", "h", "--set", f"csv.escape_formulas={escapes}"]
        crawl(lab, gateway, seed, "-o", f"s3://{bucket}/{escapes}/a.csv", *flags).wait()
        assert list(gateway.store.parts(bucket, escapes)[1].values()) == [f"h\r\n{cell}\r\n".encode()]


@pytest.mark.slow
def test_a_sharded_run_pauses_without_repeats_and_waits_for_its_manifest(lab: Lab) -> None:
    gateway, web = Gateway(lab), Web(lab, hosts=12, pages=20)
    bucket = gateway.store.bucket()
    gateway.fault = lambda call: (
        error(403, "AccessDenied") if "manifest" in call.target else gateway.forward(call)
    )
    config = {"modules": [web.module()], "sinks": [{"type": "s3", "url": f"s3://{bucket}"}]}
    # A lease that lapses on a busy machine would repeat items.
    timing = {"politeness": {"delay_ms": 150}, "raft": {"lease_ms": 20_000}}
    cluster = Cluster(lab, sharded(NATS(lab), 4, config, timing))
    node = cluster.add()
    node.environment = environment(gateway.endpoint)
    wait_balanced(cluster.start())
    lab.mocra("check", node.directory / "mocra.toml")
    run = node.dispatch("pages")
    wait_until("some pages", lambda: len(web.log) > 40)
    node.post("/control/pause", {"scope": "module:pages"})
    wait_until("the pause to upload a part", lambda: gateway.store.keys(bucket))
    node.post("/control/resume", {"scope": "module:pages"})
    wait_until("the reason", lambda: "manifest is not written" in (node.run(run).get("reason") or ""))
    gateway.fault = None
    node.wait_for_run(run)
    assert urls(gateway.store.items(bucket)) == web.urls()
    assert len(gateway.store.keys(bucket)) <= 2 * 4 + 1, "each shard may end one part whenever it stops"


def test_a_changed_url_loses_no_waiting_parts(lab: Lab) -> None:
    gateway, origin = Gateway(lab), lab.origin()
    bucket, origin.delay = gateway.store.bucket(), 0.05
    flags = ["-o", f"s3://{bucket}/old/", "--concurrency", "1", "--state", "state"]
    process = crawl(lab, gateway, origin.url(1, pages=60), *flags)
    wait_until(
        "a waiting part", lambda: len(origin.log) > 20 and list(lab.directory.glob("state/s3-*/*.items"))
    )
    process.kill()
    origin.delay = 0
    crawl(lab, gateway, "--resume", "state", "-o", f"s3://{bucket}/new/").wait(1, f"{bucket}/old/items.jsonl")
    output = f"s3://{bucket}/old/items.jsonl?endpoint={gateway.endpoint}&retry_max_ms=100"
    crawl(lab, gateway, "--resume", "state", "-o", output).wait()
    assert urls(gateway.store.items(bucket)) == sorted(origin.urls(1, pages=60))


def test_two_sinks_cannot_share_a_key(lab: Lab) -> None:
    gateway, seed = Gateway(lab), lab.origin().url(1)
    first, second = "s3://bucket/a/", "s3://bucket/a/items-{run}.jsonl?region=us-east-1"
    crawl(lab, gateway, seed, "-o", first, "-o", second).wait(2, "two sinks write to")
    sinks = [{"type": "s3", "name": name, "url": first} for name in "ab"]
    node = lab.node("node", {"modules": [site_module("pages", seed)], "sinks": sinks})
    result = lab.mocra("config", "check", node.write_config(), check=False)
    assert result.returncode and "two sinks write to" in result.stdout + result.stderr, result


@pytest.mark.slow
def test_minio_formats_and_files(lab: Lab) -> None:
    minio = MinIO(lab)
    check_formats(lab, minio, minio)
    check_files(lab, minio, minio)
    flags = [lab.origin().url(1), "-o", f"s3://{minio.bucket()}/"]
    crawl(lab, minio, *flags, AWS_SECRET_ACCESS_KEY="hush-wrong").wait(1, "SignatureDoesNotMatch")


@pytest.mark.slow
def test_minio_kills(lab: Lab) -> None:
    minio = MinIO(lab)
    check_kills(lab, minio, minio, pages=1500, kills=15)


@pytest.mark.slow
def test_minio_multipart_upload(lab: Lab) -> None:
    minio, content = MinIO(lab), os.urandom((1 << 20) + 1) * 257
    bucket, site = minio.bucket(), serve_files(lab, {"/large.pdf": content})
    crawl(lab, minio, site, "--save", f"s3://{bucket}").wait()
    [key] = minio.keys(bucket)
    assert minio.client.head_object(Bucket=bucket, Key=key)["ETag"].endswith('-5"')
    assert minio.get(bucket, key) == content


@pytest.mark.slow
def test_minio_sharded_crawl_loses_a_disk(lab: Lab) -> None:
    require("duckdb")
    import duckdb

    minio, web = MinIO(lab), Web(lab, hosts=30, pages=100)
    bucket = minio.bucket()
    # No part of `late` is uploaded before the disk is lost.
    ages = {"early/a.parquet": 2000, "late/a.jsonl": 3_600_000, "pages/a.warc.gz": 2000}
    sinks = [{"type": "s3", "url": f"s3://{bucket}/{key}", "rotate_ms": age} for key, age in ages.items()]
    config = {"modules": [web.module()], "sinks": sinks, "politeness": {"delay_ms": 200}}
    cluster = Cluster(lab, sharded(NATS(lab), 6, config))
    for _ in range(3):
        cluster.add().environment = environment(minio.endpoint)
    wait_balanced(cluster.start())
    run = cluster.nodes[0].dispatch("pages")
    wait_until(
        "parts of all nodes", lambda: len({key.split("-")[-2] for key in minio.keys(bucket, "early/")}) == 3
    )
    lost = cluster.named(cluster.nodes[0].wait_for_run(run, "running")["node"])
    survivor, other = cluster.others(lost)
    assert any(path.stat().st_size for path in lost.data.glob("runs/*/s3-*/*.items"))
    assert not minio.keys(bucket, "late/")
    lost.wipe()
    wait_balanced(cluster, [survivor, other])
    lost.start()
    cluster.wait_healthy()
    wait_balanced(cluster)
    assert other.stop() == STOPPED
    survivor.wait_for_run(run, timeout=180)

    database = duckdb.connect(config={"autoinstall_known_extensions": False})
    for prefix, reader in (("early", "read_parquet"), ("late", "read_json")):
        manifest, parts = minio.parts(bucket, f"{prefix}/")
        (lab.directory / prefix).mkdir()
        for key, data in parts.items():
            (lab.directory / key).write_bytes(data)
        rows = database.execute(
            f"SELECT url, _mocra_id FROM {reader}(?)", [f"{lab.directory / prefix}/*"]
        ).fetchall()
        assert len(rows) == manifest["items"]
        assert sorted(url for url, _ in set(rows)) == web.urls(), (
            "an item is missing, or a repeat has another id"
        )
        print(f"{prefix}: {len(rows)} rows for {len(web.urls())} items in {len(parts)} parts")
    assert len(parts) <= 20, "commits must not each make an object"
    assert len(web.log) < 1.2 * len(web.urls()), "the crawl started over"
    minio.parts(bucket, "pages/")

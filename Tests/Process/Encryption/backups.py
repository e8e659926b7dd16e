"""Backups go to S3 and to directories, are authenticated, and restore a node to a chosen point."""

import hashlib
import json
import os
import re
import shutil
import signal
import time
from pathlib import Path
from typing import Any

import pytest
from Encryption.marked import (
    ITEM_MARK,
    MARKS,
    USAGE,
    Config,
    Lab,
    MarkedWeb,
    MinIO,
    Node,
    check_encrypted,
    check_run,
    contents,
    environment,
    flip,
    items,
    marks_in,
    members,
    merged,
    moto,
    new_key,
    refused,
    run,
    start,
    temporary,
    variables,
    wait_until,
)
from harness import Cluster
from sharding import NATS, sharded, wait_balanced

pytestmark = pytest.mark.encryption


def points(lab: Lab, destination: Any, env: dict[str, str] | None = None) -> list[Config]:
    return json.loads(run(lab, "backup", "ls", destination, "--json", env=env)[0])


def stream(lab: Lab, data: Path, destination: Any, *flags: Any, env: dict[str, str] | None = None) -> str:
    """Adds a backup, and returns its name."""
    # A destination takes one backup per second.
    time.sleep(1.01 - time.time() % 1)
    errors = run(lab, "backup", "stream", "--data-dir", data, "--destination", destination, *flags, env=env)[
        1
    ]
    return re.findall(r"/(\d{8}T\d{6}Z): ", errors)[0]


def refused_restore(
    lab: Lab, text: str, *arguments: Any, env: dict[str, str] | None = None, code: int = 5
) -> None:
    refused(lab, text, "restore", *arguments, "--data-dir", "refused", env=env, code=code)
    assert not list(lab.directory.glob("refused*"))


def crawled(lab: Lab, env: dict[str, str]) -> tuple[Path, MarkedWeb]:
    """The state directory of a finished crawl, with a readable output inside it."""
    web, state = MarkedWeb(lab, hosts=2, pages=10), lab.directory / "state"
    run(lab, *web.crawl(state, "-o", state / "items.jsonl"), env=env)
    return state, web


def test_an_encrypted_backup_is_authenticated(lab: Lab) -> None:
    key, backups = variables(new_key(lab)), lab.directory / "backups"
    state, web = crawled(lab, key)
    assert ITEM_MARK in (state / "items.jsonl").read_text()
    (state / "large").write_bytes(large := os.urandom(2_200_000))
    name = stream(lab, state, backups, env={"MOCRA_BACKUP__REGION": "eu"})
    run(lab, "backup", "snapshot", "--data-dir", state, "-o", archive := lab.directory / "a.tar.zst")
    assert not marks_in(backups, *members(archive).values())
    assert [(p["name"], p["region"], p["encrypted"]) for p in points(lab, backups)] == [(name, "eu", True)]
    for number, source in enumerate([backups, archive]):
        run(lab, "restore", source, "--data-dir", target := lab.directory / f"restored-{number}", env=key)
        assert (target / "items.jsonl").read_bytes() == (state / "items.jsonl").read_bytes()
        assert (target / "large").read_bytes() == large and target.stat().st_mode & 0o777 == 0o700
        assert b"200" in run(lab, "why", web.url(1, 3), "--state", target)[0]

    refused_restore(lab, "is the wrong key", backups, env=variables(new_key(lab, "other")))
    refused_restore(lab, "region eu, not us", backups, env={"MOCRA_BACKUP__REGION": "us"})
    refused_restore(lab, "no backup at or before", backups, "--at", "2020-01-01T00:00:00+02:00", code=1)
    refused_restore(lab, "--at: found", backups, "--at", "yesterday", code=USAGE)
    archive.write_bytes(archive.read_bytes()[:-2000])
    refused_restore(lab, "not a complete backup archive", archive)

    # An attacker without the key can recompute the checksums, but not their code.
    log, sums = max((backups / name / "store").glob("MANIFEST-*")), backups / name / "SHA256SUMS"
    text, old = sums.read_text(), hashlib.sha256(log.read_bytes()).hexdigest()
    sums.write_text(text.replace("region eu", "region us"))
    refused_restore(lab, "not authentic", backups)
    sums.write_text(text)
    flip(log, -1)
    refused_restore(lab, "fails its checksum", backups)
    text = text.replace(old, hashlib.sha256(log.read_bytes()).hexdigest())
    for forged in (text, re.sub(r"# hmac.*\n", "", text)):
        sums.write_text(forged)
        refused_restore(lab, "not authentic", backups)
    sums.write_text(re.sub(r".*mocra-key.json\n", "", text))
    refused_restore(lab, "cannot be authenticated", backups, env=key)


def test_a_node_backs_up_on_its_schedule(lab: Lab) -> None:
    web, blocker = MarkedWeb(lab, hosts=2, pages=10), lab.directory / "backups"
    blocker.touch()
    schedule = {"destination": f"{blocker}/{{node}}", "interval_secs": 1, "keep": 2}
    node = lab.node("node", merged(web.config(), {"encryption": new_key(lab), "backup": schedule})).start()
    run_id = node.dispatch("pages")
    node.wait_for_run(run_id)
    wait_until("failures", lambda: (node.metric("mocra_backup_failures_total") or 0) >= 2)
    assert node.metric("mocra_backup_age_seconds") and "the scheduled backup failed" in node.log
    blocker.unlink()
    wait_until("three backups", lambda: node.log.count(f"backup {blocker}/node/") >= 3)
    node.stop()
    kept = points(lab, blocker / "node")
    assert len(kept) == 2 and not marks_in(blocker)

    node.wipe()
    run(lab, "restore", blocker / "node", "--data-dir", node.data)
    shutil.rmtree(blocker / "node" / kept[1]["name"])
    # The age is that of the destination's newest backup, also after a restart.
    old = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() - 5_000))
    (blocker / "node" / kept[0]["name"]).rename(blocker / "node" / old)
    node.configure({"backup": {"interval_secs": 86_400}})
    check_run(lab, node.start(), run_id, web)
    wait_until("the age", lambda: 5_000 <= (node.metric("mocra_backup_age_seconds") or 0) < 6_000)
    assert node.metric("mocra_backup_interval_seconds") == 86_400


@pytest.mark.slow
def test_s3_restores_a_wiped_node_to_any_point(lab: Lab) -> None:
    minio = MinIO(lab)
    aws = environment(minio.endpoint)
    for key in (None, new_key(lab)):
        web, bucket = MarkedWeb(lab, hosts=4, pages=100), minio.bucket()
        config = merged(web.config(), {"encryption": key, "politeness": {"delay_ms": 150}})
        node, destination = lab.node("node", config).start(), f"s3://{bucket}/a b/é"
        runs, names = [], []
        for pages in (20, 120):
            runs.append(node.dispatch("pages"))
            wait_until("progress", lambda n=pages, w=web: len(w.log) >= n)
            names.append(stream(lab, node.data, destination, env=aws))
        run(lab, "backup", "snapshot", "--data-dir", node.data, "-o", f"s3://{bucket}/node.tar.zst", env=aws)
        assert node.run(runs[1])["state"] != "completed"
        listed = points(lab, destination, aws)
        assert [point["name"] for point in listed] == names
        objects = [minio.get(bucket, name) for name in minio.keys(bucket)]
        assert marks_in(*objects) == (set() if key else MARKS)
        node.configure({"politeness": {"delay_ms": 0}})
        for source, restored, expected in [
            ([destination], names[1], runs),
            ([destination, "--at", listed[0]["time"].replace(".000", ".999")], names[0], runs[:1]),
            ([f"s3://{bucket}/node.tar.zst"], "files", runs),
        ]:
            node.wipe()
            assert restored in run(lab, "restore", *source, "--data-dir", node.data, env=aws)[1]
            assert sorted(entry["id"] for entry in node.start().runs()) == sorted(expected)
            for run_id in expected:
                check_run(lab, node, run_id, web)
        node.kill()
        assert not contents(temporary(lab))


@pytest.mark.slow
def test_s3_streams_upload_only_what_is_new_and_keep_what_is_used(lab: Lab) -> None:
    minio = MinIO(lab)
    aws, bucket = environment(minio.endpoint), minio.bucket()
    (state, _), destination = crawled(lab, {}), f"s3://{bucket}/crawl"
    versions, data = {}, os.urandom(17 << 20)
    for number in range(4):
        data += os.urandom(1000)
        (state / "growing").write_bytes(data)
        before = set(minio.keys(bucket))
        versions[stream(lab, state, destination, "--keep", "2", env=aws)] = data
        added = set(minio.keys(bucket)) - before
        # The end of the growing file, and the manifest.
        assert number == 0 or len(added) == 2, added

    def check_kept(count: int) -> None:
        manifests = [json.loads(minio.get(bucket, key)) for key in minio.keys(bucket, "crawl/backups/")]
        used = {name for manifest in manifests for file in manifest["files"] for name in file["objects"]}
        assert {key.rpartition("/")[2] for key in minio.keys(bucket, "crawl/objects/")} == used
        assert [point["name"] for point in points(lab, destination, aws)] == sorted(versions)[-count:]
        for name in sorted(versions)[-count:]:
            run(
                lab,
                "restore",
                destination,
                "--at",
                name,
                "--data-dir",
                target := lab.directory / "to",
                env=aws,
            )
            assert (target / "growing").read_bytes() == versions[name]
            shutil.rmtree(target)

    check_kept(2)
    # A killed upload lists no backup, and the next one removes its objects.
    (state / "abandoned").write_bytes(os.urandom(100 << 20))
    before = set(minio.keys(bucket))
    process = start(lab, "backup", "stream", "--data-dir", state, "--destination", destination, env=aws)
    wait_until("an upload", lambda: set(minio.keys(bucket)) - before, interval=0.01)
    process.kill()
    process.wait()
    # A writer that another has overtaken withdraws its backup, whose objects may be gone.
    time.sleep(1)
    before = set(minio.keys(bucket))
    process = start(lab, "backup", "stream", "--data-dir", state, "--destination", destination, env=aws)
    wait_until("an upload", lambda: set(minio.keys(bucket)) - before, interval=0.01)
    process.send_signal(signal.SIGSTOP)
    (state / "abandoned").unlink()
    versions[stream(lab, state, destination, "--keep", "2", env=aws)] = data
    process.send_signal(signal.SIGCONT)
    assert b"another process writes backups here" in process.communicate()[1]
    versions[stream(lab, state, destination, "--keep", "2", env=aws)] = data
    check_kept(2)

    newest = f"crawl/backups/{max(versions)}.json"
    file = next(f for f in json.loads(minio.get(bucket, newest))["files"] if f["name"] == "growing")
    victim = "crawl/objects/" + file["objects"][0]
    minio.client.put_object(Bucket=bucket, Key=victim, Body=minio.get(bucket, victim)[:-1])
    refused_restore(lab, "growing fails its checksum", destination, env=aws)
    minio.client.delete_object(Bucket=bucket, Key=victim)
    refused_restore(lab, f"{victim}: the object is missing", destination, env=aws)
    minio.client.put_object(Bucket=bucket, Key=newest, Body=b'{"format":')
    refused_restore(lab, "choose an earlier backup", destination, env=aws)
    refused(lab, "damaged", "backup", "ls", destination, env=aws)
    # The next backup depends on neither.
    versions[stream(lab, state, destination, "--keep", "1", env=aws | {"MOCRA_BACKUP__REGION": "eu"})] = data
    check_kept(1)

    elsewhere = aws | {"MOCRA_BACKUP__REGION": "us"}
    refused_restore(lab, "region eu, not us", destination, env=elsewhere)
    time.sleep(1)
    add = ["backup", "stream", "--data-dir", state, "--destination"]
    refused(lab, "region eu, not us", *add, destination, env=elsewhere)
    refused(lab, "NoSuchBucket", *add, "s3://no-such-bucket/x", env=aws)
    refused(lab, "check the AWS credentials", *add, destination, env=aws | {"AWS_SECRET_ACCESS_KEY": "other"})
    refused(lab, "unsupported URL scheme", *add, "gs://bucket/x", code=USAGE)
    refused_restore(lab, "no backup found", f"s3://{bucket}/empty", env=aws, code=USAGE)
    minio.kill()
    refused(lab, f"s3://{bucket}/crawl", *add, destination, env=aws)


@pytest.mark.slow
def test_s3_sinks_encrypt_their_spools(lab: Lab) -> None:
    store, key = moto(), variables(new_key(lab))
    web, bucket = MarkedWeb(lab, hosts=2, pages=40), store.bucket()
    env, state = environment(store.endpoint) | key, lab.directory / "state"
    for place, prefix in ((state, "kept"), (None, "temporary")):
        names = ("a/items.jsonl", "b/items.parquet", "c/pages.warc.gz")
        outputs = [part for name in names for part in ("-o", f"s3://{bucket}/{prefix}/{name}")]
        fetched, spools = len(web.log), place or temporary(lab)
        process = start(lab, *web.crawl(place, *outputs, "--delay", "100"), env=env)
        wait_until("progress", lambda n=fetched: len(web.log) >= n + 30)
        wait_until(
            "a spool", lambda d=spools: any(p.name.endswith(".warc.gz") and b for p, b in contents(d).items())
        )
        check_encrypted(spools)
        if place:
            process.kill()
            process.wait()
            run(lab, "crawl", "--resume", place, "--delay", "0", env=env)
        else:
            assert process.wait() == 0, process.communicate()
        assert sorted(item["url"] for item in store.items(bucket, f"{prefix}/a/")) == web.urls()
        manifest, parts = store.parts(bucket, f"{prefix}/b/")
        assert manifest["items"] == len(web.urls()) and all(part.endswith(b"PAR1") for part in parts.values())
        assert ITEM_MARK in marks_in(*store.parts(bucket, f"{prefix}/c/")[1].values())
    run(
        lab,
        *web.crawl(None, "-o", "items.jsonl", "--save", f"s3://{bucket}/text", "--save-type", "html"),
        env=env,
    )
    assert ITEM_MARK in marks_in(store.get(bucket, store.keys(bucket, "text/")[0]))


def sharded_cluster(lab: Lab, web: MarkedWeb, config: Config, env: dict[str, str]) -> Cluster:
    broker = NATS(lab)
    cluster = Cluster(lab, sharded(broker, 4, web.config(), config))
    for number in range(3):
        node = cluster.add(f"n{number}")
        node.environment = env | {"TMPDIR": str(temporary(lab))}
    cluster.nodes[0].configure({"raft": {"data_dir": cluster.nodes[0].directory / "raft"}})
    wait_balanced(cluster.start())
    return cluster


def check_cluster(lab: Lab, key: Config | None) -> None:
    minio, web = MinIO(lab), MarkedWeb(lab, hosts=12, pages=30)
    aws, bucket = environment(minio.endpoint), minio.bucket()
    schedule = {"destination": f"s3://{bucket}/{{node}}", "interval_secs": 3, "keep": 100}
    config = {"encryption": key, "backup": schedule, "politeness": {"delay_ms": 200}}
    cluster = sharded_cluster(lab, web, config, aws)
    first, _, lost = cluster.nodes
    run_id = first.dispatch("pages")
    wait_until("progress", lambda: len(web.log) > 100)
    lost.kill()
    lost.start()
    first.wait_for_run(run_id, timeout=240)
    for node in cluster.nodes:
        goal = node.log.count("backup s3:") + 2
        wait_until("a backup", lambda n=node, count=goal: n.log.count("backup s3:") >= count)
    for node in cluster.nodes:
        node.kill()
    files = [path for node in cluster.nodes for path in node.data.glob(f"runs/{run_id}/*.jsonl")]
    assert {url for path in files for url in items(lab, path)} == set(web.urls())
    raft = first.directory / "raft"
    directories = [node.data for node in cluster.nodes] + [raft]
    objects = [minio.get(bucket, name) for name in minio.keys(bucket)]
    if key:
        check_encrypted(*directories)
        assert not marks_in(temporary(lab), lab.directory / "nats", *objects)
    else:
        assert marks_in(*directories) == MARKS and marks_in(*objects)
    check_recovery(lab, first, f"s3://{bucket}/{first.name}", aws)


def check_recovery(lab: Lab, node: Node, destination: str, aws: dict[str, str]) -> None:
    """Restores a member by its log position, and recovers the cluster from it."""
    listed, raft = [p for p in points(lab, destination, aws) if "position" in p], node.directory / "raft"
    position = listed[-1]["position"] - 1
    expected = [point["name"] for point in listed if point["position"] <= position][-1]
    node.wipe()
    shutil.rmtree(raft)
    directories = ["--data-dir", node.data, "--raft-dir", raft]
    assert expected in run(lab, "restore", destination, "--at", position, *directories, env=aws)[1]
    run(lab, "verify", node.data, "--raft-dir", raft)
    run(lab, "cluster", "recover", "--force", *directories)
    node.configure({"raft": {"peers": []}})
    node.start()
    wait_until("a leader", lambda: node.status().get("leader") == node.name)


@pytest.mark.slow
def test_s3_backs_up_an_encrypted_sharded_cluster(lab: Lab) -> None:
    check_cluster(lab, new_key(lab))


@pytest.mark.slow
def test_s3_backs_up_a_plain_sharded_cluster(lab: Lab) -> None:
    check_cluster(lab, None)

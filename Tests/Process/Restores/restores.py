"""Restores, wipes and cancellations destroy no output and no backup."""

import json
import re
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pyarrow.parquet
import pytest
from harness import Cluster, Config, Lab, site_module, wait_until
from Recrawl.shop import Shop, keyed_module, read_items
from Restores.support import (
    backup_name,
    current_prices,
    mocra,
    restore,
    sqlite_sinks,
    stalled,
    stream,
    table,
    warnings,
)
from sharding import NATS, sharded, wait_balanced
from Sinks.s3_servers import Gateway, MinIO, Store, environment, error, moto
from web import Web

pytestmark = pytest.mark.sinks

FAST = ["--allow-private", "--delay", "0", "--robots", "ignore", "--disk-reserve", "0", "--concurrency", "1"]
ONE_AT_A_TIME: Config = {"politeness": {"per_host_concurrency": 1}, "crawler": {"request_max_retries": 0}}


def files(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.iterdir()}


def objects(store: Store, bucket: str) -> dict[str, bytes]:
    return {key: store.get(bucket, key) for key in store.keys(bucket) if not key.endswith(".manifest.json")}


def archived(data: bytes) -> set[str]:
    return {url.decode() for url in re.findall(rb"WARC-Target-URI: <?([^>\r]*)", data)}


def urls(data: bytes) -> list[str]:
    return [json.loads(line)["url"] for line in data.splitlines()]


def test_a_restored_node_leaves_earlier_files_and_parts_alone(lab: Lab) -> None:
    store, shop, out = moto(), Shop(lab, 16), lab.directory / "out"
    bucket, pages = store.bucket(), shop.pages()
    sinks: list[Config] = [
        {"type": kind, "path": out / f"{{run}}.{kind}"} for kind in ("jsonl", "csv", "warc")
    ]
    sinks.append({"type": "parquet", "path": out / "{run}.parquet", "rotate_bytes": 1000})
    sinks.append({"type": "s3", "name": "items", "url": f"s3://{bucket}/{{run}}/items/", "rotate_ms": 100})
    sinks.append({"type": "s3", "name": "pages", "url": f"s3://{bucket}/{{run}}/pages/all.warc"})
    config = {"modules": [site_module(name, shop.seed) for name in ("pages", "later")], "sinks": sinks}
    node = lab.node("node", ONE_AT_A_TIME | config)
    node.environment = environment(store.endpoint)
    node.start()
    with stalled(shop, after=6) as reached:
        begun = node.dispatch("pages")
        assert reached.wait(60)
        wait_until("the first items", lambda: sum(map(len, map(urls, objects(store, bucket).values()))) == 6)
        node.post("/control/pause", {"scope": "module:later"})
        queued = node.dispatch("later")
        assert f"{out}/{begun}.jsonl" in stream(lab, node.data, lab.directory / "backups")
    node.post("/control/resume", {"scope": "module:later"})
    for run in (begun, queued):
        assert not warnings(node.wait_for_run(run))
    written, uploaded = files(out), objects(store, bucket)

    for sku in range(10, 16):
        del shop.prices[sku]
    restore(lab, node, lab.directory / "backups")
    node.post("/control/resume", {"scope": "module:later"})
    for run in (begun, queued):
        assert "output_restored" in warnings(node.wait_for_run(run))
        [continued] = out.glob(f"{run}-restored-*.jsonl")
        assert len(read_items(continued)) == len(shop.pages()) - (6 if run == begun else 0)
        manifest, parts = store.parts(bucket, f"{run}/items/")
        assert {url for data in parts.values() for url in urls(data)} == pages
        current = [part["key"] for part in manifest["parts"] if not part.get("superseded")]
        assert sorted(url for key in current for url in urls(parts[key])) == sorted(shop.pages())
        manifest, parts = store.parts(bucket, f"{run}/pages/")
        current = [part["key"] for part in manifest["parts"] if not part.get("superseded")]
        assert archived(b"".join(parts[key] for key in current)) >= shop.pages()
        for key in current:
            index = store.get(bucket, key.removesuffix(".warc") + ".cdxj").decode()
            assert set(re.findall(r'"filename": ?"([^"]*)', index)) == {key.rpartition("/")[2]}
    assert written.items() <= files(out).items() and uploaded.items() <= objects(store, bucket).items()
    assert not warnings(node.wait_for_run(run := node.dispatch("pages"))) and (out / f"{run}.jsonl").exists()


def test_a_restored_run_continues_without_its_file(lab: Lab) -> None:
    shop, sink = Shop(lab, 8), {"type": "jsonl", "path": "items/{module}-{run}.jsonl"}
    node = lab.node("node", ONE_AT_A_TIME | {"modules": [site_module("pages", shop.seed)], "sinks": [sink]})
    archive, items = lab.directory / "node.tar.zst", node.directory / "items"
    node.start()
    with stalled(shop, after=4):
        run = node.dispatch("pages")
        wait_until("the first items", lambda: len(read_items(items / f"pages-{run}.jsonl")) == 4)
        assert f"pages-{run}.jsonl" in mocra(
            lab, "backup", "snapshot", "--data-dir", node.data, "-o", archive
        )
        node.kill()
    earlier = urls((items / f"pages-{run}.jsonl").read_bytes())
    shutil.rmtree(items)
    assert f"pages-{run}.jsonl" in restore(lab, node, archive)
    assert "output_restored" in warnings(node.wait_for_run(run))
    [continued] = files(items).values()
    assert set(earlier + urls(continued)) == shop.pages()


def test_a_restored_crawl_and_its_original_write_apart(lab: Lab) -> None:
    shop, output = Shop(lab, 8), lab.directory / "items.jsonl"
    mocra(lab, "crawl", shop.seed, *FAST, "--state", "one", "-o", output, "--max-pages", "3", code=4)
    mocra(lab, "backup", "snapshot", "--data-dir", "one", "-o", "crawl.tar.zst")
    mocra(lab, "restore", "crawl.tar.zst", "--data-dir", "two")
    for state, limit, code in (("two", 5, 4), ("one", 100, 0), ("two", 100, 0)):
        said = mocra(lab, "crawl", "--resume", state, "--max-pages", limit, code=code)
        assert ("output_restored" in said) == (state == "two"), said
    [continued] = lab.directory.glob("items-restored-*.jsonl")
    whole = urls(output.read_bytes())
    assert sorted(whole) == sorted(whole[:3] + urls(continued.read_bytes())) == sorted(shop.pages())
    # A new crawl in the restored directory has no earlier output, also when it is resumed.
    mocra(lab, "crawl", shop.seed, *FAST, "--state", "two", "-o", output, "--max-pages", "3", code=4)
    assert "output_restored" not in mocra(lab, "crawl", "--resume", "two", "--max-pages", "100")
    assert sorted(urls(output.read_bytes())) == sorted(shop.pages())


@pytest.mark.slow
def test_a_restored_stream_leaves_its_earlier_file_alone(lab: Lab) -> None:
    shop, out, module = Shop(lab, 3), lab.directory / "out", site_module("pages", stream={})
    del module["start"]
    sink = {"type": "jsonl", "path": out / "{run}.jsonl"}
    node = lab.node("node", {"modules": [module], "sinks": [sink]}).start()

    def fetch(sku: int) -> None:
        url = f"{shop.origin}/p/{sku}"
        task = {"module": "pages", "tasks": [{"id": str(sku), "url": url}]}
        wait_until("the intake", lambda: node.post("/tasks/batch", task))
        wait_until("the item", lambda: out.exists() and url.encode() in b"".join(files(out).values()))

    fetch(0)
    stream(lab, node.data, lab.directory / "backups")
    fetch(1)
    written = files(out)
    restore(lab, node, lab.directory / "backups")
    fetch(2)
    assert written.items() <= files(out).items()


@pytest.mark.slow
def test_a_second_crawl_leaves_the_parquet_file_of_a_running_one_alone(lab: Lab) -> None:
    shop, command = Shop(lab, 8), ["crawl", *FAST, "-o", "items.parquet", "--state"]
    with ThreadPoolExecutor() as pool, stalled(shop, after=6) as reached:
        first = pool.submit(mocra, lab, *command, "first", shop.seed)
        assert reached.wait(60)
        assert "another" in mocra(lab, *command, "second", Shop(lab, 2).seed, code=1)
    first.result()
    rows = pyarrow.parquet.read_table(lab.directory / "items.parquet")
    assert set(rows["url"].to_pylist()) == shop.pages()


def check_second_writer(lab: Lab, name: str, *flags: str) -> None:
    shop, other, out = Shop(lab, 8), Shop(lab, 2), lab.directory / name
    out.mkdir()
    command = ["crawl", *FAST, *flags, "-o", out / name, "--state"]
    with ThreadPoolExecutor() as pool, stalled(shop, after=6) as reached:
        first = pool.submit(mocra, lab, *command, f"{name}.first", shop.seed)
        assert reached.wait(60)
        if flags:
            wait_until("a rotation", lambda: list(out.glob("*-00002.*")))
        said = mocra(lab, *command, f"{name}.second", other.seed, code=1)
        assert "another process is writing it" in said, said
    first.result()
    written = b"".join(files(out).values()).decode()
    assert all(url in written for url in shop.pages()) and other.origin not in written


def test_a_second_crawl_leaves_the_file_of_a_running_one_alone(lab: Lab) -> None:
    for name in ("items.jsonl", "items.csv", "pages.warc"):
        check_second_writer(lab, name)
    for name in ("rotated.jsonl", "rotated.warc"):
        check_second_writer(lab, name, "--rotate", "1024")


def test_the_first_pass_after_a_restore_corrects_the_sinks(lab: Lab) -> None:
    shop = Shop(lab, 2)
    node = lab.node("node", {"modules": [keyed_module(shop)], "sinks": sqlite_sinks(lab)}).start()

    def crawl(*prices: int) -> Config:
        shop.prices = dict(enumerate(prices))
        return node.wait_for_run(node.dispatch("shop"))

    crawl(10, 10)
    stream(lab, node.data, lab.directory / "backups")
    crawl(20, 20)
    for price in (30, 40):
        restore(lab, node, lab.directory / "backups")
        assert warnings(crawl(price, 10)) == ["history_restored"]
        assert current_prices(lab) == shop.products()
        run = crawl(price, 10)
        assert run["figures"]["items"] == 0 and not warnings(run)
    # The unchanged item has kept its id, so it was not added again.
    assert [item["price"] for item in table(lab.directory / "all.sqlite")] == [10, 10, 20, 20, 30, 40]


@pytest.mark.slow
def test_a_restored_continuous_crawl_corrects_its_table(lab: Lab) -> None:
    shop = Shop(lab, 2)
    node = lab.node("node", {"modules": [keyed_module(shop, revisit="1s..1s")], "sinks": sqlite_sinks(lab)})
    node.start().dispatch("shop")

    def wait_for_table() -> None:
        wait_until("the table", lambda: node.runs()[0]["figures"]["items"])
        wait_until("the prices", lambda: current_prices(lab) == shop.products())

    wait_for_table()
    node.stop()
    stream(lab, node.data, lab.directory / "backups")
    node.start()
    original, shop.prices = shop.prices, {0: 1, 1: 1}
    wait_for_table()
    node.kill()
    shop.prices = original
    restore(lab, node, lab.directory / "backups")
    wait_for_table()


def check_retention(lab: Lab, destination: Any, env: dict[str, str]) -> None:
    shop, state = Shop(lab, 2), lab.directory / "state"

    def add(*flags: str) -> str:
        return stream(lab, state, destination, "--keep", "1", *flags, env=env)

    def names() -> list[str]:
        return [
            point["name"] for point in json.loads(mocra(lab, "backup", "ls", destination, "--json", env=env))
        ]

    def crawl() -> None:
        mocra(lab, "crawl", shop.seed, *FAST, "--state", state, "-o", state / "items.jsonl")

    crawl()
    add()
    # A new crawl has a new store, but it is the same directory.
    crawl()
    good, items = backup_name(add()), (state / "items.jsonl").read_bytes()
    assert names() == [good]

    shutil.rmtree(state)
    crawl()
    add()
    assert "--delete-others" in (said := add())
    assert names() == [good, wiped := backup_name(said)]
    assert f"--at {good}" in mocra(lab, "restore", destination, "--data-dir", "newest", env=env)

    shutil.rmtree(state)
    mocra(lab, "restore", f"{destination}/{good}", "--data-dir", state, env=env)
    assert (state / "items.jsonl").read_bytes() == items
    restored = backup_name(add())
    assert names() == [good, wiped, restored]
    assert "warning" not in (said := add("--delete-others"))
    assert names() == [backup_name(said)]
    mocra(lab, "restore", destination, "--data-dir", "last", env=env)


@pytest.mark.variants
def test_a_directory_expires_only_its_own_backups(lab: Lab) -> None:
    check_retention(lab, lab.directory / "backups", {})


@pytest.mark.slow
def test_a_directory_expires_only_its_own_backups_in_s3(lab: Lab) -> None:
    minio = MinIO(lab)
    check_retention(lab, f"s3://{minio.bucket()}/node", environment(minio.endpoint))


@pytest.mark.slow
def test_backups_without_an_identity_are_recognized_by_their_store(lab: Lab) -> None:
    backups = lab.directory / "backups"
    node = lab.node("node", {"modules": [site_module("pages", Shop(lab, 1).seed)]}).start()

    def add_as_earlier_versions_did() -> Path:
        backup = backups / backup_name(stream(lab, node.data, backups))
        sums = backup / "SHA256SUMS"
        sums.write_text(re.sub(r".*  directory-id\n", "", sums.read_text()))
        for directory in (backup, node.data):
            (directory / "directory-id").unlink(missing_ok=True)
        return backup

    own = add_as_earlier_versions_did()
    stream(lab, node.data, backups, "--keep", "1")
    assert not own.exists()

    good = add_as_earlier_versions_did()
    node.configure({"backup": {"destination": backups, "interval_secs": 1, "keep": 1}})
    node.wipe()
    node.start()
    wait_until("two backups", lambda: node.log.count(f"backup {backups}/") >= 2)
    assert good.exists() and node.log.count("--delete-others") == 1
    restore(lab, node, good)
    count = node.log.count(f"backup {backups}/")
    wait_until("two more", lambda: node.log.count(f"backup {backups}/") >= count + 2)
    assert good.exists()


@pytest.mark.slow
def test_failed_backups_share_their_parts(lab: Lab) -> None:
    gateway = Gateway(lab)
    store, bucket, env = gateway.store, gateway.store.bucket(), environment(gateway.endpoint)
    state, destination = lab.directory / "state", f"s3://{bucket}/node"
    mocra(lab, "crawl", Shop(lab, 2).seed, *FAST, "--state", state, "-o", "items.jsonl")
    gateway.fault = lambda call: (
        error(403, "AccessDenied")
        if call.method == "PUT" and "/backups/" in call.target
        else gateway.forward(call)
    )
    stream(lab, state, destination, env=env, code=5)
    parts = store.keys(bucket)
    stream(lab, state, destination, env=env, code=5)
    gateway.fault = None
    stream(lab, state, destination, "--keep", "1", env=env)
    stream(lab, state, destination, "--keep", "1", env=env)
    assert parts and store.keys(bucket, "node/objects/") == parts
    mocra(lab, "restore", destination, "--data-dir", "restored", env=env)


def check_cancelled_upload(lab: Lab, is_down_at_start: bool) -> None:
    gateway, shop = Gateway(lab), Shop(lab, 12)
    store, bucket = gateway.store, gateway.store.bucket()
    sinks = [
        {"type": "s3", "url": f"s3://{bucket}/{name}", "retry_base_ms": 50, "retry_max_ms": 100}
        for name in ("items.jsonl", "pages.warc")
    ]
    node = lab.node("node", ONE_AT_A_TIME | {"modules": [site_module("pages", shop.seed)], "sinks": sinks})
    node.environment = environment(gateway.endpoint)
    node.start()
    wait_until("readiness", lambda: node.request("GET", "/ready").status == 200)
    with stalled(shop, after=8) as reached:
        if is_down_at_start:
            gateway.fault = lambda _: error(503, "SlowDown")
        run = node.dispatch("pages")
        assert reached.wait(60)
        wait_until("the items", lambda: node.run(run)["figures"]["items"] == 8)
        gateway.fault = lambda _: error(503, "SlowDown")
        node.post(f"/runs/{run}/cancel")
        node.wait_for_run(run, "cancelled")
    if is_down_at_start:
        node.kill()
    assert not store.keys(bucket)
    gateway.fault = None
    if is_down_at_start:
        node.start()
    wait_until("the upload", lambda: "the cancelled run is uploaded" in node.log)
    found = objects(store, bucket)
    fetched = sorted(shop.origin + path for path, _, _ in shop.log[:8])
    assert sorted(url for key in found if key.endswith(".jsonl") for url in urls(found[key])) == fetched
    assert sorted(archived(b"".join(found[key] for key in found if key.endswith(".warc")))) == fetched
    assert node.run(run)["state"] == "cancelled"


@pytest.mark.slow
def test_a_cancelled_run_is_uploaded_when_the_store_is_back(lab: Lab) -> None:
    check_cancelled_upload(lab, is_down_at_start=False)


@pytest.mark.slow
def test_a_cancelled_run_that_never_reached_the_store_is_uploaded_after_a_restart(lab: Lab) -> None:
    check_cancelled_upload(lab, is_down_at_start=True)


@pytest.mark.slow
def test_a_cancelled_sharded_run_is_uploaded_after_a_restart(lab: Lab) -> None:
    gateway, shop = Gateway(lab), Shop(lab, 12)
    store, bucket = gateway.store, gateway.store.bucket()
    sink = {"type": "s3", "url": f"s3://{bucket}/", "retry_base_ms": 50, "retry_max_ms": 100}
    config = ONE_AT_A_TIME | {"modules": [site_module("pages", shop.seed)], "sinks": [sink]}
    cluster = Cluster(lab, sharded(NATS(lab), 2, config))
    node = cluster.add()
    node.environment = environment(gateway.endpoint)
    wait_balanced(cluster.start())
    with stalled(shop, after=8):
        run = node.dispatch("pages")
        wait_until("the items", lambda: node.run(run)["figures"]["items"] == 8)
        gateway.fault = lambda _: error(503, "SlowDown")
        node.post(f"/runs/{run}/cancel")
        node.wait_for_run(run, "cancelled")
    wait_until("the warning", lambda: "the data that was not uploaded is in" in node.log)
    node.kill()
    gateway.fault = None
    node.start()
    wait_until("the upload", lambda: len(set(urls(b"".join(objects(store, bucket).values())))) == 8)


@pytest.mark.slow
def test_a_sharded_run_reports_a_lost_disk_and_the_next_pass_repeats_its_changes(lab: Lab) -> None:
    minio, web = MinIO(lab), Web(lab, hosts=12, pages=20)
    bucket = minio.bucket()
    sinks = [{"type": "jsonl", "path": "data/items/{run}.jsonl"}]
    sinks.append({"type": "s3", "url": f"s3://{bucket}/{{run}}/pages.warc"})
    config = {"modules": [web.module(changes=True)], "sinks": sinks, "politeness": {"delay_ms": 400}}
    # A survivor whose lease expires under load would count as a second lost disk.
    config["raft"] = {"election_timeout_ms": 2000, "lease_ms": 10_000}
    cluster = Cluster(lab, sharded(NATS(lab), 3, config))
    for _ in range(3):
        cluster.add().environment = environment(minio.endpoint)
    wait_balanced(cluster.start())

    def written(*nodes: Any) -> set[str]:
        paths = [path for node in nodes for path in node.data.glob("items/*.jsonl")]
        return {item["url"] for path in paths for item in read_items(path)}

    run = cluster.nodes[0].dispatch("pages")
    wait_until("a third of the items", lambda: len(written(*cluster.nodes)) > 80)
    lost = max(cluster.nodes, key=lambda node: len(written(node)))
    survivors = cluster.others(lost)
    lost.wipe()
    record = survivors[0].wait_for_run(run, timeout=180)
    assert [(w["code"], w["subject"]) for w in record["figures"]["warnings"]] == [
        ("output_missing", lost.name)
    ]
    assert "missing_nodes" not in minio.parts(bucket, run)[0]
    assert len(written(*survivors)) < len(web.urls())

    record = survivors[0].wait_for_run(run := survivors[0].dispatch("pages"), timeout=180)
    assert not warnings(record)
    assert sorted(written(*survivors)) == web.urls()

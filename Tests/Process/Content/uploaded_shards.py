"""Tar shards in S3 from jobs on nodes, and after kills, lost disks and restores."""

import json

import pytest
from Content.shards import LIST, PNG, check_rows, images, listed, samples, sha256
from Content.sites import Lab, Reply, Site, run, wait_until
from Jobs.support import Fleet, summary
from serving import Gate
from Sinks.s3 import Mocra
from Sinks.s3_servers import Gateway, MinIO, Store, moto

pytestmark = pytest.mark.sinks

PLACES = {"node": {}, "shards": {"size": 1, "shards": 2}}


class Job:
    """A list of distinct files on several hosts."""

    def __init__(self, lab: Lab, store: Store, hosts: int, files: int, **place: int) -> None:
        self.lab, self.store, self.bucket, self.gate = lab, store, store.bucket(), Gate()
        self.fleet = Fleet(lab, {"jobs": {"prefixes": [f"s3://{self.bucket}/"]}}, store=store, **place)
        self.sites = [Site(lab, {}, f"127.4.0.{number + 1}") for number in range(hosts)]
        self.bodies = {}
        for site in self.sites:
            site.observers.append(lambda request: request.path != "/robots.txt" and self.gate.enter())
            for path, reply in images(files).items():
                site.pages[path] = Reply(reply.body[:300_000] + (site.url + path).encode(), "image/png")
                self.bodies[site.url + path] = site.pages[path].body
        (lab.directory / "list.txt").write_text("\n".join(self.bodies))

    def submit(self, *flags: str) -> None:
        outputs = f"-o=s3://{self.bucket}/tar/files.tar", f"-o=s3://{self.bucket}/rows/rows.jsonl"
        done = self.fleet.submit("--list", "--from=list.txt", *outputs, *flags, "--detach")
        assert done.returncode == 0, done.stderr
        self.run = done.stdout.strip()

    @property
    def requests(self) -> int:
        return sum(path != "/robots.txt" for site in self.sites for path in site.paths)

    def finish(self, node=None) -> tuple[list[dict], list[dict], set[str]]:
        """The warnings, the rows and the shards. Every input has a row whose shard has its file."""
        warnings = summary(self.fleet.submit("--attach", self.run, "--json", node=node))["warnings"]
        manifest, parts = self.store.parts(self.bucket, "tar/")
        assert "missing_nodes" not in manifest
        shards = {}
        for key, data in parts.items():
            (path := self.lab.directory / key.removeprefix("tar/")).write_bytes(data)
            shards[path.name] = samples(path)
        assert [part["items"] for part in manifest["parts"]] == [len(each) for each in shards.values()]
        rows = self.store.items(self.bucket, "rows/")
        found = {
            row["url"]: shards[row["shard"]][row["key"]][1]["sha256"]
            for row in rows
            if row["shard"] in shards
        }
        assert found == {url: sha256(body) for url, body in self.bodies.items()}
        return [each for each in warnings if each["code"] != "items_repeated"], rows, set(shards)


@pytest.mark.parametrize("place", PLACES)
def test_a_job_keeps_its_shards_through_a_kill(lab: Lab, place: str) -> None:
    job = Job(lab, moto(), 4, 26, **PLACES[place])
    (node,) = job.fleet.nodes
    with job.gate.after(70):
        job.submit("--rotate=200kB")
        wait_until("committed pages", lambda: node.run(job.run)["figures"]["items"] >= 60)
        node.kill()
    node.start()
    wait_until("a ready node", lambda: node.get("/ready"))
    warnings, rows, shards = job.finish()
    assert not warnings and len(shards) > 2 and {row["shard"] for row in rows} <= shards


@pytest.mark.slow
def test_the_files_of_a_lost_disk_are_fetched_again(lab: Lab) -> None:
    job = Job(lab, MinIO(lab), 12, 26, size=3, shards=6)
    with job.gate.after(160):
        job.submit(f"-o=s3://{job.bucket}/warc/pages.warc")
        wait_until("committed pages", lambda: job.fleet.nodes[0].run(job.run)["figures"]["items"] >= 150)
        lost = max(job.fleet.nodes, key=lambda node: node.metric("mocra_fetch_requests_total") or 0)
        (name,) = [path.name for path in lost.data.rglob("*.tar")]
        lost.wipe()
    warnings, rows, shards = job.finish(job.fleet.cluster.others(lost)[0])
    assert {row["shard"] for row in rows} - shards == {name}
    stale = {row["url"] for row in rows if row["shard"] == name}
    assert [(w["code"], w["subject"], w["count"]) for w in warnings] == [("tar_shard_lost", name, len(stale))]


@pytest.mark.slow
def test_a_planned_stop_uploads_its_shard(lab: Lab) -> None:
    job = Job(lab, MinIO(lab), 12, 26, size=3, shards=6)
    with job.gate.after(160):
        job.submit()
        wait_until("committed pages", lambda: job.fleet.nodes[0].run(job.run)["figures"]["items"] >= 150)
        stopped = max(job.fleet.nodes, key=lambda node: node.metric("mocra_fetch_requests_total") or 0)
        stopped.stop()
    warnings, rows, shards = job.finish(job.fleet.cluster.others(stopped)[0])
    assert not warnings and {row["shard"] for row in rows} == shards


def test_only_a_job_writes_shards_and_only_below_a_prefix(lab: Lab) -> None:
    site, fleet = Site(lab, {}), Fleet(lab, {"jobs": {"prefixes": ["s3://bucket/"]}})
    for output in "s3://other/files.tar", "files.tar":
        done = fleet.submit(site.url, "-o", output)
        assert done.returncode == 2 and "accepts only" in done.stderr and not site.paths, done.stderr
    sink = '[[sinks]]\ntype = "s3"\nurl = "s3://bucket/files.tar"\n'
    (lab.directory / "tar.toml").write_text(f'name = "a"\n[api]\nport = 0\n[jobs]\nenabled = true\n{sink}')
    assert "only a job writes tar shards" in run(lab, "run", "tar.toml", code=2).stderr


@pytest.mark.parametrize("original_continues", [False, True])
def test_a_restored_crawl_keeps_the_names_of_its_waiting_shards(lab: Lab, original_continues: bool) -> None:
    site, gateway = (
        listed(lab, {f"/{n}": Reply(PNG + bytes(n), "image/png") for n in range(12)}),
        Gateway(lab),
    )
    bucket, gate, rows = gateway.store.bucket(), Gate(), lab.directory / "rows.jsonl"
    site.observers.append(lambda request: request.path != "/robots.txt" and gate.enter())
    with gate.after(5):
        crawl = Mocra(lab, gateway.endpoint, *LIST, "--concurrency=1", f"-o=s3://{bucket}/files.tar")
        wait_until("four rows", lambda: rows.exists() and rows.read_text().count("\n") == 4)
        crawl.kill()
    earlier = rows.read_text()
    run(lab, "backup", "snapshot", "--data-dir=state", "-o=crawl.tar.zst")
    if original_continues:
        Mocra(lab, gateway.endpoint, "crawl", "--resume=state").wait()
    uploaded = {key: gateway.store.get(bucket, key) for key in gateway.store.keys(bucket) if key[0] != "_"}
    run(lab, "restore", "crawl.tar.zst", "--data-dir=restored")
    Mocra(lab, gateway.endpoint, "crawl", "--resume=restored").wait()

    manifest, parts = gateway.store.parts(bucket)
    assert uploaded.items() <= parts.items()
    for part in manifest["parts"]:
        if not part.get("superseded"):
            (lab.directory / part["key"]).write_bytes(parts[part["key"]])
    (continued,) = lab.directory.glob("rows-restored-*.jsonl")
    lines = {json.loads(line)["url"]: line for line in (continued.read_text() + earlier).splitlines(True)}
    rows.write_text("".join(lines.values()))
    check_rows(lab, site)

"""`mocra crawl --submit` on a node and on clusters."""

import gzip
import json
import re
import signal
import subprocess

import pytest
from harness import wait_until
from Jobs.support import Fleet, allow_all, crawl, run_of, summary
from Queues.brokers import NATS, Kafka
from serving import Reply
from Sinks.s3_servers import MinIO, require
from web import Web

PLACES = {"node": {}, "shards": {"size": 2, "shards": 4}, "cluster": {"size": 2}}
ALL_PLACES = ["node", "shards", pytest.param("cluster", marks=pytest.mark.variants)]


def urls(rows):
    return sorted(row["url"] for row in rows)


@pytest.mark.parametrize("place", ALL_PLACES)
def test_a_job_takes_its_lists_along_and_continues_after_its_limit(lab, place):
    web, fleet = Web(lab, hosts=30, pages=2), Fleet(lab, **PLACES[place])
    # The comments make the upload longer than one piece.
    seeds = "# padding\n" * 80_000 + "".join(web.url(host) + "\n" for host in range(30)) + "n/a\n"
    (lab.directory / "seeds.txt").write_text(seeds)
    (lab.directory / "blocked.txt.gz").write_bytes(gzip.compress(web.addresses[29].encode()))
    flags = ["--from", "seeds.txt", "--block-list", "blocked.txt.gz", "--max-pages", "20", "--json"]
    first = fleet.submit(*flags)
    run = run_of(first)
    assert summary(first, 4)["pages"] == len(web.log) == 20
    assert "mocra: seeds.txt, line 80031" in first.stderr
    assert f"--attach {run} --max-pages 40" in first.stderr
    assert summary(fleet.submit("--attach", run, "--json"), 4)["pages"] == len(web.log) == 20
    refused = fleet.submit("--attach", run, "-o", "sink:jsonl")
    assert refused.returncode == 2 and "omit --output" in refused.stderr
    last = fleet.submit("--attach", run, "--max-pages", "100", "--json", node=fleet.nodes[-1])
    expected = [url for url in web.urls() if f"//{web.addresses[29]}:" not in url]
    assert json.loads(last.stdout)["pages"] == 58, last.stderr
    assert sorted(web.url(hit.host, hit.page) for hit in web.log) == urls(fleet.rows(run)) == expected
    assert not list(fleet.nodes[0].data.glob("job-lists/*/uploads/*"))


def test_a_run_goes_on_without_its_command_and_through_a_kill(lab):
    web, fleet = Web(lab, hosts=1, pages=30), Fleet(lab)
    node, web.limit = fleet.nodes[0], 5
    command = [lab.binary, "crawl", web.url(), *map(str, fleet.flags())]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        run = process.stderr.readline().split()[-1]
        wait_until("some pages", lambda: len(web.log) > 5)
        process.stderr.readline()
        process.send_signal(signal.SIGINT)
        assert f"--attach {run}" in process.stderr.read()
    assert process.returncode == 11
    node.kill()
    web.limit = 1000
    node.start()
    assert summary(fleet.submit("--attach", run, "--json"))["pages"] == 30
    assert urls(fleet.rows(run)) == web.urls()
    detached = fleet.submit(web.url(), "--depth", "0", "--detach")
    assert node.wait_for_run(detached.stdout.strip())["figures"]["pages"] == 1


def test_the_environment_never_moves_a_crawl(lab):
    web, fleet = Web(lab, hosts=1, pages=1), Fleet(lab)
    flags = ["--allow-private", "--delay", "0", "--robots", "ignore", "-o", "rows.jsonl", "--json"]
    assert summary(crawl(lab, web.url(), *flags, variables={"MOCRA_API": fleet.nodes[0].api}))["pages"] == 1
    assert not fleet.nodes[0].runs()


@pytest.mark.variants
@pytest.mark.parametrize("place", ["node", "shards"])
def test_a_job_has_a_patience_within_that_of_its_node(lab, place):
    closed = Reply(status=503, headers={"Retry-After": "3600"})
    url = lab.serve(lambda request: closed if request.path == "/" else Reply(status=404)).base_url
    fleet = Fleet(lab, {"crawler": {"patience": "2h"}}, **PLACES[place])
    assert "crawler.patience" in fleet.submit(url, "--patience", "3h").stderr
    done = fleet.submit(url, "--patience", "1s", "--json")
    assert "hosts_abandoned" in [warning["code"] for warning in json.loads(done.stdout)["warnings"]]


@pytest.mark.variants
@pytest.mark.parametrize("place", ["node", "shards"])
def test_a_job_ends_at_its_time_limit(lab, place):
    web, fleet = Web(lab, hosts=1, pages=500), Fleet(lab, **PLACES[place])
    done = fleet.submit(web.url(), "--delay", "100", "--max-time", "2s", "--json")
    assert summary(done, 4)["limit"] == "max_time"


@pytest.mark.variants
def test_a_node_takes_a_ranking_of_600_000_lines(lab):
    web, fleet = Web(lab, hosts=1, pages=3), Fleet(lab)
    rows = "".join(f"{rank},{web.url()}\n" for rank in range(1, 600_001))
    (lab.directory / "ranks.csv").write_text("rank,url\n" + rows)
    assert summary(fleet.submit("--from", "ranks.csv", "--allow-host", "*", "--json"))["pages"] == 3


@pytest.mark.variants
def test_an_encrypted_node_keeps_a_jobs_lists_and_headers_secret(lab):
    (lab.directory / "data.key").write_bytes(bytes(range(32)))
    (lab.directory / "data.key").chmod(0o600)
    encryption = {"enabled": True, "kms_provider": "local", "kms_key_id": lab.directory / "data.key"}
    web, fleet = Web(lab, hosts=30, pages=1), Fleet(lab, {"encryption": encryption})
    (lab.directory / "blocked.txt").write_text(f"{web.addresses[29]}\nhush.example\n")
    seeds = "".join(f"{web.url(host)}?hush\n" for host in range(30))
    done = fleet.submit(
        "--from", "-", "--block-list", "blocked.txt", "--depth", "0", "-H", "A: hush", input=seeds
    )
    assert {hit.host for hit in web.log} == set(range(29)), done.stderr
    files = [path for path in fleet.nodes[0].data.rglob("*") if path.is_file()]
    assert any("job-lists" in path.parts for path in files)
    assert not [path for path in files if b"hush" in path.read_bytes()]


@pytest.mark.slow
@pytest.mark.sinks
@pytest.mark.parametrize("broker", [NATS, Kafka])
def test_the_bucket_has_every_page_after_the_node_that_took_the_job_is_lost(lab, broker):
    require("pyarrow")
    import pyarrow.parquet

    store, web = MinIO(lab), Web(lab, hosts=40, pages=20)
    bucket = store.bucket()
    config = {"jobs": {"prefixes": [f"s3://{bucket}/"]}}
    fleet = Fleet(lab, config, size=3, shards=8, store=store, broker=broker(lab), raft=None)
    (lab.directory / "ranks.csv").write_text(
        "rank,url\n" + "".join(f"{n + 1},{web.url(n)}\n" for n in range(40))
    )
    outputs = ["-o", f"s3://{bucket}/web/pages.warc.gz", "-o", f"s3://{bucket}/web/pages.parquet"]
    done = fleet.submit("--from", "ranks.csv", *allow_all(web), "--delay", "500", *outputs, "--detach")
    wait_until("a third of the pages", lambda: len(web.log) > 260)
    fleet.nodes[0].wipe()
    ended = summary(fleet.submit("--attach", done.stdout.strip(), "--json", node=fleet.nodes[1]))
    assert ended["ledger"]["done"] == 800 and not ended["warnings"], ended
    keys = store.keys(bucket)
    records = b"".join(gzip.decompress(store.get(bucket, key)) for key in keys if key.endswith(".warc.gz"))
    assert sorted(set(re.findall(r"WARC-Target-URI: (\S+)", records.decode()))) == web.urls()
    tables = [pyarrow.BufferReader(store.get(bucket, key)) for key in keys if key.endswith(".parquet")]
    rows = [row for table in tables for row in pyarrow.parquet.read_table(table).to_pylist()]
    assert sorted({row["url"] for row in rows}) == web.urls()
    assert len({row["_mocra_id"] for row in rows}) == 800


@pytest.mark.slow
@pytest.mark.cluster
def test_the_best_ranked_sites_get_most_pages_in_shards_too(lab):
    seen = []

    def page(request):
        seen.append(int(re.search(r"\d+", request.host)[0]))
        return Reply("".join(f'<a href="/{number}">{request.host}</a>' for number in range(60)))

    port, fleet = lab.serve(page).port, Fleet(lab, size=3, shards=4)
    ranks = [number * 611 % 1500 + 1 for number in range(1500)]
    rows = "".join(f"{rank},http://site{rank}.localhost:{port}/\n" for rank in ranks)
    (lab.directory / "ranks.csv").write_text("rank,url\n" + rows)
    summary(fleet.submit("--from", "ranks.csv", "--allow-host", "*", "--max-pages", "3000", "--json"), 4)
    assert sum(rank <= 150 for rank in seen) > len(seen) / 4

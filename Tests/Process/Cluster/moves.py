"""`mocra crawl --resume DIR --submit URL`: a stopped crawl moves to a node or a cluster."""

import base64
import collections
import itertools
import json
import struct
import subprocess
import time

import pytest
from harness import KEY, STEADY_RAFT, Cluster, merged, site_module, wait_until
from serving import Reply
from sharding import NATS, sharded, wait_balanced
from Sinks.s3_servers import Gateway, environment
from web import Web

FAST = ["--allow-private", "--robots=ignore", "--delay=0", "--disk-reserve=0"]


def taking_jobs(lab, *configs):
    for name, text in (("keys", f"{KEY} jobs\n"), ("key", f"{KEY}\n")):
        (lab.directory / name).touch(0o600)
        (lab.directory / name).write_text(text)
    api = {"api_key": None, "api_key_file": lab.directory / "keys"}
    return merged({"jobs": {"enabled": True}}, *configs) | {"api": api}


def start_node(lab, *configs):
    return lab.node("node", taking_jobs(lab, *configs)).start()


def start_cluster(lab, size, *configs):
    config = taking_jobs(lab, sharded(NATS(lab), 4, *configs))
    cluster = Cluster(lab, config)
    for _ in range(size):
        cluster.add().configure(config)
    wait_balanced(cluster.start())
    return cluster


def crawl(lab, *arguments, code):
    done = lab.mocra("crawl", *arguments, check=False)
    assert done.returncode == code, done.stderr
    return done


def stop_crawl(lab, pages, *arguments):
    """Crawls until a limit, into `state` and `local.jsonl`."""
    own = ["--state", lab.directory / "state", "-o", lab.directory / "local.jsonl", f"--max-pages={pages}"]
    crawl(lab, *arguments, *FAST, *own, code=4)


def move(lab, node, *arguments, code=0):
    submit = ["--submit", node.api, "--key-file", lab.directory / "key"]
    return crawl(lab, "--resume", lab.directory / "state", *submit, *arguments, code=code)


def steer(lab, *arguments):
    lab.mocra("domains", *arguments, "--state", lab.directory / "state")


def write_list(lab, lines):
    (lab.directory / "list.csv").write_text("".join(f"{line}\n" for line in lines))
    return lab.directory / "list.csv"


def rows(lab, nodes):
    files = [
        lab.directory / "local.jsonl",
        *(path for node in nodes for path in node.data.rglob("items*.jsonl")),
    ]
    return [json.loads(line) for path in files for line in path.read_text().splitlines()]


def check_move(lab, nodes):
    web = Web(lab, hosts=24, pages=5)
    seeds = write_list(lab, ["rank,url"] + [f"{host + 1},{web.url(host)}" for host in range(24)])
    stop_crawl(lab, 40, "--from", seeds)
    seeds.unlink()
    limited = json.loads(move(lab, nodes[0], "--max-pages=70", "--json", code=4).stdout)
    assert limited["pages"] == len(web.log) == 70
    (run,) = (each["id"] for each in nodes[-1].runs())
    assert run in move(lab, nodes[0], code=2).stderr
    assert "--ignore-move" in crawl(lab, "--resume", lab.directory / "state", code=2).stderr

    submit = ["--submit", nodes[-1].api, "--key-file", lab.directory / "key"]
    crawl(lab, *submit, "--attach", run, "--max-pages=1000", code=0)
    assert sorted(web.url(hit.host, hit.page) for hit in web.log) == web.urls()
    assert sorted(row["url"] for row in rows(lab, nodes)) == web.urls()
    ledger = nodes[0].run(run)["figures"]["ledger"]
    assert ledger["discovered"] == ledger["done"] == 120, ledger
    for hit in (web.log[0], max(web.log[:40], key=lambda hit: hit.page)):
        (found,) = nodes[0].get(f"/why?url={web.url(hit.host, hit.page)}")["runs"]
        assert ("a seed URL" in found["texts"][0]) == (hit.page == 0), found
    weights = {each["domain"]: each["weight"] for each in nodes[0].get(f"/runs/{run}/domains")["domains"]}
    assert weights[web.addresses[0]] > 2 * weights[web.addresses[23]], weights

    crawl(lab, "--resume", lab.directory / "state", "--ignore-move", "--max-pages=1000", code=0)
    assert len(web.log) == 120 + 80
    crawl(lab, "--resume", lab.directory / "state", code=0)


def test_a_crawl_moves_to_a_node(lab):
    check_move(lab, [start_node(lab)])


def test_a_crawl_moves_to_shards(lab):
    check_move(lab, start_cluster(lab, 2, STEADY_RAFT).nodes)


def check_overrides(lab, start):
    """Host 1 is blocked, 2 is slow, 3 has a budget, 4 is too fast for the node, and 5 has no override."""
    origin, refused = lab.origin(), []

    def refuse(request):
        refused.append(request.path)
        return Reply(status=429, headers={"Retry-After": "3000"})

    busy = lab.serve(refuse)
    stop_crawl(lab, 6, busy.base_url, *(origin.url(host, pages=7) for host in range(1, 6)), "--max-time=3s")
    steer(lab, "block", "127.0.1.1")
    steer(lab, "delay", "127.0.1.2", "600000")
    steer(lab, "budget", "127.0.1.3", "3")
    steer(lab, "delay", "127.0.1.4", "1")
    other = site_module("other", *(origin.url(host, "other", 3) for host in (1, 2)), cron="0 0 29 2 *")
    node = start({"modules": [other], "politeness": {"delay_ms": 20}})

    def fetched():
        return collections.Counter(int(each.url.split(":")[1][-1]) for each in origin.requests("site"))

    before = fetched()
    done = move(lab, node, "--detach", "--delay=20", "--max-pages=1000")
    assert "do not apply (1), such as that of *.127.0.1.4" in done.stderr, done.stderr
    wait_until("the free hosts", lambda: fetched()[4] == fetched()[5] == 7 and fetched()[3] == 3)
    node.wait_for_run(node.dispatch("other"))
    assert len(origin.requests("other")) == 6
    assert [fetched()[host] for host in (1, 2, 3)] == [before[1], before[2], 3]
    assert len(refused) == 1

    node.cli("domains", "delay", "127.0.1.2", "20")
    node.cli("domains", "budget", "127.0.1.3", "100")
    wait_until("the operator's overrides", lambda: fetched()[2] == fetched()[3] == 7)
    assert fetched()[1] == before[1] and len(refused) == 1


def test_overrides_and_retry_after_apply_to_the_moved_run_alone(lab):
    check_overrides(lab, lambda config: start_node(lab, config))


@pytest.mark.variants
def test_overrides_and_retry_after_move_to_shards(lab):
    check_overrides(lab, lambda config: start_cluster(lab, 1, STEADY_RAFT, config).nodes[0])


@pytest.mark.parametrize("has_shards", [False, pytest.param(True, marks=pytest.mark.variants)])
def test_a_signed_url_that_expires_during_a_move_is_renewed(lab, has_shards):
    signatures = itertools.count()
    files = lab.serve(lambda request: Reply(status=403 if request.path == "/?0" else 200), "127.0.3.2")
    store = files.base_url
    site = lab.serve(lambda _: Reply(status=302, headers={"Location": f"{store}/?{next(signatures)}"}))
    stop_crawl(lab, 1, "--list", "--from", write_list(lab, ["url", site.base_url]))
    # A target that is refused at once has not expired.
    time.sleep(0.6)
    node = start_cluster(lab, 1, STEADY_RAFT).nodes[0] if has_shards else start_node(lab)
    move(lab, node, "--max-pages=100")
    assert [(row["url"], row["status"]) for row in rows(lab, [node])] == [(f"{store}/?1", 200)]


@pytest.mark.variants
def test_a_signed_url_keeps_its_source_when_its_shard_moves_to_another_node(lab):
    asked, paused, has_expired = collections.Counter(), set(), []

    def link(request):
        asked[request.path] += 1
        location = f"{stores[int(request.path[1:])]}{request.path}?{asked[request.path]}"
        return Reply(status=302, headers={"Location": location})

    def file(request):
        if has_expired:
            return Reply(status=403 if request.path.endswith("?1") else 200)
        paused.add(request.path)
        return Reply(status=429, headers={"Retry-After": "5"})

    stores = [lab.serve(file, f"127.0.4.{number}").base_url for number in range(1, 13)]
    site = lab.serve(link).base_url
    cluster = start_cluster(lab, 3, STEADY_RAFT)
    inputs = write_list(lab, ["url", *(f"{site}/{number}" for number in range(12))])
    submit = ["--submit", cluster.nodes[0].api, "--key-file", lab.directory / "key", "--detach"]
    flags = ["--list", "--from", inputs, "--robots=ignore", "--delay=0"]
    run = crawl(lab, *flags, *submit, code=0).stdout.strip()
    wait_until("a request for each target", lambda: len(paused) == 12)
    has_expired.append(True)
    cluster.nodes[2].stop()
    cluster.nodes[0].wait_for_run(run)
    (lab.directory / "local.jsonl").touch()
    assert {(row["url"][-2:], row["status"]) for row in rows(lab, cluster.nodes)} == {("?2", 200)}
    assert list(asked.values()) == [2] * 12


@pytest.mark.variants
def test_a_list_moves_with_its_columns_and_failed_inputs(lab):
    origin, is_up = lab.origin(), []
    flaky = lab.serve(lambda _: Reply("<title>Up</title>") if is_up else Reply(status=500))
    urls = [flaky.base_url, "oops", *(origin.url(1 + number % 5, f"s{number}") for number in range(30))]
    seeds = write_list(lab, ["url,name"] + [f"{url},n{number}" for number, url in enumerate(urls)])
    stop_crawl(lab, 15, "--list", "--from", seeds, "--set=crawler.request_max_retries=0")
    node = start_cluster(lab, 1, STEADY_RAFT).nodes[0]
    run = move(lab, node, "--max-pages=1000", "--detach").stdout.strip()
    assert node.wait_for_run(run)["figures"]["ledger"]["discovered"] == len(urls)
    assert sorted((row["input_line"], row["input_columns"]["name"]) for row in rows(lab, [node])) == [
        (number + 2, f"n{number}") for number in range(len(urls))
    ]
    assert len(origin.log) == 30
    is_up.append(True)
    assert node.post(f"/runs/{run}/retry-failed") == {"queued": 1}
    wait_until("the retried input", lambda: any(row.get("title") == "Up" for row in rows(lab, [node])))


@pytest.mark.slow
@pytest.mark.cluster
def test_a_large_crawl_moves_through_a_lost_node(lab):
    """The queue is long enough for a node to be lost while its shards import it."""
    served = []

    def page(request):
        served.append(request.url)
        links = (f'<a href="{request.path}/{n}">link</a>' for n in range(1000))
        return Reply("".join(links) if request.path.count("/") == 1 else "")

    hosts = [lab.serve(page, f"127.0.2.{number}").base_url for number in range(1, 9)]
    seeds = write_list(lab, [f"{host}/{n}" for n in range(15) for host in hosts])
    stop_crawl(lab, 120, "--from", seeds, "--set=frontier.trap_guard=false")
    cluster = start_cluster(lab, 3, {"frontier": {"trap_guard": False}})
    node, lost = cluster.nodes[:2]
    run = move(lab, node, "--max-pages=400", "--detach").stdout.strip()
    wait_until("the import", lambda: list(lost.data.rglob("sharded")), interval=0.02)
    lost.wipe()
    ledger = node.wait_for_run(run, "limited", timeout=240)["figures"]["ledger"]
    assert (ledger["discovered"], ledger["done"]) == (120 * 1001, 400), ledger
    assert not set(served[:120]) & set(served[120:])


@pytest.mark.slow
@pytest.mark.sinks
def test_a_crawl_moves_with_its_sitemaps_and_block_list_from_one_prefix_to_another(lab, monkeypatch):
    gateway, served = Gateway(lab), []
    bucket, variables = gateway.store.bucket(), environment(gateway.endpoint)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)

    def page(request):
        served.append(request.path)
        if request.path == "/sitemap.xml":
            entries = "".join(f"<url><loc>{site.base_url}/{number}</loc></url>" for number in range(20))
            return Reply(f"<urlset>{entries}</urlset>", "application/xml")
        return Reply(status=404) if request.path == "/robots.txt" else Reply(f'<a href="{blocked}">link</a>')

    origin, site = lab.origin(), lab.serve(page)
    blocked = origin.url(1)
    (lab.directory / "blocks.txt").write_text("127.0.1.1\n")
    options = [
        "--sitemap",
        "--allow-host=127.0.1.1",
        "--block-list",
        lab.directory / "blocks.txt",
        "--loops=2",
    ]
    outputs = ["-o", f"s3://{bucket}/old/items.jsonl", "-o", f"s3://{bucket}/old/pages.warc.gz"]
    crawl(
        lab,
        site.base_url,
        *options,
        *outputs,
        *FAST,
        "--state",
        lab.directory / "state",
        "--max-pages=9",
        code=4,
    )
    node = start_node(lab, {"jobs": {"prefixes": [f"s3://{bucket}/new/"]}})
    done = move(lab, node, "-o", f"s3://{bucket}/new/items.jsonl", "--max-pages=100", "--detach")
    assert "--loops stays behind" in done.stderr
    node.wait_for_run(done.stdout.strip())
    pages = [path for path in served if path != "/robots.txt"]
    assert len(pages) == len(set(pages)) == 22 and not origin.log
    assert len(gateway.store.items(bucket, "new/")) == 22 - 8


def test_a_crawl_moves_with_its_files_settings_and_leaves_the_others_behind(lab):
    web = Web(lab, hosts=3, pages=6)
    (lab.directory / "blocked.txt").write_text(web.addresses[2])
    config = lab.directory / "crawl.toml"
    config.write_text(f'[frontier]\nblock_lists = ["{lab.directory}/blocked.txt"]\nexclude = ["/5$"]\n')
    flags = ["--config", config, "--set=politeness.robots_ttl=600", "--max-bandwidth=10MB"]
    stop_crawl(lab, 3, *(web.url(host) for host in range(3)), *flags)
    node = start_cluster(lab, 1, STEADY_RAFT).nodes[0]
    warnings = move(lab, node, "--max-pages=100").stderr
    assert "politeness.robots_ttl" in warnings and "--max-bandwidth stays behind" in warnings
    assert sorted((hit.host, hit.page) for hit in web.log) == [(h, p) for h in range(2) for p in range(5)]


def test_a_list_moves_with_fields_that_name_its_own_columns(lab):
    web = Web(lab, hosts=1, pages=6)
    inputs = write_list(lab, ["url,tag"] + [f"{web.url(0, page)},t{page}" for page in range(6)])
    stop_crawl(lab, 2, "--list", "--from", inputs)
    node = start_node(lab, {"sinks": [{"type": "csv", "path": "{run}.csv"}]})
    move(lab, node, "--max-pages=100", "--fields=tag,status")
    header, *found = next(node.directory.glob("*.csv")).read_text().split()
    assert header == "tag,status" and sorted(found) == [f"t{page},200" for page in range(2, 6)]


def test_a_crawl_that_cannot_move_says_why(lab):
    origin, node = lab.origin(), start_node(lab, {"politeness": {"delay_ms": 20}})
    assert "no crawl is stored" in move(lab, node, code=2).stderr
    stop_crawl(lab, 2, origin.url(1, pages=7))
    assert "mocra seed" in move(lab, node, origin.url(2), code=2).stderr
    assert "politeness.delay_ms" in move(lab, node, code=2).stderr
    assert not node.runs()

    origin.hold("site")
    resume = [lab.binary, "crawl", "--resume", lab.directory / "state", "--max-pages=4"]
    process = subprocess.Popen(resume, stderr=subprocess.DEVNULL)
    lab.callback(process.kill)
    wait_until("a request after the refusal", lambda: len(origin.log) > 2)
    assert "in use" in move(lab, node, code=2).stderr
    process.kill()
    process.wait()
    origin.release("site")
    assert "may be unfinished" in move(lab, node, "--delay=20", code=2).stderr
    crawl(lab, "--resume", lab.directory / "state", "--max-time=1s", code=4)
    move(lab, node, "--delay=20", "--max-pages=100")
    assert sorted(row["url"] for row in rows(lab, [node])) == origin.urls(1, pages=7)


def test_a_node_refuses_rows_that_no_crawl_stores(lab):
    origin, node = lab.origin(), start_node(lab)
    url = origin.url(1)

    def text(value):
        return bytes([len(value)]) + value

    def export(row, section=0, depth=b"\0"):
        """A file with one queued request. `row` has its flags, and the fields that follow its URL."""
        flags, details = row
        record = b"\2" + text(b"\1" + flags + b"\0" + depth + b"\0\0" + text(url.encode()) + details)
        summary = text(b"\1" + text(b"site") + text(b"page")) + text(b"\1" + bytes(26))
        blocks = [(section, record), (260, summary)]
        return b"mocra-move\1" + b"".join(struct.pack(">II", n, len(data)) + data for n, data in blocks)

    def refusal(data):
        upload = node.post("/jobs/uploads", {"data": base64.b64encode(data).decode()})["upload"]
        response = node.request("POST", "/jobs", {"urls": url, "moved_crawl": f"upload:{upload}"})
        assert response.status == 400, response.body
        return response.body["error"]["message"]

    plain, post = (b"\0", b""), (b"\x08", text(b"POST") + bytes(6))
    assert "has exported" in refusal(b"something else entirely")
    assert "truncated" in refusal(export(plain)[:-3])
    assert "not a plain GET" in refusal(export(post))
    assert "not a plain GET" in refusal(export((b"\x80\1", text(b"") + text(b"browser"))))
    assert "out of range" in refusal(export(plain, depth=b"\xff" * 8 + b"\x7f"))
    assert "wrong shard" in refusal(export(plain, section=256))
    for source in ("upload:../run", "list.csv", 7):
        assert node.request("POST", "/jobs", {"urls": url, "moved_crawl": source}).status == 400
    assert not node.runs() and not origin.log

"""Outages of our own resolver, proxy and network, and failures that are the sites'."""

import json
import time

import pytest
from Reachability.network import (
    FAST,
    Crawl,
    Proxy,
    Reply,
    Resolver,
    Site,
    firewall,
    isolated,
    named_sites,
    redirect,
    rows,
    run,
    wait_until,
    write_list,
)

pytestmark = pytest.mark.reachability

# Without retries, a single failure that is charged to a site shows in its row.
STRICT = (*FAST, "--depth", "0", "-o", "rows.jsonl", "--set", "crawler.request_max_retries=0")
PAUSED = "fetching is paused"


def statuses(lab):
    return sorted(row.get("status") or row["error"] for row in rows(lab))


def test_a_silent_resolver_pauses_the_crawl_from_its_start(lab):
    addresses, urls, _ = named_sites(lab, 40)
    resolver = Resolver(lab, addresses, "silent")
    crawl = Crawl(lab, "--from", write_list(lab, urls), *STRICT, *resolver.flags)
    crawl.wait_for(f"the DNS resolver does not work: {PAUSED}")
    resolver.state = "up"
    crawl.finish()
    assert statuses(lab) == [200] * 40


def test_a_resolver_without_upstream_is_found_by_names_that_it_knew(lab):
    addresses, urls, servers = named_sites(lab, 24)
    resolver = Resolver(lab, addresses)

    def hub():
        wait_until("other hosts", lambda: sum(server.paths.count("/") for server in servers) >= 8)
        resolver.state = "servfail"
        yield "".join(f'<a href="{url}">x</a>' for url in urls[8:]).encode()

    seeds = [*urls[:8], Site(lab, {"/": Reply(hub)}).url + "/"]
    crawl = Crawl(lab, *seeds, *STRICT, "--depth", "1", "--allow-host", "*.test", *resolver.flags)
    crawl.wait_for(PAUSED)
    resolver.state = "up"
    crawl.finish()
    assert statuses(lab) == [200] * 25


def test_a_long_outage_stops_the_command_resumably(lab):
    addresses, urls, _ = named_sites(lab, 10)
    resolver = Resolver(lab, addresses, "silent")
    flags = (*STRICT, *resolver.flags, "--state", "state", "--set", "crawler.outage_max_secs=1", "--json")
    summary = json.loads(run(lab, "crawl", "--from", write_list(lab, urls), *flags, code=4).stdout)
    assert [warning["code"] for warning in summary["warnings"]] == ["outage"]
    assert summary["ledger"]["queued"] == 10 and not summary["errors"], summary
    resolver.state = "up"
    run(lab, "crawl", "--resume", "state")
    assert statuses(lab) == [200] * 10


def test_dead_domains_are_no_outage(lab):
    addresses, urls, _ = named_sites(lab, 60)
    resolver = Resolver(lab, addresses)
    resolver.failing = {f"site{n}.test" for n in range(6, 33)}
    for n in range(33, 60):
        addresses[f"site{n}.test"] = f"127.0.4.{n}"
    done = run(lab, "crawl", "--from", write_list(lab, urls[::-1]), *STRICT, *resolver.flags)
    assert PAUSED not in done.stderr
    assert sorted(map(str, (row.get("error", 200) for row in rows(lab)))) == (
        ["200"] * 6 + ["connect"] * 27 + ["dns"] * 27
    )
    resolver.failing.add("typo.test")
    for name in ("typo.test", "unknown.test"):
        assert PAUSED not in run(lab, "crawl", f"http://{name}/", *STRICT, *resolver.flags, code=1).stderr


@pytest.mark.variants
def test_a_proxy_outage_pauses_the_crawl(lab):
    proxy = Proxy(lab)
    pages = {f"/{n}": Reply("page") for n in range(15)}
    servers = [Site(lab, pages, f"127.0.3.{n}") for n in range(1, 5)]
    urls = [server.url + path for server in servers for path in pages]
    crawl = Crawl(lab, "--from", write_list(lab, urls), *STRICT, "--delay", "400", "--proxy", proxy.url)
    crawl.wait_for(f"the proxy does not work: {PAUSED}")
    proxy.start()
    crawl.wait_for("the proxy works again")
    proxy.kill()
    wait_until("a second pause", lambda: crawl.path.read_text().count(PAUSED) == 2)
    proxy.start()
    crawl.finish()
    assert statuses(lab) == [200] * 60


def list_module():
    return {"name": "homes", "list": True, "nodes": [{"key": "page", "fields": {"title": "css:title::text"}}]}


def node_config(resolver, **more):
    download = {"dns_servers": [resolver.server]}
    crawler = {"request_max_retries": 0, "outage_max_secs": 1}
    return {"modules": [list_module()], "download_config": download, "crawler": crawler, **more}


@pytest.mark.variants
def test_a_node_reports_an_outage_and_keeps_waiting(lab):
    addresses, urls, _ = named_sites(lab, 10)
    resolver = Resolver(lab, addresses, "silent")
    node = lab.node("node", node_config(resolver)).start()
    cancelled = node.dispatch("homes", seeds=urls)
    wait_until("the run to wait", lambda: PAUSED in node.run(cancelled).get("waits_for", ""))
    assert node.get("/health")["components"]["network"]["status"] == "degraded"
    assert node.metric("mocra_outage") == 1
    # With no run left, the node itself must notice the end.
    node.post(f"/runs/{cancelled}/cancel")
    resolver.state = "up"
    wait_until("a healthy network", lambda: node.metric("mocra_outage") == 0)
    resolver.state = "silent"
    waiting = node.dispatch("homes", seeds=urls)
    wait_until("a second outage", lambda: node.log.count(PAUSED) == 2)
    time.sleep(2)
    resolver.state = "up"
    figures = node.wait_for_run(waiting)["figures"]
    assert figures["status_classes"] == {"2xx": 10} and not figures["errors"], figures


@pytest.mark.slow
def test_a_cluster_moves_a_run_to_a_node_whose_resolver_works(lab):
    addresses, urls, _ = named_sites(lab, 10)
    resolvers = [Resolver(lab, addresses, "silent") for _ in range(3)]
    cluster = lab.cluster(3, node_config(resolvers[0]))
    for node, resolver in zip(cluster.nodes, resolvers, strict=True):
        node.stop()
        node.configure({"download_config": {"dns_servers": [resolver.server]}})
        node.start()
        cluster.wait_healthy()
    run_id = cluster.nodes[0].dispatch("homes", seeds=urls)
    owner = wait_until("an owner", lambda: cluster.nodes[0].run(run_id).get("node"))
    for node, resolver in zip(cluster.nodes, resolvers, strict=True):
        resolver.state = "silent" if node.name == owner else "up"
    done = cluster.nodes[0].wait_for_run(run_id, timeout=120)
    assert done["node"] != owner and done["figures"]["status_classes"] == {"2xx": 10}, done


def test_origins_that_redirect_to_one_robots_file_share_it(lab):
    home = Site(
        lab, {"/robots.txt": Reply("User-agent: *\nDisallow: /secret", "text/plain"), "/": Reply("home")}
    )
    moved = {path: redirect(home.url + path) for path in ("/robots.txt", "/", "/secret")}
    aliases = [Site(lab, moved, f"127.0.3.{n}") for n in range(1, 7)]
    urls = [alias.url + path for alias in aliases for path in ("/", "/secret")]
    run(lab, "crawl", "--from", write_list(lab, urls), *STRICT, "--allow-host", "127.0.0.1")
    assert sorted(home.paths) == ["/", "/robots.txt"]
    assert all(sorted(alias.paths) == ["/", "/robots.txt"] for alias in aliases)


def test_retry_failed_fetches_only_transient_failures(lab):
    pages = {"/": Reply("home"), "/flaky": Reply(status=500), "/busy": Reply(status=503)}
    site = Site(lab, pages | {"/robots.txt": Reply("User-agent: *\nDisallow: /secret", "text/plain")})
    unreadable = Site(lab, {"/": Reply("behind"), "/robots.txt": Reply(status=500)}, "127.0.3.1")
    resolver = Resolver(lab, {"late.test": "127.0.0.1"})
    resolver.failing.add("late.test")
    late = f"http://late.test:{site.port}/"
    urls = [site.url + path for path in (*pages, "/gone", "/secret")]
    urls += [unreadable.url + "/", late, "http://unknown.test/"]
    run(lab, "crawl", *urls, *STRICT, *resolver.flags, "--state", "state", code=3)
    before = len(rows(lab))
    site.pages["/flaky"] = site.pages["/busy"] = Reply("back")
    del unreadable.pages["/robots.txt"]
    resolver.failing.clear()
    summary = json.loads(run(lab, "crawl", "--resume", "state", "--retry-failed", "--json").stdout)
    again = {row["url"]: row["status"] for row in rows(lab)[before:]}
    assert again == dict.fromkeys([site.url + "/flaky", site.url + "/busy", unreadable.url + "/", late], 200)
    ledger = summary["ledger"]
    assert (ledger["discovered"], ledger["done"], ledger["filtered"], ledger["dead"]) == (8, 7, 1, 0), ledger
    assert "to retry: 0" in run(lab, "crawl", "--resume", "state", "--retry-failed").stderr
    run(lab, "verify", "state")
    assert "requires --resume" in run(lab, "crawl", site.url, "--retry-failed", code=2).stderr


def test_endless_and_oversized_downloads_end(lab):
    def radio():
        while True:
            yield bytes(4096)
            time.sleep(0.02)

    pages = {"/radio": Reply(radio, "audio/mpeg"), "/big": Reply(bytes(30_000), "image/png")}
    site = Site(lab, pages | {"/small": Reply(bytes(100), "image/png")})
    flags = (*STRICT, "--save", "files", "--fresh")
    run(lab, "crawl", *(site.url + path for path in site.pages), *flags, "--save-max-size", "20kB")
    assert {row["url"].removeprefix(site.url): row.get("error") for row in rows(lab)} == {
        "/radio": "too_large",
        "/big": "too_large",
        "/small": None,
    }
    flags += ("--max-time", "1", "--set", "download_config.timeout=2", "--json")
    assert json.loads(run(lab, "crawl", site.url + "/radio", *flags, code=4).stdout)["ledger"]["queued"] == 1
    assert [path.name for path in (lab.directory / "files").rglob("*") if path.is_file()] == ["small.png"]


@pytest.mark.slow
@isolated
def test_a_network_outage_charges_no_host(lab):
    pages = {f"/{n}": Reply("page") for n in range(20)}
    servers = [Site(lab, pages, f"127.0.3.{n}") for n in range(1, 7)]
    urls = write_list(lab, [server.url + path for server in servers for path in pages])
    flags = ("--delay", "200", "--set", "download_config.timeout=2")
    crawl = Crawl(lab, "--from", urls, *STRICT, *flags)
    wait_until("pages", lambda: all(len(server.requests) > 3 for server in servers))
    firewall("drop")
    crawl.wait_for(f"the network is unreachable: {PAUSED}")
    firewall("")
    crawl.finish()
    assert statuses(lab) == [200] * 120


@pytest.mark.slow
@isolated
def test_a_dead_address_trips_one_breaker_and_is_no_outage(lab):
    firewall("ip daddr 127.0.5.1 drop")
    addresses, urls, _ = named_sites(lab, 8)
    addresses |= {f"parked{n}.test": "127.0.5.1" for n in range(500)}
    resolver = Resolver(lab, addresses)
    urls += [f"http://parked{n}.test/" for n in range(500)]
    done = run(lab, "crawl", "--from", write_list(lab, urls), *STRICT, *resolver.flags)
    assert PAUSED not in done.stderr
    refused = [row for row in rows(lab) if "no host at 127.0.5.1" in row.get("message", "")]
    assert len(rows(lab)) == 508 and len(refused) > 400, len(refused)

"""Sitemaps, and redirects of seed URLs and of robots.txt, work across shards."""

import itertools
import json
import threading
import time

import pytest
from harness import STEADY_RAFT, Lab, Node, site_module
from serving import Reply, Request
from sharding import NATS, sharded, wait_balanced

DELAY_MS = 300
BLOGS = [f"blog{number}.localhost" for number in range(8)]


class Sites:
    """A brand redirects to its shop, to which the blogs link. Their robots.txt files share another host."""

    def __init__(self, lab: Lab) -> None:
        self.is_shop_visited = threading.Event()
        lab.callback(self.is_shop_visited.set)
        self.rules_times: list[float] = []
        self.port = lab.serve(self.reply, keep_alive=False).port

    def url(self, host: str, path: str = "/") -> str:
        return f"http://{host}:{self.port}{path}"

    def respond(self, host: str, path: str) -> tuple[int, str]:
        """Returns a status, and a location or a body."""
        if host == "rules.localhost":
            self.rules_times.append(time.monotonic())
            return 200, "User-agent: *\nDisallow: /private"
        if path == "/robots.txt":
            return (301, self.url("rules.localhost", f"/{host}.txt")) if host in BLOGS else (404, "")
        if path == "/index.xml":
            entries = (f"<sitemap><loc>{self.url(blog, '/map.xml')}</loc></sitemap>" for blog in BLOGS)
            return 200, f"<sitemapindex>{''.join(entries)}</sitemapindex>"
        if path == "/map.xml":
            entries = (f"<url><loc>{self.url(blog, '/listed/' + host)}</loc></url>" for blog in BLOGS)
            return 200, f"<urlset>{''.join(entries)}</urlset>"
        if path.startswith("/listed/"):
            return 200, "<h1>listed</h1>"
        if host == "brand.localhost":
            return 301, self.url("shop.brand.localhost")
        if host not in BLOGS:
            self.is_shop_visited.set()
            return 200, "<h1>shop</h1>"
        self.is_shop_visited.wait()
        return (
            200,
            f'<h1>blog</h1><a href="/private"></a><a href="{self.url("shop.brand.localhost", "/" + host)}">',
        )

    def reply(self, request: Request) -> Reply:
        status, text = self.respond(request.host, request.path)
        if status == 301:
            return Reply(text, None, status, {"Location": text})
        return Reply(text, "text/html", status)


def item_urls(nodes: list[Node]) -> list[str]:
    paths = [path for node in nodes for path in node.data.glob("runs/*/items.jsonl")]
    return sorted(json.loads(line)["url"] for path in paths for line in path.read_text().splitlines())


@pytest.mark.variants
def test_sitemaps_across_shards(lab: Lab) -> None:
    sites = Sites(lab)
    start = [{"sitemap": sites.url(BLOGS[0], "/index.xml")}]
    config = {"modules": [site_module("pages", start=start, options={"hosts": BLOGS})]}
    cluster = lab.cluster(3, sharded(NATS(lab), 6, config, STEADY_RAFT))
    wait_balanced(cluster)
    for nodes in ([lab.node("alone", config).start()], cluster.nodes):
        nodes[0].wait_for_run(nodes[0].dispatch("pages"))
        assert item_urls(nodes) == [sites.url(blog, f"/listed/{other}") for blog in BLOGS for other in BLOGS]


def test_redirects_across_shards(lab: Lab) -> None:
    sites = Sites(lab)
    config = {
        "modules": [site_module("pages", *map(sites.url, ["brand.localhost", *BLOGS]))],
        "politeness": {"robots": "obey", "delay_ms": DELAY_MS},
    }
    cluster = lab.cluster(3, sharded(NATS(lab), 6, config, STEADY_RAFT))
    wait_balanced(cluster)
    run = cluster.nodes[0].wait_for_run(cluster.nodes[0].dispatch("pages"))

    found = item_urls(cluster.nodes)
    shop = [sites.url("shop.brand.localhost", f"/{path}") for path in ["", *BLOGS]]
    assert found == sorted([*map(sites.url, BLOGS), *shop]), found
    assert run["figures"]["skipped"] == {"robots": len(BLOGS)}, run
    gaps = [later - earlier for earlier, later in itertools.pairwise(sites.rules_times)]
    assert len(gaps) == len(BLOGS) - 1 and min(gaps) > DELAY_MS / 2000, gaps

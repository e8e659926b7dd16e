"""Modules written in Swift give the same results on one node and on the shards of three.

The nodes are the program ModuleNode, which must be beside MOCRA.
"""

import functools
import json
import re
import shutil
import signal
import threading
import time
from pathlib import Path

import pytest
from harness import STEADY_RAFT, Cluster, Config, Lab, Node, Skip, free_port, wait_until
from serving import Reply, Request
from sharding import NATS, sharded, wait_balanced

HOSTS, PAGES = 12, 6
# The site ends the first login after this many pages.
LOGIN_PAGES = 20


class Shop:
    """Hosts with pages for the modules in Tests/Support/ModuleNode. The last one also serves logins."""

    def __init__(self, lab: Lab) -> None:
        self.lock, self.port = threading.Lock(), free_port()
        self.addresses = [f"127.2.0.{host + 1}" for host in range(HOSTS)]
        # While it is clear, responses to logins are held back.
        self.login_gate = threading.Event()
        self.login_gate.set()
        lab.callback(self.login_gate.set)
        self.reset()
        for host, address in enumerate(self.addresses):
            lab.serve(functools.partial(self.reply, host), address, self.port, keep_alive=False)

    def reply(self, host: int, request: Request) -> Reply:
        with self.lock:
            status, cookie, text = self.respond(host, request.path, request.headers, request.body.decode())
        if request.path == "/login":
            self.login_gate.wait()
        return Reply(text, "text/html", status, {"Set-Cookie": cookie} if cookie else {})

    def reset(self) -> None:
        self.passwords: list[str] = []
        self.orders: list[str] = []
        self.anonymous: list[str] = []
        self.token, self.served = "", 0

    def url(self, host: int, path: str = "/") -> str:
        return f"http://{self.addresses[host % HOSTS]}:{self.port}{path}"

    def respond(self, host: int, path: str, headers: Config, body: str) -> tuple[int, str, str]:
        """Returns a status, a cookie to set and a body."""
        cookie = headers.get("Cookie", "")
        if path == "/login":
            self.passwords.append(body)
            self.token = f"token{len(self.passwords)}"
            return (200, f"sid={self.token}", self.token) if body == "right" else (403, "", "")
        if path.startswith("/members/"):
            if "Authorization" not in headers:
                self.anonymous.append(self.url(host, path))
            if headers.get("Authorization") != f"Bearer {self.token}":
                return 401, "", ""
            if host == HOSTS - 1 and cookie != f"sid={self.token}":
                return 401, "", ""
            self.served += 1
            self.token = "ended" if self.served == LOGIN_PAGES else self.token
            return 200, "", self.page(host, path, "draft")
        if path.startswith("/public/"):
            return 200, "", self.page(host, path, "poison")
        if path.startswith("/order/"):
            self.orders.append(path)
            return 200, "", f"<h1>{path}</h1>"
        if path == "/basket":
            return 200, "", f"<h1>{host} {cookie}</h1>"
        return 200, f"basket={host}", f'<h1>{host}</h1><a href="/public/0">link</a>'

    def page(self, host: int, path: str, odd_heading: str) -> str:
        """Links to the next page, on the next host. One page of the site has the odd heading."""
        folder, _, number = path.rpartition("/")
        heading = odd_heading if (host, int(number)) == (0, PAGES - 1) else f"{host} {number}"
        link = self.url(host + 1, f"{folder}/{(int(number) + 1) % PAGES}")
        return f'<h1>{heading}</h1><a href="{link}">next</a>'

    def launcher(self, lab: Lab) -> list[str]:
        """Runs ModuleNode in place of the `mocra run FILE` that the harness appends."""
        program = Path(lab.binary).with_name("ModuleNode")
        if not program.exists():
            raise Skip(f"{program} has not been built")
        seeds = ",".join(self.url(host) for host in range(HOSTS))
        return ["sh", "-c", 'SWIFT_BACKTRACE=enable=no exec "$0" "$4" "$1"', str(program), seeds]


def start_cluster(lab: Lab, shop: Shop, config: Config | None = None) -> Cluster:
    cluster = Cluster(lab, sharded(NATS(lab), 6, config or {}))
    for _ in range(3):
        cluster.add(prefix=shop.launcher(lab))
    wait_balanced(cluster.start())
    return cluster


def crawl(nodes: list[Node], module: str) -> list[str]:
    run = nodes[0].dispatch(module)
    assert nodes[-1].wait_for_run(run).get("shards") == (6 if len(nodes) > 1 else None)
    paths = [path for node in nodes for path in node.data.glob(f"runs/{run}/items.jsonl")]
    return sorted(json.loads(line)["text"] for path in paths for line in path.read_text().splitlines())


def page_headings() -> list[str]:
    """Those of a folder, without the odd one."""
    return [
        f"{host} {page}" for host in range(HOSTS) for page in range(PAGES) if (host, page) != (0, PAGES - 1)
    ]


def check_modules(nodes: list[Node], shop: Shop) -> None:
    shop.reset()
    assert crawl(nodes, "members") == sorted(page_headings())
    assert shop.passwords == ["right"] * 2
    hooks = [re.findall("^hook (.*)", node.log, re.MULTILINE) for node in nodes]
    assert all(lines[0].startswith("preProcess") for lines in hooks), hooks
    assert sorted(line for lines in hooks for line in lines) == [
        f"postProcess completed items={HOSTS * PAGES - 1}",
        "preProcess resumed=false",
        *["preProcess resumed=true"] * (len(nodes) - 1),
    ], hooks

    shop.reset()
    assert "login" in nodes[-1].wait_for_run(nodes[0].dispatch("locked-out"), "failed")["reason"]
    assert shop.passwords == ["wrong"]

    assert crawl(nodes, "pooled") == sorted(f"{host} basket={host}" for host in range(HOSTS))
    assert crawl(nodes, "keyed") == sorted(shop.orders) == [f"/order/{order}" for order in range(3)]


def test_modules_work_alike_on_one_node_and_on_three(lab: Lab) -> None:
    shop = Shop(lab)
    check_modules([lab.node("alone", prefix=shop.launcher(lab)).start()], shop)
    check_modules(start_cluster(lab, shop, STEADY_RAFT).nodes, shop)


@pytest.mark.variants
def test_a_link_that_overtakes_a_seed_gets_the_login(lab: Lab) -> None:
    shop = Shop(lab)
    nodes = start_cluster(lab, shop).nodes
    for index, slow in enumerate(nodes):
        shop.reset()
        slow.signal(signal.SIGSTOP)
        run = wait_until("the dispatch", lambda index=index: nodes[index - 1].dispatch("members"))
        # Meanwhile, other shards can find links to the hosts of the suspended node.
        time.sleep(0.5)
        slow.signal(signal.SIGCONT)
        slow.wait_for_run(run)
        assert shop.anonymous == []


@pytest.mark.variants
def test_a_password_refused_during_a_pause_is_not_sent_again(lab: Lab) -> None:
    shop = Shop(lab)
    node = start_cluster(lab, shop).nodes[0]
    scope = {"scope": "module:locked-out"}
    for _ in range(3):
        shop.reset()
        shop.login_gate.clear()
        run = node.dispatch("locked-out")
        wait_until("the login", lambda: shop.passwords)
        node.post("/control/pause", scope)
        node.wait_for_run(run, "queued")
        shop.login_gate.set()
        wait_until("the failure", lambda run=run: "ending as failed" in node.run(run).get("reason", ""))
        node.post("/control/resume", scope)
        assert "login" in node.wait_for_run(run, "failed")["reason"]
        assert shop.passwords == ["wrong"]


@pytest.mark.variants
def test_post_process_is_called_again_for_work_added_while_it_ran(lab: Lab) -> None:
    shop = Shop(lab)
    nodes = start_cluster(lab, shop).nodes

    def counts() -> list[int]:
        return sorted(int(n) for node in nodes for n in re.findall(r"postProcess items=(\d+)", node.log))

    run = nodes[0].dispatch("lingering")
    wait_until("postProcess", counts)
    nodes[1].post("/frontier/urls", {"run": run, "urls": [shop.url(0, "/public/0")]})
    assert nodes[2].wait_for_run(run)["figures"]["notices"] == []
    assert counts() == [HOSTS, HOSTS + 1]

    # All seed URLs are on one host, so most other hosts are in shards that have no rows of the run.
    seeds = [shop.url(0, f"/order/{number}") for number in range(HOSTS)]
    for host in range(1, 4):
        run = nodes[0].dispatch("lingering", seeds=seeds)
        wait_until("postProcess", lambda host=host: counts().count(HOSTS) > host)
        assert nodes[1].post("/frontier/urls", {"run": run, "urls": [shop.url(host)]})["queued"] == 1
        assert nodes[2].wait_for_run(run)["figures"]["items"] == HOSTS + 1


@pytest.mark.variants
def test_large_requests_reach_their_shards_or_fail_the_run(lab: Lab) -> None:
    shop = Shop(lab)
    nodes = start_cluster(lab, shop).nodes
    assert crawl(nodes, "uploads") == sorted(f"/order/{number}" for number in range(3 * 7))
    ended = nodes[1].wait_for_run(nodes[0].dispatch("huge-uploads"), "failed")
    assert "the limit is 12 MiB" in ended["reason"], ended
    wait_until("the metric", lambda: sum(node.metric("mocra_runs_failed_total") for node in nodes) == 1)


def count_crashes(nodes: list[Node], run: str, state: str, crashes_max: int) -> int:
    """Restarts crashed nodes until the run has this state."""
    crashes = []

    def is_over() -> bool:
        for node in nodes:
            if not node.is_running:
                crashes.append(node)
                # Like any other node that takes the shard, it then knows only what the journal says.
                shutil.rmtree(node.data / "shard-cache")
                (node.data / "shared/leases").unlink()
                node.start(wait=False)
        return len(crashes) > crashes_max or nodes[0].run(run)["state"] == state

    wait_until("the run to end", is_over, timeout=180)
    return len(crashes)


@pytest.mark.variants
def test_hooks_and_logins_do_not_crash_nodes_without_end(lab: Lab) -> None:
    shop = Shop(lab)
    cluster = start_cluster(lab, shop)
    # Each of the six shards counts its own logins, and any may get the next one after a crash.
    # With preProcess, the node that ends the run also calls the hook once.
    for call, state, least, most in [
        ("login", "failed", 3, 3 * 6),
        ("postProcess", "completed", 1, 1),
        ("preProcess", "failed", 4, 4),
    ]:
        for node in cluster.nodes:
            assert node.stop() == 0
            node.environment["CRASH_IN"] = call
            node.start()
            cluster.wait_healthy()
        wait_balanced(cluster)
        shop.reset()
        run = cluster.nodes[0].dispatch("crashing")
        assert least <= count_crashes(cluster.nodes, run, state, most) <= most, call
        ended = cluster.nodes[0].run(run)
        assert call in ended.get("reason", "") + "".join(ended["figures"]["notices"]), ended


def test_the_first_crash_of_a_run_counts(lab: Lab) -> None:
    shop = Shop(lab)
    node = lab.node("alone", prefix=shop.launcher(lab))
    node.environment["CRASH_IN"] = "generate"
    run, crashes = node.start().dispatch("members"), []

    def is_over() -> bool:
        if not node.is_running:
            crashes.append(node)
            node.start(wait=False)
        return node.run(run)["state"] in ("completed", "failed")

    wait_until("the run to end", is_over)
    assert len(crashes) == 3, crashes
    assert [letter["kind"] for letter in node.get("/dlq/messages")["messages"]] == ["poison"]


def test_a_page_that_crashes_every_node_becomes_a_dead_letter(lab: Lab) -> None:
    shop, postgres = Shop(lab), lab.postgres()
    nodes = start_cluster(lab, shop, {"sinks": [postgres.sink()]}).nodes
    assert count_crashes(nodes, nodes[0].dispatch("poisoned"), "completed", 4) == 4
    [letter] = nodes[1].get("/dlq/messages")["messages"]
    assert (letter["url"], letter["kind"]) == (shop.url(0, f"/public/{PAGES - 1}"), "poison"), letter
    expected = page_headings() + [str(host) for host in range(HOSTS)]
    assert sorted(postgres.query("SELECT item->>'text' FROM items")) == sorted(expected)

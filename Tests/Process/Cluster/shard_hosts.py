"""What the shards of a run share about hosts: votes, patience with robots.txt, and the suffix list."""

import collections
import json
import time

import pytest
from harness import STEADY_RAFT, Cluster, site_module, wait_until
from serving import Reply
from sharding import NATS, sharded, wait_balanced

SICK = [f"sick{number}.localhost" for number in range(4)]


def start(lab, config):
    cluster = lab.cluster(1, sharded(NATS(lab), 8, config, STEADY_RAFT))
    wait_balanced(cluster)
    return cluster.nodes[0]


def test_votes_reach_the_shard_of_the_linked_domain(lab):
    def vote(request):
        if request.path == "/":
            return Reply(f'<h1>voter</h1><a href="/next"></a><a href="http://popular.localhost:{port}/"></a>')
        # A shard sends its votes with a page, at most once a second.
        time.sleep(1.1)
        return Reply("<h1>next</h1>")

    port = lab.serve(lambda _: Reply("<h1>popular</h1>")).port
    voters = [f"127.0.4.{number}" for number in range(1, 13)]
    seeds = [f"http://{host}:{lab.serve(vote, host).port}/" for host in voters]
    node = start(lab, {"modules": [site_module("pages", *seeds, options={"hosts": ["*"]})]})
    run = node.dispatch("pages")
    node.wait_for_run(run)
    domains = json.loads(node.cli("domains", "--run", run, "--json").stdout)["domains"]
    weights = {each["domain"]: each["weight"] for each in domains}
    # Two addresses may share a bit of the counter.
    assert len(voters) - 1 < weights["popular.localhost"] < len(voters) + 2, weights


@pytest.mark.slow
@pytest.mark.cluster
def test_a_shard_waits_for_a_failing_robots_txt_only_while_others_work(lab):
    requests, served = collections.Counter(), set()

    def serve(request):
        requests[request.host] += 1
        if request.path == "/robots.txt":
            if request.host in SICK:
                # A shard tells the others of its progress once a second.
                wait_until("two seconds of other work", lambda: requests["well.localhost"] >= 8)
            is_down = request.host.startswith("dead") or request.host in SICK and requests[request.host] <= 2
            return Reply(status=503 if is_down else 404)
        served.add(request.host)
        has_next = request.host == "well.localhost" and not served >= set(SICK) and requests.total() < 300
        return Reply("<h1>page</h1>" + f'<a href="/{requests.total()}"></a>' * has_next)

    def module(name, hosts):
        return site_module(name, *(f"http://{host}:{port}/" for host in hosts))

    port, dead = lab.serve(serve).port, [host.replace("sick", "dead") for host in SICK]
    config = {
        "modules": [module("mixed", [*SICK, "well.localhost"]), module("dead", dead)],
        "politeness": {"robots": "obey", "delay_ms": 300},
        "frontier": {"trap_guard": False},
        "crawler": {"request_max_retries": 1},
    }
    node = start(lab, config)
    node.wait_for_run(node.dispatch("mixed"), timeout=150)
    assert served == {*SICK, "well.localhost"}
    assert node.wait_for_run(node.dispatch("dead"))["figures"]["skipped"] == {"robots": len(dead)}
    assert {requests[host] for host in dead} == {2}


def test_members_with_different_suffix_lists_are_reported(lab):
    def warnings():
        return [each for each in first.status()["warnings"] if "suffix" in each]

    path = lab.directory / "suffixes.dat"
    path.write_text("mall.test\n// ===END ICANN DOMAINS===\n")
    cluster = Cluster(lab, STEADY_RAFT | {"modules": [site_module("pages", "http://127.0.0.1:1/")]})
    first, second = cluster.add("first"), cluster.add("second")
    first.environment["MOCRA_PUBLIC_SUFFIX_LIST"] = str(path)
    cluster.start()
    assert "(first | second)" in wait_until("the warning", warnings)[0]
    second.stop()
    second.environment = first.environment
    second.start()
    cluster.wait_healthy()
    wait_until("the end of the warning", lambda: not warnings())

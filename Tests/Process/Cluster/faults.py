"""Partitions, kills and freezes the nodes of a loaded cluster, each in its own network namespace."""

import collections
import random
import signal
import time

import pytest
from harness import Cluster, Config, Lab, Node, merged, site_module, wait_until
from linearizability import UNKNOWN, Operation, is_linearizable
from namespaces import Network
from workload import Workload, perform

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

# About a third of the faults outlast the lease and the grace period, so that runs move.
TIMEOUTS = {"raft": {"election_timeout_ms": 400, "lease_ms": 1600, "grace_ms": 300}}
FAULT_SECONDS = (0.3, 3.5)
FAULTS = ["isolate", "deafen", "mute", "cut one link", "kill", "freeze", "isolate and kill", "kill all"]
WEIGHTS = [4, 2, 2, 2, 4, 4, 1, 1]


def test_checker_rejects_planted_histories() -> None:
    def history(*rows: tuple) -> bool:
        return is_linearizable([Operation(*row) for row in rows])

    first, second = (0, 1, "set", "a"), (2, 5, "set", "b")
    assert history(first, second, (3, 4, "get", None, "a"), (3, 4, "get", None, "b"))
    assert not history(first, second, (6, 7, "get", None, "a")), "stale read"
    assert not history(first, (6, 7, "get", None, None)), "lost write"
    assert not history(first, second, (2.1, 3, "get", None, "b"), (3.1, 4, "get", None, "a")), "time travel"
    swaps = [(2, 3, "compare-and-set", ("a", value), True) for value in "bc"]
    assert history(first, swaps[0]) and not history(first, *swaps), "two winners"

    timed_out = (2, UNKNOWN, "set", "b")
    assert history(first, timed_out, (6, 7, "get", None, "a"))
    assert history(first, timed_out, (6, 7, "get", None, "a"), (8, 9, "get", None, "b"))
    assert not history(first, timed_out, (6, 7, "get", None, "b"), (8, 9, "get", None, "a")), "undone write"
    assert not history((0, 1, "get", None, "b"), timed_out), "read from the future"
    assert history((0, UNKNOWN, "increment"), (1, 2, "increment", None, 2))
    assert not history((0, UNKNOWN, "increment"), (1, 2, "increment", None, 3)), "applied twice"


def start_cluster(lab: Lab, network: Network, config: Config, size: int = 3) -> Cluster:
    cluster = Cluster(lab, merged(TIMEOUTS, config, {"raft": {"voters": size}}), tls=True)
    for _ in range(size):
        cluster.add("", *network.add_host())
    return cluster.start()


def test_isolated_owner_stops_before_its_successor_starts(lab: Lab) -> None:
    network = Network(lab)
    origin = lab.origin(Network.SUBNET)
    origin.delay = 0.05
    module = site_module("pages", origin.url(101, pages=100_000))
    cluster = start_cluster(lab, network, {"modules": [module], "raft": {"lease_ms": 3000}})
    run = cluster.leader().dispatch("pages")
    wait_until("the first fetches", lambda: len(origin.log) > 3)
    owner = next(node for node in cluster.nodes if node.host == origin.log[-1].client)
    network.split([owner], cluster.others(owner))

    def successors() -> list[float]:
        return [request.time for request in origin.log if request.client != owner.host]

    wait_until("another node to take the run", lambda: len(successors()) > 20)
    assert owner.request("GET", "/cache/key").status == 503
    network.heal()
    cluster.wait_healthy()
    before = len(successors())
    wait_until("more fetches", lambda: len(successors()) > before + 20)
    last = max(request.time for request in origin.log if request.client == owner.host)
    assert last < successors()[0], f"{owner} fetched {last - successors()[0]:.2f} s after its successor began"
    assert owner.run(run)["node"] != owner.name


def inject(fault: str, victims: list[Node], cluster: Cluster, network: Network) -> None:
    rest = cluster.others(*victims)
    if fault in ("isolate", "isolate and kill", "deafen"):
        network.cut(rest, victims)
    if fault in ("isolate", "isolate and kill", "mute"):
        network.cut(victims, rest)
    if fault == "cut one link":
        network.split(victims, rest[:1])
    for node in {"kill": victims, "isolate and kill": rest[:1], "kill all": cluster.nodes}.get(fault, []):
        node.kill()
    if fault == "freeze":
        for node in victims:
            node.signal(signal.SIGSTOP)


def repair(cluster: Cluster, network: Network) -> None:
    network.heal()
    for node in cluster.nodes:
        if node.is_running:
            node.signal(signal.SIGCONT)
        else:
            assert node.wait_exit() == -signal.SIGKILL, f"{node} exited by itself:\n{node.log[-2000:]}"
            node.start(wait=False)
    for node in cluster.nodes:
        node.wait_live()


def test_rounds_of_faults(lab: Lab) -> None:
    options, network = lab.options, Network(lab)
    seed = options.seed or random.randrange(1_000_000)
    print(f"  seed {seed}", flush=True)
    chance, counts = random.Random(seed), collections.Counter()
    workload = Workload(lab, lab.origin(Network.SUBNET), seed)
    cluster = start_cluster(lab, network, workload.config, options.nodes)
    workload.start(cluster)
    for number in range(1, options.rounds + 1):
        [fault] = chance.choices(FAULTS, WEIGHTS)
        leader = cluster.leader()
        victims = chance.sample(cluster.others(leader), chance.randint(1, options.nodes // 2))
        if chance.random() < 0.6:
            victims[0] = leader
        seconds = chance.uniform(*FAULT_SECONDS)
        with open(lab.directory / "rounds", "a") as log:
            print(time.strftime("%T"), number, fault, victims, f"{seconds:.1f} s, leader", leader, file=log)
        inject(fault, victims, cluster, network)
        time.sleep(seconds)
        repair(cluster, network)
        for node in cluster.nodes:
            wait_until(f"{node} after round {number} ({fault})", lambda n=node: perform(n, "probe", "get"))
        # Lets leases be renewed and runs start, so that the next fault has something to break.
        time.sleep(chance.uniform(0.2, 1.2))
        counts[fault] += 1
        if number % 20 == 0:
            print(f"  round {number}", flush=True)
    cluster.wait_healthy()
    print(f"  faults: {dict(counts)}; term {cluster.leader().status()['term']}")
    workload.verify()

"""Misconfigured nodes, damaged disks and wrong clocks get a clear error, and lose nothing acknowledged."""

import base64
import contextlib
import os
import random
import re
import socket
import time
from pathlib import Path

import pytest
from harness import Cluster, Config, Lab, Node, Skip, site_module, wait_until
from namespaces import Namespace, run

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


def modules(lab: Lab) -> Config:
    return {"modules": [site_module("pages", lab.origin().url(1))]}


def remember(cluster: Cluster) -> None:
    wait_until("a write", lambda: cluster.leader().request("PUT", "/cache/kept", {"value": "1"}).status < 300)


def check_intact(cluster: Cluster) -> None:
    """The members are as expected, have the remembered value, and complete a run."""
    cluster.wait_healthy()
    for node in cluster.nodes:
        assert wait_until("a read", lambda node=node: node.get("/cache/kept"))["value"] == "1"
    cluster.nodes[-1].wait_for_run(cluster.nodes[0].dispatch("pages"))


def wait_for_error(node: Node, pattern: str) -> None:
    line = wait_until(f"{node} to log {pattern!r}", lambda: re.search(f"(?i).*({pattern}).*", node.log))
    print(f"  {node}: {line[0]}")


def check_refused(cluster: Cluster, node: Node, pattern: str) -> None:
    """Starts a node that `cluster.add` returned, and expects it to stay outside."""
    cluster.nodes.remove(node)
    node.start(wait=False)
    wait_for_error(node, pattern)
    if node.is_running:
        node.wait_live()
        assert node.request("GET", "/ready").status == 503
    check_intact(cluster)
    node.kill()


def test_wrong_name_certificate_or_node_id(lab: Lab) -> None:
    cluster = lab.cluster(3, modules(lab), tls=True)
    remember(cluster)

    renamed = cluster.add()
    renamed.configure({"name": "another"})
    check_refused(cluster, renamed, "another.*test|test.*another")

    foreign = cluster.add()
    lab.mocra("cluster", "certs", "--dir", foreign.directory, "--cluster", "test", foreign.name)
    files = {"tls_cert": f"{foreign.name}.pem", "tls_key": f"{foreign.name}.key"}
    foreign.configure({"raft": {key: foreign.directory / file for key, file in files.items()}})
    check_refused(cluster, foreign, "certificate")

    plaintext = cluster.add()
    plaintext.configure({"raft": {"tls_cert": None, "tls_key": None, "tls_ca": None}})
    check_refused(cluster, plaintext, "TLS")

    twin = lab.node(cluster.nodes[1].name, cluster.config)
    addresses = {"addr": plaintext.raft_address, "peers": [cluster.nodes[0].raft_address]}
    twin.configure({"raft": cluster.nodes[1].config["raft"] | addresses})
    cluster.nodes.append(twin)
    check_refused(cluster, twin, "node_id")


def test_member_of_another_cluster(lab: Lab) -> None:
    cluster, other = lab.cluster(3, modules(lab)), lab.cluster(1, modules(lab))
    remember(cluster)
    [stranger] = other.nodes
    refusal = cluster.leader().cli("cluster", "add", stranger.raft_address, check=False)
    assert refusal.returncode != 0 and "cluster" in refusal.stderr, refusal
    assert stranger.cli("cluster", "join", cluster.leader().raft_address, check=False).returncode != 0

    # The stranger takes a member's address, so that the leader's heartbeats reach it.
    member = cluster.others(cluster.leader())[0]
    member.stop()
    stranger.stop()
    stranger.configure({"raft": {"addr": member.raft_address}})
    stranger.start()
    wait_for_error(cluster.leader(), "cluster id")
    assert wait_until("a read", lambda: stranger.request("GET", "/cache/kept").status == 404)
    stranger.stop()
    member.start()
    check_intact(cluster)


def test_garbage_frames_and_oversized_values(lab: Lab) -> None:
    cluster = lab.cluster(3, modules(lab))
    remember(cluster)
    leader = cluster.leader()
    host, port = leader.raft_address.split(":")
    for garbage in (random.Random(1).randbytes(4096), b"\xff" * 4096, b"GET / HTTP/1.1\r\n\r\n" * 9):
        with socket.create_connection((host, int(port)), timeout=60) as peer:
            peer.sendall(garbage)
            # The node must close the connection: a timeout fails the test.
            with contextlib.suppress(ConnectionResetError):
                while peer.recv(4096):
                    pass
    follower, largest = cluster.others(leader)[0], base64.b64encode(os.urandom(780_000)).decode()
    follower.call("PUT", "/cache/largest", {"value": largest})
    assert leader.get("/cache/largest")["value"] == largest
    for key, value, status in [("kept", "x" * (2**20 + 1), 413), ("k" * 513, "x", 400)]:
        response = follower.request("PUT", f"/cache/{key}", {"value": value})
        assert response.status == status, response
        print(f"  {follower}: {response.body['error']['message']}")
    check_intact(cluster)


def test_wiped_founder_rejoins_as_a_new_member(lab: Lab) -> None:
    cluster = lab.cluster(3, modules(lab), tls=True)
    remember(cluster)
    founder = cluster.nodes[0]

    def identity() -> tuple[str, str]:
        status = founder.status()
        return status["cluster_id"], next(m["id"] for m in status["nodes"] if m["name"] == founder.name)

    before = identity()
    founder.wipe()
    founder.start()
    assert founder.cli("cluster", "init", check=False).returncode != 0
    check_intact(cluster)
    assert identity()[0] == before[0] and identity()[1] != before[1]


def test_corrupt_disk(lab: Lab) -> None:
    cluster = lab.cluster(3, modules(lab))
    remember(cluster)
    node = cluster.leader()
    for number in range(50):
        node.call("PUT", f"/cache/{number}", {"value": os.urandom(200).hex()})
    node.kill()
    files = [path for path in (node.data / "raft").rglob("*") if path.suffix in (".log", ".sst")]
    largest = max(files, key=lambda path: len(path.read_bytes().rstrip(b"\0")))
    # In the middle, where it cannot pass for a write that a crash cut short.
    with open(largest, "r+b") as file:
        file.seek(len(file.read().rstrip(b"\0")) // 2)
        file.write(b"damage" * 8)

    assert lab.mocra("verify", node.data, check=False).returncode == 5
    node.start(wait=False)
    assert node.wait_exit() > 0
    wait_for_error(node, "corrupt|damaged")
    node.wipe()
    node.start()
    check_intact(cluster)


def test_full_disk(lab: Lab) -> None:
    cluster, mounts = Cluster(lab, modules(lab)), Namespace(lab, "mount")
    node = cluster.add(prefix=mounts.prefix)
    (disk := node.directory / "disk").mkdir()
    run(*mounts.prefix, "mount", "-t", "tmpfs", "-o", "size=128m", "tmpfs", str(disk))
    node.configure({"raft": {"data_dir": disk / "raft"}})
    others = [cluster.add(), cluster.add()]
    cluster.start()
    remember(cluster)
    ballast = mounts.path(disk / "ballast")
    with open(ballast, "wb", buffering=0) as file, contextlib.suppress(OSError):
        while file.write(bytes(1 << 20)):
            pass

    # RocksDB allocates ahead, so the log takes some more writes.
    acknowledged = {}
    for number in range(5000):
        if re.search("(?i)no space|disk is full", node.log):
            break
        key, value = f"/cache/{number % 20}", os.urandom(20_000).hex()
        acknowledged.pop(key, None)
        if others[0].request("PUT", key, {"value": value}).status < 300:
            acknowledged[key] = value
    wait_for_error(node, "no space|disk is full")
    assert node.wait_exit() > 0
    cluster.leader(others).call("PUT", "/cache/later", {"value": "1"})

    ballast.unlink()
    node.start()
    check_intact(cluster)
    assert acknowledged and all(node.get(key)["value"] == value for key, value in acknowledged.items())


def fake_clock(offset: Path) -> dict[str, str]:
    """An environment in which the wall clock, and no other, is shifted by the contents of `offset`."""
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if not library:
        raise Skip("libfaketime is not installed: run scripts/bootstrap --full")
    # libfaketime would also shift monotonic timerfd deadlines, which a real clock jump does not.
    bypass = offset.with_name("timerfd.so")
    source = """#include <sys/syscall.h>
        #include <unistd.h>
        int timerfd_settime(int fd, int flags, void *value, void *old) {
            return syscall(SYS_timerfd_settime, fd, flags, value, old);
        }"""
    run("gcc", "-shared", "-fPIC", "-x", "c", "-o", str(bypass), "-", input=source)
    offset.write_text("+0\n")
    return {
        "LD_PRELOAD": f"{bypass} {library}",
        "FAKETIME_TIMESTAMP_FILE": str(offset),
        "FAKETIME_CACHE_DURATION": "1",
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        "FAKETIME_FORCE_MONOTONIC_FIX": "0",
    }


def test_clock_jumps_on_the_leader(lab: Lab) -> None:
    origin, offset = lab.origin(), lab.directory / "offset"
    tick = site_module("tick", origin.url(2, "tick"), cron="*/2 * * * * *")
    cluster = Cluster(lab, {"modules": [site_module("pages", origin.url(1)), tick]})
    # libfaketime sets a variable in the first process, after which Swift could not find its arguments.
    node, other, _ = cluster.add(prefix=["env"]), cluster.add(), cluster.add()
    node.environment = fake_clock(offset)
    started = time.time()
    cluster.start()
    for leftover in Path("/dev/shm").glob(f"*faketime_*_{node.process.pid}"):
        lab.callback(leftover.unlink, missing_ok=True)
    cluster.leader().call("PUT", "/cache/kept", {"value": "1", "ttl_secs": 3600})
    for jump, warning in [("+1d", "clock.* ahead"), ("-1d", "clock.* behind"), ("+0", r"^\[]$")]:
        if cluster.leader() is not node:
            other.cli("cluster", "transfer", node.name)
        offset.with_suffix(".new").write_text(jump + "\n")
        offset.with_suffix(".new").replace(offset)
        wait_until(f"warnings for {jump}", lambda w=warning: re.search(w, str(other.status()["warnings"])))
        check_intact(cluster)
        # A time fired from the future would silence the schedule for a day.
        wanted = len(origin.requests("tick")) + 2
        wait_until("the schedule to continue", lambda wanted=wanted: len(origin.requests("tick")) >= wanted)
    runs = other.runs("module=tick")
    assert len({run["idempotency_key"] for run in runs}) == len(runs) <= (time.time() - started) / 2 + 1

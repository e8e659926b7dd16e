"""Crawls through a link, a NAT or a firewall that is the limit. No live site may get an error row."""

import collections
import contextlib
import fcntl
import json
import os
import queue
import socket
import ssl
import struct
import subprocess
import threading
import time
from pathlib import Path

import pytest
from Reachability.authority import Certificate
from Reachability.network import (
    Crawl,
    Reply,
    Resolver,
    Site,
    Skip,
    firewall,
    isolated,
    rows,
    run,
    shell,
    wait_until,
    write_list,
)

pytestmark = pytest.mark.reachability

LIST = ("--list", "--allow-private", "--disk-reserve", "0", "--delay", "0", "-o", "rows.jsonl")


def serve_sites(lab, count, home):
    """`count` sites, each with its own address. Returns their server, and the flags of their crawl."""
    server = Site(lab, {"/": home}, "0.0.0.0")
    resolver = Resolver(lab, {f"site{n}.test": f"127.1.{n // 250}.{n % 250 + 1}" for n in range(count)})
    urls = [f"http://{name}:{server.port}/" for name in resolver.addresses]
    return server, ("--from", write_list(lab, urls), *LIST, *resolver.flags)


def outcomes(lab):
    return collections.Counter(row.get("error") or row["status"] for row in rows(lab))


def refusals():
    """The count of the firewall's first counter."""
    return int(subprocess.check_output(["nft", "list", "ruleset"], text=True).split("packets ")[1].split()[0])


def shape_link(port, mbit):
    """Queues the server's packets as a router does. A queue at the sender would report each drop to it."""
    if subprocess.run("ip link add router up type ifb".split()).returncode:
        raise Skip("the kernel has no ifb device")
    shell(f"""ip link set lo mtu 1500 gso_max_segs 1
        tc qdisc add dev router root tbf rate {mbit}mbit burst 3100 latency 100ms
        tc qdisc add dev lo ingress
        tc filter add dev lo ingress protocol ip u32 match ip protocol 6 0xff match ip sport {port} 0xffff \\
            action mirred egress redirect dev router""")


@isolated
def test_a_full_link_fails_no_site(lab):
    """The pages need 15 s of the link, which is five times their timeout."""
    server, flags = serve_sites(lab, 150, Reply("x" * 48_000))
    shape_link(server.port, 4)
    summary = json.loads(run(lab, "crawl", *flags, "--set", "download_config.timeout=3", "--json").stdout)
    assert outcomes(lab) == {200: 150}
    assert summary["limited_by"] == "link" and not summary["warnings"], summary


@isolated
@pytest.mark.slow
def test_a_server_that_queues_its_handshakes_is_not_flooded(lab):
    def serve():
        while True:
            peer = listener.accept()[0]
            accepted.append(peer)
            time.sleep(0.04)
            with contextlib.suppress(OSError), context.wrap_socket(peer, server_side=True) as secured:
                secured.recv(4096)
                secured.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")

    authority, context, accepted = Certificate("root"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), []
    (lab.directory / "leaf.pem").write_bytes(authority.leaf(["*.shared.test"]).with_key())
    (lab.directory / "root.pem").write_bytes(authority.pem)
    context.load_cert_chain(lab.directory / "leaf.pem")
    listener = socket.create_server(("0.0.0.0", 443), backlog=4096)
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    threading.Thread(target=serve, daemon=True).start()
    resolver = Resolver(lab, {f"s{n}.shared.test": f"127.1.{n // 250}.{n % 250 + 1}" for n in range(600)})
    urls = write_list(lab, [f"https://{name}/" for name in resolver.addresses])
    run(lab, "crawl", "--from", urls, *LIST, *resolver.flags, "--ca-file", "root.pem", "--robots", "ignore")
    assert len(accepted) < 2 * 600, len(accepted)
    assert outcomes(lab) == {200: 600}


@isolated
def test_the_advice_for_one_host_that_fills_the_link_mentions_the_link(lab):
    server = Site(lab, {f"/{n}": Reply("x" * 100_000) for n in range(20)})
    shape_link(server.port, 3)
    name = write_list(lab, [server.url + path for path in server.pages])
    summary = run(lab, "crawl", "--from", name, *LIST).stderr
    advice = [line for line in summary.splitlines() if line.startswith("speed")]
    assert outcomes(lab) == {200: 20} and "link" in advice[-1], advice


@isolated
@pytest.mark.parametrize("robots", ["obey", "ignore"])
def test_bare_domains_that_refuse_https_fall_back_without_retries(lab, robots):
    Site(lab, {"/": Reply("plain")}, "0.0.0.0", port=80)
    resolver = Resolver(lab, {f"site{n}.test": f"127.1.0.{n + 1}" for n in range(20)})
    flags = ("--from", write_list(lab, resolver.addresses), *LIST, *resolver.flags, "--robots", robots)
    summary = json.loads(run(lab, "crawl", *flags, "--json").stdout)
    assert outcomes(lab) == {200: 20} and summary["retries"] == 0, summary


@isolated
def test_a_firewall_that_rejects_both_ports_fails_no_bare_domain(lab):
    """It is lifted once each site could have been refused on both ports, twice."""
    Site(lab, {"/": Reply("plain")}, "0.0.0.0", port=80)
    resolver = Resolver(lab, {f"site{n}.test": f"127.1.0.{n + 1}" for n in range(20)})
    firewall("tcp dport { 80, 443 } counter reject with tcp reset")
    crawl = Crawl(lab, "--from", write_list(lab, resolver.addresses), *LIST, *resolver.flags)
    wait_until("the refusals", lambda: refusals() >= 80 or crawl.process.poll() is not None)
    firewall("")
    crawl.finish()
    assert outcomes(lab) == {200: 20}


@isolated
def test_a_bandwidth_cap_holds_over_all_loops(lab):
    _, flags = serve_sites(lab, 200, Reply("x" * 40_000))
    done = run(lab, "crawl", *flags, "--max-bandwidth", "8Mbit", "--loops", "2", "--json")
    summary = json.loads(done.stdout)
    assert outcomes(lab) == {200: 200}
    # The bodies that were in flight at the end are not paid for yet.
    assert summary["duration_ms"] > 5000 and summary["limited_by"] == "bandwidth", summary
    assert "50Mbit" in run(lab, "crawl", *flags, "--max-bandwidth", "10", code=2).stderr


def add_distant_network(round_trip):
    """Makes 10.0.0.2 a distant alias of 10.0.0.1: its packets come back late, with swapped addresses."""
    if not os.access("/dev/net/tun", os.W_OK):
        raise Skip("/dev/net/tun is not available")
    tunnel = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tunnel, 0x400454CA, struct.pack("16sH22x", b"far", 0x1001))  # TUNSETIFF, IFF_TUN | IFF_NO_PI
    shell("ip address add 10.0.0.1/24 dev far; ip link set far up txqueuelen 10000")
    packets = queue.SimpleQueue()

    def receive():
        while packet := os.read(tunnel, 2048):
            if packet[0] >> 4 == 4:
                packets.put((time.monotonic() + round_trip / 2, packet))

    def deliver():
        for due, packet in iter(packets.get, None):
            time.sleep(max(0, due - time.monotonic()))
            os.write(tunnel, packet[:12] + packet[16:20] + packet[12:16] + packet[20:])

    for work in (receive, deliver):
        threading.Thread(target=work, daemon=True).start()


@pytest.mark.slow
@isolated
def test_one_distant_download_reaches_the_bandwidth_cap(lab):
    add_distant_network(0.25)
    site = Site(lab, {"/": Reply("x" * 37_500_000)}, "10.0.0.1")
    flags = ("--allow-private", "--max-bandwidth", "10Mbit", "--set", "download_config.timeout=120")
    flags += ("--set", "download_config.max_response_size=64MiB")
    began = time.monotonic()
    done = run(lab, "fetch", f"http://10.0.0.2:{site.port}/", *flags)
    share = len(done.stdout) * 8 / (time.monotonic() - began) / 10e6
    assert 0.8 <= share <= 1.1


@pytest.mark.slow
@isolated
def test_a_full_nat_table_fails_no_site(lab):
    def slowly():
        time.sleep(0.5)
        yield b"page"

    server, flags = serve_sites(lab, 300, Reply(slowly, length=4))
    sets = (
        "set mappings { type ipv4_addr . inet_service; flags dynamic, timeout; size 30; gc-interval 100ms; }"
    )
    ours, key = f"tcp dport {server.port}", "{ ip daddr . tcp sport }"
    rules = f"""{ours} tcp flags syn add @mappings {key} accept
        {ours} tcp flags syn drop
        {ours} tcp flags & (fin | rst) != 0 delete @mappings {key}"""
    firewall(rules, sets)
    summary = json.loads(run(lab, "crawl", *flags, "--json").stdout)
    assert outcomes(lab) == {200: 300}
    assert summary["limited_by"] == "connections", summary


@pytest.mark.variants
@isolated
def test_a_partial_fault_outlasts_the_retries_and_a_kill(lab):
    """Half of the sites are refused until each has used up its retries."""
    server, flags = serve_sites(lab, 200, Reply("page"))
    firewall("ip daddr 127.1.0.1-127.1.0.100 meta l4proto tcp counter reject with tcp reset")
    crawl = Crawl(lab, *flags, "--state", "state", "--robots", "ignore")
    wait_until(
        "five attempts each", lambda: refusals() >= 500 or crawl.process.poll() is not None, timeout=120
    )
    crawl.process.kill()
    crawl.process.wait()
    firewall("")
    run(lab, "crawl", "--resume", "state")
    assert outcomes(lab) == {200: 200}


@pytest.mark.slow
@isolated
def test_a_run_that_cannot_confirm_its_failures_warns(lab):
    server, flags = serve_sites(lab, 300, Reply("page"))
    firewall("ip daddr 127.1.0.1-127.1.0.250 tcp flags syn numgen inc mod 3 0 reject with tcp reset")
    flags += ("--robots", "ignore", "--state", "state", "--json", "--set", "crawler.request_max_retries=1")
    # These never respond, and get all their attempts while the other sites recover.
    with (lab.directory / "list.txt").open("a") as file:
        file.write("http://site0.test:1/\n")
    summary = json.loads(run(lab, "crawl", *flags).stdout)
    warning = next(warning for warning in summary["warnings"] if warning["code"] == "unconfirmed_failures")
    assert "--retry-failed" in warning["remedy"] and warning["count"] == outcomes(lab)["connect"], summary
    assert outcomes(lab)[200] >= 295


@pytest.mark.slow
@isolated
def test_bodies_in_flight_fit_a_memory_limit(lab):
    page = b"<script>" + b"x" * 2_000_000

    def slowly():
        yield page
        time.sleep(2)
        yield b"</script>"

    own = [line.strip().split(":", 2)[2] for line in open("/proc/self/cgroup") if ":memory:" in line]
    if not own or not os.access(f"/sys/fs/cgroup/memory{own[0]}", os.W_OK):
        raise Skip("it needs a writable memory cgroup, version 1")
    group = Path(f"/sys/fs/cgroup/memory{own[0]}/mocra-test-{os.getpid()}")
    group.mkdir()
    lab.callback(group.rmdir)
    (group / "memory.limit_in_bytes").write_text(str(400 << 20))
    _, flags = serve_sites(lab, 300, Reply(slowly, length=len(page) + 9))

    def join():
        (group / "cgroup.procs").write_text(str(os.getpid()))

    summary = json.loads(run(lab, "crawl", *flags, "--json", preexec_fn=join).stdout)
    assert outcomes(lab) == {200: 300}
    assert summary["limited_by"] == "memory", summary

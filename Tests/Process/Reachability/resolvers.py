"""Outages behind Unbound and dnsmasq, and a resolver that is replaced."""

import json
import socket
import socketserver
import subprocess
import threading

import pytest
from Reachability.network import FAST, Resolver, free_port, isolated, named_sites, shell, wait_until

PAUSED = "the DNS resolver does not work: fetching is paused"
UNBOUND = """server:
    interface: 127.0.0.1@{port}
    do-ip6: no
    username: ""
    chroot: ""
    pidfile: ""
    use-syslog: no
    do-not-query-localhost: no
    module-config: "iterator"
    local-zone: "test." nodefault
forward-zone:
    name: "."
    forward-addr: 127.0.0.1@{upstream}
"""


class PipedList:
    """A list without retries, so that one failure that is charged to a site shows in its row."""

    def __init__(self, lab, *flags):
        self.errors = lab.directory / "stderr"
        command = [lab.binary, "crawl", "--from", "-", "--list", "--no-state", *FAST, *flags]
        command += ["--set", "crawler.request_max_retries=0"]
        with self.errors.open("w") as errors:
            pipe = subprocess.PIPE
            self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=errors, text=True)
        lab.callback(self.process.wait)
        lab.callback(self.process.kill)

    def send(self, urls):
        print(*urls, sep="\n", file=self.process.stdin, flush=True)

    def read(self, count):
        rows = [json.loads(self.process.stdout.readline()) for _ in range(count)]
        return [row.get("error") or row["status"] for row in rows]

    def wait_for(self, text):
        wait_until(repr(text), lambda: text in self.errors.read_text())


def start_cache(lab, program, upstream):
    """Returns the flags that make mocra use it."""
    port, upstream_port = free_port(), upstream.socket.getsockname()[1]
    if program == "unbound":
        (lab.directory / "unbound.conf").write_text(UNBOUND.format(port=port, upstream=upstream_port))
        arguments = ["-d", "-c", lab.directory / "unbound.conf"]
    else:
        arguments = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces"]
        arguments += ["--listen-address=127.0.0.1", f"--port={port}", f"--server=127.0.0.1#{upstream_port}"]
    process = subprocess.Popen([f"/usr/sbin/{program}", *arguments], stderr=subprocess.DEVNULL)
    lab.callback(process.wait)
    lab.callback(process.kill)

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait_until(program, listens)
    return ("--set", f"download_config.dns_servers=127.0.0.1:{port}")


def check_outage(lab, program, state, cached):
    addresses, urls, _ = named_sites(lab, 24)
    upstream = Resolver(lab, addresses)
    crawl = PipedList(lab, *start_cache(lab, program, upstream))
    if cached:
        crawl.send(urls[:cached])
        assert crawl.read(cached) == [200] * cached
    upstream.state = state
    crawl.send(urls[cached:])
    crawl.wait_for(PAUSED)
    upstream.state = "up"
    assert crawl.read(24 - cached) == [200] * (24 - cached)


def test_unbound_answers_from_its_cache_during_an_outage(lab):
    check_outage(lab, "unbound", "servfail", cached=8)


@pytest.mark.variants
def test_dnsmasq_answers_from_its_cache_during_an_outage(lab):
    check_outage(lab, "dnsmasq", "silent", cached=8)


def test_a_resolver_that_fails_from_the_start(lab):
    check_outage(lab, "dnsmasq", "servfail", cached=0)


def test_hosts_with_an_address_continue_while_the_resolver_is_down(lab):
    addresses, urls, _ = named_sites(lab, 5)
    upstream = Resolver(lab, addresses)
    crawl = PipedList(lab, *upstream.flags)
    crawl.send(urls[:4])
    assert crawl.read(4) == [200] * 4
    upstream.state = "servfail"
    crawl.send(urls[4:])
    crawl.wait_for(PAUSED)
    # One trial every few seconds would take a quarter of an hour for these.
    crawl.send(f"{url}{n}" for n in range(75) for url in urls[:4])
    assert crawl.read(300) == [404] * 300


def mount_resolv_conf(lab, text):
    path = lab.directory / "resolv.conf"
    path.write_text(text)
    shell(f"mount --bind {path} /etc/resolv.conf")
    lab.callback(shell, "umount /etc/resolv.conf")
    return path


@isolated
def test_a_link_local_server_is_asked(lab):
    addresses, urls, _ = named_sites(lab, 2)
    shell("ip address add fe80::53/64 dev lo nodad")
    Resolver(lab, addresses, address=("fe80::53", 53, 0, socket.if_nametoindex("lo")))
    mount_resolv_conf(lab, "nameserver fe80::53%lo\n")
    crawl = PipedList(lab)
    crawl.send(urls)
    assert crawl.read(2) == [200] * 2


@isolated
def test_use_vc_reaches_a_server_without_udp(lab):
    addresses, urls, _ = named_sites(lab, 2)
    resolver = Resolver(lab, addresses)

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            while length := self.rfile.read(2):
                answer = resolver.respond(self.rfile.read(int.from_bytes(length)))
                self.wfile.write(len(answer).to_bytes(2) + answer)

    server = socketserver.ThreadingTCPServer(("127.0.0.2", 53), Handler)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    lab.callback(server.shutdown)
    mount_resolv_conf(lab, "nameserver 127.0.0.2\noptions use-vc\n")
    crawl = PipedList(lab)
    crawl.send(urls)
    assert crawl.read(2) == [200] * 2


@isolated
def test_a_changed_resolv_conf_is_read(lab):
    addresses, urls, _ = named_sites(lab, 8)
    old, _ = (Resolver(lab, addresses, address=(host, 53)) for host in ("127.0.0.2", "127.0.0.30"))
    path = mount_resolv_conf(lab, "nameserver 127.0.0.2\n")
    crawl = PipedList(lab)
    crawl.send(urls[:4])
    assert crawl.read(4) == [200] * 4
    old.state = "silent"
    path.write_text("nameserver 127.0.0.30\n")
    crawl.send(urls[4:])
    assert crawl.read(4) == [200] * 4

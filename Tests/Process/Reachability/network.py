"""A DNS server and a proxy on loopback that tests can break, and the helpers of the content tests."""

import contextlib
import shutil
import socket
import struct
import subprocess
import threading
import time

import pytest
from Content import sites
from Content.sites import FAST, Reply, Site, read_items, redirect, run
from harness import Lab, Skip, free_port, wait_until

__all__ = [
    "FAST", "Lab", "Reply", "Site", "Skip", "free_port", "read_items", "redirect", "run",
    "sites", "wait_until",
]  # fmt: skip


class Resolver:
    """Knows the names in `addresses`. `state` is up, silent, or servfail for all but the root."""

    def __init__(self, lab, addresses, state="up", address=("127.0.0.1", 0)):
        self.addresses, self.state, self.failing = addresses, state, set()
        family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
        self.socket = socket.socket(family, socket.SOCK_DGRAM)
        self.socket.bind(address)
        self.server = f"{address[0]}:{self.socket.getsockname()[1]}"
        self.flags = ("--set", f"download_config.dns_servers={self.server}")
        threading.Thread(target=self.serve, daemon=True).start()
        lab.callback(self.socket.close)

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                query, peer = self.socket.recvfrom(1500)
                if self.state != "silent":
                    self.socket.sendto(self.respond(query), peer)

    def respond(self, query):
        question = query[12 : query.index(0, 12) + 5]
        name = "".join(chr(byte) if byte > 32 else "." for byte in question[1:-5])
        code = 0 if not name or name in self.addresses else 3
        if name and (self.state == "servfail" or name in self.failing):
            code = 2
        found = code == 0 and question[-3] == 1
        record = struct.pack(">HHHIH", 0xC00C, 1, 1, 300, 4) if found else b""
        record += socket.inet_aton(self.addresses[name]) if found else b""
        return query[:2] + struct.pack(">5H", 0x8180 | code, 1, found, 0, 0) + question + record


class Proxy:
    """tinyproxy, on a port that it keeps through restarts."""

    def __init__(self, lab):
        self.port, self.process, self.config = free_port(), None, lab.directory / "tinyproxy.conf"
        self.config.write_text(f"Port {self.port}\nListen 127.0.0.1\nLogLevel Critical\n")
        self.url = f"http://127.0.0.1:{self.port}"
        lab.callback(self.kill)

    def start(self):
        self.process = subprocess.Popen(["tinyproxy", "-d", "-c", self.config])

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()


class Crawl:
    """A `mocra crawl` in the background, whose standard error can be read while it runs."""

    def __init__(self, lab, *arguments):
        self.path = lab.directory / f"stderr-{time.monotonic_ns()}"
        with self.path.open("w") as errors:
            command = [lab.binary, "crawl", *map(str, arguments)]
            self.process = subprocess.Popen(command, cwd=lab.directory, stderr=errors)
        lab.callback(self.process.wait)
        lab.callback(self.process.kill)

    def wait_for(self, text):
        wait_until(repr(text), lambda: text in self.path.read_text() or self.process.poll() is not None)
        assert text in self.path.read_text(), self.path.read_text()

    def finish(self, code=0):
        assert self.process.wait(120) == code, self.path.read_text()
        return self.path.read_text()


def named_sites(lab, count, pages=None):
    """`count` unrelated names on four servers. Returns their addresses, their URLs and the servers."""
    servers = [Site(lab, pages or {"/": Reply("<title>Home</title>")}, f"127.0.3.{n}") for n in range(1, 5)]
    homes = {f"site{n}.test": servers[n % 4].server_address for n in range(count)}
    urls = [f"http://{name}:{port}/" for name, (_, port) in homes.items()]
    return {name: address for name, (address, _) in homes.items()}, urls, servers


def site_on_port(lab, pages, host, port):
    """A `Site` on a fixed port, such as 80."""
    try:
        return Site(lab, pages, host, port=port)
    except PermissionError:
        raise Skip(f"port {port} needs root") from None


def record_headers(site):
    """Returns a list that gets the path and the headers of each request."""
    seen = []
    site.observers.append(lambda request: seen.append((request.path, request.headers)))
    return seen


def write_list(lab, lines, name="list.txt"):
    (lab.directory / name).write_text("".join(f"{line}\n" for line in lines))
    return name


def rows(lab):
    return read_items(lab.directory / "rows.jsonl")


def shell(commands):
    subprocess.run(["sh", "-ec", commands], check=True)


def firewall(rule, sets=""):
    """Replaces the rules of this test's own network namespace."""
    if not shutil.which("nft"):
        raise Skip("nftables is not installed: run scripts/bootstrap --test")
    chain = f"chain web {{\ntype filter hook input priority 0;\n{rule}\n}}"
    table = f"flush ruleset\ntable ip test {{\n{sets}\n{chain}\n}}\n"
    subprocess.run(["nft", "-f", "-"], input=table, text=True, check=True)


# Runs a test in a process with its own network and mounts.
isolated = pytest.mark.unshare("--net", "--mount")

#!/usr/bin/env python3
"""What a flood of a node's API costs the node's crawl, beside the same flood sent to another process.

usage: compare_saturation.py MOCRA [ROUNDS] [SECONDS]

An nginx has pages without end, which the node crawls as fast as it can. In turn, h2load sends far more
requests a second than `api.rate_limit` to nobody (`none`), to the node's API (`api`), to a second node that
crawls nothing (`twin`: the same work in another process), and to a second nginx (`nginx`: the least that any
server could do with them). A line a turn, and at the end medians, and the ratios of the rounds:

crawl_cpu_s     processor time that the crawl's own threads got: loop, store, RocksDB, sink
server_cpu_s    what the other process took for the flood
twin_mib        memory of the node that is only flooded; node_mib has the crawl's too
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

CLIENTS, RATE = 32, 40
CRAWL = ("mocra-loop", "mocra-store", "mocra-sink", "rocksdb")
KEY = {"Authorization": "Bearer lab-key"}

NGINX = """
daemon off;
master_process off;
pid {folder}/pid-{name};
error_log {folder}/errors-{name};
events {{ worker_connections 2048; }}
http {{
    access_log off;
    client_body_temp_path {folder}; proxy_temp_path {folder}; fastcgi_temp_path {folder};
    uwsgi_temp_path {folder}; scgi_temp_path {folder};
    keepalive_requests 1000000;
    server {{
        listen 127.0.0.1:{port};
        location / {{ default_type text/html; return 200 "<h1>Page</h1>{links}"; }}
    }}
}}
"""

NODE = """
name = "lab"
[node]
data_dir = "{folder}/data"
io_threads = 1
[politeness]
delay_ms = 0
per_host_concurrency = 16
robots = "ignore"
[frontier]
trap_guard = false
[download_config]
address_policy = "any"
[api]
port = {port}
api_key = "lab-key"
[[modules]]
name = "titles"
start = ["http://127.0.0.1:{site}/"]
[[modules.nodes]]
key = "page"
fields = {{ title = "css:h1" }}
follow = ["css:a"]
"""


def free_port():
    import socket

    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


def nginx(folder, name):
    port = free_port()
    links = "".join(f"<a href='{number}/'>x</a>" for number in range(9))
    path = f"{folder}/{name}.conf"
    with open(path, "w", encoding="utf-8") as file:
        file.write(NGINX.format(folder=folder, name=name, port=port, links=links))
    return subprocess.Popen(["nginx", "-p", folder, "-c", path], stderr=subprocess.DEVNULL), port


def wait_for(port, path):
    until = time.monotonic() + 20
    while True:
        try:
            return urllib.request.urlopen(f"http://127.0.0.1:{port}{path}").read()
        except OSError:
            if time.monotonic() > until:
                raise
            time.sleep(0.05)


class Node:
    def __init__(self, program, folder, site):
        self.port = free_port()
        path = f"{folder}/mocra.toml"
        with open(path, "w", encoding="utf-8") as file:
            file.write(NODE.format(folder=folder, port=self.port, site=site))
        self.process = subprocess.Popen([program, "run", path], stderr=open(f"{folder}/log", "wb"))
        wait_for(self.port, "/live")

    def post(self, path, body):
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.port}{path}", json.dumps(body).encode(),
            {**KEY, "Content-Type": "application/json"})
        json.load(urllib.request.urlopen(request))

    def pages(self):
        text = wait_for(self.port, "/metrics").decode()
        return sum(int(count) for count in re.findall(r"^mocra_fetch_requests_total\S* (\d+)", text, re.M))

    def resident_mib(self):
        with open(f"/proc/{self.process.pid}/statm", encoding="utf-8") as file:
            return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") / (1 << 20)


def probe(port, seconds, took):
    connection = http.client.HTTPConnection("127.0.0.1", port)
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        began = time.perf_counter()
        connection.request("GET", "/live")
        connection.getresponse().read()
        took.append(time.perf_counter() - began)
        time.sleep(0.02)


def flood(url, seconds):
    return subprocess.run(
        ["h2load", "--h1", f"--clients={CLIENTS}", f"--rps={RATE}", f"--duration={seconds}",
         "--header=Authorization: Bearer lab-key", url], capture_output=True, text=True, check=True).stdout


def cpu_s(process, prefixes=""):
    """Of the whole process, or of the threads whose names begin so."""
    whole = pathlib.Path(f"/proc/{process.pid}")
    threads = (whole / "task").iterdir() if prefixes else [whole]
    ticks = 0
    for thread in threads:
        # Those of a pool come and go.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            name, rest = (thread / "stat").read_text().split("(", 1)[1].rsplit(")", 1)
            if name.startswith(prefixes):
                ticks += sum(map(int, rest.split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def measure(node, twin, port, server, seconds):
    def counters():
        return time.monotonic(), node.pages(), cpu_s(node.process, CRAWL), cpu_s(server) if server else 0

    took = []
    before = counters()
    watcher = threading.Thread(target=probe, args=(node.port, seconds, took))
    watcher.start()
    output = flood(f"http://127.0.0.1:{port}/runs", seconds) if port else ""
    watcher.join()
    elapsed, pages, crawl_s, server_s = (now - then for now, then in zip(counters(), before))
    refused = re.search(r"(\d+) 4xx", output)
    return {
        "pages_per_s": pages / elapsed,
        "crawl_cpu_s": crawl_s * seconds / elapsed,
        "server_cpu_s": server_s,
        "live_p99_ms": sorted(took)[int(len(took) * 0.99)] * 1_000,
        "refused": int(refused.group(1)) if refused else 0,
        "node_mib": node.resident_mib(),
        "twin_mib": twin.resident_mib(),
    }


def line(figures):
    return " ".join(f"{key}={round(value, 2):g}" for key, value in figures.items())


def report(results):
    for name, rows in results.items():
        print("median", name, line({key: statistics.median(row[key] for row in rows) for key in rows[0]}))
    for key in ("crawl_cpu_s", "pages_per_s"):
        for other in ("twin", "nginx", "none"):
            ratios = sorted(own[key] / row[key] for own, row in zip(results["api"], results[other]))
            median = statistics.median(ratios)
            print(f"{key}, api ÷ {other}: {median:.3f} ({ratios[0]:.3f} to {ratios[-1]:.3f})")


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    rounds = int(sys.argv[2]) if len(sys.argv) > 2 else 9
    seconds = int(sys.argv[3]) if len(sys.argv) > 3 else 8
    with tempfile.TemporaryDirectory() as folder:
        processes = []
        try:
            site, site_port = nginx(folder, "a")
            other, other_port = nginx(folder, "b")
            processes += [site, other]
            wait_for(site_port, "/")
            wait_for(other_port, "/")
            node, twin = (Node(sys.argv[1], tempfile.mkdtemp(dir=folder), site_port) for _ in range(2))
            processes += [node.process, twin.process]
            node.post("/tasks/dispatch", {"module": "titles"})
            # A run that never begins, so that its answers have one as well.
            twin.post("/control/pause", {"scope": "node"})
            twin.post("/tasks/dispatch", {"module": "titles"})
            until = time.monotonic() + 30
            while node.pages() < 2_000:
                if time.monotonic() > until:
                    sys.exit(f"the crawl has come to {node.pages()} pages in 30 s")
                time.sleep(0.2)
            targets = [("none", None, None), ("api", node.port, None), ("twin", twin.port, twin.process),
                       ("nginx", other_port, other)]
            results = {name: [] for name, _, _ in targets}
            for number in range(rounds):
                for name, port, server in targets if number % 2 == 0 else reversed(targets):
                    results[name].append(measure(node, twin, port, server, seconds))
                    print(number + 1, name, line(results[name][-1]), flush=True)
            report(results)
            print(f"{node.pages()} pages, each with nine new URLs")
        finally:
            for process in reversed(processes):
                process.terminate()
                process.wait()


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""When `site.test` and `www.site.test` share an HTTP/2 connection.

usage: shared_connections.py MOCRA
"""

import contextlib
import select
import socket
import socketserver
import subprocess
import threading
import time
from datetime import timedelta

from authority import Certificate
from http2_server import CANCEL, PROTOCOL_ERROR, ScriptedServer
from network import Crawl, Resolver, free_port, main, rows, wait_until, write_list

BARE, WWW = "site.test", "www.site.test"
REFUSAL = "if ($host != $ssl_server_name) { return %d; }"
NGINX = """
daemon off; master_process off; pid nginx.pid; error_log error.log;
events {{}}
http {{
  access_log off;
  log_format short '$connection $ssl_server_name $host $uri $status';
  server {{
    listen 127.0.0.1:{port} ssl {protocol}; listen 127.0.0.2:{port} ssl {protocol};
    ssl_certificate leaf.pem; ssl_certificate_key leaf.pem; ssl_client_certificate root.pem;
    access_log requests.log short;
    {rules}
    location = /robots.txt {{ return 200 "User-agent: *\\nDisallow: /private"; }}
    location = /go {{ return 302 https://{second}:{port}{path}; }}
    location / {{ default_type text/html; return 200 "<title>$host</title>"; }}
  }}
}}
"""


class Tunnel(socketserver.BaseRequestHandler):
    """A CONNECT proxy to which every name means 127.0.0.1."""

    def handle(self):
        port = int(self.request.recv(4096).split()[1].rpartition(b":")[2])
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as server:
            self.request.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            peers = {self.request: server, server: self.request}
            while data := (ready := select.select(peers, [], [])[0][0]).recv(65536):
                peers[ready].sendall(data)


def accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def crawl(lab, *flags, hosts=(BARE, WWW), names=None, address="127.0.0.1", delay=0, code=0, **server):
    """Follows a redirect between `hosts`. Returns its row, and the second host's requests, each as
    (the name that its connection was opened for, path, status)."""
    (first, second), port, root = hosts, free_port(), Certificate("root")
    (lab.directory / "root.pem").write_bytes(root.pem)
    (lab.directory / "leaf.pem").write_bytes(root.leaf(names or list(hosts)).with_key())
    values = {"protocol": "http2", "rules": "", "path": "/", "port": port, "second": second} | server
    (lab.directory / "nginx.conf").write_text(NGINX.format(**values))
    nginx = subprocess.Popen(["nginx", "-p", lab.directory, "-c", "nginx.conf", "-e", "error.log"])
    lab.callback(nginx.wait)
    lab.callback(nginx.kill)
    wait_until("nginx", lambda: accepts(port))
    resolver = Resolver(lab, {first: "127.0.0.1", second: address})
    seeds = write_list(lab, [f"https://{first}:{port}/go"])
    options = f"--list -o rows.jsonl --loops 1 --allow-private --ca-file root.pem --delay {delay}"
    options += " --set download_config.connect_timeout_ms=20000"
    Crawl(lab, "--from", seeds, *options.split(), *resolver.flags, *flags).finish(code)
    nginx.terminate()
    nginx.wait()
    log = [line.split() for line in (lab.directory / "requests.log").read_text().splitlines()]
    [row] = rows(lab)
    return row, [(name, path, int(status)) for _, name, host, path, status in log if host == second]


def check_own_connection(row, requests, host=WWW):
    assert row["status"] == 200, row
    assert requests == [(host, "/robots.txt", 200), (host, "/", 200)], requests


def test_www_uses_the_bare_hosts_connection(lab):
    row, requests = crawl(lab)
    assert (row["status"], row["title"]) == (200, WWW), row
    assert requests == [(BARE, "/robots.txt", 200), (BARE, "/", 200)], requests


def test_the_bare_host_uses_the_connection_of_www(lab):
    row, requests = crawl(lab, hosts=(WWW, BARE), names=["*.site.test", BARE])
    assert (row["status"], row["title"]) == (200, BARE), row
    assert requests == [(WWW, "/robots.txt", 200), (WWW, "/", 200)], requests


def test_a_certificate_without_the_second_name(lab):
    row, requests = crawl(lab, names=[BARE], code=1)
    assert "mismatch" in row["message"] and not requests, (row, requests)


def test_a_wildcard_does_not_cover_the_bare_host(lab):
    row, requests = crawl(lab, hosts=(WWW, BARE), names=["*.site.test"], code=1)
    assert "mismatch" in row["message"] and not requests, (row, requests)


def test_another_address(lab):
    check_own_connection(*crawl(lab, address="127.0.0.2"))


def test_another_subdomain(lab):
    check_own_connection(*crawl(lab, hosts=(BARE, "shop.site.test")), "shop.site.test")


def test_http1(lab):
    check_own_connection(*crawl(lab, protocol=""))


def test_a_server_that_asks_for_a_client_certificate(lab):
    check_own_connection(*crawl(lab, rules="ssl_verify_client optional;"))


def test_a_proxy(lab):
    proxy = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel)
    proxy.daemon_threads = True
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    lab.callback(proxy.shutdown)
    check_own_connection(*crawl(lab, "--proxy", f"http://127.0.0.1:{proxy.server_address[1]}"))


def check_refusal(lab, status, **options):
    row, requests = crawl(lab, rules=REFUSAL % status, **options)
    assert requests[0] == (BARE, "/robots.txt", status), requests
    check_own_connection(row, requests[1:])


def test_421(lab):
    check_refusal(lab, 421)


def test_421_with_a_delay(lab):
    check_refusal(lab, 421, delay=100)


def test_a_reset(lab):
    check_refusal(lab, 444, delay=100)


def test_a_421_is_not_a_missing_robots_txt(lab):
    row, requests = crawl(lab, rules=REFUSAL % 421, path="/private", code=1)
    assert row["error"] == "robots" and requests[-1] == (WWW, "/robots.txt", 200), (row, requests)


def scripted(lab, script, *flags, leaf=Certificate.leaf, code=0, asks_for_certificate=False):
    """Fetches the bare host from a server that follows `script`. Returns the row and the server's log."""
    root = Certificate("root")
    (lab.directory / "root.pem").write_bytes(root.pem)
    server = ScriptedServer(lab, lambda: leaf(root, [BARE, WWW]), script, asks_for_certificate)
    resolver = Resolver(lab, {BARE: "127.0.0.1", WWW: "127.0.0.1"})
    seeds = write_list(lab, [f"https://{BARE}:{server.port}/"])
    options = "--list -o rows.jsonl --loops 1 --allow-private --ca-file root.pem --delay 0 --robots ignore"
    options += " --set download_config.connect_timeout_ms=20000"
    Crawl(lab, "--from", seeds, *options.split(), *resolver.flags, *flags).finish(code)
    [row] = rows(lab)
    return row, server.requests


def to_www(request):
    request.redirect(WWW)


def ok(request):
    request.respond(200)


def check_reset(lab, error):
    script = [to_www, lambda request: request.reset(error), ok]
    row, requests = scripted(lab, script, "--set", "crawler.request_max_retries=0")
    assert row["status"] == 200 and requests == [BARE, BARE, WWW], (row, requests)


def test_a_reset_costs_no_attempt(lab):
    check_reset(lab, CANCEL)


def test_a_protocol_error_leaves_the_host_on_http2(lab):
    check_reset(lab, PROTOCOL_ERROR)


def test_an_ignored_request(lab):
    script = [to_www, lambda _: None, ok]
    row, requests = scripted(lab, script, "--set", "download_config.first_byte_timeout_ms=5000")
    assert row["status"] == 200 and requests == [BARE, BARE, WWW], (row, requests)


def test_a_resumed_session_may_have_a_client_certificate(lab):
    def reconnect(request):
        request.go_away()
        request.redirect(BARE, "/again")

    def after_resumption(request):
        (to_www if request.connection.session_reused else ok)(request)

    row, requests = scripted(lab, [reconnect, after_resumption, ok], asks_for_certificate=True)
    assert row["status"] == 200 and requests == [BARE, BARE, WWW], (row, requests)


def test_an_intermediate_that_expires_while_connected(lab):
    life = timedelta(seconds=5)

    def leaf(root, names):
        return Certificate("brief", root, life=life).leaf(names)

    def late(request):
        time.sleep(life.seconds + 0.1)
        to_www(request)

    row, requests = scripted(lab, [late, ok], leaf=leaf, code=1)
    assert "expired" in row["message"] and WWW in row["url"] and requests == [BARE], (row, requests)


if __name__ == "__main__":
    main([test for name, test in list(globals().items()) if name.startswith("test_")])

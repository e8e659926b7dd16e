"""Connections and proxies that fail while their sites work."""

import json
import os
import socketserver
import ssl
import subprocess
import threading
from pathlib import Path

import pytest
from Reachability.authority import Certificate
from Reachability.http2_server import Request, ScriptedServer
from Reachability.network import FAST, Reply, Resolver, Site, firewall, isolated, rows, run, write_list

BARE, WWW = "site.test", "www.site.test"
# Without retries, one failure that is charged to a site shows in its row.
STRICT = (*FAST, "--list", "-o", "rows.jsonl", "--robots", "ignore", "--set", "crawler.request_max_retries=0")
CONFIGURATION = "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nMinProtocol = TLSv1.3\n"


def succeed(request):
    request.respond(204)


def serve_http2(lab, *script):
    root = Certificate("root")
    (lab.directory / "root.pem").write_bytes(root.pem)
    return ScriptedServer(lab, root.leaf([BARE, WWW]), script)


def crawl_http2(lab, server, paths, *flags, **options):
    resolver = Resolver(lab, {BARE: "127.0.0.1", WWW: "127.0.0.1"})
    urls = write_list(lab, [f"https://{BARE}:{server.port}/{path}" for path in paths])
    flags = (*STRICT, "--loops", "1", "--ca-file", "root.pem", *resolver.flags, *flags)
    run(lab, "crawl", "--from", urls, *flags, **options)
    return [row.get("error") or row["status"] for row in rows(lab)]


def test_the_www_name_gets_its_own_connection(lab):
    """A front end may choose the site by the name in the handshake."""
    server = serve_http2(lab, lambda request: request.redirect(WWW), succeed)
    assert crawl_http2(lab, server, "a") == [204]
    assert [name for name, _ in server.requests] == [BARE, WWW]


def test_a_lost_http2_connection_costs_no_attempt(lab):
    server = serve_http2(lab, succeed, Request.lose_connection, succeed, succeed)
    flags = ("--delay", "10", "--set", "download_config.first_byte_timeout_ms=4000")
    assert crawl_http2(lab, server, "abc", *flags) == [204] * 3
    assert len({port for _, port in server.requests}) == 2


@pytest.mark.variants
def test_a_slow_page_on_a_working_http2_connection_is_a_timeout(lab):
    server = serve_http2(lab, succeed, lambda _: None, succeed)
    flags = ("--set", "download_config.first_byte_timeout_ms=6000")
    assert crawl_http2(lab, server, "abc", *flags) == [204, "timeout_first_byte", 204]
    assert len({port for _, port in server.requests}) == 1


@pytest.mark.variants
@isolated
def test_a_connection_that_a_nat_has_forgotten_costs_no_attempt(lab):
    class Forgetful(Site):
        def verify_request(self, request, client):
            if not self.requests:
                firewall(f'tcp sport {client[1]} @ih,32,16 0x2f62 drop comment "GET /b"')
            return True

    site = Forgetful(lab, {"/a": Reply("a"), "/b": Reply("b")})
    run(lab, "crawl", "--from", write_list(lab, [site.url + "/a", site.url + "/b"]), *STRICT, "--delay", "10")
    assert [row["status"] for row in rows(lab)] == [200, 200]


@pytest.mark.variants
@isolated
def test_a_lost_connection_closes_its_idle_siblings(lab):
    together = threading.Barrier(3)
    ports = []
    open_at_retry = []

    class Forgetful(Site):
        def verify_request(self, request, client):
            if len(ports) == 3:
                sockets = subprocess.check_output(["ss", "-Htn", "state", "established"], text=True)
                local = {int(line.split()[2].split(":")[-1]) for line in sockets.splitlines()}
                open_at_retry.append(local & set(ports))
            ports.append(client[1])
            if len(ports) == 3:
                known = ",".join(map(str, ports))
                firewall(f'tcp sport {{ {known} }} @ih,32,16 0x2f62 drop comment "GET /b"')
            return True

    pages = {f"/a{n}": Reply(f'<a href="/b">{n}</a>') for n in range(3)}
    site = Forgetful(lab, pages | {"/b": Reply("b")})
    site.observers.append(lambda request: request.path in pages and together.wait(60))
    flags = (*FAST, "--robots", "ignore", "--loops", "1", "--concurrency", "3")
    run(lab, "crawl", *(site.url + path for path in pages), *flags)
    assert open_at_retry == [set()]


@pytest.mark.parametrize("damage", [Path.unlink, lambda path: path.write_text("x")], ids=["gone", "invalid"])
def test_a_ca_file_that_cannot_be_reloaded_is_reported_once(lab, damage):
    def answer(request):
        if len(server.requests) == 1:
            damage(lab.directory / "root.pem")
        succeed(request)

    server = serve_http2(lab, *[answer] * 4)
    urls = write_list(lab, [f"https://{BARE}:{server.port}/{path}" for path in "abcd"])
    flags = ("--ca-file", "root.pem", "--resolve", f"{BARE}:*:127.0.0.1", "--loops", "1", "--delay", "1200")
    done = run(lab, "crawl", "--from", urls, *STRICT, *flags, "--set", "download_config.pool_idle_ms=100")
    assert [row["status"] for row in rows(lab)] == [204] * 4
    (warning,) = [line for line in done.stderr.splitlines() if "not reloaded" in line]
    assert "root.pem" in warning


def test_a_stricter_tls_version_in_openssl_cnf_is_obeyed(lab):
    server = serve_http2(lab, succeed, succeed)
    server.context.maximum_version = ssl.TLSVersion.TLSv1_2
    assert crawl_http2(lab, server, "a") == [204]
    (lab.directory / "openssl.cnf").write_text(CONFIGURATION)
    (lab.directory / "rows.jsonl").unlink()
    environment = os.environ | {"OPENSSL_CONF": str(lab.directory / "openssl.cnf")}
    assert crawl_http2(lab, server, "a", "--fresh", env=environment, code=1) == ["tls"]


def test_a_proxy_that_fails_fast_is_avoided_and_named(lab):
    broken = socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler)
    threading.Thread(target=broken.serve_forever, daemon=True).start()
    lab.callback(broken.shutdown)
    urls = [f"http://site{n}.test/" for n in range(60)]
    working = Site(lab, {url: Reply("page") for url in urls})
    bad = f"127.0.0.1:{broken.server_address[1]}"
    flags = ("--proxy", f"http://user:secret@{bad}", "--proxy", working.url, "--json")
    flags += ("--set", "crawler.request_max_retries=1")
    done = run(lab, "crawl", "--from", write_list(lab, urls), *STRICT, *flags)
    assert [row.get("status") for row in rows(lab)] == [200] * 60
    warnings = json.loads(done.stdout)["warnings"]
    assert [(warning["code"], warning["subject"]) for warning in warnings] == [("bad_proxy", f"http://{bad}")]

"""Every command that fetches, the scrape API and MCP behave alike."""

import contextlib
import http.client
import json
import os
import random
import re
import ssl
import subprocess
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

import pytest
from Commands.support import (
    FAST,
    NO_RETRIES,
    Lab,
    Reply,
    Resolver,
    Site,
    lines,
    record_headers,
    redirect,
    run,
    site_on_port,
    sites,
    write,
)

COMMANDS = ("crawl", "scrape", "fetch", "parse", "shell")
SERVERS = ("serve", "mcp")
MODULE = """[[modules]]
name = "page"
start = ["https://example.org/"]
nodes = [{ key = "page", fields = { heading = "css:h1::text" } }]
"""
OWN_FLAGS = {
    "crawl": ["--no-state", "--delay=0", "--depth=0", "--loops=1"],
    "parse": ["--module=module.toml"],
    "serve": ["--port=0", "--set=store.disk_reserve=0", "--set=politeness.delay_ms=0"],
    "mcp": ["--set=politeness.delay_ms=0"],
}
CLEAN = {name: value for name, value in os.environ.items() if not re.search("(?i)_proxy$|^MOCRA_", name)}
Call = Callable[[dict[str, Any]], Any]


@contextlib.contextmanager
def server(lab: Lab, name: str, flags: Sequence[str], environment: dict[str, str] = CLEAN) -> Iterator[Call]:
    """Yields a function that scrapes. It returns the API's response, or the text of the MCP tool."""
    command, pipe = [lab.binary, name, *OWN_FLAGS[name], *flags], subprocess.PIPE
    with subprocess.Popen(
        command, cwd=lab.directory, env=environment, stdin=pipe, stdout=pipe, text=True
    ) as process:

        def rpc(method: str, **params: Any) -> Any:
            message = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
            print(json.dumps(message), file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())["result"]

        def post(body: dict[str, Any]) -> Any:
            with contextlib.closing(http.client.HTTPConnection(url[7:], timeout=300)) as connection:
                headers = {"Authorization": f"Bearer {key}", "Content-Type": "application/json"}
                connection.request("POST", "/v2/scrape", json.dumps(body), headers)
                return json.load(connection.getresponse())

        try:
            if name == "serve":
                url, key = (process.stdout.readline().split()[-1] for _ in range(2))
                yield post
            else:
                rpc("initialize", protocolVersion="2025-06-18")
                yield lambda body: rpc("tools/call", name="scrape", arguments=body)["content"][0]["text"]
        finally:
            process.terminate()


def outputs(
    lab: Lab, name: str, urls: list[str], flags: Sequence[str], environment: dict[str, str]
) -> list[str]:
    """All that a command or a server says about each URL."""
    if name in SERVERS:
        with server(lab, name, flags, environment) as call:
            return [str(call({"url": url})) for url in urls]
    command = [lab.binary, name, *OWN_FLAGS.get(name, []), *flags]
    options = {
        "cwd": lab.directory,
        "env": environment,
        "input": "css:h1::text",
        "text": True,
        "timeout": 300,
    }
    results = [subprocess.run([*command, url], capture_output=True, **options) for url in urls]
    return [done.stdout + done.stderr for done in results]


def tls_site(lab: Lab, pages: dict[str, Reply]) -> Site:
    """A site with a certificate for secure.test, from the authority in ca.pem."""
    request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout site.key -out ca.pem"
    names = ["-subj", "/CN=secure.test", "-addext", "subjectAltName=DNS:secure.test"]
    subprocess.run(["openssl", *request.split(), *names], cwd=lab.directory, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(lab.directory / "ca.pem", lab.directory / "site.key")
    return Site(lab, pages, tls=context)


def own_address() -> str:
    """A loopback address whose ports 80 and 443 no other test uses."""
    return f"127.{random.randint(100, 119)}.{random.randint(0, 255)}.{random.randint(1, 254)}"


@dataclass
class Situation:
    flags: Sequence[str]
    # What the output for each URL must contain.
    expected: dict[str, str]
    # What the header fields of the last request for the page must contain.
    headers: Sequence[str] = ()
    environment: dict[str, str] = field(default_factory=dict)
    names: Sequence[str] = COMMANDS + SERVERS


def test_every_entrance_takes_the_same_options(lab: Lab) -> None:
    write(lab, "module.toml", MODULE)
    page, address = sites.article("bees"), own_address()
    site, secure = site_on_port(lab, {"/": page}, address, 80), tls_site(lab, {"/": page})
    proxy, seen = Site(lab, {"http://proxied.test/": sites.article("proxies")}), record_headers(site)
    resolver = Resolver(lab, {"plain.test": address, "proxied.test": address, "secure.test": "127.0.0.1"})
    secure_url = f"https://secure.test:{secure.port}/"
    local = ("--allow-private", "--dns-server", resolver.server, *NO_RETRIES)
    write(lab, "settings.toml", '[download_config]\naddress_policy = "any"\ncontact = "file.example"\n')
    write(lab, "cookies.txt", "plain.test\tFALSE\t/\tFALSE\t0\tsaved\t2\n")
    variables = {"ADDRESS_POLICY": "any", "CONTACT": "variable.example", "DNS_SERVERS": resolver.server}
    situations = [
        Situation([], {site.url: "blocked"}),
        Situation(
            [*local, "--user-agent=tester/1", "--ca-file=ca.pem"],
            {secure_url: "bees", "plain.test": "bees", "https://plain.test/": "connect"},
            ["tester/1"],
        ),
        Situation(
            NO_RETRIES,
            {"http://plain.test/": "bees", secure_url: "tls"},
            ["variable.example"],
            {f"MOCRA_DOWNLOAD_CONFIG__{name}": value for name, value in variables.items()},
        ),
        Situation(
            ["--config=settings.toml", f"--resolve=given.test:*:{address}"],
            {"http://given.test/": "bees"},
            ["file.example"],
        ),
        Situation([*local, "--proxy", proxy.url], {"http://proxied.test/": "proxies"}),
        Situation(
            [*local, "-H", "X-One: 1", "--header", "X-Two: 2", "--cookie=own=1", "--cookie-file=cookies.txt"],
            {"http://plain.test/": "bees"},
            ["X-One: 1", "X-Two: 2", "own=1", "saved=2"],
            names=COMMANDS,
        ),
    ]
    for situation in situations:
        for name in situation.names:
            seen.clear()
            found = outputs(
                lab, name, list(situation.expected), situation.flags, CLEAN | situation.environment
            )
            for (url, expected), output in zip(situation.expected.items(), found, strict=True):
                assert expected in output, (name, situation.flags, url, output)
            fields = [str(headers) for path, headers in seen if path == "/"]
            assert all(part in fields[-1] for part in situation.headers), (name, situation.flags, fields)
            assert situation.flags or not seen, (name, "a private address was reached")


def test_scrape_the_api_and_mcp_give_the_same_content_and_warnings(lab: Lab) -> None:
    article = sites.article("bees")
    pages = {
        "/article": article,
        "/moved": redirect("/article"),
        "/meta": Reply('<meta http-equiv="refresh" content="0; url=/article"><p>Moved'),
        "/header": Reply("", headers={"Refresh": "0; url=/article"}),
        "/text": Reply("Plain <text>", "text/plain"),
        "/json": Reply('{"a": 1}', "application/json"),
        "/navigation": Reply("<nav><a href=/article>Only a link</a></nav>"),
        "/code": Reply(f"{article.body}<footer><pre>hive --open</pre></footer>"),
        "/shell": Reply("<div id=root>Please enable JavaScript.</div><script src=/app.js></script>"),
    }
    site, warned = Site(lab, pages), set()

    def causes(warning: str) -> str:
        """Each interface words its remedies in its own terms."""
        remedies = "use --whole-page|set onlyMainContent to false|use --render auto|set waitFor"
        return re.sub(remedies, "REMEDY", warning)

    with server(lab, "serve", ["--allow-private"]) as api, server(lab, "mcp", ["--allow-private"]) as tool:
        for path in pages:
            done = run(lab, "scrape", site.url + path, "--allow-private", env=CLEAN)
            document = api({"url": site.url + path})["data"]
            head, text = tool({"url": site.url + path}).split("\n\n", 1)
            assert done.stdout.rstrip() == document["markdown"].rstrip() == text.rstrip() != "", path
            own = "; ".join(line.removeprefix("mocra: warning: ") for line in done.stderr.splitlines())
            told = head.partition("Warning: ")[2]
            assert causes(own) == causes(document.get("warning", "")) == causes(told), (path, own, document)
            assert path not in ("/moved", "/meta", "/header") or "About bees" in text
            warned |= {path} if own else set()
    assert warned == {"/code", "/shell"}, warned


def test_callers_cannot_change_how_the_node_connects(lab: Lab) -> None:
    site, proxy = Site(lab, {"/": sites.article("bees")}), Site(lab, {})
    members = {"allowPrivate": True, "address_policy": "any", "caFile": "ca.pem", "proxy": proxy.url}
    members |= {"set": ["download_config.address_policy=any"], "config": "settings.toml"}
    for name in SERVERS:
        with server(lab, name, []) as call:
            for member, value in members.items():
                assert "bees" not in str(call({"url": site.url, member: value})), (name, member)
    assert not site.requests and not proxy.requests


@pytest.mark.variants
def test_a_bare_domain_falls_back_to_http_without_credentials(lab: Lab) -> None:
    plain, broken = own_address(), own_address()
    pages = {"/": sites.links("/", "/a"), "/a": sites.article("a"), "/listed": sites.article("listed")}
    pages["/sitemap.xml"] = Reply("http://plain.test/listed\n", "text/plain")
    seen, unused = record_headers(site_on_port(lab, pages, plain, 80)), site_on_port(lab, pages, broken, 80)
    site_on_port(lab, {}, broken, 443)
    resolver = Resolver(lab, {"plain.test": plain, "broken.test": broken})
    flags = (*resolver.flags, *NO_RETRIES, "--allow-private")
    secrets = ("--header", "Authorization: Bearer secret", "--cookie", "session=secret")

    def crawled(*arguments: str, code: int = 0) -> list[str]:
        done = run(
            lab, "crawl", *arguments, *FAST[1:], *flags, "--fresh", "--state=state", code=code, env=CLEAN
        )
        return sorted(item["url"] for item in lines(done.stdout) if item.get("status") == 200)

    home = ["http://plain.test/", "http://plain.test/a"]
    assert crawled("plain.test", "broken.test", *secrets) == home
    assert crawled("--from", write(lab, "list.txt", "plain.test\n"), *secrets) == home
    listed = ["http://plain.test/listed", "http://plain.test/sitemap.xml"]
    assert crawled("plain.test", "--sitemap") == home + listed
    assert crawled("https://plain.test/", code=1) == []
    pages["/moved"] = Reply(status=301, headers={"Location": "https://plain.test/moved"})
    done = run(
        lab,
        "crawl",
        "plain.test/moved",
        *FAST[1:],
        *flags,
        "--no-state",
        "--json",
        "-o",
        "m",
        code=1,
        env=CLEAN,
    )
    assert json.loads(done.stdout)["errors"] == {"connect": 1}
    # A list of this length is streamed from its copy.
    long = "http://plain.test/a\n" * 10_001 + "plain.test/listed\n"
    assert crawled("--from", write(lab, "long.txt", long), "--depth=0") == [
        home[1],
        "http://plain.test/listed",
    ]
    module = MODULE.replace('["https://example.org/"]', '[{ from = "list.txt" }]')
    source = ("--module", write(lab, "module.toml", module), "--allow-empty")
    done = run(lab, "crawl", *source, "--no-state", *flags, "--json", "-o", "a")
    assert json.loads(done.stdout)["pages"] == 1, done.stdout
    for command in ("scrape", "fetch"):
        run(lab, command, "plain.test/a", *flags, *secrets, "-H", "X-Session: secret", env=CLEAN)
        run(lab, command, "broken.test/a", *flags, code=1, env=CLEAN)
    with server(lab, "serve", flags) as api:
        assert api({"url": "plain.test/a", "headers": {"X-Session": "secret"}})["success"]
    assert not unused.requests and not any("secret" in str(headers) for _, headers in seen)


def test_scrape_drops_a_urls_credentials(lab: Lab) -> None:
    url = Site(lab, {"/": sites.article("bees")}).url.replace("//", "//user:hidden@")
    done = run(lab, "scrape", url, "--allow-private", env=CLEAN)
    assert "bees" in done.stdout and "not sent" in done.stderr and "hidden" not in done.stdout + done.stderr


def test_one_page_fails_at_once_and_keeps_headers_on_its_origin(lab: Lab) -> None:
    other = Site(lab, {"/": sites.article("other")})
    pages = {"/": redirect(other.url), "/busy": Reply(status=429, headers={"Retry-After": "3000"})}
    site, seen = Site(lab, pages | {"/loop": redirect("/loop")}), record_headers(other)
    site.pages["/robots.txt"] = Reply("User-agent: *\nDisallow: /", "text/plain")
    run(lab, "scrape", site.url, "--allow-private", "-H", "X-Mine: 1", "-H", "Accept-Language: de")
    assert [(headers["X-Mine"], headers["Accept-Language"]) for _, headers in seen] == [(None, "de")]
    resolver = Resolver(lab, {}, "servfail")
    failures = {site.url + "/busy": "status 429", site.url + "/loop": "redirect", "http://lost.test/": "dns"}
    for url, cause in failures.items():
        assert cause in run(lab, "scrape", url, "--allow-private", *resolver.flags, code=1, env=CLEAN).stderr
    assert site.paths.count("/busy") == 1 and "/robots.txt" not in site.paths
    # A node's variables, which are incomplete without its file, concern no such command.
    run(lab, "fetch", other.url, "--allow-private", env=CLEAN | {"MOCRA_RAFT__SHARDS": "4"})
    wrong = CLEAN | {"MOCRA_DOWNLOAD_CONFIG__TIMOUT": "1"}
    assert "TIMOUT" in run(lab, "fetch", other.url, "--allow-private", code=2, env=wrong).stderr
    assert "--from" in run(lab, "crawl", write(lab, "sites.list", other.url), code=2).stderr


def test_short_help_fits_one_screen(lab: Lab) -> None:
    names = re.findall(r"^  ([a-z][a-z-]+)  ", run(lab, "--help").stdout, re.MULTILINE)
    assert set(COMMANDS + SERVERS) < set(names), names
    for words in [[], *([name] for name in names), ["backup", "stream"], ["dlq", "requeue"]]:
        text = run(lab, *words, "-h").stdout
        assert len(text.splitlines()) <= 24 and max(map(len, text.splitlines())) <= 80, text
        assert "…" not in re.sub("=…", "", text), text
        assert words or all(name in text.split() for name in names), text
    assert all(flag in run(lab, "crawl", "-h").stdout for flag in ("--output", "--resume", "crawl --help"))
    assert "as 'Name: value'" in run(lab, "crawl", "-h").stdout
    assert "Did you mean '--output'?" in run(lab, "crawl", "example.test", "--out", "x", code=2).stderr
    assert " --select 'price=css:.price::text'\n" in run(lab, "help", "output").stdout


def test_one_page_may_have_a_long_url(lab: Lab) -> None:
    path = "/signed?token=" + "x" * 3_000
    site = Site(lab, {path: sites.article("bees"), "/": redirect(path)})
    for url in (site.url + path, site.url):
        assert "bees" in run(lab, "scrape", url, "--allow-private", env=CLEAN).stdout

"""`response:` selectors and `--keep-noindex`."""

import json
import os
import ssl
import subprocess

import pytest
from Content.sites import FAST, Lab, Reply, Site, article, crawl, links, read_items, run, warnings
from cryptography import x509
from serving import Server

FACTS = "--select=facts=response:$"
UNKNOWN = dict.fromkeys(["address", "protocol", "tls_version", "certificate"])


@pytest.mark.parametrize("flags", [[], ["--save=files", "--allow-empty"]])
@pytest.mark.parametrize("version", ["1.2", "1.3"])
def test_the_certificate_is_known_on_resumed_sessions_too(lab: Lab, version: str, flags: list[str]) -> None:
    command = (
        "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -out ca.pem -keyout key.pem"
    )
    names = [
        "-utf8",
        "-subj",
        "/O=Bü, Inc\nname evil/CN=site",
        "-addext",
        "subjectAltName=DNS:a.test,IP:127.0.0.1",
    ]
    subprocess.run([*command.split(), *names], cwd=lab.directory, check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(lab.directory / "ca.pem", lab.directory / "key.pem")
    tls.maximum_version = ssl.TLSVersion["TLSv" + version.replace(".", "_")]
    site = Site(lab, {"/": links("/a"), "/a": links("/b"), "/b": links()}, tls=tls, keep_alive=False)
    items, _ = crawl(lab, site, "--ca-file=ca.pem", FACTS, *flags)
    parsed = x509.load_pem_x509_certificate((lab.directory / "ca.pem").read_bytes())
    name = "CN=site,O=Bü\\, Inc\\0Aname evil"
    certificate = {"names": ["a.test", "127.0.0.1"], "subject": name, "issuer": name}
    certificate["not_before"] = f"{parsed.not_valid_before_utc:%FT%TZ}"
    certificate["not_after"] = f"{parsed.not_valid_after_utc:%FT%TZ}"
    expected = {
        "address": "127.0.0.1",
        "protocol": "http/1.1",
        "tls_version": version,
        "certificate": certificate,
    }
    assert len(items) == 3 and tls.session_stats()["hits"] > 0
    for item in items.values():
        assert {name: item["facts"][name] for name in UNKNOWN} == expected


def test_headers_are_joined_and_cookies_masked(lab: Lab) -> None:
    # The server sends each spelling as a field of its own.
    headers = {"Vary": "A", "vary": "B", "Set-Cookie": "id=hush=1; Path=/", "set-cookie": "hush"}
    site = Site(lab, {"/": Reply("<p>", headers=headers)})
    items, _ = crawl(lab, site, FACTS, "--select=first=response:$.headers.vary >> regex:\\w")
    found = items["/"]["facts"]["headers"]
    assert (found["vary"], found["set-cookie"], items["/"]["first"]) == (
        "A, B",
        ["id=***; Path=/", "***"],
        "A",
    )
    assert "hush" not in json.dumps(items) and items["/"]["facts"]["tls_version"] is None


def test_joined_and_quoted_cookies_are_masked(lab: Lab) -> None:
    date = "Expires=Wed, 21 Oct 2026 07:28:00 GMT"
    headers = {"Set-Cookie": f"a=hush; {date}, b=hush; Secure, c=hush; {date}", "set-cookie": 'd="hush;hush"'}
    items, _ = crawl(lab, Site(lab, {"/": Reply("<p>", headers=headers)}), FACTS)
    expected = [f"a=***; {date}, b=***; Secure, c=***; {date}", "d=***;***"]
    assert items["/"]["facts"]["headers"]["set-cookie"] == expected


def test_a_listed_error_has_its_facts(lab: Lab) -> None:
    flags = "--from=-", "--list", *FAST, FACTS, "--select=text=regex:.+"
    site = Site(lab, {"/": links()})
    done = run(lab, "crawl", *flags, input=f"{site.url}/\n{site.url}/gone")
    (row,) = [row for row in map(json.loads, done.stdout.splitlines()) if row["status"] == 404]
    assert row["facts"]["address"] == "127.0.0.1" and "text" not in row


def test_unknown_facts_are_null(lab: Lab) -> None:
    site = Site(lab, {"/": article("bees")})
    crawl(lab, site, "--no-state", FACTS, "--cache=cache", "--cache-ttl=1h", "-o=a.warc")
    cached = crawl(lab, site, "--no-state", FACTS, "--cache=cache", "--cache-ttl=1h")[0]["/"]
    for item in cached, json.loads(run(lab, "replay", "--warc=a.warc", FACTS).stdout):
        assert item["facts"].pop("headers")["content-type"] and item["facts"] == UNKNOWN
    proxy: Server = lab.serve(lambda request: article("proxied"))
    facts = crawl(lab, site, "--no-state", FACTS, "--proxy", proxy.base_url)[0]["/"]["facts"]
    assert (facts["address"], facts["protocol"]) == (None, "http/1.1")


def test_noindex_pages_keep_their_rows_on_request(lab: Lab) -> None:
    pages = {"/": links("/meta", "/header", "/private"), "/private": article("private")}
    pages["/meta"] = article("meta", "<meta name=robots content=noindex,nofollow>", "<a href=/next>next</a>")
    pages["/header"] = Reply("<title>header</title>", headers={"X-Robots-Tag": "noindex"})
    site = Site(lab, pages | {"/robots.txt": Reply("User-agent: *\nDisallow: /private", "text/plain")})
    assert set(crawl(lab, site, "--no-state")[0]) == {"/"}
    assert set(crawl(lab, site, "--no-state", "--keep-noindex")[0]) == {"/", "/meta", "/header"}
    flags = "--from=-", "--list", *FAST, "--keep-noindex", "-o=rows.jsonl", "-o=a.warc"
    run(lab, "crawl", *flags, input=site.url + "/meta")
    (row,) = read_items(lab.directory / "rows.jsonl")
    assert row["title"] == "meta" and "error" not in row and not {"/private", "/next"} & set(site.paths)
    assert json.loads(run(lab, "replay", "--warc=a.warc", "--keep-noindex").stdout)["title"] == "meta"


def test_an_audit_does_not_advise_excluding_noindex_pages(lab: Lab) -> None:
    hidden = "<meta name=robots content=noindex>"
    pages = {f"/index.php?title={n}&action=edit": article(f"page {n}", hidden) for n in range(60)}
    site = Site(lab, pages | {"/": links(*pages)})
    assert "wasted_requests" in warnings(crawl(lab, site, "--no-state")[1])
    assert "wasted_requests" in warnings(crawl(lab, site, "--changes")[1])
    assert "wasted_requests" not in warnings(crawl(lab, site, "--no-state", "--keep-noindex")[1])


def test_a_purpose_refuses_keep_noindex(lab: Lab) -> None:
    site = Site(lab, {"/": links("/a"), "/a": links()})
    (lab.directory / "usage.toml").write_text('[usage]\npurpose = ["search"]\n')
    module = f'[[modules]]\nname = "a"\nstart = ["{site.url}"]\noptions.purpose = ["search"]\n'
    (lab.directory / "a.toml").write_text(module + '[[modules.nodes]]\nkey = "a"\nfields = { a = "css:a" }\n')
    begin = ["crawl", *FAST, "--keep-noindex"]
    for flags in [site.url, "--purpose=ai-train"], [site.url, "--config=usage.toml"], ["--module=a.toml"]:
        assert "--keep-noindex" in run(lab, *begin, *flags, code=2).stderr
    assert not site.paths
    run(lab, *begin, site.url, "--state=state", "--max-pages=1", "-o=a.warc", "-o=a.jsonl", code=4)
    assert "--keep-noindex" in run(lab, "crawl", "--resume=state", "--purpose=search", code=2).stderr
    variables = os.environ | {"MOCRA_USAGE__PURPOSE": "search"}
    assert (
        "--keep-noindex"
        in run(lab, "replay", "--warc=a.warc", "--keep-noindex", code=2, env=variables).stderr
    )

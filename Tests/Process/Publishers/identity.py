"""Web Bot Auth, against an independent verifier."""

import base64
import hashlib
import json
import os
import subprocess
import urllib.request
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from http_message_signatures import (
    HTTPMessageVerifier,
    HTTPSignatureKeyResolver,
    InvalidSignature,
    algorithms,
)
from Publishers.support import (
    FAST,
    RENDER,
    Lab,
    Origin,
    Reply,
    Request,
    archive,
    crawl,
    data,
    links,
    module_file,
    redirect,
    require_browser,
    run,
    site_module,
    start,
    text,
    wait_until,
)

AGENT = "https://bot.example.org"
DIRECTORY = "/.well-known/http-message-signatures-directory"


class Verifier(HTTPSignatureKeyResolver):
    """What a site knows after it has fetched a key directory."""

    def __init__(self, directory: str | bytes) -> None:
        self.keys = {}
        for key in json.loads(directory)["keys"]:
            assert "d" not in key
            members = json.dumps({name: key[name] for name in ("crv", "kty", "x")}, separators=(",", ":"))
            thumbprint = (
                base64.urlsafe_b64encode(hashlib.sha256(members.encode()).digest()).decode().rstrip("=")
            )
            assert key["kid"] == thumbprint
            self.keys[thumbprint] = Ed25519PublicKey.from_public_bytes(
                base64.urlsafe_b64decode(key["x"] + "=")
            )

    def resolve_public_key(self, key_id: str) -> Any:
        return self.keys.get(key_id)

    def verify(self, message: Any, **expected: Any) -> Any:
        verifier = HTTPMessageVerifier(signature_algorithm=algorithms.ED25519, key_resolver=self)
        return verifier.verify(message, **expected)

    def key_of(self, seen: Request, form: str = "dictionary") -> str:
        """Verifies a request, and returns the id of its key."""
        (result,) = self.verify(seen, expect_tag="web-bot-auth")
        agent = '"signature-agent";key="sig1"' if form == "dictionary" else '"signature-agent"'
        assert list(result.covered_components)[:2] == ['"@authority"', agent], result
        assert seen.headers.get_all("Signature-Agent") == [
            f'sig1="{AGENT}"' if form == "dictionary" else f'"{AGENT}"'
        ]
        assert result.parameters["expires"] - result.parameters["created"] == 600
        return result.parameters["keyid"]


def new_identity(lab: Lab) -> tuple[Path, Verifier]:
    done = run(lab, "identity", "new", "bot.json", "--agent", AGENT)
    return lab.directory / "bot.json", Verifier(done.stdout)


def private_keys(file: Path) -> list[bytes]:
    texts = [key["d"] for key in json.loads(file.read_text())["keys"]]
    return [*(each.encode() for each in texts), *(base64.urlsafe_b64decode(each + "=") for each in texts)]


def assert_no_private_key(file: Path, *places: Path) -> None:
    paths = [path for place in places for path in [place, *place.rglob("*")] if path.is_file()]
    assert len(paths) > 3
    for path in paths:
        assert not any(key in path.read_bytes() for key in private_keys(file)), path


@pytest.mark.publishers
def test_every_request_is_signed_for_its_authority(lab: Lab) -> None:
    file, verifier = new_identity(lab)
    assert file.stat().st_mode & 0o777 == 0o600
    other = Origin(lab, {"/rules.txt": text(""), "/far": links()}, "127.0.0.2")
    pages = {"/robots.txt": redirect(f"{other.url}/rules.txt"), "/": links("/near", "/away"), "/a": links()}
    site = Origin(lab, pages | {"/near": redirect("/a"), "/away": redirect(f"{other.url}/far")})
    flags = ("--identity", "bot.json", "--allow-host", "127.0.0.2", "--header", "Signature: sig1=:AAAA:")
    crawl(lab, site, *flags, "--purpose", "ai-train", "-o", "pages.warc.gz", "--state", "state")
    assert {"/robots.txt", "/.well-known/tdmrep.json", "/a"} <= set(site.paths)
    assert {"/rules.txt", "/robots.txt", "/far"} <= set(other.paths)
    for origin in (site, other):
        assert {verifier.key_of(seen) for seen in origin.seen} == set(verifier.keys)
        assert len({seen.headers["Signature"] for seen in origin.seen}) == 1, (
            "one signature serves an authority"
        )
    try:
        verifier.key_of(site.seen[0]._replace(url=other.url + "/"))
        raise AssertionError("a signature is valid for another authority")
    except InvalidSignature:
        pass
    assert b"GET /a " in archive(lab) and b"signature-input" not in archive(lab).lower()
    assert_no_private_key(file, lab.directory / "state", lab.directory / "items.jsonl")


@pytest.mark.slow
@pytest.mark.publishers
def test_string_form_without_reuse_and_resume(lab: Lab) -> None:
    file, verifier = new_identity(lab)
    # As an editor on Windows would save it.
    file.write_text(json.dumps(json.loads(file.read_text()), indent=2), "utf-8-sig", newline="\r\n")
    site = Origin(lab, {"/": links("/a", "/b"), "/a": links(), "/b": links()})
    keys = ("--set=identity.signature_agent=string", "--set=identity.reuse_secs=0")
    crawl(lab, site, "--identity", "bot.json", *keys, "--state", "state", "--max-pages", 1, code=4)
    elsewhere = lab.directory / "state"
    subprocess.run(
        [lab.binary, "crawl", "--resume", ".", "--max-pages=9", "--quiet"], cwd=elsewhere, check=True
    )
    assert {"/a", "/b"} <= set(site.paths)
    assert all(verifier.key_of(seen, "string") for seen in site.seen)
    assert len({seen.headers["Signature"] for seen in site.seen}) == len(site.seen)
    run(lab, "scrape", site.url + "/", "--allow-private", "--whole-page", "--identity", "bot.json")
    assert verifier.key_of(site.seen[-1])


@pytest.mark.publishers
def test_unused_features_add_nothing(lab: Lab) -> None:
    robots = text("User-agent: *\nContent-Usage: train-ai=n\n")
    site = Origin(lab, {"/robots.txt": robots, "/": links()})
    items, _ = crawl(lab, site)
    assert site.paths == ["/robots.txt", "/"] and "_mocra_usage" not in items["/"]
    assert not any(name.lower().startswith("signature") for seen in site.seen for name in seen.headers)


@pytest.mark.slow
@pytest.mark.browser
def test_browser_requests_are_signed(lab: Lab) -> None:
    require_browser()
    _, verifier = new_identity(lab)
    script = "fetch('/moved').then(r => r.json()).then(v => fetch('/post', {method: 'POST', body: v})).then("
    script += "() => document.body.innerHTML += '<h1>Rendered</h1>')"
    other = Origin(lab, {"/app.js": Reply(script, "text/javascript")}, "127.0.0.2")
    page = Reply(f'<body><iframe src="/frame"></iframe><script src="{other.url}/app.js"></script>')
    pages = {"/": redirect("/app"), "/app": page, "/frame": links(), "/moved": redirect("/data")}
    site = Origin(lab, pages | {"/data": data("x"), "/post": data(1)})
    items, _ = crawl(
        lab, site, *RENDER, "--identity=bot.json", "--select=h=css:h1::text", "-o", "pages.warc.gz"
    )
    assert "Rendered" in str(items["/app"]["h"]), items
    assert {"/frame", "/data", "/post"} <= set(site.paths) and "/app.js" in other.paths
    assert all(verifier.key_of(seen) for seen in site.seen + other.seen)
    assert b"GET /data " in archive(lab) and b"signature" not in archive(lab).lower()


@pytest.mark.slow
@pytest.mark.publishers
def test_rotation_reaches_a_running_crawl(lab: Lab) -> None:
    file, first = new_identity(lab)
    file.chmod(0o640)
    both = Verifier(run(lab, "identity", "rotate", "bot.json").stdout)
    old, new = json.loads(run(lab, "identity", "directory", "bot.json").stdout)["keys"]
    assert (
        old["kid"] in first.keys and old["exp"] == new["nbf"] + 3600 and file.stat().st_mode & 0o777 == 0o640
    )
    site = Origin(lab, {f"/{n}": links(f"/{n + 1}") for n in range(2000)})
    flags = ("--delay=200", "--identity=bot.json", "--set=frontier.trap_guard=false", "--quiet")
    start(lab, "crawl", site.url + "/0", *FAST, *flags)
    wait_until("a request", lambda: site.seen)
    assert both.key_of(site.seen[0]) == old["kid"], "an announced key does not sign yet"
    last = Verifier(run(lab, "identity", "rotate", "bot.json", "--now").stdout)
    (key,) = last.keys
    wait_until("the new key", lambda: key in site.seen[-1].headers["Signature-Input"])
    assert last.key_of(site.seen[-1]) == key


@pytest.mark.slow
@pytest.mark.publishers
def test_unusable_identities_are_refused(lab: Lab) -> None:
    file, _ = new_identity(lab)
    site, good = Origin(lab, {"/": links()}), json.loads(file.read_text())
    key = good["keys"][0]
    assert "already exists" in run(lab, "identity", "new", "bot.json", "--agent", AGENT, code=2).stderr
    assert json.loads(file.read_text()) == good
    for agent in ("http://bot.example.org", AGENT + "/keys", "bot.example.org", 'https://a"b.example.org'):
        assert "HTTPS origin" in run(lab, "identity", "new", "other.json", "--agent", agent, code=2).stderr
    for content, cause in [
        (json.dumps(good)[:-9], "not a JSON object"),
        (run(lab, "identity", "directory", "bot.json").stdout, "only public keys"),
        (json.dumps(good | {"keys": [key | {"d": key["d"][4:]}]}), "damaged"),
        (json.dumps(good | {"keys": [key | {"x": key["d"]}]}), "damaged"),
        (json.dumps(good | {"keys": [key | {"exp": 5}]}), "none of its keys is valid"),
    ]:
        (lab.directory / "bad.json").write_text(content)
        message = run(lab, "crawl", site.url, *FAST, "--identity", "bad.json", code=2).stderr
        assert cause in message and key["d"][8:20] not in message, message
    inside = run(lab, "crawl", site.url, *FAST, "--identity", "bot.json", "--state", ".", code=2)
    assert "backups" in inside.stderr and not site.seen, inside.stderr


@pytest.mark.slow
@pytest.mark.publishers
def test_a_static_server_gets_the_directorys_signed_headers(lab: Lab) -> None:
    new_identity(lab)
    body = run(lab, "identity", "directory", "bot.json").stdout.encode()
    lines = run(lab, "identity", "directory", "bot.json", "--headers").stdout.splitlines()
    headers = dict(line.split(": ", 1) for line in lines)
    digest = base64.b64encode(hashlib.sha256(body).digest()).decode()
    assert headers["Content-Digest"] == f"sha-256=:{digest}:"
    request = SimpleNamespace(method="GET", url=AGENT + DIRECTORY, headers={})
    message = SimpleNamespace(status_code=200, headers=headers, request=request)
    assert Verifier(body).verify(message, expect_tag="http-message-signatures-directory", body=body)


@pytest.mark.slow
@pytest.mark.publishers
def test_node_serves_its_directory_and_signs_for_chosen_accounts(lab: Lab) -> None:
    file, _ = new_identity(lab)
    run(lab, "identity", "rotate", "bot.json")
    site = Origin(lab, {"/": Reply("<h1>Title</h1><p>Text")})
    identity = {"file": file, "accounts": ["team-*"]}
    config = {
        "identity": identity,
        "api": {"scrape": True},
        "modules": [site_module("pages", site.url + "/")],
    }
    node = lab.node("n1", config).start()
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(node.api + DIRECTORY) as response:
        body, headers = response.read(), response.headers
    assert headers["Content-Type"] == "application/http-message-signatures-directory+json"
    assert headers["Cache-Control"] == "max-age=3600"
    verifier, request = Verifier(body), SimpleNamespace(method="GET", url=AGENT + DIRECTORY, headers={})
    message = SimpleNamespace(status_code=200, headers=headers, request=request)
    proofs = verifier.verify(message, expect_tag="http-message-signatures-directory", body=body)
    assert {proof.parameters["keyid"] for proof in proofs} == set(verifier.keys) and len(proofs) == 2

    for fields, is_signed in [({}, True), ({"account": "team-a"}, True), ({"account": "guest"}, False)]:
        node.wait_for_run(node.dispatch("pages", **fields))
        assert ("Signature" in site.seen[-1].headers) == is_signed, fields
        assert not is_signed or verifier.key_of(site.seen[-1])
    node.post(
        "/v2/scrape?account=team-b",
        {"url": site.url + "/", "headers": {"Signature-Agent": '"https://x.test"'}},
    )
    assert verifier.key_of(site.seen[-1])
    node.post("/v2/scrape?account=", {"url": site.url + "/"})
    assert "Signature" not in site.seen[-1].headers, "an empty account is the key's own"
    for setting in ({"identity.accounts": "*"}, {"identity.file": "other.json"}):
        refused = node.request("PUT", "/config/accounts/guest", {"settings": setting})
        assert refused.status == 400 and "node-wide" in str(refused.body), refused

    node.cli(
        "diagnostics", "export", lab.directory / "report.tar.zst", "--config", node.directory / "mocra.toml"
    )
    lab.mocra("backup", "snapshot", "--data-dir", node.data, "--output", lab.directory / "backup.tar.zst")
    for name in ("report", "backup"):
        subprocess.run(["zstd", "-dq", lab.directory / f"{name}.tar.zst"], check=True)
    assert_no_private_key(file, node.directory, lab.directory / "report.tar", lab.directory / "backup.tar")
    node.stop()
    node.configure({"identity": {"file": file.rename(node.data / "bot.json")}})
    assert "backups" in lab.mocra("config", "check", node.write_config(), check=False).stderr


@pytest.mark.slow
@pytest.mark.publishers
def test_the_environment_chooses_the_identity(lab: Lab) -> None:
    file, verifier = new_identity(lab)
    site = Origin(lab, {"/": Reply("<h1>Title</h1><p>Text")})
    environment = os.environ | {"MOCRA_IDENTITY__FILE": str(file)}
    module = module_file(lab, site_module("pages", site.url + "/"))
    for command in (["scrape", "--whole-page"], ["parse", module]):
        run(lab, *command, site.url + "/", "--allow-private", env=environment)
        assert verifier.key_of(site.seen[-1])
    serve = [lab.binary, "serve", "--port=0", "--allow-private", "--set=store.disk_reserve=0"]
    process = lab.enter_context(
        subprocess.Popen(serve, cwd=lab.directory, env=environment, stdout=subprocess.PIPE, text=True)
    )
    lab.callback(process.kill)
    url, key = (process.stdout.readline().split()[-1] for _ in range(2))
    site.seen.clear()
    headers = {"Authorization": f"Bearer {key}", "Content-Type": "application/json"}
    request = urllib.request.Request(url + "/v2/scrape", json.dumps({"url": site.url}).encode(), headers)
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()
    assert verifier.key_of(site.seen[-1])


@pytest.mark.slow
@pytest.mark.publishers
def test_a_modules_file_cannot_choose_the_identity(lab: Lab) -> None:
    _, verifier = new_identity(lab)
    site = Origin(lab, {"/": Reply("<h1>Title</h1>")})
    module = module_file(lab, site_module("pages", site.url + "/"))
    with open(lab.directory / "module.toml", "a") as file:
        file.write('identity = { file = "bot.json" }\n')
    for command in (["crawl", *FAST], ["parse", site.url, "--allow-private"]):
        assert "cannot choose the identity" in run(lab, *command, module, code=2).stderr and not site.seen
    run(lab, "crawl", "--config=module.toml", *FAST)
    assert verifier.key_of(site.seen[-1])


@pytest.mark.slow
@pytest.mark.publishers
def test_the_response_cache_stores_no_signature(lab: Lab) -> None:
    new_identity(lab)
    site = Origin(lab, {"/": Reply("<p>Text", headers={"Vary": "Signature", "Cache-Control": "max-age=600"})})
    crawl(lab, site, "--identity=bot.json", "--cache=cache")
    stored = b"".join(path.read_bytes() for path in (lab.directory / "cache").rglob("*") if path.is_file())
    assert b"max-age=600" in stored and site.seen[-1].headers["Signature"][8:40].encode() not in stored

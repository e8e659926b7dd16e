"""Signed downloads from a store that fails at random, over HTTP, TLS and HTTP/2."""

import hashlib
import random
import shutil
import socket
import ssl
import subprocess

import pytest
from Content.sites import FAST, Lab, Reply, Request, Skip, read_items, redirect, wait_until
from harness import free_port

FILES = 12
ERROR_PAGE = b"<html><title>502 Bad Gateway</title>" + b"<p>The storage is unavailable.</p>" * 60


class File:
    """A fair file never fails twice in a row, and never changes."""

    def __init__(self, seed: int, is_fair: bool) -> None:
        self.dice, self.is_fair = random.Random(seed), is_fair
        self.versions = [self.dice.randbytes(self.dice.randint(100_000, 600_000))]
        self.signatures, self.uses_left, self.starts, self.error_pages, self.has_failed = 0, 0, 0, 0, False

    def sign(self) -> int:
        self.signatures += 1
        self.uses_left = self.dice.randint(2 if self.is_fair else 1, 3)
        return self.signatures

    def respond(self, request: Request) -> Reply:
        self.uses_left -= 1
        if self.uses_left < 0 or not request.path.endswith(f"?{self.signatures}"):
            return Reply("Request has expired", status=403)
        start = int((request.headers["Range"] or "bytes=0-")[6:-1])
        fault = self.next_fault()
        if fault == "change":
            self.versions.append(self.dice.randbytes(len(self.versions[0])))
        data, headers = self.versions[-1], {"ETag": f'"{len(self.versions)}"'}
        is_range = request.headers["If-Range"] == headers["ETag"]
        self.starts += not is_range
        body = data[start : start + self.dice.choice([150_000, len(data)])] if is_range else data
        if is_range:
            headers["Content-Range"] = f"bytes {start}-{start + len(body) - 1}/{len(data)}"
        sent = body
        if fault in ("break", "error page") and len(body) > 4_000:
            cut = self.dice.choice([len(body) - 500, self.dice.randrange(2_100, len(body))])
            # Nothing can tell a first response that an error page fills from a sound one.
            sent = (body[:cut] + ERROR_PAGE * (fault == "error page"))[: len(body) - (not is_range)]
        return Reply(sent, "application/octet-stream", 206 if is_range else 200, headers, len(body))

    def next_fault(self) -> str | None:
        fault = self.dice.choice(["break", "break", "error page", None, None if self.is_fair else "change"])
        if self.is_fair and (self.has_failed or (fault == "error page" and self.error_pages == 2)):
            fault = None
        self.error_pages += fault == "error page"
        self.has_failed = fault is not None
        return fault


def certificate(lab: Lab) -> ssl.SSLContext:
    command = (
        "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -out ca.pem -keyout key.pem"
    )
    names = ["-subj", "/CN=store", "-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run([*command.split(), *names], cwd=lab.directory, check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(lab.directory / "ca.pem", lab.directory / "key.pem")
    return tls


def behind_nginx(lab: Lab, origin: str) -> str:
    """The URL of an HTTP/2 proxy, which resets a stream whose origin breaks. It logs each protocol."""
    nginx, port = shutil.which("nginx") or shutil.which("/usr/sbin/nginx"), free_port()
    if not nginx:
        raise Skip("nginx is not installed: run scripts/bootstrap --test")
    (lab.directory / "nginx.conf").write_text(
        "daemon off; master_process off; pid nginx.pid; events {} http { log_format plain $server_protocol;"
        + "".join(
            f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        )
        + f"access_log protocols plain; server {{ listen 127.0.0.1:{port} ssl http2; ssl_certificate ca.pem;"
        + f"ssl_certificate_key key.pem; location / {{ proxy_pass {origin}; proxy_buffering off; }} }} }}"
    )
    server = subprocess.Popen([nginx, "-p", lab.directory, "-c", "nginx.conf", "-e", "errors"])
    lab.callback(server.wait)
    lab.callback(server.kill)

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait_until("nginx", is_listening)
    return f"https://127.0.0.1:{port}"


@pytest.mark.reachability
@pytest.mark.parametrize("protocol", ["http", "tls", "http2"])
def test_each_download_is_right_or_has_an_error(lab: Lab, protocol: str) -> None:
    count, tls = FILES * (10 if lab.options.full else 1), certificate(lab)
    files = [File(random.Random(f"{protocol} {n}").getrandbits(32), is_fair=n % 3 > 0) for n in range(count)]

    def number(request: Request) -> int:
        return int(request.path[1:].partition("?")[0])

    store = lab.serve(lambda r: files[number(r)].respond(r), tls=tls if protocol == "tls" else None).base_url
    if protocol == "http2":
        store = behind_nginx(lab, store)
    site = lab.serve(lambda r: redirect(f"{store}/{number(r)}?{files[number(r)].sign()}"), "127.0.3.1")
    (lab.directory / "list.txt").write_text("".join(f"{site.base_url}/{n}\n" for n in range(count)))
    flags = ["--robots=ignore", "--ca-file=ca.pem", "--concurrency=8", "--save=files", "-o", "rows.jsonl"]
    command = [lab.binary, "crawl", "--from=list.txt", "--list", *FAST, *flags]
    subprocess.run(command, cwd=lab.directory, timeout=600, check=False)

    rows = {row["input"]: row for row in read_items(lab.directory / "rows.jsonl")}
    for index, file in enumerate(files):
        row = rows[f"{site.base_url}/{index}"]
        if "error" in row and not file.is_fair:
            assert "path" not in row
            continue
        data = (lab.directory / "files" / row["path"]).read_bytes()
        assert data in file.versions and hashlib.sha256(data).hexdigest() == row["sha256"], row
        # nginx may drop what it has buffered when it resets a stream, and with it the file's first bytes.
        assert file.starts == 1 or not file.is_fair or protocol == "http2", row
    assert max(file.signatures for file in files) > 1
    if protocol == "http2":
        assert set((lab.directory / "protocols").read_text().split()) == {"HTTP/2.0"}

"""S3 servers on loopback: moto, MinIO, and a gateway that checks signatures and injects faults.

The gateway also stands in for STS and for the container and instance metadata services.
"""

import atexit
import contextlib
import functools
import hashlib
import http.client
import http.server
import importlib.util
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, quote, unquote, urlsplit

from harness import Lab, Skip, free_port, wait_until

ACCESS_KEY, SECRET_KEY = "mocra-test", "hush/hush+0123456789abcdef"
# Longer than an HMAC block.
ROLE_SECRET = "hush-" * 16


def require(*modules: str) -> None:
    for module in modules:
        if not importlib.util.find_spec(module):
            raise Skip(f"{module} is not installed for {sys.executable}: run scripts/bootstrap --test")


def environment(endpoint: str) -> dict[str, str]:
    """Variables that override the user's own AWS settings, and point every service at `endpoint`."""
    cleared = {name: "" for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")}
    return cleared | {
        "AWS_ENDPOINT_URL": endpoint,
        "AWS_EC2_METADATA_SERVICE_ENDPOINT": endpoint,
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_ACCESS_KEY_ID": ACCESS_KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
    }


def responds(port: int, path: str) -> bool:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=5)) as connection:
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", path)
            return connection.getresponse().status == 200
    return False


class Store:
    """A server, as the tests see it through boto3."""

    def __init__(self) -> None:
        require("boto3")
        self.port = free_port()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.process: subprocess.Popen[bytes] | None = None

    @functools.cached_property
    def client(self) -> Any:
        import boto3
        import botocore.config

        keys = {"aws_access_key_id": ACCESS_KEY, "aws_secret_access_key": SECRET_KEY}
        config = botocore.config.Config(proxies={}, defaults_mode="legacy")
        return boto3.client("s3", "us-east-1", endpoint_url=self.endpoint, config=config, **keys)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def bucket(self) -> str:
        name = "b" + os.urandom(6).hex()
        self.client.create_bucket(Bucket=name)
        return name

    def keys(self, bucket: str, prefix: str = "", partial: bool = False) -> list[str]:
        """Either the partial manifests, or all other keys."""
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
        keys = sorted(entry["Key"] for page in pages for entry in page.get("Contents", []))
        return [key for key in keys if key.endswith(".manifest.partial.json") == partial]

    def get(self, bucket: str, key: str) -> bytes:
        return self.client.get_object(Bucket=bucket, Key=key)["Body"].read()

    def parts(self, bucket: str, prefix: str = "") -> tuple[dict[str, Any], dict[str, bytes]]:
        """The one manifest below a prefix, checked against the bucket, and the content of its parts."""
        keys = self.keys(bucket, prefix)
        manifests = [key for key in keys if key.endswith(".manifest.json")]
        assert len(manifests) == 1, keys
        manifest = json.loads(self.get(bucket, manifests[0]))
        parts = {key: self.get(bucket, key) for key in keys if not key.endswith((".manifest.json", ".cdxj"))}
        found = [(key, len(data), hashlib.sha256(data).hexdigest()) for key, data in parts.items()]
        assert found == [(part["key"], part["bytes"], part["sha256"]) for part in manifest["parts"]], manifest
        for total in ("items", "bytes"):
            assert manifest[total] == sum(part[total] for part in manifest["parts"]), manifest
        return manifest, parts

    def items(self, bucket: str, prefix: str = "") -> list[dict[str, Any]]:
        """The items of a completed run in plain JSON Lines."""
        manifest, parts = self.parts(bucket, prefix)
        assert [part["items"] for part in manifest["parts"]] == [data.count(b"\n") for data in parts.values()]
        return [json.loads(line) for data in parts.values() for line in data.split(b"\n")[:-1]]


@functools.cache
def moto() -> Store:
    """One server for the whole process, because it starts slowly."""
    require("moto", "flask", "flask_cors")
    store = Store()
    command = [sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(store.port)]
    # Short pages exercise the continuation of listings.
    variables = os.environ | {"MOTO_S3_DEFAULT_MAX_KEYS": "7"}
    store.process = subprocess.Popen(
        command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=variables
    )
    atexit.register(store.kill)
    wait_until("moto", lambda: responds(store.port, "/"), timeout=180)
    return store


class MinIO(Store):
    def __init__(self, lab: Lab) -> None:
        super().__init__()
        own = Path(__file__).resolve().parents[3] / ".build/minio/bin"
        program = shutil.which("minio") or shutil.which("minio", path=own)
        if not program:
            raise Skip("minio is neither in PATH nor in .build/minio/bin: install conda-forge's minio-server")
        self.program, self.directory = program, lab.directory / "minio"
        self.directory.mkdir()
        lab.callback(self.kill)
        self.start()

    def start(self) -> None:
        variables = {
            "MINIO_ROOT_USER": ACCESS_KEY,
            "MINIO_ROOT_PASSWORD": SECRET_KEY,
            "MINIO_UPDATE": "off",
            "MINIO_BROWSER": "off",
            "HOME": str(self.directory),
            "PATH": os.environ["PATH"],
        }
        command = [
            self.program,
            "server",
            "--address",
            f"127.0.0.1:{self.port}",
            str(self.directory / "data"),
        ]
        with open(self.directory / "log", "ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=variables)
        wait_until("MinIO", lambda: responds(self.port, "/minio/health/cluster"), timeout=120)


class Call(NamedTuple):
    method: str
    # In path style, with the query.
    target: str
    headers: Any
    body: bytes


Reply = tuple[int, dict[str, str], bytes]


def error(status: int, code: str, message: str = "refused", extra: str = "") -> Reply:
    return status, {}, f"<Error><Code>{code}</Code><Message>{message}</Message>{extra}</Error>".encode()


def botocore_signature(method: str, target: str, headers: Any, secret: str) -> str:
    """Signs a request again, from its decoded key and parameters."""
    from botocore.auth import S3SigV4Auth
    from botocore.awsrequest import AWSRequest
    from botocore.credentials import Credentials

    key, _, region, service = headers["Authorization"].split("Credential=")[1].split("/")[:4]
    names = re.findall("SignedHeaders=([^,]*)", headers["Authorization"])[0].split(";")
    assert {"host", *(name.lower() for name in headers if name.lower().startswith("x-amz-"))} <= set(names)
    url = urlsplit(target)
    request = AWSRequest(
        method,
        f"http://{headers['Host']}{quote(unquote(url.path), safe='/~')}",
        {name: headers[name] for name in names},
        params=dict(parse_qsl(url.query, keep_blank_values=True)),
    )
    request.context["timestamp"] = headers["x-amz-date"]
    signer = S3SigV4Auth(Credentials(key, secret), service, region)
    return signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Any

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            super().handle()

    def respond(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        gateway = self.server.gateway
        if self.command == "PUT" and gateway.stalls:
            gateway.stalls.pop().wait()
        body = (
            self.read_slowly(length, gateway.upload_rate) if gateway.upload_rate else self.rfile.read(length)
        )
        is_live = len(body) == length and gateway.server is self.server
        reply = gateway.serve(Call(self.command, self.path, self.headers, body)) if is_live else None
        if not reply:
            self.close_connection = True
            return
        status, headers, body = reply
        spaces = 4 * gateway.completion_seconds if self.command == "POST" and "uploadId" in self.path else 0
        if spaces:
            headers["content-length"] = str(spaces + len(body))
        self.send_response_only(status)
        for name, value in ({"content-length": str(len(body))} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        for _ in range(spaces):
            self.wfile.write(b" ")
            time.sleep(0.25)
        self.wfile.write(body)

    def read_slowly(self, length: int, rate: int) -> bytes:
        body = b""
        while piece := self.rfile.read(min(1 << 16, length - len(body))):
            body += piece
            time.sleep(len(piece) / rate)
        return body

    do_GET = do_PUT = do_POST = do_HEAD = do_DELETE = respond  # noqa: N815

    def log_message(self, *_: Any) -> None:
        pass


class Gateway:
    """Forwards correctly signed requests to moto, which does not check signatures itself."""

    def __init__(self, lab: Lab, tls: ssl.SSLContext | None = None) -> None:
        self.store, self.port, self.tls = moto(), free_port(), tls
        self.endpoint = f"{'https' if tls else 'http'}://localhost:{self.port}"
        self.region = "us-east-1"
        # By access key: the secret, the session token and the expiry.
        self.keys: dict[str, tuple[str, str | None, float]] = {ACCESS_KEY: (SECRET_KEY, None, float("inf"))}
        # Seconds for which issued credentials are valid.
        self.lifetime = 3600
        # The web identity token and the container's token.
        self.token = "hush-token"
        self.log: list[Call] = []
        self.refusals: list[str] = []
        # Replaces `forward`. None drops the connection.
        self.fault: Callable[[Call], Reply | None] | None = None
        # Each makes one PUT wait before its body is read.
        self.stalls: list[threading.Event] = []
        # Bytes per second at which a request's body is read. 0 means no limit.
        self.upload_rate = 0
        # How long the response that completes a multipart upload sends white space.
        self.completion_seconds = 0
        self.server: Any = None
        lab.callback(self.kill)
        self.start()

    def start(self) -> None:
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        self.server.gateway = self
        self.server.socket.listen(128)
        if self.tls:
            self.server.socket = self.tls.wrap_socket(self.server.socket, True, False)
        threading.Thread(target=self.server.serve_forever, args=[0.05], daemon=True).start()

    def kill(self) -> None:
        if server := self.server:
            self.server = None
            server.shutdown()
            server.socket.shutdown(socket.SHUT_RDWR)
            server.socket.close()

    def serve(self, call: Call) -> Reply | None:
        self.log.append(call)
        if call.target.startswith(("/latest/", "/container")) or call.body.startswith(b"Action="):
            return self.issue(call)
        if refusal := self.check(call):
            self.refusals.append(refusal[2].decode())
            return refusal
        if bucket := re.match(r"(\w+)\.localhost", call.headers["Host"]):
            call = call._replace(target=f"/{bucket[1]}{call.target}")
        return (self.fault or self.forward)(call)

    def check(self, call: Call) -> Reply | None:
        key, _, region = call.headers["Authorization"].split("Credential=")[1].split("/")[:3]
        if key not in self.keys:
            return error(403, "InvalidAccessKeyId")
        secret, token, expiry = self.keys[key]
        if region != self.region:
            return error(400, "AuthorizationHeaderMalformed", extra=f"<Region>{self.region}</Region>")
        if token != call.headers["x-amz-security-token"] or time.time() > expiry:
            return error(400, "ExpiredToken", f"{call.headers['x-amz-security-token']} has expired.")
        if call.headers["x-amz-content-sha256"] != hashlib.sha256(call.body).hexdigest():
            return error(400, "XAmzContentSHA256Mismatch")
        signature = botocore_signature(call.method, call.target, call.headers, secret)
        is_signed = call.headers["Authorization"].endswith(f"Signature={signature}")
        return None if is_signed else error(403, "SignatureDoesNotMatch")

    def forward(self, call: Call) -> Reply:
        headers = {
            name: value for name, value in call.headers.items() if name.lower() not in ("host", "expect")
        }
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.store.port)) as connection:
            connection.request(call.method, call.target, call.body, headers)
            response = connection.getresponse()
            fields = {name.lower(): value for name, value in response.getheaders()}
            kept = {name: fields[name] for name in fields.keys() - {"connection", "transfer-encoding"}}
            return response.status, kept, response.read()

    def issue(self, call: Call) -> Reply:
        """Issues temporary credentials whose access key names their source."""
        form = dict(parse_qsl(call.body.decode()))
        roles = "/latest/meta-data/iam/security-credentials/"
        if (call.method, call.target) == ("PUT", "/latest/api/token"):
            return 200, {}, b"hush-session"
        if call.target.startswith(roles):
            source, is_allowed = "instance", call.headers["x-aws-ec2-metadata-token"] == "hush-session"
            if call.target != roles + "crawler":
                return 200, {}, b"crawler"
        elif form.get("Action") == "AssumeRoleWithWebIdentity":
            source, is_allowed = "web", form["WebIdentityToken"] == self.token
        elif form:
            source, is_allowed = "role", "/sts/" in call.headers["Authorization"] and not self.check(call)
        else:
            source, is_allowed = "container", call.headers["Authorization"] == self.token
        if not is_allowed:
            return error(403, "AccessDenied", form.get("WebIdentityToken", "refused"))
        key, expiry = f"{source}-{len(self.keys)}", int(time.time()) + self.lifetime
        self.keys[key] = (ROLE_SECRET, f"hush/{key}+==", expiry)
        fields = {
            "AccessKeyId": key,
            "SecretAccessKey": ROLE_SECRET,
            "SessionToken" if form else "Token": self.keys[key][1],
            "Expiration": datetime.fromtimestamp(expiry, UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        }
        text = "".join(f"<{name}>{value}</{name}>" for name, value in fields.items())
        return 200, {}, (f"<Credentials>{text}</Credentials>" if form else json.dumps(fields)).encode()

    def signers(self) -> set[str]:
        """The access keys that have signed uploads."""
        values = [call.headers["Authorization"] or "" for call in self.log if call.method == "PUT"]
        return {key for value in values for key in re.findall("Credential=([^/]*)", value)}

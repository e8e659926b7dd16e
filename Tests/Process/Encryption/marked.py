"""What the encryption and backup tests share: a site full of markers, keys, and a search for plain text."""

import contextlib
import io
import json
import os
import re
import subprocess
import tarfile
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness import Config, Lab, Node, merged, wait_until
from Sinks.s3_servers import MinIO, environment, moto, responds
from web import Web

__all__ = [
    "Config",
    "Lab",
    "MinIO",
    "Node",
    "environment",
    "merged",
    "moto",
    "responds",
    "wait_until",
]

# Random, so that the first occurrence in a compressed block stays literal.
URL_MARK, COOKIE_MARK, ITEM_MARK = "q7Zk2vXw9Jd4Lp0u", "Hn5Tb8yRc1Mf6GsE", "aW3oK0xVe9iNz7Yl"
MARKS = {URL_MARK, COOKIE_MARK, ITEM_MARK}
# The exit codes for wrong usage and for storage errors.
USAGE, STORAGE = 2, 5
# Files that hold only hashes, counters, a random id or a wrapped key.
UNENCRYPTED = re.compile(r"/(mocra-key\.json|directory-id|lock|leases(/.*)?|LOG(\.old\.\d+)?|batches-\d+)$")
MAGICS = (b"\x89mocraF1", b"\x89mocraS1")


class MarkedWeb(Web):
    """Has a marker in every URL, cookie and heading."""

    def url(self, host: int = 0, page: int = 0) -> str:
        return f"{super().url(host, page)}?{URL_MARK}"

    def response(self, host: int, page: int) -> bytes:
        body = super().response(host, page).partition(b"\r\n\r\n")[2]
        body = body.replace(b"<h1>", f"<title>{ITEM_MARK}</title><h1>{ITEM_MARK} ".encode())
        head = f"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nSet-Cookie: id={COOKIE_MARK}; Max-Age=3600\r\n"
        return f'{head}ETag: "1"\r\nContent-Length: {len(body)}\r\n\r\n'.encode() + body

    def config(self) -> Config:
        return {"modules": [self.module()], "download_config": {"enable_session": True}}

    def crawl(self, state: Path | None, *flags: Any) -> list[Any]:
        """The arguments of a crawl of all hosts."""
        place = ["--state", state] if state else ["--no-state"]
        hosts = [part for address in self.addresses for part in ("--allow-host", address)]
        polite = [
            "--allow-private",
            "--delay",
            "0",
            "--robots",
            "ignore",
            "--disk-reserve",
            "0",
            "--loops",
            "1",
        ]
        return ["crawl", self.url(), *place, *hosts, *polite, *flags]


def new_key(lab: Lab, name: str = "key") -> Config:
    """The section [encryption] for a new local key."""
    path = lab.directory / name
    path.write_bytes(os.urandom(32))
    return {"enabled": True, "kms_provider": "local", "kms_key_id": str(path)}


def variables(section: Config | None) -> dict[str, str]:
    """[encryption] as environment variables."""
    return {
        f"MOCRA_ENCRYPTION__{key.upper()}": "true" if value is True else str(value)
        for key, value in (section or {}).items()
    }


def temporary(lab: Lab) -> Path:
    path = lab.directory / "tmp"
    path.mkdir(exist_ok=True)
    return path


def start(lab: Lab, *arguments: Any, env: dict[str, str] | None = None) -> subprocess.Popen[bytes]:
    """Starts a command. AWS clients get a closed loopback port unless `env` names a server."""
    process = subprocess.Popen(
        [lab.binary, *map(str, arguments)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        cwd=lab.directory,
        env=os.environ | environment("http://127.0.0.1:1") | {"TMPDIR": str(temporary(lab))} | (env or {}),
    )
    lab.callback(process.kill)
    return process


def run(lab: Lab, *arguments: Any, env: dict[str, str] | None = None, code: int = 0) -> tuple[bytes, str]:
    """Runs a command that must end with `code`, and returns its output and its messages."""
    process = start(lab, *arguments, env=env)
    output, errors = process.communicate(timeout=300)
    assert process.returncode == code, (
        f"{arguments}: exit code {process.returncode}: {errors.decode()}{output[:500]!r}"
    )
    return output, errors.decode()


def refused(
    lab: Lab, text: str, *arguments: Any, env: dict[str, str] | None = None, code: int = STORAGE
) -> None:
    output, errors = run(lab, *arguments, env=env, code=code)
    assert text in errors + output.decode(errors="replace"), f"{arguments}: {errors}{output[:500]!r}"


def refused_node(node: Node, text: str) -> None:
    """The node exits with a storage error, and changes no file."""
    before, offset = contents(node.data), len(node.log)
    assert node.start(wait=False).wait_exit() == STORAGE, node.log[offset:]
    assert text in node.log[offset:], node.log[offset:]
    assert contents(node.data) == before


def contents(directory: Path) -> dict[Path, bytes]:
    """All files. A running node may remove one meanwhile."""
    found = {}
    for folder, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                found[Path(folder, name)] = Path(folder, name).read_bytes()
    return found


def unpacked(data: bytes) -> Iterator[bytes]:
    """The data, and whatever decompresses from any zstd or gzip header in it."""
    yield data
    for match in re.finditer(rb"\x28\xb5\x2f\xfd|\x1f\x8b\x08", data):
        if match[0][0] == 0x28:
            yield subprocess.run(["zstd", "-dcq"], input=data[match.start() :], capture_output=True).stdout
        else:
            with contextlib.suppress(zlib.error):
                yield zlib.decompressobj(31).decompress(data[match.start() :])


def marks_in(*places: Path | bytes) -> set[str]:
    """The markers in these directories, files and byte strings."""
    blobs: list[bytes] = []
    for place in places:
        if isinstance(place, bytes):
            blobs.append(place)
        else:
            blobs += contents(place).values() if place.is_dir() else [place.read_bytes()]
    return {mark for blob in blobs for data in unpacked(blob) for mark in MARKS if mark.encode() in data}


def check_encrypted(*directories: Path) -> None:
    """No marker is found, and every file with content has the header of an encrypted one."""
    for directory in directories:
        files = {path: data for path, data in contents(directory).items() if data}
        plain = [
            p for p, data in files.items() if not data.startswith(MAGICS) and not UNENCRYPTED.search(str(p))
        ]
        assert not plain, plain
        assert not marks_in(*files.values()), directory


def items(lab: Lab, path: Path, env: dict[str, str] | None = None) -> list[str]:
    """The sorted URLs in an item file, which may be encrypted."""
    data = path.read_bytes()
    if data.startswith(MAGICS):
        data = run(lab, "decrypt", path, env=env)[0]
    return sorted(json.loads(line)["url"] for line in data.splitlines())


def check_run(lab: Lab, node: Node, run_id: str, web: Web, env: dict[str, str] | None = None) -> None:
    """Waits for a run, and checks that it has one item for each page."""
    ledger = node.wait_for_run(run_id, timeout=240)["figures"]["ledger"]
    assert ledger["done"] == ledger["discovered"] == len(web.urls()), ledger
    assert items(lab, node.data / "runs" / run_id / "items.jsonl", env) == web.urls()


def flip(path: Path, offset: int) -> None:
    data = bytearray(path.read_bytes())
    data[offset] ^= 1
    path.write_bytes(data)


def members(archive: Path) -> dict[str, bytes]:
    """The files of a snapshot."""
    data = subprocess.run(["zstd", "-dcq", archive], capture_output=True, check=True).stdout
    with tarfile.open(fileobj=io.BytesIO(data)) as tar:
        return {entry.name: file.read() for entry in tar if (file := tar.extractfile(entry))}

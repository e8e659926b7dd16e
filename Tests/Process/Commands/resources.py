"""A process sizes itself from its CPUs and memory, and works with its libraries."""

import contextlib
import json
import re
import socket
import ssl
import subprocess
import threading
from pathlib import Path

from harness import Lab
from serving import Reply, Request


def test_explicit_sizes_win_and_warn_only_if_they_cannot_fit(lab: Lab) -> None:
    fitting = lab.mocra("config", "plan", "--set", "node.io_threads=5", "--set", "store.block_cache_mb=128")
    assert re.search(r"I/O loops +5 ", fitting.stdout) and re.search(r"block cache +128 MiB", fitting.stdout)
    assert not fitting.stderr
    huge = lab.mocra("config", "plan", "--set", "frontier.memory_budget_mb=1048576")
    assert re.search(r"queued URLs +1048576 MiB", huge.stdout)
    assert "lower or remove frontier.memory_budget_mb" in huge.stderr


def test_large_pages_in_sequence_use_one_parser_thread(lab: Lab) -> None:
    names: set[str] = set()

    def respond(request: Request) -> Reply:
        number = int(request.path[1:])
        if number == 5:
            names.update(path.read_text().strip() for path in Path(f"/proc/{crawl.pid}/task").glob("*/comm"))
        return Reply(f'<a href="/{min(number + 1, 5)}">page {number}</a>' + " " * 300_000)

    flags = "--no-state --allow-private --delay 0 --robots ignore --set node.parser_threads=8".split()
    crawl = subprocess.Popen(
        [lab.binary, "crawl", lab.serve(respond).base_url + "/0", *flags], cwd=lab.directory
    )
    lab.callback(crawl.kill)
    assert crawl.wait(120) == 0
    assert {name for name in names if "parse" in name} == {"mocra-parse-0"}


def test_the_version_names_the_protocol_libraries(lab: Lab) -> None:
    names = re.findall(r"^(\S+) +\d+\.\d+", lab.mocra("-V").stdout, re.MULTILINE)
    assert {"nghttp2", "librdkafka", "libnats"} <= set(names)


def serve_videos(listener: socket.socket, tls: ssl.SSLContext) -> None:
    """Starts a long video on each stream of one HTTP/2 connection, with 50 frames after its reset."""

    def frame(kind: int, flags: int, stream: bytes, payload: bytes = b"") -> bytes:
        return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream + payload

    with contextlib.suppress(OSError), tls.wrap_socket(listener.accept()[0], server_side=True) as peer:
        listener.close()
        reader = peer.makefile("rb")
        reader.read(24)
        peer.sendall(frame(4, 0, bytes(4)) + frame(4, 1, bytes(4)))
        while head := reader.read(9):
            reader.read(int.from_bytes(head[:3], "big"))
            if head[3] == 1:
                fields = b"\x88\x0f\x10\x09video/mp4\x0f\x0d\x0850000000"
                peer.sendall(frame(1, 4, head[5:], fields) + frame(0, 0, head[5:], bytes(8192)))
            elif head[3] == 3:
                peer.sendall(frame(0, 0, head[5:], bytes(100)) * 50)


def test_late_frames_of_skipped_bodies_keep_the_connection(lab: Lab) -> None:
    """By default, nghttp2 1.67 and 1.68 allow only 1,000 of them."""
    certificate, key, output = (lab.directory / name for name in ("ca.pem", "key.pem", "items.jsonl"))
    command = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=site".split()
    command += ["-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run([*command, "-out", certificate, "-keyout", key], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    tls.set_alpn_protocols(["h2"])
    listener = lab.enter_context(socket.create_server(("127.0.0.1", 0)))
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    seeds = [f"https://127.0.0.1:{listener.getsockname()[1]}/{number}" for number in range(60)]
    threading.Thread(target=serve_videos, args=(listener, tls), daemon=True).start()
    flags = "--no-state --allow-private --delay 0 --robots ignore --concurrency 1".split()
    lab.mocra("crawl", *seeds, *flags, "--ca-file", certificate, "-o", output)
    assert [json.loads(line).get("status") for line in output.read_text().splitlines()] == [200] * 60

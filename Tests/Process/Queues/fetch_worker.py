"""examples/fetch-worker, which the main package builds as FetchWorkerExample."""

import contextlib
import http.server
import socket
import subprocess
import threading
from pathlib import Path

import msgpack


def test_sigterm_drains_every_acknowledged_job(lab):
    released = threading.Event()

    class Held(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            released.wait(120)
            self.send_response_only(204)
            self.end_headers()

    class Origin(http.server.ThreadingHTTPServer):
        request_queue_size = 128

    origin = Origin(("127.0.0.1", 0), Held)
    threading.Thread(target=origin.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{origin.server_port}/"
    command = [Path(lab.binary).with_name("FetchWorkerExample"), "--allow-private", "0", "2000"]
    worker = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    try:
        address = ("127.0.0.1", int(worker.stderr.readline().split()[-1]))
        with socket.create_connection(address, timeout=120) as bad:
            bad.sendall(b"\xdb\x7f\xff\xff\xff")
            assert bad.recv(1) == b""
        assert "longer than the limit" in worker.stderr.readline()
        with socket.create_connection(address, timeout=120) as sender:
            sender.sendall(b"".join(msgpack.packb({"id": n, "url": url}) for n in range(400)))
            acknowledged = msgpack.Unpacker(sender.makefile("rb", buffering=0))
            # The 64 workers and the queue of 256 take no more while the origin holds its responses.
            assert [next(acknowledged) for _ in range(320)] == list(range(320))
            worker.terminate()
            with contextlib.suppress(ConnectionResetError):
                assert list(acknowledged) == []
        released.set()
        output, _ = worker.communicate(timeout=120)
        assert worker.returncode == 0
        assert sorted(output.splitlines()) == sorted(f"{n} 204" for n in range(320))
    finally:
        released.set()
        worker.kill()
        origin.shutdown()

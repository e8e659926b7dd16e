"""Sends bodies as no well-behaved client does, and prints what comes back: `<case> <statuses>`.

Usage: api_bodies.py PORT KEY
"""

import re
import socket
import sys

PORT, KEY = int(sys.argv[1]), sys.argv[2]
RUN = b'{"module":"titles"}'
SIZE = 1 << 20
PIECE = b"80000\r\n" + b" " * 0x80000 + b"\r\n"


# Name, whether the key is there, header fields, what is sent at once, what is sent after the first answer.
CASES = [
    ("waits", True, ["Expect: 100-continue", f"Content-Length: {len(RUN)}"], b"", RUN),
    ("waits-with-too-much", True, ["Expect: 100-continue", f"Content-Length: {SIZE + 1}"], b"", b""),
    ("pieces", True, ["Transfer-Encoding: chunked"], b"13\r\n" + RUN + b"\r\n0\r\n\r\n", b""),
    ("pieces-without-end", True, ["Transfer-Encoding: chunked"], PIECE * 5, b""),
    ("no-key", False, [f"Content-Length: {SIZE}"], b" " * SIZE, b""),
    ("never-sent", True, ["Content-Length: 19"], b"{", b""),
]


def ask(has_key: bool, fields: list[str], now: bytes, then: bytes) -> list[str]:
    """The statuses of all answers, until the node ends the connection or has said all."""
    head = ["POST /tasks/dispatch HTTP/1.1", "Host: node", "Content-Type: application/json", *fields]
    if has_key:
        head.append(f"Authorization: Bearer {KEY}")
    with socket.create_connection(("127.0.0.1", PORT), timeout=30) as connection:
        connection.sendall("\r\n".join(head).encode() + b"\r\n\r\n" + now)
        answers = connection.recv(65536)
        if then:
            connection.sendall(then)
        while not answers.endswith(b"}"):
            piece = connection.recv(65536)
            if not piece:
                break
            answers += piece
    return re.findall(r"^HTTP/1.1 (\d+)", answers.decode(), re.MULTILINE)


for name, has_key, fields, now, then in CASES:
    print(name, *ask(has_key, fields, now, then), flush=True)

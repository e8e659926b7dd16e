"""Uses connections as no well-behaved client does, and prints what comes of it: `<case> <result>`.

Usage: api_connections.py PORT KEY, for a node whose api.rate_limit is 1.
"""

import re
import resource
import socket
import sys

PORT, KEY = int(sys.argv[1]), sys.argv[2]


def connect() -> socket.socket:
    return socket.create_connection(("127.0.0.1", PORT), timeout=30)


def get(path: str, key: str = KEY, more: str = "") -> bytes:
    return f"GET {path} HTTP/1.1\r\nHost: node\r\nX-API-Key: {key}\r\n{more}\r\n".encode()


def statuses(requests: bytes) -> list[str]:
    """Sends all at once, and reads until the node ends the connection."""
    with connect() as connection:
        connection.sendall(requests)
        return re.findall(r"HTTP/1.1 (\d+)", connection.makefile().read())


LAST = get("/live", more="Connection: Close\r\n")
print("http-1.0", *statuses(b"GET /live HTTP/1.0\r\n\r\n"))

# A refusal must not overtake the answer before it.
statuses(get("/runs", "forged") + LAST)
mixed = statuses((get("/runs", "forged") + get("/nowhere")) * 100 + LAST)
print("in-order", mixed[1::2] == ["404"] * 100 and set(mixed[:-1:2]) <= {"401", "429"} and "429" in mixed)
print("right-key-after-forged", *statuses(get("/runs") + LAST))

# More than a node takes, each with a request that never ends, or that is never answered.
most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
for sent in (b"GET /runs HT", b"GET /live HTTP/1.0\r\nConnection: keep-alive\r\n\r\n" * 2):
    idle = []
    for number in range(min(4_200, most // 2)):
        idle.append(connect())
        idle[-1].sendall(sent)
        if number % 100 == 0:
            statuses(LAST)
    print("beside-idle", *statuses(LAST))

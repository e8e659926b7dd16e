"""Throwaway databases and brokers on loopback. Each listens with and without TLS, and requires a password."""

import base64
import contextlib
import json
import os
import pwd
import shutil
import signal
import socket
import struct
import subprocess
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from Sinks.adapter import Item, Lab, Skip, free_port, wait_until

USER = "crawler"
PASSWORD = "pa:ss@w0rd/'é"
SYSTEM_USER = pwd.getpwuid(os.getuid()).pw_name


def program(name: str) -> str:
    path = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if not path:
        raise Skip(f"{name} is not installed: run scripts/bootstrap --full")
    return path


def output(*command: Any) -> str:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, f"{command[0]}: {done.stdout}{done.stderr}"
    return done.stdout


def private_file(path: Path, text: str) -> Path:
    path.touch(0o600)
    path.write_text(text + "\n")
    return path


def make_certificates(directory: Path) -> None:
    """ca.pem, and server.pem and server.key for 127.0.0.1, which are not valid for localhost."""
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    output(*new, "-subj", "/CN=Test CA", "-keyout", directory / "ca.key", "-out", directory / "ca.pem")
    output(
        *new,
        *("-subj", "/CN=server", "-keyout", directory / "server.key", "-out", directory / "server.pem"),
        *("-CA", directory / "ca.pem", "-CAkey", directory / "ca.key"),
        *("-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"),
    )


class Server:
    name: str
    schemes: tuple[str, str]

    def __init__(self, lab: Lab) -> None:
        self.directory = lab.directory / self.name
        self.directory.mkdir()
        self.port, self.tls_port = free_port(), free_port()
        make_certificates(self.directory)
        self.ca_file = self.directory / "ca.pem"
        self.secret_file = private_file(self.directory / "secret", f"{USER}:{PASSWORD}")
        self.password_file = private_file(self.directory / "password", PASSWORD)
        self.environment: dict[str, str] = {}
        self.process: subprocess.Popen[bytes] | None = None
        lab.callback(self.kill)

    def url(self, path: str, tls: bool = False, host: str = "127.0.0.1") -> str:
        return f"{self.schemes[tls]}://{host}:{self.tls_port if tls else self.port}/{path}"

    def command(self) -> list[str]:
        raise NotImplementedError

    def probe(self) -> None:
        """Raises OSError or AssertionError until the server is ready."""
        raise NotImplementedError

    def prepare(self, target: str) -> None:
        """Creates what receives the items."""

    def items(self, target: str) -> list[Item]:
        raise NotImplementedError

    def spawn(self, command: list[str]) -> subprocess.Popen[bytes]:
        with open(self.directory / "log", "ab") as log:
            return subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self.directory,
                env=os.environ | self.environment,
                process_group=0,
            )

    def start(self) -> None:
        self.process = process = self.spawn(self.command())

        def is_ready() -> bool:
            if process.poll() is not None:
                raise RuntimeError(f"{self.name} exited: {(self.directory / 'log').read_text()[-2000:]}")
            with contextlib.suppress(OSError):
                self.probe()
                return True
            return False

        wait_until(self.name, is_ready, timeout=300)

    def send_signal(self, number: int) -> None:
        assert self.process
        os.killpg(self.process.pid, number)

    def kill(self, number: int = signal.SIGKILL) -> None:
        if self.process and self.process.poll() is None:
            self.send_signal(number)
            self.process.wait()


class MariaDB(Server):
    """The database is `crawl`."""

    name = "mariadb"
    schemes = ("mariadb", "mariadb+tls")

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.tls_port = self.port
        self.offers_tls = True
        self.options = ["--no-defaults", f"--datadir={self.directory}/data", f"--user={SYSTEM_USER}"]
        self.options += ["--skip-name-resolve", "--innodb-log-file-size=32M"]
        setup = ["--auth-root-authentication-method=normal", "--skip-test-db"]
        output(program("mariadb-install-db"), *self.options, *setup, "--debug-no-sync")
        self.start()
        self.query("CREATE DATABASE crawl")
        self.add_user(USER, "ALL ON crawl.*")

    def command(self) -> list[str]:
        tls = [f"--ssl-cert={self.directory}/server.pem", f"--ssl-key={self.directory}/server.key"]
        address = ["--bind-address=127.0.0.1", f"--port={self.port}", f"--socket={self.directory}/socket"]
        return [program("mariadbd"), *self.options, *address, *(tls if self.offers_tls else ["--skip-ssl"])]

    def url(self, path: str, tls: bool = False, host: str = "127.0.0.1") -> str:
        return super().url(f"crawl/{path}", tls, host)

    def probe(self) -> None:
        self.query("SELECT 1")

    def query(self, sql: str) -> list[str]:
        options = ["--no-defaults", "--default-character-set=utf8mb4", "--user=root", "-NBr"]
        text = output(program("mariadb"), *options, f"--socket={self.directory}/socket", "-e", sql)
        return text.split("\n")[:-1]

    def add_user(self, name: str, grant: str) -> None:
        self.query(f'CREATE USER {name} IDENTIFIED BY "{PASSWORD}"; GRANT {grant} TO {name}')

    def items(self, target: str) -> list[Item]:
        return [
            json.loads(row) for row in self.query(f"SELECT item FROM crawl.`{target.replace('`', '``')}`")
        ]


class Redis(Server):
    name = "redis"
    schemes = ("redis", "rediss")
    ADMIN_PASSWORD = "the-default-user's"

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.start()

    def command(self) -> list[str]:
        return [
            program("redis-server"),
            *("--bind", "127.0.0.1", "--port", str(self.port), "--tls-port", str(self.tls_port)),
            *("--tls-cert-file", "server.pem", "--tls-key-file", "server.key", "--tls-auth-clients", "no"),
            *("--save", "", "--appendonly", "yes", "--appendfsync", "always"),
            *("--requirepass", self.ADMIN_PASSWORD),
            *("--user", USER, "on", f">{PASSWORD}", "~*", "+xadd", "+select", "+type"),
        ]

    def probe(self) -> None:
        self.call("DBSIZE")

    def call(self, *arguments: Any, database: int = 0) -> Any:
        with socket.create_connection(("127.0.0.1", self.port), 60) as link, link.makefile("rb") as replies:

            def read() -> Any:
                line = replies.readline()
                assert line[:1] not in (b"-", b""), line
                if line[:1] == b"*":
                    return [read() for _ in range(int(line[1:]))]
                if line[:1] == b"$":
                    return replies.read(int(line[1:]) + 2)[:-2].decode()
                return line[1:-2].decode()

            for command in (("AUTH", self.ADMIN_PASSWORD), ("SELECT", database), arguments):
                words = [str(word).encode() for word in command]
                link.sendall(
                    b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(w), w) for w in words)
                )
                reply = read()
            return reply

    def items(self, target: str, database: int = 0) -> list[Item]:
        items = []
        for _, fields in self.call("XRANGE", target, "-", "+", database=database):
            items.append(json.loads(fields[3]))
            assert fields[:3] == ["_mocra_id", items[-1]["_mocra_id"], "item"], fields
        return items


def mqtt_text(text: str) -> bytes:
    return struct.pack(">H", len(text.encode())) + text.encode()


class MQTTSession:
    """Enough of MQTT 3.1.1 for a persistent subscription."""

    def __init__(self, link: socket.socket, name: str) -> None:
        self.link, self.input = link, link.makefile("rb")
        login = b"".join(map(mqtt_text, (name, USER, PASSWORD)))
        self.send(0x10, mqtt_text("MQTT") + b"\x04\xc0\x00\x00" + login)
        assert self.receive()[1][1] == 0

    def send(self, kind: int, body: bytes) -> None:
        assert len(body) < 128, "longer packets need a longer length field"
        self.link.sendall(bytes([kind, len(body)]) + body)

    def receive(self) -> tuple[int, bytes]:
        kind, size, shift = self.input.read(1), 0, 0
        assert kind, "the broker closed the connection"
        while (byte := self.input.read(1)[0]) & 0x80:
            size, shift = size | (byte & 0x7F) << shift, shift + 7
        return kind[0], self.input.read(size | byte << shift)


class Mosquitto(Server):
    """Topics below `denied/` are read-only."""

    name = "mosquitto"
    schemes = ("mqtt", "mqtts")

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.settings: list[str] = []
        output(program("mosquitto_passwd"), "-c", "-b", self.directory / "users", USER, PASSWORD)
        private_file(self.directory / "acl", f"user {USER}\ntopic deny denied/#\ntopic readwrite #")
        self.start()

    def command(self) -> list[str]:
        lines = [f"user {SYSTEM_USER}", "password_file users", "acl_file acl", *self.settings]
        lines += ["persistence true", "max_queued_messages 0", "set_tcp_nodelay true"]
        lines += [f"listener {self.port} 127.0.0.1", f"listener {self.tls_port} 127.0.0.1"]
        lines += ["certfile server.pem", "keyfile server.key"]
        return [program("mosquitto"), "-c", str(private_file(self.directory / "conf", "\n".join(lines)))]

    @contextlib.contextmanager
    def session(self, name: str) -> Iterator[MQTTSession]:
        with socket.create_connection(("127.0.0.1", self.port), 60) as link:
            link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            session = MQTTSession(link, name)
            with session.input:
                yield session

    def probe(self) -> None:
        with self.session("probe"):
            pass

    def prepare(self, target: str) -> None:
        with self.session(target) as session:
            session.send(0x82, b"\x00\x01" + mqtt_text(target) + b"\x01")
            assert session.receive() == (0x90, b"\x00\x01\x01")

    def items(self, target: str) -> list[Item]:
        items, header = [], mqtt_text(target)
        with self.session(target) as session:
            # This empty message arrives after all that are queued.
            session.send(0x32, header + b"\x00\x01")
            while True:
                kind, body = session.receive()
                if kind >> 4 != 3:
                    continue
                assert body.startswith(header), body
                session.send(0x40, body[len(header) : len(header) + 2])
                if not (payload := body[len(header) + 2 :]):
                    return items
                items.append(json.loads(payload.decode()))


class RabbitMQ(Server):
    """Messages are limited to 100 kB."""

    name = "rabbitmq"
    schemes = ("amqp", "amqps")
    # The one in PATH switches to the system's user and directories.
    SCRIPT = "/usr/lib/rabbitmq/bin/rabbitmq-server"

    def __init__(self, lab: Lab) -> None:
        if not os.path.exists(self.SCRIPT):
            raise Skip("rabbitmq-server is not installed: run scripts/bootstrap --full")
        super().__init__(lab)
        self.api_port = free_port()
        settings = {
            "listeners.tcp.1": f"127.0.0.1:{self.port}",
            "listeners.ssl.1": f"127.0.0.1:{self.tls_port}",
            "ssl_options.certfile": self.directory / "server.pem",
            "ssl_options.keyfile": self.directory / "server.key",
            "management.tcp.ip": "127.0.0.1",
            "management.tcp.port": self.api_port,
            "management_agent.disable_metrics_collector": "true",
            "max_message_size": 100_000,
        }
        private_file(self.directory / "rabbitmq.conf", "\n".join(f"{k} = {v}" for k, v in settings.items()))
        private_file(self.directory / "plugins", "[rabbitmq_management].")
        self.environment = {
            "HOME": str(self.directory),
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(free_port()),
            "RABBITMQ_NODENAME": "test@localhost",
            "RABBITMQ_DIST_PORT": str(free_port()),
            "RABBITMQ_MNESIA_BASE": f"{self.directory}/data",
            "RABBITMQ_LOG_BASE": f"{self.directory}/logs",
            "RABBITMQ_CONFIG_FILE": f"{self.directory}/rabbitmq.conf",
            "RABBITMQ_ENABLED_PLUGINS_FILE": f"{self.directory}/plugins",
            "RABBITMQ_PID_FILE": f"{self.directory}/pid",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+sbwt none +sbwtdcpu none +sbwtdio none"
            " -kernel inet_dist_use_interface {127,0,0,1} -start_epmd false",
        }
        mapper = self.spawn([program("epmd")])
        lab.callback(mapper.wait)
        lab.callback(mapper.kill)
        self.start()
        self.add_user(USER, write=".*")

    def command(self) -> list[str]:
        return [self.SCRIPT]

    def probe(self) -> None:
        self.api("GET", "health/checks/virtual-hosts")
        socket.create_connection(("127.0.0.1", self.tls_port)).close()

    def api(self, method: str, path: str, body: Any = None) -> Any:
        headers = {"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode()}
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.api_port}/api/{path}",
            None if body is None else json.dumps(body).encode(),
            headers | {"Content-Type": "application/json"},
            method=method,
        )
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as reply:
            return json.loads(reply.read() or "null")

    def add_user(self, name: str, write: str) -> None:
        self.api("PUT", f"users/{name}", {"password": PASSWORD, "tags": ""})
        self.api("PUT", f"permissions/%2F/{name}", {"configure": "^$", "write": write, "read": "^$"})

    def prepare(self, target: str) -> None:
        self.api("PUT", f"queues/%2F/{target}", {"durable": True})

    def items(self, target: str) -> list[Item]:
        request = {"count": 100_000, "ackmode": "ack_requeue_false", "encoding": "base64"}
        items = []
        for message in self.api("POST", f"queues/%2F/{target}/get", request):
            items.append(json.loads(base64.b64decode(message["payload"]).decode()))
            properties = {"content_type": "application/json", "delivery_mode": 2}
            assert message["properties"] == properties | {"message_id": items[-1]["_mocra_id"]}, message
        return items

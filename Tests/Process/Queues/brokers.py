"""Brokers for the queue tests, behind one interface: `config`, `publish`, `read`, `stop` and `start`."""

import ctypes
import json
import os
import shlex
import shutil
import socket
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from harness import Config, Lab, Skip, free_port, wait_until


def program(name: str) -> str:
    path = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if not path:
        raise Skip(f"{name} is not installed: run scripts/bootstrap --test")
    return path


class Login(NamedTuple):
    user: str
    password_file: Path
    # Kafka only.
    mechanism: str = "PLAIN"

    @property
    def password(self) -> str:
        return self.password_file.read_text().strip()

    @property
    def config(self) -> Config:
        return {"username": self.user, "password_file": self.password_file.resolve()}


class MockCluster:
    """librdkafka's mock cluster, on a thread of the test process."""

    def __init__(self) -> None:
        self.library = library = ctypes.CDLL("librdkafka.so.1")
        library.rd_kafka_conf_new.restype = library.rd_kafka_new.restype = ctypes.c_void_p
        library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
        library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        error = ctypes.create_string_buffer(512)
        configuration = ctypes.c_void_p(library.rd_kafka_conf_new())
        library.rd_kafka_conf_set(configuration, b"log_level", b"0", error, ctypes.c_size_t(512))
        self.client = ctypes.c_void_p(library.rd_kafka_new(0, configuration, error, ctypes.c_size_t(512)))
        self.cluster = ctypes.c_void_p(library.rd_kafka_mock_cluster_new(self.client, 1))
        self.address = library.rd_kafka_mock_cluster_bootstraps(self.cluster).decode()

    def create(self, topic: str, partitions: int) -> None:
        assert self.library.rd_kafka_mock_topic_create(self.cluster, topic.encode(), partitions, 1) == 0

    def fail(self, request: int, codes: list[int]) -> None:
        """Fails the next requests with this API key, one for each code."""
        array = (ctypes.c_int * len(codes))(*codes)
        count = ctypes.c_size_t(len(codes))
        self.library.rd_kafka_mock_push_request_errors_array(self.cluster, request, count, array)

    def set_up(self, is_up: bool) -> None:
        call = (
            self.library.rd_kafka_mock_broker_set_up if is_up else self.library.rd_kafka_mock_broker_set_down
        )
        assert call(self.cluster, 1) == 0

    def close(self) -> None:
        self.library.rd_kafka_mock_cluster_destroy(self.cluster)
        self.library.rd_kafka_destroy(self.client)


class Kafka:
    """The broker at `address` or MOCRA_TEST_KAFKA, or else a mock cluster.

    Tests that interrupt a real broker run the commands in MOCRA_TEST_KAFKA_STOP and MOCRA_TEST_KAFKA_START.
    """

    kind = "kafka"

    def __init__(self, lab: Lab, address: str = "", login: Login | None = None) -> None:
        self.directory, self.kcat, self.login = lab.directory, [program("kcat")], login
        if login:
            settings = self.directory / "kcat.conf"
            settings.touch(0o600)
            settings.write_text(
                f"security.protocol=sasl_plaintext\nsasl.mechanism={login.mechanism}\n"
                f"sasl.username={login.user}\nsasl.password={login.password}\n"
            )
            self.kcat += ["-F", str(settings), "-q"]
        # A real broker outlives the test.
        self.name = "test-" + os.urandom(4).hex()
        address = address or os.environ.get("MOCRA_TEST_KAFKA", "")
        self.mock = None if address else MockCluster()
        self.address = self.mock.address if self.mock else address
        self.is_stopped = False
        self.group_properties = {"session.timeout.ms": "6000", "heartbeat.interval.ms": "500"}
        if self.mock:
            lab.callback(self.mock.close)
            # The mock has no CreateTopics request.
            for topic, partitions in (("task", 6), ("stream", 6), ("dlq", 1), ("items", 6), ("results", 6)):
                self.mock.create(f"{self.name}.{topic}", partitions)
        else:
            lab.callback(lambda: self.is_stopped and self.start())

    @property
    def config(self) -> Config:
        properties = dict(self.group_properties)
        if self.mock:
            properties["fetch.wait.max.ms"] = "10"
        kafka: Config = {"brokers": self.address.split(","), "partitions": 6, "properties": properties}
        if self.login:
            kafka |= self.login.config | {"sasl_mechanism": self.login.mechanism}
        sink = {"type": "kafka", "topic": f"{self.name}.items"}
        return {"name": self.name, "channel_config": {"kafka": kafka}, "sinks": [sink]}

    def publish(self, messages: Iterable[bytes], topic: str = "task") -> None:
        separator = os.urandom(8).hex()
        command = [*self.kcat, "-P", "-b", self.address, "-t", f"{self.name}.{topic}", "-D", separator]
        # Without this, the client sends a burst of keyless messages to a single partition.
        command += ["-X", "sticky.partitioning.linger.ms=0"]
        subprocess.run(command, input=separator.encode().join(messages), check=True, timeout=120)

    def read(self, topic: str) -> list[bytes]:
        separator = os.urandom(8).hex()
        command = [*self.kcat, "-C", "-b", self.address, "-t", f"{self.name}.{topic}", "-D", separator]
        command += ["-e", "-q", "-X", "fetch.wait.max.ms=10"]
        done = subprocess.run(command, capture_output=True, timeout=120)
        assert done.returncode == 0, done.stderr
        return done.stdout.split(separator.encode())[:-1]

    def _control(self, is_up: bool) -> None:
        variable = "MOCRA_TEST_KAFKA_START" if is_up else "MOCRA_TEST_KAFKA_STOP"
        if self.mock:
            self.mock.set_up(is_up)
        elif command := os.environ.get(variable):
            subprocess.run(shlex.split(command), check=True, timeout=300, stdout=subprocess.DEVNULL)
        else:
            raise Skip(f"{variable} is not set")
        self.is_stopped = not is_up

    def stop(self) -> None:
        self._control(False)

    def start(self) -> None:
        self._control(True)


class NATSClient:
    """Enough of the NATS protocol for requests."""

    def __init__(self, port: int, host: str = "127.0.0.1", login: Login | None = None) -> None:
        self.socket = socket.create_connection((host, port), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        options: Config = {"verbose": False, "headers": True, "no_responders": True}
        if login:
            options |= {"user": login.user, "pass": login.password}
        self.socket.sendall(f"CONNECT {json.dumps(options)}\r\nSUB reply 1\r\n".encode())

    def __enter__(self) -> "NATSClient":
        return self

    def __exit__(self, *_: object) -> None:
        self.input.close()
        self.socket.close()

    def send(self, subject: str, body: bytes) -> None:
        self.socket.sendall(f"PUB {subject} reply {len(body)}\r\n".encode() + body + b"\r\n")

    def receive(self) -> bytes:
        """The next message, without its headers."""
        while words := self.input.readline().split():
            if words[0] == b"PING":
                self.socket.sendall(b"PONG\r\n")
            elif words[0] in (b"MSG", b"HMSG"):
                return self.input.read(int(words[-1]) + 2)[int(words[-2]) if words[0] == b"HMSG" else 0 : -2]
        raise AssertionError("the NATS server closed the connection")

    def request(self, subject: str, body: bytes | Config) -> Config:
        self.send(subject, body if isinstance(body, bytes) else json.dumps(body).encode())
        return self.response(subject)

    def response(self, subject: str) -> Config:
        response = self.receive()
        assert response and "error" not in json.loads(response), f"{subject}: {response!r}"
        return json.loads(response)

    def stream(self, subject: str) -> str:
        names = self.request("$JS.API.STREAM.NAMES", {"subject": subject})["streams"]
        assert names, f"no stream stores {subject}"
        return names[0]


class NATSServers:
    """Servers that are already running, at `nats://HOST:PORT` addresses separated by commas."""

    kind = "nats"

    def __init__(self, url: str, name: str, login: Login | None = None) -> None:
        self.url, self.name, self.login = url, name, login

    @property
    def config(self) -> Config:
        nats = {"url": self.url} | (self.login.config if self.login else {})
        sink = {"type": "nats", "topic": f"{self.name}.items"}
        return {"name": self.name, "channel_config": {"nats": nats}, "sinks": [sink]}

    def client(self) -> NATSClient:
        host, port = self.url.split(",")[0].removeprefix("nats://").rsplit(":", 1)
        return NATSClient(int(port), host, self.login)

    def publish(self, messages: Iterable[bytes], topic: str = "task") -> None:
        with self.client() as client:
            bodies = list(messages)
            for body in bodies:
                client.send(f"{self.name}.{topic}", body)
            for _ in bodies:
                client.response(f"{self.name}.{topic}")

    def read(self, topic: str) -> list[bytes]:
        with self.client() as client:
            stream = client.stream(f"{self.name}.{topic}")
            settings = {"ack_policy": "none", "filter_subject": f"{self.name}.{topic}"}
            body = {"stream_name": stream, "config": settings}
            consumer = client.request(f"$JS.API.CONSUMER.CREATE.{stream}", body)
            if count := consumer["num_pending"]:
                client.send(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer['name']}", str(count).encode())
            return [client.receive() for _ in range(count)]

    def delete(self, topic: str) -> None:
        with self.client() as client:
            client.request(f"$JS.API.STREAM.DELETE.{client.stream(f'{self.name}.{topic}')}", b"")


class NATS(NATSServers):
    """A nats-server with JetStream. `settings` is the text of its configuration file."""

    def __init__(self, lab: Lab, port: int | None = None, settings: str = "") -> None:
        self.directory, self.port, self.settings = lab.directory / "nats", port or free_port(), settings
        super().__init__(f"nats://127.0.0.1:{self.port}", "test")
        self.start()
        lab.callback(self.stop)

    def start(self) -> None:
        command = [program("nats-server"), "-js", "-a", "127.0.0.1", "-p", str(self.port)]
        command += ["-sd", str(self.directory), "-l", f"{self.directory}.log"]
        if self.settings:
            path = self.directory.with_suffix(".conf")
            path.write_text(self.settings)
            command += ["-c", str(path)]
        self.process = subprocess.Popen(command)

        def is_ready() -> bool:
            try:
                with NATSClient(self.port) as client:
                    return bool(client.request("$JS.API.INFO", b""))
            except OSError:
                return False

        wait_until("nats-server", is_ready)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


class NATSCluster:
    """Three nats-servers. `stop` kills the next one in turn, and `start` starts those that are down."""

    FORM_ATTEMPTS = 5
    name = "test"

    def __init__(self, lab: Lab, host: str) -> None:
        self.directory, self.host = lab.directory, host
        self.ports = [(free_port(), free_port()) for _ in range(3)]
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.stops = 0
        lab.callback(lambda: [self._kill(server) for server in list(self.processes)])
        self._form()

    @property
    def config(self) -> Config:
        url = ",".join(f"nats://{self.host}:{port}" for port, _ in self.ports)
        return {"name": self.name, "channel_config": {"nats": {"url": url, "replication": 3}}}

    def start(self) -> None:
        routes = ",".join(f"nats://{self.host}:{port}" for _, port in self.ports)
        for server, (port, route) in enumerate(self.ports):
            if server not in self.processes:
                path = self.directory / f"nats{server}"
                command = [program("nats-server"), "-js", "-a", self.host, "-p", str(port), "-n", path.name]
                command += ["--cluster", f"nats://{self.host}:{route}", "--cluster_name", "test"]
                command += ["--routes", routes, "-sd", str(path), "-l", f"{path}.log"]
                self.processes[server] = subprocess.Popen(command)

        def is_ready(port: int) -> bool:
            try:
                with NATSClient(port, self.host) as client:
                    client.socket.settimeout(1)
                    return bool(client.request("$JS.API.STREAM.NAMES", b""))
            except OSError:
                return False

        wait_until("the NATS cluster", lambda: all(is_ready(port) for port, _ in self.ports))

    def stop(self) -> None:
        self._kill(self.stops % 3)
        self.stops += 1

    def _form(self) -> None:
        """Servers that start together sometimes form a cluster that cannot place three replicas."""
        for attempt in range(1, self.FORM_ATTEMPTS + 1):
            self.start()
            try:
                wait_until("a stream with three replicas", self._place_stream, timeout=10)
                return
            except AssertionError:
                if attempt == self.FORM_ATTEMPTS:
                    raise
            for server in list(self.processes):
                self._kill(server)
                shutil.rmtree(self.directory / f"nats{server}")

    def _place_stream(self) -> bool:
        try:
            with NATSClient(self.ports[0][0], self.host) as client:
                client.socket.settimeout(3)
                stream = {"name": "probe", "num_replicas": 3}
                return bool(client.request("$JS.API.STREAM.CREATE.probe", stream))
        except OSError:
            return False

    def _kill(self, server: int) -> None:
        process = self.processes.pop(server)
        process.kill()
        process.wait()


Broker = Kafka | NATS


def task(module: str, *seeds: str, **fields: object) -> bytes:
    return json.dumps({"module": module, **({"seeds": seeds} if seeds else {}), **fields}).encode()


def items(broker: Kafka | NATSServers) -> list[Config]:
    return [json.loads(message) for message in broker.read("items")]


def wait_for_urls(
    broker: Kafka | NATSServers, urls: Iterable[str], timeout: float = 90, interval: float = 0.2
) -> None:
    """Waits until the items, deduplicated by id, are exactly one for each of `urls`."""
    wanted = sorted(urls)

    def are_exact() -> bool:
        found = sorted({item["_mocra_id"]: item["url"] for item in items(broker)}.values())
        assert found == wanted, f"{len(found)} items for {len(set(found))} of {len(set(wanted))} URLs"
        return True

    wait_until("the items", are_exact, timeout, interval)

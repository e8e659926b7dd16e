"""The sinks that load a client library. Their crawls use TLS, and their nodes do not."""

import contextlib
import json
import signal
import sqlite3
from pathlib import Path

from Sinks import servers
from Sinks.adapter import Adapter, Config, Item, Lab


def sqlite_items(path: Path, table: str = "items") -> list[Item]:
    with contextlib.closing(sqlite3.connect(path)) as database:
        rows = database.execute('SELECT item FROM "{}"'.format(table.replace('"', '""')))
        return [json.loads(item) for (item,) in rows]


class SQLite(Adapter):
    name = "sqlite"
    has_server = False

    def arguments(self, target: str) -> list[str]:
        return ["-o", f"{target}.sqlite"]

    def sink(self, target: str) -> Config:
        return {"type": "sqlite", "path": self.lab.directory / f"{target}.sqlite"}

    def items(self, target: str) -> list[Item]:
        return sqlite_items(self.lab.directory / f"{target}.sqlite")


class ServerAdapter(Adapter):
    server_type: type[servers.Server]

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.server = self.server_type(lab)

    def prepare(self, target: str) -> None:
        self.server.prepare(target)

    def arguments(self, target: str) -> list[str]:
        files = ["--output-secret", str(self.server.secret_file), "--ca-file", str(self.server.ca_file)]
        return ["-o", self.server.url(target, tls=True), *files]

    def sink(self, target: str) -> Config:
        login = {"username": servers.USER, "password_file": self.server.password_file}
        return {"type": self.name, "url": self.server.url(target), "batch": 7, **login}

    def items(self, target: str) -> list[Item]:
        return self.server.items(target)

    def kill(self) -> None:
        self.server.kill()

    def start(self) -> None:
        self.server.start()


class MariaDB(ServerAdapter):
    name = "mariadb"
    server_type = servers.MariaDB


class Redis(ServerAdapter):
    name = "redis"
    server_type = servers.Redis
    is_exactly_once = False


class MQTT(ServerAdapter):
    name = "mqtt"
    server_type = servers.Mosquitto
    is_exactly_once = False

    def kill(self) -> None:
        # Mosquitto acknowledges messages that are only in memory, and saves them when it is asked to stop.
        self.server.kill(signal.SIGTERM)


class RabbitMQ(ServerAdapter):
    name = "rabbitmq"
    server_type = servers.RabbitMQ
    is_exactly_once = False
    is_quick = False


ADAPTERS = [SQLite, MariaDB, Redis, MQTT, RabbitMQ]

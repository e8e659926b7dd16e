"""JSON Lines, webhooks, Postgres and NATS."""

import json

from Queues import brokers
from serving import Reply, Request, Server
from Sinks.adapter import Adapter, Config, Item, Lab, free_port


class JSONLines(Adapter):
    name = "jsonl"
    has_server = False

    def arguments(self, target: str) -> list[str]:
        return ["-o", f"{target}.jsonl"]

    def sink(self, target: str) -> Config:
        return {"type": "jsonl", "path": self.lab.directory / f"{target}-{{run}}.jsonl"}

    def items(self, target: str) -> list[Item]:
        (path,) = self.lab.directory.glob(f"{target}*.jsonl")
        return [json.loads(line) for line in path.read_bytes().splitlines()]


class Webhook(Adapter):
    name = "webhook"
    is_exactly_once = False

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.port = free_port()
        self.received: list[tuple[str, Item]] = []
        self.start()
        lab.callback(self.kill)

    def arguments(self, target: str) -> list[str]:
        return ["-o", f"http://127.0.0.1:{self.port}/{target}"]

    def sink(self, target: str) -> Config:
        return {"type": "http", "url": self.arguments(target)[1]}

    def items(self, target: str) -> list[Item]:
        return [item for path, item in self.received if path == f"/{target}"]

    def kill(self) -> None:
        self.server.close()

    def start(self) -> None:
        # An open connection would outlive `kill`.
        self.server = Server(self.receive, port=self.port, keep_alive=False)

    def receive(self, request: Request) -> Reply:
        self.received.extend((request.path, json.loads(line)) for line in request.body.splitlines())
        return Reply(type=None, status=204)


class Postgres(Adapter):
    name = "postgres"

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.server = lab.postgres()

    def arguments(self, target: str) -> list[str]:
        return ["-o", f"postgres:{target}", "--output-secret", str(self.server.sink()["dsn_file"])]

    def sink(self, target: str) -> Config:
        return self.server.sink(target)

    def items(self, target: str) -> list[Item]:
        return self.server.items(target)

    def kill(self) -> None:
        self.server.stop()

    def start(self) -> None:
        self.server.start()


class NATS(Adapter):
    name = "nats"
    is_exactly_once = False

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.server = brokers.NATS(lab)
        self.url = f"nats://127.0.0.1:{self.server.port}"

    def arguments(self, target: str) -> list[str]:
        return ["-o", f"{self.url}/{self.server.name}.{target}"]

    def sink(self, target: str) -> Config:
        return {"type": "nats", "url": self.url, "topic": f"{self.server.name}.{target}"}

    def items(self, target: str) -> list[Item]:
        return [json.loads(message) for message in self.server.read(target)]

    def kill(self) -> None:
        self.server.stop()

    def start(self) -> None:
        self.server.start()


ADAPTERS = [JSONLines, Webhook, Postgres, NATS]

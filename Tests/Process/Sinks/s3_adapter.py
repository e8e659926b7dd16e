"""The S3 sink, for the contract suite."""

from Sinks.adapter import Adapter, Config, Item, Lab
from Sinks.s3_servers import Gateway, MinIO, Store, environment


class S3(Adapter):
    """moto keeps its objects in memory, so the gateway in front of it is what gets killed."""

    name = "s3"

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.server, self.store = self.start_server()
        self.bucket, self.environment = self.store.bucket(), environment(self.server.endpoint)

    def start_server(self) -> tuple[Gateway | MinIO, Store]:
        gateway = Gateway(self.lab)
        return gateway, gateway.store

    def arguments(self, target: str) -> list[str]:
        return ["-o", f"s3://{self.bucket}/{target}/items.jsonl?rotate_bytes=8kB&rotate_ms=300"]

    def sink(self, target: str) -> Config:
        return {"type": "s3", "url": f"s3://{self.bucket}/{target}/{{run}}.jsonl", "rotate_bytes": 8000}

    def items(self, target: str) -> list[Item]:
        return self.store.items(self.bucket, f"{target}/")

    def kill(self) -> None:
        self.server.kill()

    def start(self) -> None:
        self.server.start()


class S3OnMinIO(S3):
    name = "s3_minio"
    is_quick = False

    def start_server(self) -> tuple[Gateway | MinIO, Store]:
        minio = MinIO(self.lab)
        return minio, minio


ADAPTERS = [S3, S3OnMinIO]

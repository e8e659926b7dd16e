"""Parquet files in the contract suite."""

from Sinks.adapter import Adapter, Config, Item


class Parquet(Adapter):
    name = "parquet"
    has_server = False

    def arguments(self, target: str) -> list[str]:
        return ["-o", str(self.lab.directory / f"{target}-crawl.parquet")]

    def sink(self, target: str) -> Config:
        return {"type": "parquet", "path": f"{self.lab.directory}/{target}-{{run}}.parquet"}

    def items(self, target: str) -> list[Item]:
        from Sinks.parquet_items import read_rows

        return read_rows(list(self.lab.directory.glob(f"{target}-*.parquet")))


ADAPTERS = [Parquet]

"""Interleaves site edits, passes, backups, restores, wipes and kills at random, on a node with four sinks."""

import json
import random
from collections import Counter
from collections.abc import Callable

import pytest
from harness import Lab
from Recrawl.shop import Item, Shop, keyed_module
from Restores.support import (
    backup_name,
    current_prices,
    restore,
    sqlite_sinks,
    stalled,
    stream,
    table,
    wait_idle,
)
from Sinks.s3_servers import MinIO, environment

pytestmark = [pytest.mark.slow, pytest.mark.sinks]


class Scenario:
    def __init__(self, lab: Lab, minio: MinIO, seed: int) -> None:
        self.lab, self.minio, self.rng = lab, minio, random.Random(seed)
        self.shop, self.bucket = Shop(lab, 20), minio.bucket()
        self.out, self.destination = lab.directory / "out", lab.directory / "backups"
        sinks = [
            {"type": "jsonl", "path": self.out / "{run}.jsonl"},
            {"type": "s3", "url": f"s3://{self.bucket}/", "rotate_ms": 100},
            *sqlite_sinks(lab),
        ]
        self.node = lab.node("node", {"modules": [keyed_module(self.shop)], "sinks": sinks})
        self.node.environment = environment(minio.endpoint)
        self.node.start()
        self.backups: list[str] = []
        self.was_wiped = False
        # The rows that the appending sinks have been seen to hold, by their file, object or table.
        self.delivered: Counter[tuple[str, str]] = Counter()
        self.contents: dict[str, Item] = {}

    # Steps

    def edit(self) -> None:
        self.shop.edit(self.rng)
        # The first page must not become the last.
        while len(self.shop.prices) < 12:
            self.shop.prices[self.shop.next_sku] = 70
            self.shop.next_sku += 1

    def run_pass(self) -> None:
        self.dispatch()
        self.finish()

    def back_up(self) -> None:
        self.backups.append(backup_name(stream(self.lab, self.node.data, self.destination)))

    def restore(self) -> None:
        name = self.rng.choice(self.backups)
        self.abandon()
        restore(self.lab, self.node, self.destination, "--at", name)

    def wipe(self) -> None:
        self.abandon()
        self.node.wipe()
        self.node.start()
        self.was_wiped = True

    def kill(self) -> None:
        self.node.kill()
        self.node.start()

    def during_a_pass(self, step: Callable[[], None]) -> None:
        with stalled(self.shop, after=self.rng.randint(0, 2)) as reached:
            self.dispatch()
            assert reached.wait(60)
            step()

    def take_step(self) -> None:
        for _ in range(self.rng.randint(0, 2)):
            self.edit()
        steps = [self.run_pass, self.back_up, self.restore, self.kill, self.wipe]
        [step] = self.rng.choices(steps, [4, 3, 4, 2, 1])
        is_during = step != self.run_pass and self.rng.random() < 0.6
        print(f"  {step.__name__}{' during a pass' if is_during else ''}", flush=True)
        if is_during:
            self.during_a_pass(step)
        else:
            step()
        self.finish()

    # Helpers

    def dispatch(self) -> None:
        # A wiped node cannot tell its own earlier rows from those of another node, unless it is told.
        meta = {"confirm_removals": "true"} | ({"adopt_rows": "true"} if self.was_wiped else {})
        self.node.dispatch("shop", meta=meta)

    def finish(self) -> None:
        wait_idle(self.node)
        self.check_rows()

    def abandon(self) -> None:
        """No process will resume from this directory, so all that it has written counts as delivered."""
        self.node.kill()
        self.check_rows()

    def check_rows(self) -> None:
        texts = {path.name: path.read_text() for path in self.out.glob("*")}
        for key in self.minio.keys(self.bucket, "items"):
            texts[key] = self.minio.get(self.bucket, key).decode()
        rows = Counter((place, line) for place, text in texts.items() for line in text.splitlines())
        rows.update(("table", json.dumps(item)) for item in table(self.lab.directory / "all.sqlite"))
        assert not self.delivered - rows, f"rows have disappeared: {self.delivered - rows}"
        self.delivered = rows
        for _, line in rows:
            item = json.loads(line)
            # A repeated change does not say what it has replaced.
            item.pop("previous", None)
            first = self.contents.setdefault(item["_mocra_id"], item)
            assert item == first, f"one id has two contents: {first} and {item}"

    def check_table(self) -> None:
        self.run_pass()
        products, prices = self.shop.products(), current_prices(self.lab)
        assert products.items() <= prices.items(), f"after one pass: {products.items() - prices.items()}"
        self.run_pass()
        prices = current_prices(self.lab)
        assert prices == products, f"after two passes: {prices.items() ^ products.items()}"
        assert len(table(self.lab.directory / "current.sqlite")) == len(products), "a product has two rows"


@pytest.mark.parametrize("number", range(3))
def test_interleaving(lab: Lab, number: int) -> None:
    run = Scenario(lab, MinIO(lab), (lab.options.seed or 1) + number)
    run.run_pass()
    run.back_up()
    for step in range(1, lab.options.steps + 1):
        run.take_step()
        if step % 8 == 0 or step == lab.options.steps:
            run.check_table()

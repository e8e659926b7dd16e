#!/usr/bin/env python3
"""After a restore or a wipe, a recrawl removes its own stale rows from upsert tables, and no others.

usage: tables.py MOCRA [--full] [--only REGEX]
"""

import argparse
import contextlib
import json
import shutil
import sqlite3
from collections.abc import Callable
from pathlib import Path
from typing import Any

from support import current_prices, mocra, restore, sqlite_sinks, stream, table, warnings

# isort: split
from harness import Config, Lab, main, toml, wait_until
from servers import USER, MariaDB
from shop import Item, Shop, keyed_module, read_items

FAST = ["--allow-private", "--delay", "0", "--robots", "ignore", "--disk-reserve", "0"]


def crawl(lab: Lab, *arguments: Any, state: str = "state") -> str:
    return mocra(lab, "crawl", *arguments, *FAST, "--upsert", "--state", state)


def module_flags(lab: Lab, module: Config) -> list[str | Path]:
    path = lab.directory / "module.toml"
    path.write_text(f"modules = {toml([module])}\n")
    return ["--module", path]


def unkeyed_module(shop: Shop, **keys: Any) -> Config:
    fields = {"url": {"value": "{{page.url}}"}, "price": {"css": "b::text", "type": "int"}}
    steps = [
        {"key": "list", "follow": ["css:a.next", {"css": ".row a", "to": "product"}]},
        {"key": "product", "fields": fields},
    ]
    module = keyed_module(shop, nodes=steps, **keys)
    del module["item_key"]
    return module


def test_an_item_that_came_and_went_since_the_backup_is_removed(lab: Lab) -> None:
    shop, current = Shop(lab, 8), lab.directory / "current.sqlite"
    modules = [keyed_module(shop), keyed_module(shop, name="other")]
    sinks = [*sqlite_sinks(lab), {"type": "jsonl", "path": lab.directory / "{run}.jsonl"}]
    node = lab.node("node", {"modules": modules, "sinks": sinks}).start()

    def run_pass(module: str = "shop", account: str = "acme") -> list[Item]:
        assert set(warnings(node.wait_for_run(run := node.dispatch(module, account=account)))) <= {
            "history_restored"
        }
        return read_items(lab.directory / f"{run}.jsonl")

    run_pass()
    stream(lab, node.data, lab.directory / "backups")
    shop.prices[8] = 5
    [added] = run_pass()
    run_pass("other")
    run_pass(account="zeta")
    with contextlib.closing(sqlite3.connect(current)) as database, database:
        copy = "INSERT INTO items (id, item) SELECT ?, item FROM items WHERE id = ?"
        database.execute(copy, ["0" * 32, added["_mocra_key"]])
        database.execute("INSERT INTO items (id, item) VALUES ('mine', '[1]')")
    before = table(current)
    del shop.prices[8]

    restore(lab, node, lab.directory / "backups")
    run_pass()
    assert table(current) == before, "one pass is no proof that an item is gone"
    [removal] = run_pass()
    assert removal == added | {"change": "removed", "_mocra_id": removal["_mocra_id"]}
    assert table(current) == before[:8] + before[9:]
    appended = table(lab.directory / "all.sqlite")
    assert appended[-1] == removal and not any("_mocra_source" in item for item in [added, *appended])
    assert run_pass() == []


def check_unlinked_pages(lab: Lab, shop: Shop, *flags: Any) -> set[str]:
    crawl(lab, *flags, "-o", "current.sqlite")
    del shop.prices[2]
    shop.unlisted.add(3)
    for more in (["--fresh"], []):
        crawl(lab, *flags, *more, "-o", "current.sqlite")
    return {item["url"] for item in table(lab.directory / "current.sqlite")}


def test_a_site_crawl_removes_only_urls_that_are_gone(lab: Lab) -> None:
    shop = Shop(lab, 9)
    assert check_unlinked_pages(lab, shop, shop.seed, "--changes") == shop.pages()


def test_items_without_a_key_go_with_their_page(lab: Lab) -> None:
    shop = Shop(lab, 9)
    assert check_unlinked_pages(lab, shop, *module_flags(lab, unkeyed_module(shop))) == set(shop.products())


def test_crawls_with_other_seeds_share_a_table(lab: Lab) -> None:
    shops = [Shop(lab, 5), Shop(lab, 5)]
    for number in (0, 1, 1):
        # The header keeps a wrongly adopted page from being found by a recheck.
        module = keyed_module(shops[number])
        module["nodes"][0]["request"] = {"headers": {"X-Client": "test"}}
        flags = [*module_flags(lab, module), "--confirm-removals", "-o", "current.sqlite"]
        crawl(lab, *flags, state=f"state-{number}")
    assert current_prices(lab) == shops[0].products() | shops[1].products()


def test_a_secret_in_a_url_stays_out_of_the_table(lab: Lab) -> None:
    shop, path = Shop(lab, 4), "/list?token=hunter2"
    shop.files[path] = ("text/html", lambda: str(shop.content("/list/1")).encode())
    flags = [*module_flags(lab, keyed_module(shop, start=[shop.origin + path])), "-o", "current.sqlite"]
    crawl(lab, *flags)
    assert "hunter2" not in json.dumps(table(lab.directory / "current.sqlite"))
    del shop.prices[1]
    crawl(lab, *flags, "--fresh")
    crawl(lab, *flags)
    assert current_prices(lab) == shop.products()


def check_mass_removal(lab: Lab, rows: Callable[[], list[Item]], *output: Any) -> None:
    """The rows take several queries to read."""
    shop = Shop(lab, 300)
    flags = [*module_flags(lab, keyed_module(shop)), *output]
    crawl(lab, *flags)
    shutil.rmtree(lab.directory / "state")
    shop.prices = {sku: 1 for sku in range(6)}
    crawl(lab, *flags)
    assert "removals_withheld" in crawl(lab, *flags) and len(rows()) == 300
    crawl(lab, *flags, "--confirm-removals")
    assert {item["url"]: item["price"] for item in rows()} == shop.products()


def test_a_mass_removal_needs_confirmation_in_sqlite(lab: Lab) -> None:
    check_mass_removal(lab, lambda: table(lab.directory / "current.sqlite"), "-o", "current.sqlite")


def test_a_mass_removal_needs_confirmation_in_postgres(lab: Lab) -> None:
    server = lab.postgres()
    check_mass_removal(lab, server.items, "-o", "postgres:items", "--output-secret", server.directory / "dsn")


def test_a_mass_removal_needs_confirmation_in_mariadb(lab: Lab) -> None:
    server = MariaDB(lab)
    output = ["-o", server.url("items"), "--output-secret", server.secret_file]
    check_mass_removal(lab, lambda: server.items("items"), *output)


def test_a_table_that_cannot_be_read_is_read_by_the_next_pass(lab: Lab) -> None:
    server, shop = MariaDB(lab), Shop(lab, 6)
    flags = [shop.seed, "--changes", "-o", server.url("items"), "--output-secret", server.secret_file]
    crawl(lab, *flags)
    del shop.prices[1]
    server.query(f"REVOKE SELECT ON crawl.* FROM {USER}; GRANT SELECT (id) ON crawl.items TO {USER}")
    # Without items to write, only the reading fails.
    shop.outage = "404"
    said = lab.mocra("crawl", *flags, *FAST, "--upsert", "--state", lab.directory / "new", check=False).stderr
    assert "table_unread" in said, said
    shop.outage = ""
    server.query(f"GRANT SELECT ON crawl.* TO {USER}")
    assert "table_unread" not in crawl(lab, *flags, state="new")
    assert {item["url"] for item in server.items("items")} == shop.pages()


def test_a_wiped_continuous_crawl_corrects_its_table(lab: Lab) -> None:
    shop, current = Shop(lab, 9), lab.directory / "current.sqlite"
    modules = [keyed_module(shop, revisit="1s..1s"), unkeyed_module(shop, name="pages", revisit="1s..1s")]
    node = lab.node("node", {"modules": modules, "sinks": sqlite_sinks(lab)})

    def is_current() -> bool:
        with contextlib.suppress(sqlite3.OperationalError):
            return sorted(item["url"] for item in table(current)) == sorted(2 * list(shop.products()))
        return False

    for gone in ([], [1, 8]):
        for sku in gone:
            del shop.prices[sku]
        node.start()
        for module in modules:
            node.dispatch(module["name"])
        wait_until("the table", is_current)
        node.wipe()
    assert sum(item["change"] == "removed" for item in table(lab.directory / "all.sqlite")) <= 4


QUICK = [
    test_an_item_that_came_and_went_since_the_backup_is_removed,
    test_a_site_crawl_removes_only_urls_that_are_gone,
    test_crawls_with_other_seeds_share_a_table,
]
SLOW = [
    test_items_without_a_key_go_with_their_page,
    test_a_secret_in_a_url_stays_out_of_the_table,
    test_a_mass_removal_needs_confirmation_in_sqlite,
    test_a_mass_removal_needs_confirmation_in_postgres,
    test_a_mass_removal_needs_confirmation_in_mariadb,
    test_a_table_that_cannot_be_read_is_read_by_the_next_pass,
    test_a_wiped_continuous_crawl_corrects_its_table,
]

if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--full", action="store_true", help="run the slow tests too")
    main(QUICK + SLOW if parser.parse_known_args()[0].full else QUICK, parser)

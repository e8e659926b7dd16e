"""A recrawl removes the stale rows that a lost history left in upsert tables, and no others."""

import contextlib
import json
import os
import shutil
import sqlite3
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from harness import Config, Lab, toml, wait_until
from Recrawl.shop import Item, Shop, keyed_module, read_items
from Restores.support import current_prices, mocra, restore, sqlite_sinks, stream, table, warnings
from Sinks.servers import USER, MariaDB

pytestmark = pytest.mark.sinks

FAST = ["--allow-private", "--delay", "0", "--robots", "ignore", "--disk-reserve", "0"]
TABLE = ["-o", "current.sqlite"]


def crawl(lab: Lab, *arguments: Any, state: str = "state") -> str:
    return mocra(lab, "crawl", *arguments, *FAST, "--upsert", "--state", state)


def after_a_wipe(lab: Lab, *flags: Any) -> str:
    """Two passes in a new directory, of which the first adopts the rows. Returns what the last has said."""
    shutil.rmtree(lab.directory / "state")
    crawl(lab, *flags, "--adopt-rows")
    return crawl(lab, *flags)


def execute(lab: Lab, statement: str, *values: Any) -> None:
    with contextlib.closing(sqlite3.connect(lab.directory / "current.sqlite")) as database, database:
        database.execute(statement, values)


def urls(lab: Lab) -> set[str]:
    return {item["url"] for item in table(lab.directory / "current.sqlite")}


def module_flags(lab: Lab, module: Config) -> list[str | Path]:
    path = lab.directory / "module.toml"
    path.write_text(f"modules = {toml([module])}\n")
    return ["--module", path]


def unkeyed_module(*shops: Shop, **keys: Any) -> Config:
    fields = {"url": {"value": "{{page.url}}"}, "price": {"css": "b::text", "type": "int", "required": True}}
    steps = [
        {"key": "list", "follow": ["css:a.next", {"css": ".row a", "to": "product"}]},
        {"key": "product", "fields": fields},
    ]
    module = keyed_module(*shops, nodes=steps, **keys)
    del module["item_key"]
    return module


def check_restored_node(lab: Lab, config: Config) -> None:
    shop, current = Shop(lab, 8), lab.directory / "current.sqlite"
    modules = [keyed_module(shop), keyed_module(shop, name="other")]
    sinks = [*sqlite_sinks(lab), {"type": "jsonl", "path": lab.directory / "{run}.jsonl"}]
    node = lab.node("node", {"modules": modules, "sinks": sinks} | config).start()

    def run_pass(module: str = "shop", account: str = "acme") -> list[Item]:
        run = node.wait_for_run(node.dispatch(module, account=account))
        assert set(warnings(run)) <= {"history_restored"}, run
        return read_items(lab.directory / f"{run['id']}.jsonl")

    run_pass()
    stream(lab, node.data, lab.directory / "backups")
    # It is alone on a new page of the list, to which no link will lead.
    shop.prices[8] = 5
    [added] = run_pass()
    run_pass("other")
    run_pass(account="zeta")
    copy = "INSERT INTO items (id, item) SELECT ?, item FROM items WHERE id = ?"
    execute(lab, copy, "0" * 32, added["_mocra_key"])
    execute(lab, "INSERT INTO items (id, item) VALUES ('mine', '[1]')")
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


def test_an_item_that_came_and_went_since_the_backup_is_removed(lab: Lab) -> None:
    check_restored_node(lab, {})


@pytest.mark.slow
def test_an_encrypted_node_recognizes_its_rows(lab: Lab) -> None:
    key = lab.directory / "key"
    key.write_bytes(os.urandom(32))
    check_restored_node(lab, {"encryption": {"enabled": True, "kms_provider": "local", "kms_key_id": key}})


def test_the_rows_of_another_directory_stay_until_they_are_adopted(lab: Lab) -> None:
    """The site shows one more product to the first directory, as it might to another country."""
    shop = Shop(lab, 7)
    flags = [*module_flags(lab, keyed_module(shop)), *TABLE]
    crawl(lab, *flags, state="first")
    products = shop.products()
    del shop.prices[1]
    assert "rows_unowned" in crawl(lab, *flags, "--confirm-removals")
    crawl(lab, *flags, "--confirm-removals")
    assert current_prices(lab) == products
    crawl(lab, *flags, "--adopt-rows")
    crawl(lab, *flags)
    assert current_prices(lab) == shop.products()
    assert "requires --upsert" in mocra(lab, "crawl", shop.seed, "--changes", "--adopt-rows", code=2)


@pytest.mark.slow
def test_a_restored_copy_leaves_the_later_rows_of_its_original_alone(lab: Lab) -> None:
    shop = Shop(lab, 6)
    flags = [*module_flags(lab, keyed_module(shop)), *TABLE]
    crawl(lab, *flags)
    mocra(lab, "backup", "snapshot", "--data-dir", "state", "-o", "state.tar.zst")
    mocra(lab, "restore", "state.tar.zst", "--data-dir", "copy")
    shop.prices[6] = 5
    crawl(lab, *flags)
    products = shop.products()
    del shop.prices[6]
    for _ in range(2):
        crawl(lab, *flags, "--confirm-removals", state="copy")
    assert current_prices(lab) == products


@pytest.mark.slow
def test_a_crawl_with_other_headers_adopts_nothing(lab: Lab) -> None:
    shop = Shop(lab, 7)
    flags = [shop.seed, "--changes", *TABLE]
    crawl(lab, *flags, "--header", "Accept-Language: de")
    pages = shop.pages()
    del shop.prices[1]
    after_a_wipe(lab, *flags, "--header", "Accept-Language: en", "--confirm-removals")
    assert urls(lab) == pages


@pytest.mark.slow
def test_rows_without_a_source_and_replaced_rows_stay(lab: Lab) -> None:
    shop = Shop(lab, 8)
    flags, products = [*module_flags(lab, keyed_module(shop)), *TABLE], shop.products()
    crawl(lab, *flags)
    drop_source = "UPDATE items SET item = json_remove(item, '$._mocra_source') WHERE item LIKE ?"
    execute(lab, drop_source, '%/p/1"%')
    del shop.prices[1], shop.prices[2]
    crawl(lab, *flags, "--fresh", "--adopt-rows")
    execute(lab, drop_source, '%/p/2"%')
    crawl(lab, *flags, "--confirm-removals")
    assert current_prices(lab) == products


def check_outages(lab: Lab, module: Callable[..., Config]) -> None:
    """The broken shop has too few of the host's items for a mass removal."""
    sound, broken = Shop(lab, 12), Shop(lab, 3)
    flags = [*module_flags(lab, module(sound, broken)), "-o", lab.directory / "current.sqlite"]
    crawl(lab, *flags)
    for outage in ("404", "403", "login", "empty"):
        broken.outage = outage
        for more in (["--adopt-rows"], []):
            command = ["crawl", *flags, *more, *FAST, "--upsert"]
            said = lab.mocra(*command, "--state", lab.directory / outage, check=False).stderr
        assert "rows_unverified" in said or "removals_withheld" in said, (outage, said)
        assert current_prices(lab) == sound.products() | broken.products(), outage


@pytest.mark.slow
def test_a_login_wall_or_a_broken_seed_removes_nothing(lab: Lab) -> None:
    check_outages(lab, keyed_module)


@pytest.mark.slow
def test_an_outage_removes_no_items_without_a_key(lab: Lab) -> None:
    check_outages(lab, unkeyed_module)


@pytest.mark.slow
def test_an_item_that_moved_behind_a_redirected_seed_stays(lab: Lab) -> None:
    """The item is unchanged, so its row still names the list that it has left."""
    shop, respond = Shop(lab, 4), Shop.respond
    flags = [*module_flags(lab, keyed_module(shop, start=[shop.seed, shop.origin + "/sale"])), *TABLE]
    shop.files["/sale"] = ("text/html", lambda: b'<h1>Sale</h1><a href="/list/1">All products</a>')
    crawl(lab, *flags)
    shop.unlisted.add(3)
    shop.files["/sale"] = ("text/html", lambda: b'<p class="row"><a href="/p/3">3</a><i>103</i></p>')
    crawl(lab, *flags)
    redirect = (302, {"Location": "/list/1"}, b"")
    shop.respond = lambda path, known: redirect if path == "/sale" else respond(shop, path, known)
    said = after_a_wipe(lab, *flags)
    assert current_prices(lab) == shop.products() and "removals_withheld" in said, said


@pytest.mark.slow
def test_a_row_whose_page_cannot_be_requested_stays(lab: Lab) -> None:
    shop = Shop(lab, 9)
    module = keyed_module(shop)
    module["nodes"][0]["request"] = {"headers": {"X-Key": "hunter2"}}
    flags, products = [*module_flags(lab, module), *TABLE, "--confirm-removals"], shop.products()
    crawl(lab, *flags)
    assert "hunter2" not in json.dumps(table(lab.directory / "current.sqlite"))
    del shop.prices[8]
    assert "rows_unverified" in after_a_wipe(lab, *flags) and current_prices(lab) == products
    execute(lab, "DELETE FROM items WHERE item LIKE ?", '%/p/8"%')
    assert "rows_unverified" not in crawl(lab, *flags)


def check_unlinked_pages(lab: Lab, shop: Shop, *flags: Any) -> set[str]:
    crawl(lab, *flags, *TABLE)
    del shop.prices[2]
    shop.unlisted.add(3)
    after_a_wipe(lab, *flags, *TABLE)
    # The page that was found again now belongs to the history.
    crawl(lab, *flags, *TABLE)
    return urls(lab)


def test_a_site_crawl_removes_only_urls_that_are_gone(lab: Lab) -> None:
    shop = Shop(lab, 9)
    assert check_unlinked_pages(lab, shop, shop.seed, "--changes") == shop.pages()


@pytest.mark.slow
def test_items_without_a_key_go_with_their_page(lab: Lab) -> None:
    shop = Shop(lab, 9)
    assert check_unlinked_pages(lab, shop, *module_flags(lab, unkeyed_module(shop))) == set(shop.products())


@pytest.mark.slow
def test_a_secret_in_a_url_stays_out_of_the_table(lab: Lab) -> None:
    shop, path = Shop(lab, 4), "/list?token=hunter2"
    shop.files[path] = ("text/html", lambda: str(shop.content("/list/1")).encode())
    flags = [*module_flags(lab, keyed_module(shop, start=[shop.origin + path])), *TABLE]
    crawl(lab, *flags)
    assert "hunter2" not in json.dumps(table(lab.directory / "current.sqlite"))
    del shop.prices[1]
    after_a_wipe(lab, *flags)
    assert current_prices(lab) == shop.products()


def check_mass_removal(lab: Lab, rows: Callable[[], list[Item]], *output: Any) -> None:
    """The rows take several queries to read."""
    shop = Shop(lab, 300)
    flags = [*module_flags(lab, keyed_module(shop)), *output]
    crawl(lab, *flags)
    shop.prices = dict.fromkeys(range(6), 1)
    assert "removals_withheld" in after_a_wipe(lab, *flags) and len(rows()) == 300
    crawl(lab, *flags, "--confirm-removals")
    assert {item["url"]: item["price"] for item in rows()} == shop.products()


@pytest.mark.slow
def test_a_mass_removal_needs_confirmation_in_sqlite(lab: Lab) -> None:
    check_mass_removal(lab, lambda: table(lab.directory / "current.sqlite"), *TABLE)


@pytest.mark.slow
def test_a_mass_removal_needs_confirmation_in_postgres(lab: Lab) -> None:
    server = lab.postgres()
    check_mass_removal(lab, server.items, "-o", "postgres:items", "--output-secret", server.directory / "dsn")


@pytest.mark.slow
def test_a_mass_removal_needs_confirmation_in_mariadb(lab: Lab) -> None:
    server = MariaDB(lab)
    output = ["-o", server.url("items"), "--output-secret", server.secret_file]
    check_mass_removal(lab, lambda: server.items("items"), *output)


@pytest.mark.slow
def test_a_table_that_cannot_be_read_is_reported(lab: Lab) -> None:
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
    said = crawl(lab, *flags, state="new")
    assert "table_unread" not in said and "rows_unowned" in said, said


@pytest.mark.slow
def test_a_restored_continuous_crawl_removes_its_stale_rows(lab: Lab) -> None:
    shop, current = Shop(lab, 8), lab.directory / "current.sqlite"
    modules = [keyed_module(shop, revisit="1s..1s"), unkeyed_module(shop, name="pages", revisit="1s..1s")]
    node = lab.node("node", {"modules": modules, "sinks": sqlite_sinks(lab)}).start()

    def is_current() -> bool:
        with contextlib.suppress(sqlite3.OperationalError):
            return sorted(item["url"] for item in table(current)) == sorted(2 * list(shop.products()))
        return False

    for module in modules:
        node.dispatch(module["name"])
    wait_until("the table", is_current)
    stream(lab, node.data, lab.directory / "backups")
    shop.prices[8] = 5
    wait_until("the new product", is_current)
    node.kill()
    del shop.prices[8]
    restore(lab, node, lab.directory / "backups")
    wait_until("the removals", is_current)
    wait_until(
        "only these removals",
        lambda: sum(item["change"] == "removed" for item in table(lab.directory / "all.sqlite")) == 2,
    )

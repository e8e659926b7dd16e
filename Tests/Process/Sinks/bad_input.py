"""Bad input for database and broker sinks."""

import contextlib
import json
import random
import resource
import shutil
import signal
import sqlite3
from collections.abc import Iterator, Sequence
from typing import Any
from urllib.parse import quote

import pytest
from harness import Node, site_module, toml
from Sinks.adapter import Config, Lab, wait_until
from Sinks.clients_adapter import sqlite_items
from Sinks.crawls import Chain, Crawl
from Sinks.servers import PASSWORD, USER, MariaDB, Mosquitto, RabbitMQ, Redis, Server, private_file

pytestmark = pytest.mark.sinks

WRONG_PASSWORD = "wr0ng-passw0rd"
AWKWARD_NAME = 'it`ems"; DROP TABLE x; -- é'
RECOVERED = "accepting items again"


def flags(server: Server, path: str, tls: bool = False) -> list[Any]:
    authorities = ["--ca-file", server.ca_file] if tls else []
    return ["-o", server.url(path, tls), "--output-secret", server.secret_file, *authorities]


def assert_no_secret(text: str) -> None:
    assert PASSWORD not in text and WRONG_PASSWORD not in text, text


def fails(lab: Lab, arguments: Sequence[Any], reason: str, code: int = 1, **options: Any) -> Crawl:
    crawl = Crawl(lab, Chain(lab, 2), *arguments, **options)
    log = crawl.finish(code)
    assert reason in log, log
    assert_no_secret(log)
    return crawl


@contextlib.contextmanager
def waiting(lab: Lab, server: Server, target: str, reason: str, path: str = "") -> Iterator[None]:
    """The crawl reports `reason` and waits. Once the block has removed the cause, every item arrives."""
    crawl = Crawl(lab, Chain(lab, 5), *flags(server, path or target))
    crawl.wait_for(reason)
    yield
    assert RECOVERED in crawl.finish()
    crawl.site.check(server.items(target), once=isinstance(server, MariaDB))


def refuses_page(lab: Lab, arguments: Sequence[Any], reason: str, size: int = 200_000) -> Chain:
    """Page 3 is refused and saved. The caller checks that the other pages arrived."""
    site = Chain(lab, 6)
    site.paragraphs[3] = "x" * size
    crawl = Crawl(lab, site, *arguments, "--select", "text=css:p::text")
    log = crawl.finish(3)
    assert reason in log, log
    (line,) = (crawl.state / "refused-0.jsonl").read_text().splitlines()
    assert json.loads(line)["text"] == site.paragraphs[3]
    return site


def sink(server: Server, kind: str, path: str, tls: bool = False, **keys: Any) -> Config:
    login = {"username": USER, "password_file": server.password_file}
    return {"type": kind, "url": server.url(path, tls), **login, **keys}


def node_with(lab: Lab, site: Chain, sinks: list[Config]) -> Node:
    config = {"modules": [site_module("pages", site.url())], "sinks": sinks, "warmup": {"attempts": 1}}
    return lab.node("node", config).start()


def check_readiness(lab: Lab, cases: list[tuple[Config, str]]) -> None:
    """One node tests many sinks at once, and has to report each reason for the right sink."""
    node = node_with(lab, Chain(lab, 1), [entry for entry, _ in cases])

    def are_reported() -> bool:
        lines = node.log.splitlines()
        for entry, reason in cases:
            place = entry.get("url") or str(entry["path"])
            assert any(place in line and reason in line for line in lines), f"{place}: {reason}"
        return True

    wait_until("the reasons", are_reported)
    assert node.get("/health")["components"]["sinks"]["status"] == "degraded"
    node.kill()
    assert_no_secret(node.log)


def connection_cases(server: Server, kind: str, bad_login: str, untrusted: str) -> list[tuple[Config, str]]:
    wrong = private_file(server.directory / "wrong", WRONG_PASSWORD)
    other_name = {"url": server.url("misnamed", tls=True, host="localhost"), "ca_file": server.ca_file}
    return [
        (sink(server, kind, "login", password_file=wrong), bad_login),
        (sink(server, kind, "unread", password_file=server.directory / "missing"), "/missing"),
        (sink(server, kind, "untrusted", tls=True), untrusted),
        (sink(server, kind, "", **other_name), untrusted),
    ]


def plain_port_case(server: Server, kind: str, reason: str) -> tuple[Config, str]:
    url = server.url("plain", tls=True).replace(str(server.tls_port), str(server.port))
    return sink(server, kind, "", url=url, ca_file=server.ca_file), reason


def check_hang(lab: Lab, server: Server, kind: str) -> None:
    """A server that stops responding costs a timeout, does not hold up a shutdown, and loses nothing."""
    server.prepare("hung")
    site = Chain(lab, 12, allowed=3)
    node = node_with(lab, site, [sink(server, kind, "hung", timeout_ms=1_000, retry_max_ms=100)])
    run = node.dispatch("pages")
    wait_until("the first pages", lambda: site.requested >= site.allowed)
    server.send_signal(signal.SIGSTOP)
    site.allow(site.pages)
    wait_until("a timeout", lambda: "no response within" in node.log)
    server.send_signal(signal.SIGCONT)
    node.wait_for_run(run)
    node.kill()
    site.check(server.items("hung"), once=isinstance(server, MariaDB))
    if not lab.options.full:
        return

    server.prepare("stopped")
    site = Chain(lab, 12, allowed=3)
    node = node_with(lab, site, [sink(server, kind, "stopped", timeout_ms=3_600_000)])
    run = node.dispatch("pages")
    wait_until("the first pages", lambda: site.requested >= site.allowed)
    server.send_signal(signal.SIGSTOP)
    site.allow(site.pages)
    wait_until("the last page", lambda: site.requested == site.pages - 1)
    assert node.stop() >= 0, "the node crashed"
    server.send_signal(signal.SIGCONT)
    node.start().wait_for_run(run)
    node.kill()
    site.check(server.items("stopped"), once=isinstance(server, MariaDB))


def repeat_from_old_state(lab: Lab, *arguments: Any) -> Chain:
    """Completes a crawl, and then completes it again from an earlier copy of its state."""
    crawl = Crawl(lab, Chain(lab, 8, allowed=0), *arguments)
    crawl.advance(3)
    crawl.kill()
    shutil.copytree(crawl.state, crawl.directory / "copy")
    crawl.resume()
    crawl.finish()
    shutil.rmtree(crawl.state)
    (crawl.directory / "copy").rename(crawl.state)
    crawl.site.requested = 0
    crawl.resume()
    crawl.finish()
    assert crawl.site.requested == crawl.site.pages - 1
    return crawl.site


def test_destinations(lab: Lab) -> None:
    for destination, reason in [
        (f"mysql://root:{WRONG_PASSWORD}@127.0.0.1:1/crawl", "must not contain credentials"),
        (f"redis://127.0.0.1:1/items?password={WRONG_PASSWORD}", "expected redis://HOST"),
        ("items.db.gz", "cannot be compressed"),
    ]:
        fails(lab, ["-o", destination], reason, code=2)
    # SQLite counts as a local file, which is also what makes a cluster warn about it.
    fails(lab, ["-o", "items.db", "--output-secret", "/dev/null"], "requires -o URL", code=2)

    path = lab.directory / "mocra.toml"
    module = site_module("pages", "http://127.0.0.1:1/")

    def check(sinks: list[Config], **sections: Any) -> tuple[int, str]:
        settings = {"name": "sinks", "modules": [module], "sinks": sinks, **sections}
        path.write_text("".join(f"{k} = {toml(v)}\n" for k, v in settings.items()))
        done = lab.mocra("config", "check", path, check=False)
        return done.returncode, done.stdout + done.stderr

    valid = [
        *({"type": "mysql", "url": f"mysql://{rest}"} for rest in ("db/crawl", "[::1]:3307/crawl/a%2Fb")),
        *({"type": "rabbitmq", "url": f"amqps://mq{rest}"} for rest in ("/q", "/%2F/q", "?exchange=e")),
        {"type": "rabbitmq", "url": "amqp://mq/v?exchange=e&routing_key=a.b", "retry_base_ms": 60_000},
        {"type": "mqtt", "url": "MQTT://mq/a//b", "username": "only"},
        {"type": "redis", "url": "rediss://cache/3/a:b", "password_file": "p", "ca_file": "ca.pem"},
        {"type": "sqlite", "path": "items/{run}.db", "table": "t", "batch": 1, "timeout_ms": 5},
    ]
    code, text = check(valid)
    assert code == 0, text
    urls = {
        "mariadb": [
            "",
            "mysql://db/a",
            "mariadb://db",
            "mariadb://db/a/b/c",
            "mariadb://db:0/a",
            "mariadb:///a",
        ],
        "rabbitmq": [
            "amqp://mq",
            "amqp://mq?routing_key=k",
            "amqp://mq/v/q?exchange=e",
            "amqp://mq/" + "q" * 256,
        ],
        "mqtt": ["mqtt://mq/a/+", "mqtt://mq/a/%23", "mqtt://mq/$SYS", "mqtt://mq/%ff", "mqtt://mq/a%00"],
        "redis": ["redis://cache/0", "redis://cache/a/b", "redis://cache/a%0d%0a", "redis://cache/%4"],
    }
    invalid = [({"type": kind, "url": url}, "url") for kind in urls for url in urls[kind]]
    redis = {"type": "redis", "url": "redis://cache/items"}
    invalid += [
        (redis | {"url": f"redis://:{WRONG_PASSWORD}@cache/items"}, "url"),
        (redis | {"password": WRONG_PASSWORD}, "password"),
        (redis | {"ca_file": "ca.pem"}, "ca_file"),
        (redis | {"retry_base_ms": 9, "retry_max_ms": 8}, "retry_max_ms"),
        ({"type": "mqtt", "url": "mqtt://mq/a", "password_file": "p"}, "password_file"),
        ({"type": "sqlite", "path": "s3://bucket/items.db"}, "path"),
        ({"type": "sqlite"}, "path"),
    ]
    for start in range(0, len(invalid), 15):
        code, text = check([entry for entry, _ in invalid[start : start + 15]])
        assert_no_secret(text)
        for index, (entry, key) in enumerate(invalid[start : start + 15]):
            assert code == 2 and f"sinks[{index}].{key}" in text, f"{entry}: {text}"

    chance = random.Random(1)
    pieces = [*"/:?&=%[]#+$.a1é\u0301", "%2", "%2F", "%00", "exchange=", "routing_key=", "65536", "host/"]
    schemes = {"mariadb": "mariadb", "rabbitmq": "amqp", "mqtt": "mqtts", "redis": "redis"}
    sinks = [
        {"type": kind, "url": f"{scheme}://" + "".join(chance.choices(pieces, k=chance.randrange(9)))}
        for kind, scheme in schemes.items()
        for _ in range(250)
    ]
    assert check(sinks)[0] == 2
    for section, key in (("channel_config", "backend"), ("cache", "backend")):
        code, text = check([], **{section: {key: "redis"}})
        assert code == 2 and f"{section}.{key}" in text, text


def test_quoted_numbers(lab: Lab) -> None:
    path = lab.directory / "node.toml"
    for batch, is_advised in (("1000", True), ("0", False), ("many", False)):
        path.write_text(f'[[sinks]]\ntype = "sqlite"\npath = "a.db"\nbatch = "{batch}"\n')
        done = lab.mocra("config", "check", path, check=False)
        text = done.stdout + done.stderr
        assert f'found "{batch}"' in text and ("100000; remove the quotes" in text) == is_advised, text


def test_missing_libraries(lab: Lab) -> None:
    # The loader stops at these empty files, so a binary that linked one of them would not even start.
    names = ["mariadb.so.3", "sqlite3.so.0", "rabbitmq.so.4", "mosquitto.so.1"]
    for name in [*names, "hiredis.so.0.14", "hiredis.so.1.1.0", "hiredis.so.1"]:
        (lab.directory / f"lib{name}").touch()
    hidden = {"LD_LIBRARY_PATH": str(lab.directory)}
    crawl = Crawl(lab, Chain(lab, 3), "-o", "items.jsonl", environment=hidden)
    crawl.finish()
    crawl.site.check(list(map(json.loads, (lab.directory / "items.jsonl").read_text().splitlines())))

    packages = {
        "mysql://127.0.0.1:1/crawl": "libmariadb3",
        "amqp://127.0.0.1:1/items": "librabbitmq4",
        "mqtt://127.0.0.1:1/items": "libmosquitto1",
        "redis://127.0.0.1:1/items": "libhiredis0.14",
        "items.db": "libsqlite3-0",
    }
    for destination, package in packages.items():
        crawl = fails(lab, ["-o", destination], f"install the package {package}", environment=hidden)
    crawl.environment = {}
    crawl.resume()
    crawl.finish()
    crawl.site.check(sqlite_items(lab.directory / "items.db"))


def test_sqlite(lab: Lab) -> None:
    repeat_from_old_state(lab, "-o", "file:a.db").check(sqlite_items(lab.directory / "file:a.db"))
    fails(lab, ["-o", "missing/items.db"], "its directory does not exist")
    other = private_file(lab.directory / "other.db", "This is not a database. " * 9)
    fails(lab, ["-o", other], "file is not a database")
    assert other.read_text() == "This is not a database. " * 9 + "\n"

    def create(name: str, columns: str) -> sqlite3.Connection:
        database = sqlite3.connect(lab.directory / name, isolation_level=None)
        lab.callback(database.close)
        database.executescript(f"PRAGMA journal_mode = WAL; CREATE TABLE items ({columns})")
        return database

    # A reader's open transaction must not block the crawl.
    reader = create("checked.db", "id PRIMARY KEY, item CHECK (length(item) < 9999)")
    reader.executescript("BEGIN; SELECT * FROM items")
    site = refuses_page(lab, ["-o", "checked.db"], "CHECK constraint failed")
    site.check(sqlite_items(lab.directory / "checked.db"), without=[3])
    create("keyless.db", "id, item")
    fails(lab, ["-o", "keyless.db"], "PRIMARY KEY or UNIQUE")

    full = Crawl(lab, Chain(lab, 5), "-o", "full.db", "--no-state", prefix=["prlimit", "--fsize=8192:"])
    full.wait_for("retrying")
    resource.prlimit(full.process.pid, resource.RLIMIT_FSIZE, resource.getrlimit(resource.RLIMIT_FSIZE))
    full.finish()
    full.site.check(sqlite_items(lab.directory / "full.db"))

    site, writer = Chain(lab, 5), create("locked.db", "id PRIMARY KEY, item")
    locked = {"type": "sqlite", "path": lab.directory / "locked.db", "table": AWKWARD_NAME, "timeout_ms": 500}
    node = node_with(lab, site, [locked, {"type": "sqlite", "path": lab.directory / "new/{module}/{run}.db"}])
    wait_until("the node to be ready", lambda: node.get("/ready"))
    writer.execute("BEGIN IMMEDIATE")
    run = node.dispatch("pages")
    wait_until("a timeout", lambda: "write lock" in node.log)
    writer.execute("COMMIT")
    node.wait_for_run(run)
    site.check(sqlite_items(lab.directory / "locked.db", AWKWARD_NAME))
    site.check(sqlite_items(lab.directory / f"new/pages/{run}.db"))


@pytest.mark.variants
def test_mariadb(lab: Lab) -> None:
    server = MariaDB(lab)
    server.add_user("reader", "SELECT ON crawl.*")
    text = "id VARCHAR(99) PRIMARY KEY, item LONGTEXT"
    server.query(
        "USE crawl; CREATE TABLE keyless (id TEXT, item TEXT);"
        f"CREATE TABLE existing ({text} CHARSET utf8mb4);"
        f"CREATE TABLE latin ({text} CHARSET latin1);"
        f"CREATE TABLE keyed ({text} CHARSET utf8mb4, other INT DEFAULT 1 UNIQUE); SET GLOBAL sql_mode = ''"
    )
    server.query(
        "USE crawl; CREATE TABLE nullable (id VARCHAR(99) UNIQUE, item TEXT);"
        "CREATE TABLE composite (id VARCHAR(99), item TEXT, at INT DEFAULT 1, PRIMARY KEY (id, at));"
        "CREATE TABLE secondary (n SERIAL, id VARCHAR(99) NOT NULL, item TEXT, UNIQUE (id, n), UNIQUE (id))"
    )
    for table in ("nullable", "composite"):
        fails(lab, flags(server, table), "unique key of its own and NOT NULL")
    crawl = Crawl(lab, Chain(lab, 1), *flags(server, "secondary"))
    crawl.finish()
    crawl.site.check(server.items("secondary"))
    cases = connection_cases(server, "mariadb", "Access denied", "TLS/SSL error")
    cases += [
        (sink(server, "mariadb", "missing", username="reader"), "CREATE command denied"),
        (sink(server, "mariadb", "existing", username="reader"), "command denied"),
        (sink(server, "mariadb", "keyless"), "needs a column id with a unique key"),
        (sink(server, "mariadb", "", url=server.url("t").replace("/crawl/", "/other/")), "database 'other'"),
    ]
    check_readiness(lab, cases)

    server.add_user("writer", "INSERT, UPDATE, SELECT (id) ON crawl.existing")
    secret = private_file(lab.directory / "writer", f"writer:{PASSWORD}")
    site = repeat_from_old_state(
        lab, "-o", server.url("existing").replace("mariadb", "mysql"), "--output-secret", secret
    )
    site.check(server.items("existing"))

    # The server would store question marks for the emoji of page 2, and skip rows that repeat another key.
    crawl = Crawl(lab, Chain(lab, 3), *flags(server, "latin"))
    assert "Incorrect string value" in crawl.finish(3)
    crawl.site.check(server.items("latin"), without=[2])
    fails(lab, flags(server, "keyed"), "violates a unique key", code=3)

    server.query("SET GLOBAL max_allowed_packet = 65536, sql_mode = 'NO_BACKSLASH_ESCAPES,ANSI_QUOTES'")
    site = refuses_page(lab, flags(server, quote(AWKWARD_NAME, safe="")), "max_allowed_packet")
    server.query("SET GLOBAL max_allowed_packet = DEFAULT, sql_mode = DEFAULT, read_only = ON")
    site.check(server.items(AWKWARD_NAME), without=[3])
    with waiting(lab, server, "standby", "--read-only"):
        server.query("SET GLOBAL read_only = OFF")
    check_hang(lab, server, "mariadb")

    server.kill()
    server.offers_tls = False
    server.start()
    fails(lab, flags(server, "plain", tls=True), "SSL is required")
    assert not server.query("SHOW TABLES FROM crawl LIKE 'plain'")


@pytest.mark.variants
def test_redis(lab: Lab) -> None:
    server = Redis(lab)
    server.call("SET", "text", "x")
    server.call("ACL", "SETUSER", "limited", "on", f">{PASSWORD}", "~other", "+xadd")
    cases = connection_cases(server, "redis", "WRONGPASS", "not trusted")
    cases += [
        ({"type": "redis", "url": server.url("anonymous")}, "NOAUTH"),
        (sink(server, "redis", "denied", username="limited"), "NOPERM"),
        (sink(server, "redis", "text"), "not a stream"),
        (sink(server, "redis", "99/range"), "out of range"),
        (sink(server, "redis", "authority", tls=True, ca_file=server.secret_file), "no PEM certificates"),
    ]
    if lab.options.full:
        # Redis waits for the end of a line, so the handshake either fails or times out.
        cases.append(plain_port_case(server, "redis", ""))
    check_readiness(lab, cases)
    assert server.call("KEYS", "*") == ["text"]
    fails(lab, flags(server, "text"), "WRONGTYPE")

    # A wrong password fails a new crawl, but a crawl that has delivered items waits for the right one.
    secret = private_file(lab.directory / "secret", WRONG_PASSWORD)
    site = Chain(lab, 9, allowed=3)
    crawl = Crawl(lab, site, "-o", server.url("2/" + quote(AWKWARD_NAME, safe="")), "--output-secret", secret)
    assert "WRONGPASS" in crawl.wait_exit(1)
    private_file(secret, server.ADMIN_PASSWORD)
    crawl.resume()
    wait_until("the first items", lambda: len(server.items(AWKWARD_NAME, database=2)) == 3)
    private_file(secret, WRONG_PASSWORD)
    server.call("CLIENT", "KILL", "TYPE", "normal")
    site.allow(site.pages)
    crawl.wait_for("WRONGPASS")
    private_file(secret, f"{USER}:{PASSWORD}")
    assert_no_secret(crawl.finish())
    site.check(server.items(AWKWARD_NAME, database=2))

    server.call("ACL", "SETUSER", "default", ">pa:ss")
    crawl = Crawl(
        lab, Chain(lab, 2), "-o", server.url("colon"), "--output-secret", private_file(secret, ":pa:ss")
    )
    crawl.finish()
    crawl.site.check(server.items("colon"))

    server.call("CONFIG", "SET", "proto-max-bulk-len", "1mb")
    site = refuses_page(lab, flags(server, "large", tls=True), "proto-max-bulk-len", size=1_100_000)
    site.check(server.items("large"), without=[3])
    server.call("CONFIG", "SET", "maxmemory", 1)
    with waiting(lab, server, "full", "OOM"):
        server.call("CONFIG", "SET", "maxmemory", 0)
    check_hang(lab, server, "redis")


@pytest.mark.variants
def test_mqtt(lab: Lab) -> None:
    server = Mosquitto(lab)
    cases = connection_cases(server, "mqtt", "Not authorized", "not trusted")
    check_readiness(lab, [*cases, plain_port_case(server, "mqtt", "")])
    fails(lab, flags(server, "denied/items"), "Not authorized")
    with waiting(lab, server, "late/é", "no subscriber"):
        server.prepare("late/é")
    check_hang(lab, server, "mqtt")
    for limit, reason in (("max_packet_size", "maximum packet size"), ("message_size_limit", "reason code")):
        server.kill()
        server.settings = [f"{limit} 100000"]
        server.start()
        server.prepare(limit)
        # Items that are in flight beside the refused one are sent again.
        refuses_page(lab, flags(server, limit), reason).check(server.items(limit), once=False, without=[3])


@pytest.mark.slow
def test_rabbitmq(lab: Lab) -> None:
    server = RabbitMQ(lab)
    server.add_user("limited", write="^other$")
    cases = connection_cases(server, "rabbitmq", "ACCESS_REFUSED", "not trusted")
    cases += [
        plain_port_case(server, "rabbitmq", "check that the port uses TLS"),
        (sink(server, "rabbitmq", "missing"), "no queue 'missing'"),
        (sink(server, "rabbitmq", "?exchange=missing"), "no exchange 'missing'"),
        (sink(server, "rabbitmq", "other/queue"), "vhost other not found"),
    ]
    check_readiness(lab, cases)
    fails(lab, flags(server, "?exchange=missing"), "no exchange 'missing'")
    secret = private_file(lab.directory / "limited", f"limited:{PASSWORD}")
    fails(lab, ["-o", server.url("queue"), "--output-secret", secret], "ACCESS_REFUSED")

    server.prepare("bound")
    with waiting(lab, server, "bound", "reach no queue", path="%2F?exchange=amq.direct&routing_key=a%20b"):
        server.api("POST", "bindings/%2F/e/amq.direct/q/bound", {"routing_key": "a b"})
    limit = {"pattern": "^full$", "definition": {"max-length": 2, "overflow": "reject-publish"}}
    server.api("PUT", "policies/%2F/limit", limit)
    server.prepare("full")
    with waiting(lab, server, "full", "a queue may be full"):
        server.api("DELETE", "policies/%2F/limit")
    server.prepare("large")
    site = refuses_page(lab, flags(server, "large"), "larger than configured max size")
    site.check(server.items("large"), once=False, without=[3])
    check_hang(lab, server, "rabbitmq")

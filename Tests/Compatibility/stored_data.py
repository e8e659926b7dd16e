"""Checks that mocra finishes the work that released versions left on disk.

The data is a crawl and a node that were killed halfway, and a backup of the node. It includes queued URLs,
a session cookie, a dead letter, and partly written JSON Lines, CSV and WARC files. From store format 3 on,
the crawl's shard is exported and dropped, and the node's shared cache has a value.
"""

import contextlib
import csv
import fcntl
import gzip
import http.client
import http.server
import json
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
import time
from pathlib import Path

import pytest
from harness import MOCRA
from serving import Reply, Server

HERE = Path(__file__).resolve().parent
# Stored URLs include the address, so it is fixed, and one that nothing else is likely to use.
ADDRESS = "127.77.1.1"
SITE = f"http://{ADDRESS}:18000"
PAGES = [f"/item/{number}" for number in range(30)]
TITLES = sorted(f"={path}" for path in PAGES)
FINISHED, BROKEN, KILLED_AT = PAGES[1], PAGES[2], PAGES[15]
ENVIRONMENT = {
    "PATH": os.environ["PATH"],
    "MOCRA_API": f"http://{ADDRESS}:18001",
    "MOCRA_API_KEY_FILE": "key",
}
NODE = f"""name = "shop"
api = {{ bind = "{ADDRESS}", port = 18001, api_key_file = "key" }}
download_config.address_policy = "any"
politeness.delay_ms = 30
crawler.request_max_retries = 0
cache.ttl = 0
[[modules]]
name = "items"
start = ["{SITE}{PAGES[0]}"]
nodes = [{{ key = "item", follow = ["css:a"], fields.title = {{ css = "title", required = true }} }}]
"""

cookies_by_path = {}


class Shop:
    is_recording = False

    def respond(self, request):
        cookies_by_path[request.path] = request.headers["Cookie"]
        page = "".join(f"<a href={path}>item</a>" for path in PAGES)
        if not self.is_recording or request.path != BROKEN or not Path("node").exists():
            page = f"<title>={request.path}</title>{page}"
        cookie = {"Set-Cookie": "cart=7; Path=/"} if request.path == PAGES[0] else {}
        return Reply(page, "text/html", 200 if request.path in PAGES else 404, cookie)


def mocra(command, check=True):
    done = subprocess.run([MOCRA, *command.split()], env=ENVIRONMENT, capture_output=True, timeout=120)
    assert done.returncode == 0 or not check, f"mocra {command}: exit {done.returncode}: {done.stderr}"
    return done.stdout.decode()


@contextlib.contextmanager
def killed_afterwards(command):
    cookies_by_path.clear()
    with open("log", "w") as log:
        process = subprocess.Popen([MOCRA, *command.split()], env=ENVIRONMENT, stderr=log)
    try:
        yield
    finally:
        process.kill()
        process.wait()


def wait_for(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "timed out:\n" + Path("log").read_text()
        time.sleep(0.02)


def titles(path):
    return sorted(json.loads(line)["title"] for line in Path(path).read_text().split("\n")[:-1])


def cached_value(body=None):
    connection = http.client.HTTPConnection(ADDRESS, 18001, timeout=30)
    headers = {"Authorization": f"Bearer {Path('key').read_text()}", "Content-Type": "application/json"}
    connection.request("PUT" if body else "GET", "/cache/token", body and json.dumps(body), headers)
    return connection.getresponse().read().decode()


def is_format_2():
    return not Path("site.shard").exists()


@pytest.fixture(autouse=True)
def shop(lab):
    """Serves the site, and enters the test's directory. Two checkouts take turns at the fixed address."""
    with open(os.open(tempfile.gettempdir() + "/mocra-stored-data.lock", os.O_CREAT, 0o644)) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        shop = Shop()
        server = Server(shop.respond, ADDRESS, 18000, keep_alive=False)
        with contextlib.closing(server), contextlib.chdir(lab.directory):
            yield shop


@pytest.mark.slow
@pytest.mark.record
def test_record(lab, shop):
    """Writes VERSION/data.tar.xz. The binary must be that release's build."""
    if not lab.options.record:
        pytest.skip("it needs --record=VERSION")
    archive = HERE / lab.options.record / "data.tar.xz"
    shop.is_recording = True
    # Output paths are stored as absolute paths; these stay valid wherever the data is unpacked.
    Path("crawl").mkdir()
    outputs = " ".join(f"-o /proc/self/cwd/crawl/items.{kind}" for kind in ("jsonl", "csv", "warc.gz"))
    options = "--allow-private --delay 30 --cookies --state crawl"
    with killed_afterwards(f"crawl {SITE}{PAGES[0]} {options} {outputs}"):
        wait_for(lambda: KILLED_AT in cookies_by_path)
    mocra(f"shard export --host {ADDRESS} --state crawl site.shard")
    mocra("shard drop --state crawl site.shard")
    Path("node.toml").write_text(NODE)
    Path("key").write_text("a-key-for-the-stored-data-test")
    with killed_afterwards("run node.toml --set node.data_dir=node"):
        wait_for(lambda: mocra("dispatch items", check=False))
        cached_value({"value": "stored"})
        wait_for(lambda: KILLED_AT in cookies_by_path)
    mocra("backup snapshot --data-dir node --output backup.tar.zst")
    Path("log").unlink()
    archive.parent.mkdir(exist_ok=True)
    with tarfile.open(archive, "w:xz") as tar:
        tar.add(".")


def check_crawl():
    cookies_by_path.clear()
    if not is_format_2():
        mocra("shard import --state crawl site.shard")
    mocra("crawl --resume crawl")
    assert FINISHED not in cookies_by_path, "a finished page was fetched again"
    assert cookies_by_path[PAGES[-1]] == "cart=7", "the session cookie was lost"
    assert titles("crawl/items.jsonl") == TITLES
    # The titles look like formulas: a CSV file must keep one way of escaping them.
    with open("crawl/items.csv", newline="") as table:
        cells = sorted(row["title"] for row in csv.DictReader(table))
    assert cells in (TITLES, ["'" + title for title in TITLES]), cells
    archived = b"".join(gzip.decompress(path.read_bytes()) for path in Path("crawl").glob("items*.warc.gz"))
    assert set(re.findall("<title>(.*?)</title>", archived.decode())) >= set(TITLES)
    assert "200" in mocra(f"why {SITE}{FINISHED} --state crawl")
    mocra("verify crawl")


def check_node(directory):
    (run,) = Path(directory, "runs").iterdir()
    with killed_afterwards(f"run node.toml --set node.data_dir={directory}"):
        wait_for(lambda: '"completed"' in mocra(f"runs {run.name} --json", check=False))
        assert titles(run / "items.jsonl") == [title for title in TITLES if title != f"={BROKEN}"]
        assert is_format_2() or '"stored"' in cached_value(), "the shared cache was lost"
        mocra("dlq requeue --all")
        wait_for(lambda: titles(run / "items.jsonl") == TITLES)
    assert FINISHED not in cookies_by_path, "a finished page was fetched again"
    mocra(f"verify {directory}")


def check_migration():
    mocra("restore backup.tar.zst --data-dir migrated")
    (store,) = Path("migrated").glob("runs/*/store")
    assert "runs to move: 1" in mocra("migrate migrated --dry-run")
    assert not Path("migrated/shared").exists(), "the dry run changed the directory"
    shutil.copytree(store, "own-store")
    assert "runs moved: 1" in mocra("migrate migrated")
    # As after a kill between the copy and the rename.
    store.unlink()
    shutil.copytree("own-store", store)
    assert "runs moved: 1" in mocra("migrate migrated")
    # As after a kill between the rename and the link.
    store.unlink()
    shutil.copytree("own-store", store.with_suffix(".dropped"))
    assert "runs moved: 0" in mocra("migrate migrated")
    assert store.is_symlink() and not store.with_suffix(".dropped").exists()
    for state in ["migrated/shared", store.parent]:
        command = [MOCRA, "crawl", SITE, "--allow-private", "--fresh", "--state", state]
        refused = subprocess.run(command, env=ENVIRONMENT, capture_output=True, timeout=120)
        assert refused.returncode == 2 and b"belongs to a node" in refused.stderr, refused
    assert "200" in mocra(f"why {SITE}{FINISHED} --state {store.parent}")
    check_node("migrated")


@pytest.mark.parametrize("archive", sorted(HERE.glob("*/data.tar.xz")), ids=lambda path: path.parent.name)
def test_resume(archive):
    subprocess.run(["tar", "--no-same-owner", "-xf", archive], check=True)
    check_crawl()
    check_node("node")
    mocra("restore backup.tar.zst --data-dir restored")
    check_node("restored")
    if is_format_2():
        check_migration()
